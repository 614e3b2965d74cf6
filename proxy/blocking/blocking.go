// Package blocking executes commands that wait on a server, such as BLPOP, and ends them for CLIENT UNBLOCK.
//
// Everything in this package belongs to the event loop of its session.
package blocking

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/redirect"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/resp"
	"ringmain/router"
)

// Session is what a blocking command needs from a client's session.
type Session interface {
	redirect.BlockingSession
	Conns() *dedicated.Conns
	// Tracking returns the state of CLIENT TRACKING, or nil.
	Tracking() *tracking.State
	// Cluster returns the state for a Redis Cluster, or nil. Redirects creates it.
	Cluster() *redirect.State
	Redirects() redirect.Client
	// Received returns how many bytes of the reply for a slot have arrived.
	Received(seq uint64) int
}

// Execute sends a blocking command, such as BLPOP, on a dedicated connection. As in Redis, the client's next commands
// are only executed when this command has its reply.
func Execute(s Session, p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if ok, done := s.MayBlock(); !ok {
		return done
	}
	if p.HashSlot != 0 {
		if handled, done := s.Redirects().ReadStreamEnds(s, p, cmd, r, size); handled {
			return done
		}
	}
	p, ask := s.Cluster().AskedNode(p)
	d, tracks, done := s.Conns().Reserve(p)
	if d == nil {
		return done
	}
	request := s.RawRequest(r)
	s.RememberWrite(cmd, p)
	if p.Rerouted {
		s.RecordWrites(d.Conn(), cmd, r.Args)
	}
	s.Tracking().SendCaching(d.Conn())
	s.Block()
	receiver := &pending{s: s, conn: d, keep: tracks}
	if p.HashSlot != 0 {
		receiver.inCluster = s.Redirects().Block(s, p, cmd, r.Args, request)
	}
	if d.Renews() && !tracks {
		receiver.keepRequest(cmd, r.Args, request)
	}
	if ask {
		d.Conn().Send(session.Ignore{}, 0, session.RequestAsking, false, false)
	}
	d.SendBlocking(receiver, s.OpenSlot(size), request, cmd.MayWrite(), Time(cmd, r.Args))
	return true
}

// Time returns how long a blocking command can wait. If the command's own timeout is 0, the command can wait forever,
// and the result is backend.NoTimeout.
func Time(cmd *command.Command, args [][]byte) (wait time.Duration) {
	if wait = cmd.BlockTime(args); wait == 0 {
		wait = backend.NoTimeout
	}
	return wait
}

// pending receives the reply to a blocking command, and passes it on to the session.
type pending struct {
	s    Session
	conn *backend.Dedicated
	// keep is set if the session still needs the connection after the reply, for CLIENT TRACKING.
	keep      bool
	inCluster *redirect.Blocking // nil outside a Redis Cluster

	// The next fields are for Rest. until is when the command's own timeout ends, by the loop's Elapsed; 0 if there is none.
	cmd     *command.Command
	request []byte
	until   time.Duration
}

// maxKept limits the copy of a request that Rest needs, in bytes.
const maxKept = 16 << 10

// keepRequest prepares Rest, if the request means the same when it is sent again.
func (r *pending) keepRequest(cmd *command.Command, args [][]byte, request []byte) {
	relative := func(arg []byte) bool { return string(arg) == "$" || string(arg) == "+" }
	if len(request) > maxKept || cmd.BlockPosition(args) == 0 || strings.HasPrefix(cmd.Name, "wait") || cmd.Name == "xread" && slices.ContainsFunc(args, relative) {
		return
	}
	r.cmd, r.request = cmd, slices.Clone(request)
	if wait := cmd.BlockTime(args); wait > 0 {
		r.until = r.s.Loop().Elapsed() + wait
	}
}

// Rest implements backend.Resumer.
func (r *pending) Rest() (request []byte, maxWait time.Duration) {
	if r.request == nil || r.until == 0 {
		return r.request, backend.NoTimeout
	}
	args := command.ArgumentsOf(nil, r.request)
	r.cmd.SetBlockTime(args, r.until-r.s.Loop().Elapsed())
	return resp.AppendCommand(nil, args...), Time(r.cmd, args)
}

// Reply implements backend.Receiver.
func (r *pending) Reply(seq uint64, b []byte, last bool) {
	s := r.s
	again := last && r.inCluster != nil && r.inCluster.HasRelativeIDs() && resp.IsNull(b) && !s.Gone() && s.Received(seq) == 0
	if last && r.inCluster != nil && !again {
		r.inCluster.Release()
	}
	switch {
	case !last:
	case !r.keep:
		s.Conns().Return(r.conn, true)
	case r.conn.Stale():
		s.Conns().Drop(r.conn)
	}
	if again {
		r.inCluster.ReadOnceMore(seq)
		return
	}
	s.Reply(seq, b, last)
}

// Failed implements backend.Receiver. Except after a redirect, it closes the connection, because the server is possibly
// still executing the command.
func (r *pending) Failed(seq uint64, f *backend.Failure) {
	if r.inCluster != nil {
		if f.Redirect != nil && !r.s.Gone() {
			r.s.Conns().Return(r.conn, true)
			r.inCluster.Redirected(seq, f)
			return
		}
		r.inCluster.Release()
	}
	r.s.Conns().Drop(r.conn)
	r.s.Failed(seq, f)
}
