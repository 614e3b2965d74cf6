package pubsub

import "ringmain/resp"

// message is a message that is being delivered.
type message struct {
	resp.Published
	array []byte // the complete message in RESP2
	push  []byte // the complete message in RESP3; empty until encoded first needs it
}

// encoded returns the message for a protocol version. It is only valid during the delivery.
func (m *message) encoded(protocol int) []byte {
	if protocol < 3 {
		return m.array
	}
	if len(m.push) == 0 {
		m.push = append(append(m.push, '>'), m.array[1:]...)
	}
	return m.push
}

// maxKeptPush is the largest capacity of message.push that is kept for the next message, in bytes.
const maxKeptPush = 64 << 10

// deliver passes a message from one of the servers to all subscribed clients. raw is the complete
// message in RESP2.
func (g *group) deliver(raw []byte, p *resp.Published) {
	kind, name := Channel, p.Channel
	switch {
	case p.Pattern != nil:
		kind, name = Pattern, p.Pattern
	case p.Shard:
		kind = Shard
	}
	t := g.topics[kind][string(name)]
	if t == nil {
		return
	}
	if t.awaitsMessages() { // only this loop subtracts
		t.counts.underway.Add(-1)
	}
	g.message.Published, g.message.array, g.message.push = *p, raw, g.message.push[:0]
	for _, list := range [][]*subscription{t.listeners, t.leaving} {
		for _, s := range list {
			s.client.receiver.Receive(&g.message)
		}
	}
	g.message.Published, g.message.array = resp.Published{}, nil
	for _, c := range g.closing {
		c.Close()
	}
	g.closing = nil
	if cap(g.message.push) > maxKeptPush {
		g.message.push = nil
	}
}
