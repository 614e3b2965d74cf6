package pubsub

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// While commands wait for a change of the servers, all loops first read the last messages of the present servers (Flush), and then
// subscribe on the next ones (Listen). So no message is lost or overtaken.

// Flush calls done when the loop has all messages that these servers have sent so far, perhaps before it returns. It waits for at
// most timeouts.request. Listen must follow.
func (l *Loop) Flush(numbers []int32, done func()) {
	w := &wait{left: 1, done: done}
	for _, s := range l.subscribersOf(numbers) {
		if !s.up || !s.carries {
			continue
		}
		w.add(l.core.Events, l.core.Backends[s.index].Request)
		s.barrier(func(ok bool) {
			s.flushed = ok && !w.over && l.core.Servers.Server(s.index).Held()
			w.partDone()
		})
	}
	w.partDone()
}

// Listen calls done when the loop follows a change of these servers, perhaps before it returns: it has subscribed on the new ones,
// and has passed the switch on all. After timeouts.request, it disconnects the clients that could miss messages instead.
func (l *Loop) Listen(numbers []int32, done func()) {
	for _, p := range l.pools {
		for _, s := range p.subscribers {
			// The plan of one node can come while the commands for another one wait.
			staysHeld := !p.parked && s.flushed && !slices.Contains(numbers, s.index) && l.core.Servers.Server(s.index).Held()
			s.flushed = s.flushed && p.parked || staysHeld
		}
	}
	awaited := slices.DeleteFunc(l.subscribersOf(numbers), (*subscriber).isReady)
	w := &wait{left: 1}
	w.done = func() {
		for _, s := range awaited {
			s.endWait()
		}
		done()
	}
	for _, s := range awaited {
		w.add(l.core.Events, l.core.Backends[s.index].Request)
		s.awaited = w
	}
	w.partDone()
}

// EndListen ends the wait of Listen for these servers, as its timeout would.
func (l *Loop) EndListen(numbers []int32) {
	for _, s := range l.subscribersOf(numbers) {
		if s.awaited != nil {
			s.awaited.end()
		}
	}
}

// IsListening reports whether Listen would have nothing to wait for, and the loop would get the message of a fleet's copier.
func (l *Loop) IsListening(numbers []int32) bool {
	return !slices.ContainsFunc(l.subscribersOf(numbers), func(s *subscriber) bool {
		return !s.isReady() || s.pool.seal != nil && !s.pool.hearsSeal
	})
}

// subscribersOf returns the subscribers of the servers with these numbers.
func (l *Loop) subscribersOf(numbers []int32) (list []*subscriber) {
	for _, p := range l.pools {
		for _, s := range p.subscribers {
			if !p.parked && slices.Contains(numbers, s.index) {
				list = append(list, s)
			}
		}
	}
	return list
}

// isReady reports whether Listen has nothing to wait for on this connection.
func (s *subscriber) isReady() bool { return !s.connecting && !s.crossing }

// progressed is called when isReady may have become true.
func (s *subscriber) progressed() {
	if w := s.awaited; w != nil && s.isReady() {
		s.awaited = nil
		w.partDone()
	}
}

// endWait is called when commands continue, whether or not the connection is ready.
func (s *subscriber) endWait() {
	s.awaited = nil
	switch {
	case s.crossing:
		s.pool.disconnect(missedSwitch, anyTopic)
	case s.connecting && s.carries && s.up: // otherwise, Up decides
		s.pool.missed(subscribedLate)
	}
}

// wait calls done once: when all its parts are done, or after a timeout.
type wait struct {
	left  int
	done  func()
	timer ioloop.Timer
	over  bool
}

// add adds a part. The first one sets the timeout.
func (w *wait) add(loop ioloop.Loop, timeout time.Duration) {
	w.left++
	if w.timer == nil {
		w.timer = loop.After(timeout, w.end)
	}
}

func (w *wait) partDone() {
	w.left--
	if w.left == 0 {
		w.end()
	}
}

func (w *wait) end() {
	if w.over {
		return
	}
	w.over = true
	if w.timer != nil {
		w.timer.Stop()
	}
	w.done()
}

var ping = resp.AppendCommand(nil, "PING")

// barrier calls done when all messages that the server has sent so far have arrived, or with false if the connection is lost first.
// An error serves as well as the reply to PING.
func (s *subscriber) barrier(done func(ok bool)) {
	if !s.up {
		done(false)
		return
	}
	s.conn.Send(barrierReply(done), 0, ping)
}

// barrierReply implements backend.Receiver.
type barrierReply func(ok bool)

func (done barrierReply) Reply(uint64, []byte, bool)      { done(true) }
func (done barrierReply) Failed(uint64, *backend.Failure) { done(false) }
