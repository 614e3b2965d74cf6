package pubsub

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"ringmain/resp"
)

// remote is a fake connection of one loop to one server. Requests and replies stay on their way
// until the test calls execute and deliver. It implements serverConn.
type remote struct {
	world  *world
	first  bool // whether this is the first server, on which messages are published
	group  *group
	server *groupServer
	in     []string        // requests that the server has not executed yet
	out    []string        // data that the loop has not received yet
	has    map[string]bool // subscriptions that the server has, such as "p c*"
}

func (r *remote) Send(request []byte) {
	_, rest, _ := resp.Array(request)
	first, rest, _ := resp.Element(rest)
	second, _, _ := resp.Element(rest)
	word, _ := resp.Bulk(first)
	name, _ := resp.Bulk(second)
	r.in = append(r.in, string(word)+" "+string(name))
}

func (r *remote) Reconnect(reason string) { r.world.Fatalf("reconnected: %s", reason) }
func (r *remote) Refused(*topic)          {}

// execute makes the server execute the oldest request.
func (r *remote) execute() {
	if len(r.in) == 0 {
		return
	}
	word, name, _ := strings.Cut(r.in[0], " ")
	r.in = r.in[1:]
	kind, off := strings.CutSuffix(word, "unsubscribe")
	kind = strings.TrimSuffix(kind, "subscribe")
	delete(r.has, kind+" "+name)
	if !off {
		r.has[kind+" "+name] = true
	}
	r.out = append(r.out, fmt.Sprintf("*3\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n:1\r\n", len(word), word, len(name), name))
}

// deliver passes the oldest data to the loop.
func (r *remote) deliver() {
	if len(r.out) == 0 {
		return
	}
	raw := []byte(r.out[0])
	r.out = r.out[1:]
	if p, ok := resp.ReadPublished(raw); ok {
		r.group.deliver(raw, &p)
	} else {
		r.server.answered(raw)
	}
}

// disconnect loses the connection, with everything that is on its way.
func (r *remote) disconnect() {
	r.in, r.out, r.has = nil, nil, map[string]bool{}
	r.server.wentDown(false)
}

// world has two servers, and two loops with clients. Clients publish one message at a time, on the
// first server.
type world struct {
	*testing.T
	counts      Counts
	remotes     []*remote
	clients     []*Client
	message     *publishing
	others      int64 // other receivers that the server counts
	counted     int64 // by the server; -1 before it has executed the command
	reported    int64 // to the publisher; -1 before the reply
	got         int64 // how often clients have received the message
	undisturbed bool  // no subscription has changed or was pending since the message was sent
	exact       int   // undisturbed messages, whose publishers must be told the exact number
	mayBeLower  int   // other messages, whose publishers may be told a lower number
}

// Receive implements receiver.
func (w *world) Receive(*message) { w.got++ }

// publish begins a PUBLISH. The server executes it when the test calls execute.
func (w *world) publish() {
	w.message, w.counted, w.reported, w.got = w.counts.NewPublishing(7, Channel, []byte("c"), 0), -1, -1, 0
	w.undisturbed = true
	for _, r := range w.remotes {
		w.undisturbed = w.undisturbed && len(r.in)+len(r.out) == 0
	}
}

// execute makes the server execute the PUBLISH.
func (w *world) execute() {
	w.counted = w.others
	for _, r := range w.remotes {
		if r.first && r.has[" c"] {
			w.counted++
			r.out = append(r.out, string(resp.AppendCommand(nil, "message", "c", "x")))
		}
		if r.first && r.has["p c*"] {
			w.counted++
			r.out = append(r.out, string(resp.AppendCommand(nil, "pmessage", "c*", "c", "x")))
		}
	}
}

// report tells the publisher how many receivers the message has.
func (w *world) report() {
	if w.reported = w.message.receivers(w.counted); w.undisturbed {
		w.exact++
	} else {
		w.mayBeLower++
	}
}

// settle delivers everything, and checks the number that the publisher was told.
func (w *world) settle() {
	for _, r := range w.remotes {
		for len(r.in)+len(r.out) > 0 {
			r.execute()
			r.deliver()
		}
	}
	if all := w.got + w.others; w.reported > all || w.reported < all && w.undisturbed {
		w.Errorf("the publisher was told %d, but %d got the message (%d of them others); undisturbed: %v", w.reported, all, w.others, w.undisturbed)
	}
	w.message = nil
}

// Whatever the order of events, clients that do not get the message are not counted. While no
// subscription changes, the count is exact.
func TestReceiversNeverCountsMissedClients(t *testing.T) {
	exact, mayBeLower := 0, 0
	for seed := range uint64(2000) {
		rnd := rand.New(rand.NewPCG(seed, 5))
		w := newWorld(t, int64(rnd.IntN(2)))
		for range 300 {
			if w.event(rnd); t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		exact += w.exact
		mayBeLower += w.mayBeLower
	}
	if exact < 1000 || mayBeLower < 1000 {
		t.Errorf("%d undisturbed messages, %d while subscriptions changed: too few", exact, mayBeLower)
	}
}

func newWorld(t *testing.T, others int64) *world {
	w := &world{T: t, others: others}
	for range 2 {
		g := newGroup(&w.counts, 7)
		for _, first := range []bool{true, false} {
			r := &remote{world: w, first: first, group: g, has: map[string]bool{}}
			r.server = g.addServer(r, "a")
			w.remotes = append(w.remotes, r)
		}
		for _, r := range w.remotes[len(w.remotes)-2:] {
			r.server.cameUp()
		}
		w.clients = append(w.clients, g.newClient(w), g.newClient(w))
	}
	return w
}

// event lets a random client or connection do something, or takes the next step of the PUBLISH.
func (w *world) event(rnd *rand.Rand) {
	r, c := w.remotes[rnd.IntN(4)], w.clients[rnd.IntN(4)]
	kind, name := Channel, "c"
	if rnd.IntN(3) == 0 {
		kind, name = Pattern, "c*"
	}
	switch choice := rnd.IntN(14); {
	case choice < 3:
		r.execute()
	case choice < 6:
		r.deliver()
	case choice == 6 && rnd.IntN(3) == 0:
		w.undisturbed = false
		c.g.subscribe(kind, [][]byte{[]byte(name)}, func(ch *groupChange) { ch.finish(c, func(string) {}) })
	case choice == 7 && rnd.IntN(3) == 0:
		w.undisturbed = false
		c.Unsubscribe(kind, []string{name}, func(string) {}, func() {})
	case choice == 8 && w.reported < 0 && rnd.IntN(20) == 0:
		w.undisturbed = false
		r.disconnect()
		r.server.cameUp()
	case choice < 11 && w.message == nil:
		w.publish()
	case w.message != nil && w.counted < 0:
		w.execute()
	case w.message != nil && w.reported < 0 && rnd.IntN(3) == 0:
		w.report()
	case w.message != nil && w.reported >= 0 && rnd.IntN(3) == 0:
		w.settle()
		w.reported = -1
	}
}

func TestShortSubscriptionDuringPublishIsNotCounted(t *testing.T) {
	f := newTestGroup(t, 1)
	m := f.counts.NewPublishing(7, Channel, []byte("c"), 0)
	sub := f.client(2)
	f.subscribe(sub, Channel, "c")
	f.answerAll()
	sub.Close()
	f.answerAll()
	f.want("receivers", m.receivers(1), 0)
	f.want("receivers of the next", f.counts.NewPublishing(7, Channel, []byte("c"), 0).receivers(1), 1)
}

func TestServersOutsideThePoolHaveNoSubscriptions(t *testing.T) {
	topic := topicCounts{servers: []serverState{{possible: true}}}
	for _, server := range []int{-1, 1} {
		if topic.stateOn(server).possible {
			t.Errorf("server %d has a subscription", server)
		}
	}
}
