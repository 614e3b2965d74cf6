package tracking

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/metric"
	"ringmain/resp"
	"ringmain/router"
)

// begin asks all servers to track keys for the client, with its current options. If a server is down, Ringmain asks this
// server when it is back. wasTracking is set if begin has been called before.
//
// done is called when all servers have answered, perhaps before begin returns, unless the client is disconnected. Its
// argument is nil, or the error reply after which the caller must call stop.
func (t *State) begin(wasTracking bool, done func(refusal []byte)) {
	first := &start{state: t, done: done, wasTracking: wasTracking, pending: 1}
	if t.needsInbox() {
		t.loseWatch() // its connection cannot get an inbox afterwards
	}
	for i, present := range t.dedicated {
		switch {
		case present == nil:
		case present.AwaitsInbox():
			t.dedicated[i] = nil
			t.close(present)
		default:
			first.pending++
			present.Conn().Send(first, 0, t.client.Tracking.AppendRequest(nil, true, present.InboxID()), false, false)
		}
	}
	t.eachPlace(func(p router.Place) {
		if t.dedicated[index(p)] != nil {
			return
		}
		first.gap = wasTracking && t.outbox != nil
		first.pending++
		if !t.trackAt(p, first) {
			first.pending--
		}
	})
	first.answered()
}

// receiver receives the reply of a server to CLIENT TRACKING.
type receiver interface {
	backend.Receiver
	// noConnection is called if no dedicated connection to the server is available. In this case, there will be no
	// reply. text is the error that says why.
	noConnection(text string)
}

// disconnect disconnects a client because its cached values are no longer tracked.
func (t *State) disconnect(reason string) {
	t.s.Cut(metric.CutTracking, "it caches values (CLIENT TRACKING), but "+reason)
}

const (
	errCannotTrack  = "all dedicated connections to the server are in use"
	refusedTracking = "a server refuses to track its keys"
)

// start receives the replies of all servers when the client has sent CLIENT TRACKING. It implements
// receiver.
type start struct {
	state       *State
	done        func(refusal []byte)
	wasTracking bool   // CLIENT TRACKING was already on, so the client may have cached values
	gap         bool   // the target of a REDIRECT may have missed changes on a server that is asked only now
	pending     int    // the number of missing replies, plus one until begin has asked all servers
	refusal     []byte // the first error, or nil
}

// Reply implements backend.Receiver.
func (t *start) Reply(_ uint64, b []byte, last bool) {
	if resp.IsError(b) && t.refusal == nil {
		t.refusal = append(t.refusal, b...)
	}
	if last {
		t.answered()
	}
}

// Failed implements backend.Receiver.
func (t *start) Failed(uint64, *backend.Failure) { t.answered() }

// noConnection implements receiver.
func (t *start) noConnection(text string) {
	if t.wasTracking {
		t.state.disconnect(errCannotTrack)
	} else if t.refusal == nil {
		t.refusal = redcon.AppendError(nil, text)
	}
}

// answered is called when a server has answered or failed. After the last one, the client gets its
// reply.
func (t *start) answered() {
	if t.pending--; t.pending > 0 || t.state.s.Gone() {
		return
	}
	switch {
	case t.refusal == nil:
		if t.gap {
			t.state.Invalidate()
		}
		t.done(nil)
	case t.wasTracking:
		t.state.disconnect(refusedTracking)
	default:
		t.done(t.refusal)
	}
}

// Ringmain may have to ask a server again to track keys for a client, for example because the former connection was
// lost. retry receives the reply to this request. It implements receiver.
type retry struct{ state *State }

// Reply implements backend.Receiver.
func (t *retry) Reply(_ uint64, b []byte, _ bool) {
	switch state := t.state; {
	case resp.IsError(b):
		state.disconnect(refusedTracking)
	case state.outbox != nil && state.client.Tracking.Broadcast: // other connections may have read from the server meanwhile
		state.Invalidate()
	}
}

// noConnection implements receiver.
func (t *retry) noConnection(string) { t.state.disconnect(errCannotTrack) }

// Failed implements backend.Receiver.
func (t *retry) Failed(uint64, *backend.Failure) {}
