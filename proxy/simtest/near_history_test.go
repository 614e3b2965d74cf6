package simtest

import (
	"fmt"
	"strings"
	"time"

	"ringmain/proxy/near"
	"ringmain/resp"
)

// nearHistory has all values of the keys, and checks which of them a read may return.
//
// A read may return any value that the key had between the read and its reply. Older values are only allowed while the proxy
// cannot know that they are old. So a read must see
//
//   - each write through the proxy whose reply arrived before the read was sent,
//   - each earlier write in the same pipeline, and each write through the proxy that an earlier read in this pipeline has
//     seen,
//   - each change that the proxy has learned of, or may have missed because a tracking connection was lost, and
//   - each change that is older than near.MaxDelay.
//
// A value that has expired is never allowed.
type nearHistory struct {
	keys   map[string]*keyHistory
	writes map[string]*nearCommand // by the value
	fault  error
}

// keyHistory is the history of one key.
type keyHistory struct {
	states []keyState
	// told are the times when the proxy learned that the key had changed, or lost the tracking connection of its server.
	told []time.Duration
}

// keyState is the state of a key since a write.
type keyState struct {
	value   string // "" if the key does not exist
	since   time.Duration
	expires time.Duration // 0 if it does not expire
	by      *nearCommand
}

// executed records the keys that a server's latest command has changed.
func (n *nearScene) executed(on *server) {
	for _, key := range n.keys {
		if n.nodes == nil && n.owner(key) != on {
			continue
		}
		h := n.history.keys[key]
		value, _ := on.Get(0, key)
		last := h.states[len(h.states)-1]
		if value == "" || value == last.value { // written values are never empty, so the key has expired
			continue
		}
		by := n.history.writes[value]
		state := keyState{value: value, since: n.w.Now(), by: by}
		if by.args[0] == "SET" && len(by.args) == 5 {
			lifetime, _ := time.ParseDuration(by.args[4] + "ms")
			state.expires = state.since + lifetime
		}
		h.states = append(h.states, state)
	}
}

// answered checks the reply to a command.
func (n *nearScene) answered(m *nearCommand, reply []byte) {
	failed := resp.IsError(reply)
	if strings.HasPrefix(string(reply), "-UNCERTAIN") {
		n.stats.uncertain++
	}
	if failed {
		return
	}
	m.answeredAt = n.w.Now()
	if !m.reads || m.direct {
		return
	}
	n.stats.reads++
	if m.args[0] == "MGET" {
		_, reply, _ = resp.Array(reply)
	}
	value, _ := resp.Bulk(reply)
	if fault := n.checkRead(m, string(value)); fault != nil && n.history.fault == nil {
		n.history.fault = fault
		n.w.Logf("history", "FAULT %v", fault)
	}
}

// checkRead returns an error if a read must not return this value.
func (n *nearScene) checkRead(m *nearCommand, value string) error {
	h := n.history.keys[m.keys[0]]
	newest := len(h.states) - 1 // the newest state that the reply may be from
	first, why := 0, ""         // the oldest one
	for i := 1; i <= newest; i++ {
		if reason := n.mustSee(m, h, i); reason != "" {
			first, why = i, reason
		}
	}
	for i := newest; i >= 0; i-- {
		s := &h.states[i]
		expired := s.expires != 0 && s.expires < m.sent
		// If clients share a read, the proxy counts the TTL from the time when it sent the request. So the key may seem
		// to expire too early, by up to the duration of this request.
		matches := s.value == value && !expired || value == "" && s.expires != 0 && s.expires <= n.w.Now()+requestTimeout
		switch {
		case matches && i >= first:
			m.saw = i
			if i < newest && h.states[i+1].since < m.sent {
				n.stats.old++
			}
			return nil
		case s.value == value && expired:
			return fmt.Errorf("a read of %s, sent at %v, returns %q, which has expired at %v", m.keys[0], m.sent, value, s.expires)
		case matches:
			return fmt.Errorf("a read of %s, sent at %v, returns %q, but must see %q from %v: %s", m.keys[0], m.sent, value,
				h.states[first].value, h.states[first].since, why)
		}
	}
	return fmt.Errorf("a read of %s returns %q, which the key never had", m.keys[0], value)
}

// mustSee returns why a read must see a change of its key, or "" if it need not.
func (n *nearScene) mustSee(read *nearCommand, h *keyHistory, state int) string {
	s := &h.states[state]
	for _, earlier := range read.earlier {
		switch {
		case earlier.answeredAt == 0:
		case earlier == s.by:
			return "it is an earlier command of the same client"
		case earlier.reads && earlier.keys[0] == read.keys[0] && earlier.saw >= state && !s.by.direct && s.by.answeredAt != 0:
			return "an earlier read of the same client has seen it"
		}
	}
	switch {
	case !s.by.direct && s.by.answeredAt != 0 && s.by.answeredAt < read.sent:
		return "the write was answered before"
	case !nearCacheLags.when(read.sent <= s.since+near.MaxDelay):
		return "it is too long ago"
	}
	for _, at := range h.told {
		if at > s.since && at < read.sent {
			return fmt.Sprintf("the proxy has learned at %v that the key has changed", at)
		}
	}
	return ""
}
