package proxy

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/redirect"
	"ringmain/resp"
	"ringmain/router"
)

// blockingRequest is a blocking command on keys in a Redis Cluster. The session executes nothing else until this
// command has its reply. So after a redirect, the session can simply execute the command again.
type blockingRequest struct {
	s      *Session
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

// blockingRequest returns the state of a blocking command that is about to be sent to p. After a redirect, this is the
// blockingRequest that was created for the first attempt.
func (s *Session) blockingRequest(p router.Place, cmd *command.Command, args [][]byte, request []byte) *blockingRequest {
	r := s.clusterState().blocking
	if r == nil {
		r = &blockingRequest{s: s, server: p.Server, cmd: cmd, ask: -1, caching: s.tracking != nil && s.client.Tracking.Caching}
		r.setText(slices.Clone(request))
		if wait := cmd.BlockTime(args); wait > 0 {
			r.until = s.core.loop.Elapsed() + wait
		}
	}
	r.sentAt = s.core.loop.Elapsed()
	return r
}

// release is called when the command has its reply or has failed, so that no copy of the request is needed any more.
func (r *blockingRequest) release() { r.setText(nil) }

// setText replaces the request, and keeps the bytes.
func (r *blockingRequest) setText(text []byte) {
	r.s.countCopy(len(text) - len(r.text))
	r.text = text
}

// keepMeaning changes a redirected request so that it continues the earlier attempts: it only waits for the rest of its
// time, and misses no entries of streams.
func (r *blockingRequest) keepMeaning() {
	args := command.ArgumentsOf(nil, r.text)
	if r.until != 0 {
		r.cmd.SetBlockTime(args, r.until-r.s.core.loop.Elapsed())
	}
	r.ends.fixEmpty(args)
	r.setText(resp.AppendCommand(nil, args...))
}

// askedNode returns the place to which a blocking command must be sent. p is the place of its keys, and usually also
// the result. But if a node has just redirected the command with an ASK, the result is the node that the ASK named, and
// ask is true.
func (s *Session) askedNode(p router.Place) (at router.Place, ask bool) {
	if s.cluster != nil && s.cluster.blocking != nil && s.cluster.blocking.ask >= 0 {
		p.Server = s.cluster.blocking.ask
		return p, true
	}
	return p, false
}

// redirected is called when a node of a Redis Cluster has redirected the request. The request is a blocking command or
// a WATCH.
func (r *dedicatedRequest) redirected(seq uint64, f *backend.Failure) {
	s := r.s
	switch {
	case r.blocking != nil:
		s.conns.Return(r.conn, true)
		r.blocking.redirected(seq, f)
	case !r.resendWatch(seq, f.Redirect): // the WATCH cannot be sent again: the client gets OK for it, but EXEC will reply as if the keys had changed
		s.conns.Drop(r.conn)
		s.Reply(seq, replyOK, true)
	}
}

// redirected is called when a node has redirected the command. It executes the command again, usually after a pause. If
// nodes redirect the command again and again until timeouts.request has passed, the command fails.
func (r *blockingRequest) redirected(seq uint64, f *backend.Failure) {
	s, now := r.s, r.s.core.loop.Elapsed()
	accepted := now-r.sentAt > redirect.MaxPause // the last node had accepted the command for a while
	if r.redirectedSince == 0 || accepted {
		r.redirectedSince = now
	}
	redirect.Learn(&s.core.Servers, r.server, f.Redirect)
	wouldSkip := accepted && r.ends != nil && r.ends.unknown
	if wouldSkip || now-r.redirectedSince >= s.core.Backends[r.server].Request {
		r.release()
		s.Failed(seq, f)
		return
	}
	r.keepMeaning()
	s.dropLastSlot() // executeAgain opens a new one
	pause := redirect.MinPause
	if r.ask = -1; f.Redirect.Kind == backend.Ask {
		if r.ask = s.core.Servers.Snapshot().NodeAt(r.server, f.Redirect.Address); r.ask >= 0 {
			pause = 0
		}
	}
	s.core.loop.After(pause, func() { s.executeAgain(r) })
}

// executeAgain executes a blocking command that was redirected. It must not call Session.execute: this function would
// add the account's key_prefix to the keys a second time, and would forget that the client has sent CLIENT REPLY SKIP.
func (s *Session) executeAgain(r *blockingRequest) {
	if s.gone {
		r.release()
		return
	}
	var p resp.Parser
	n, err := p.Next(r.text, &s.core.Limits.Request, &s.core.request)
	if err != nil {
		r.release()
		return // not expected: the request was valid before
	}
	s.waits.remove(forReply)
	s.cluster.blocking = r
	if r.caching {
		s.client.Tracking.Caching = true
	}
	done := s.runCommand(s.last, &s.core.request, n)
	if s.cluster.blocking = nil; r.caching {
		s.client.Tracking.Caching = false
	}
	switch {
	case !done: // no dedicated connection is free yet
		s.suspend()
		r.ask = -1 // by the next attempt, the ASK is perhaps out of date
		s.core.loop.After(redirect.MinPause, func() { s.executeAgain(r) })
	case !s.waits.has(forReply): // the command has failed
		r.release()
		s.resume()
	}
}
