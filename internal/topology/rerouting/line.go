package rerouting

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/pace"
)

// line has a Control's connections to one server. Their time limit follows how long the server has recently kept calls waiting, so that
// a slow one is not given up again and again. It is used on the loop only.
type line struct {
	*backend.Server
	clock   func() time.Duration
	lookout *Lookout // or nil
	// opt belongs to Server. calm is its Request without any delay.
	opt  *backend.Options
	calm time.Duration

	delays pace.Delays
	// pending counts the calls that have not ended. since is when the server's present silence began, or 0 if no call has asked it.
	pending int
	since   time.Duration
	// dueName is the name for connections that were silent in relabel, or "".
	dueName string
}

// longestStall is the longest silence that counts as a delay. After a longer one, the server is back from a failure.
const longestStall = 5 * time.Second

func (c *Control) newLine(opt backend.Options) *line {
	return &line{Server: backend.NewServer(c.Loop, &opt), clock: c.World.Clock, lookout: c.Lookout, opt: &opt, calm: opt.Request}
}

// relabel is Relabel, but also reaches a connection that is silent now, before its next call.
func (l *line) relabel(name string) {
	if l.Relabel(name); l.since == 0 {
		name = ""
	}
	l.dueName = name
}

// sentCall says where and when a call was sent.
type sentCall struct {
	address string
	at      time.Duration
}

// sending must be called before each call.
func (l *line) sending() sentCall {
	if l.dueName != "" {
		l.relabel(l.dueName)
	}
	now := l.clock()
	if l.pending == 0 { // no deadline may come before an earlier one
		l.opt.Request = l.calm + l.delays.Slack(now)
	}
	if l.pending++; l.since == 0 {
		l.since = now
	}
	if l.lookout == nil {
		return sentCall{}
	}
	l.lookout.Asked(l.Address(), now)
	return sentCall{l.Address(), now}
}

// ended must be called after each call, with its failure or nil.
func (l *line) ended(call sentCall, f *backend.Failure) {
	now := l.clock()
	if l.lookout != nil {
		l.lookout.Ended(call.address, f, call.at, now)
	}
	l.pending--
	switch {
	case f != nil && !f.Rebuffed && f.Reason != backend.ReasonNoPermit: // the silence goes on
		return
	case f == nil && now-l.since <= longestStall:
		l.delays.Note(now, now-l.since)
	}
	if l.since = 0; l.pending > 0 {
		l.since = now
	}
}
