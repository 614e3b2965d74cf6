package redistest

import "ringmain/resp"

// Filter is called for each message in one direction of a link. A message is a complete request (an array of strings) or a
// complete reply. Instead of this message, the link delivers the bytes that the Filter returns. The Filter may change the
// message in place and return it. Only one goroutine calls it.
type Filter func(message []byte) []byte

// Filter adds a filter for direction d to all new connections. newFilter creates the filter for a connection. If a client or
// server sends something that is not a message, such as an inline command, the relay no longer filters the data from this
// side.
func (r *Relay) Filter(d Direction, newFilter func(l *Link) Filter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters[d] = append(r.filters[d], newFilter)
}

// messages splits a stream into messages.
type messages struct {
	framer resp.Framer
	begun  []byte // the beginning of a message that is not complete yet
	raw    bool   // whether the stream contains something that is not a message
}

// filtered takes the next bytes of the stream, and returns the filtered messages that are now complete. It keeps an incomplete
// message until the rest arrives. If last is set, the stream ends after b, and filtered also returns the incomplete message,
// unfiltered.
func (m *messages) filtered(b []byte, last bool, filters []Filter) (out []byte) {
	for len(b) > 0 && !m.raw {
		n, done, err := m.framer.Scan(b)
		if err != nil {
			m.raw = true
			break
		}
		m.begun = append(m.begun, b[:n]...)
		b = b[n:]
		if !done {
			break
		}
		message := m.begun
		m.begun = nil
		for _, f := range filters {
			message = f(message)
		}
		out = append(out, message...)
	}
	if m.raw || last {
		out = append(append(out, m.begun...), b...)
		m.begun = nil
	}
	return out
}
