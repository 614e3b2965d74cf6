package session

import (
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/observe"
)

// requestText returns the current request, or at least its beginning, in the form that clients send.
func (l *Loop) requestText() []byte {
	if l.Request.Raw != nil {
		return l.Request.Raw
	}
	l.noteBuffer = observe.AppendStart(l.noteBuffer[:0], l.Request.Args)
	return l.noteBuffer
}

// delays returns what has delayed the reply in a slot: the time at the server, and earlier replies that the client has
// not read yet. It must be called as soon as the last piece of this reply has arrived.
func (s *Session) delays(sl *slot) local.Delays {
	d := local.Delays{Unread: max(0, s.conn.Buffered()-sl.received)}
	if latest := s.Loop.Servers.Latest(); !sl.local && !sl.cached && latest.Server != nil && latest.Sent >= sl.startedAt {
		d.Server, d.Queued, d.Served = latest.Server.Name(), latest.Begun-latest.Sent, latest.Ended-latest.Begun
	}
	return d
}

// record passes the command of a slot to the slow log and the traces, see observe.SlowLog.Record.
func (s *Session) record(seq uint64, took time.Duration, slow, sample bool) {
	sl := s.replies.at(seq)
	o := observe.Outcome{Address: s.RemoteAddr(), Name: s.client.Name, Took: took, Delays: s.delays(sl), Failed: sl.result != metric.ResultOK}
	if o.Failed {
		o.Err = s.Loop.slowLog.ErrorOf(sl.received)
	}
	s.Loop.slowLog.Record(s.replies.noteOf(seq), o, slow, sample)
}
