package redirect

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// BlockingSession is what a blocking command needs from a client's session, besides Session.
type BlockingSession interface {
	Session
	session.Replies
	session.Waits
	// DropLastSlot removes the only reply slot, because its command will be executed again.
	DropLastSlot()
	// ExecuteAgain executes the session's latest command again, with this request, which must be valid. suspended is set
	// if the session then waits for a reply.
	ExecuteAgain(request []byte) (done, suspended bool)
}

// Blocking is a blocking command on keys in a Redis Cluster. The session executes nothing else until this
// command has its reply. So after a redirect, the session can simply execute the command again.
type Blocking struct {
	c      Client
	s      BlockingSession
	server int32 // the node that first got the request
	cmd    *command.Command
	text   []byte // the request
	// until is when the command's own timeout ends, by the loop's Elapsed; 0 if there is none.
	until   time.Duration
	caching bool        // the client has sent CLIENT CACHING for the command
	ends    *streamEnds // nil unless the command is an XREAD with relative IDs
	// ask says where the command must be sent next. If the latest redirect was an ASK, ask is the node that this redirect
	// named: it must execute the command, although it does not own the hash slot yet. Otherwise, ask is -1, and the
	// command is sent to the owner of the hash slot.
	ask int32
	// sentAt is when the command was last sent.
	sentAt time.Duration
	// Several redirects can follow each other. redirectedSince is when the first of them arrived; 0 if the command was not
	// redirected. If the redirects do not end in time, the command fails.
	redirectedSince time.Duration
}

// Block returns the state of a blocking command that is about to be sent to p. After a redirect, this is the
// Blocking that was created for the first attempt.
func (c Client) Block(s BlockingSession, p router.Place, cmd *command.Command, args [][]byte, request []byte) *Blocking {
	r := c.state.blocking
	if r == nil {
		r = &Blocking{c: c, s: s, server: p.Server, cmd: cmd, ask: -1, caching: s.Client().Tracking != nil && s.Client().Tracking.Caching}
		r.setText(slices.Clone(request))
		if wait := cmd.BlockTime(args); wait > 0 {
			r.until = s.Loop().Elapsed() + wait
		}
	}
	r.sentAt = s.Loop().Elapsed()
	return r
}

// Release is called when the command has its reply or has failed, so that no copy of the request is needed any more.
func (r *Blocking) Release() {
	r.setText(nil)
	r.c.state.ongoing = nil
}

// setText replaces the request, and keeps the bytes.
func (r *Blocking) setText(text []byte) {
	r.c.CountCopy(len(text) - len(r.text))
	r.text = text
}

// keepMeaning changes a redirected request so that it continues the earlier attempts: it only waits for the rest of its
// time, and misses no entries of streams.
func (r *Blocking) keepMeaning() {
	args := command.ArgumentsOf(nil, r.text)
	if r.until != 0 {
		r.cmd.SetBlockTime(args, r.until-r.s.Loop().Elapsed())
	}
	r.ends.fixEmpty(args)
	r.setText(resp.AppendCommand(nil, args...))
}

// Redirected is called when a node has redirected the command. It executes the command again, usually after a pause. If
// nodes redirect the command again and again until timeouts.request has passed, the command fails.
func (r *Blocking) Redirected(seq uint64, f *backend.Failure) {
	s, now := r.s, r.s.Loop().Elapsed()
	accepted := now-r.sentAt > MaxPause // the last node had accepted the command for a while
	if r.redirectedSince == 0 || accepted {
		r.redirectedSince = now
	}
	Learn(s.Servers(), r.server, f.Redirect)
	wouldSkip := accepted && r.ends != nil && r.ends.unknown
	if wouldSkip || now-r.redirectedSince >= s.Options(r.server).Request {
		r.Release()
		s.Failed(seq, f)
		return
	}
	r.c.state.ongoing = r
	r.keepMeaning()
	s.DropLastSlot() // executeAgain opens a new one
	pause := MinPause
	if r.ask = -1; f.Redirect.Kind == backend.Ask {
		if r.ask = s.Servers().Snapshot().NodeAt(r.server, f.Redirect.Address); r.ask >= 0 {
			pause = 0
		}
	}
	s.Loop().After(pause, r.executeAgain)
}

// AskedNode returns the place to which a blocking command must be sent. p is the place of its keys, and usually also
// the result. But if a node has just redirected the command with an ASK, the result is the node that the ASK named, and
// ask is true. st may be nil.
func (st *State) AskedNode(p router.Place) (at router.Place, ask bool) {
	if st != nil && st.blocking != nil && st.blocking.ask >= 0 {
		p.Server = st.blocking.ask
		return p, true
	}
	return p, false
}

// executeAgain executes a blocking command that was redirected.
func (r *Blocking) executeAgain() {
	s := r.s
	if s.Gone() {
		r.Release()
		return
	}
	r.c.state.blocking = r
	if r.caching {
		s.Client().Tracking.Caching = true
	}
	done, suspended := s.ExecuteAgain(r.text)
	if r.c.state.blocking = nil; r.caching {
		s.Client().Tracking.Caching = false
	}
	switch {
	case !done: // no dedicated connection is free yet
		s.Suspend()
		r.ask = -1 // by the next attempt, the ASK is perhaps out of date
		s.Loop().After(MinPause, r.executeAgain)
	case !suspended: // the command has failed
		r.Release()
		s.Resume()
	}
}
