package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/chunks"
	"ringmain/proxy/cluster"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/local"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/resp"
	"ringmain/router"
)

// A feature with a package of its own declares an interface Session, with what it needs from a session: mostly parts
// from package session. The feature can touch nothing else. The file with the feature's name in this package connects the two.

// host is a Session with the methods of these interfaces. Those that only one feature needs are in the file of that
// feature. All of them may only be called on the session's loop.
type host Session

func (s *Session) host() *host    { return (*host)(s) }
func (h *host) session() *Session { return (*Session)(h) }

var _ interface {
	session.View
	session.Replies
	session.Waits
	session.Sender
} = (*host)(nil)

func (h *host) Gone() bool                            { return h.gone }
func (h *host) Loop() ioloop.Loop                     { return h.core.loop }
func (h *host) Servers() *servers.Set                 { return &h.core.Servers }
func (h *host) Options(server int32) *backend.Options { return h.core.Backends[server] }
func (h *host) Client() *local.Client                 { return &h.client }
func (h *host) Scope() router.Scope                   { return h.scope }

func (h *host) Answer(reply []byte)                   { h.session().answer(reply) }
func (h *host) Fail(text string)                      { h.session().fail(text) }
func (h *host) Unsupported(text string)               { h.session().unsupported(text) }
func (h *host) OpenSlot(size int) uint64              { return h.session().openSlot(size) }
func (h *host) SetEdit(seq uint64, edit session.Edit) { h.replies.at(seq).edit = unbound(edit) }
func (h *host) Reply(seq uint64, b []byte, last bool) { h.session().Reply(seq, b, last) }
func (h *host) Failed(seq uint64, f *backend.Failure) { h.session().Failed(seq, f) }

func (h *host) CaughtUp() bool { return h.session().caughtUp() }
func (h *host) Suspend()       { h.session().suspend() }
func (h *host) Block()         { h.waits.add(forReply | inBlockingCommand) }
func (h *host) Resume()        { h.session().resume() }

func (h *host) MayBlock() (ok, done bool) {
	switch s := h.session(); {
	case !s.caughtUp():
		return false, false
	case s.eof:
		s.disconnectBlocked()
		return false, true
	}
	return true, false
}

func (h *host) Admits(p router.Place, size int) bool               { return h.session().admits(p, size) }
func (h *host) ConnTo(p router.Place) *backend.Conn                { return h.session().connTo(p) }
func (h *host) SharedConn(p router.Place) *backend.Conn            { return h.session().sharedConn(p) }
func (h *host) RawRequest(r *resp.Request) []byte                  { return h.session().rawRequest(r) }
func (h *host) RememberWrite(cmd *command.Command, p router.Place) { h.session().rememberWrite(cmd, p) }

// Push is Session.push.
func (h *host) Push(b []byte) { h.session().push(b) }

// Cut is Session.cut.
func (h *host) Cut(kind metric.Cut, reason string) { h.session().cut(kind, reason) }

// bound returns an editFunc in a form that needs no session. edit may be nil.
func (s *Session) bound(edit editFunc) session.Edit {
	if edit == nil {
		return nil
	}
	return func(reply []byte) []byte { return edit(s, reply) }
}

// unbound is the reverse of Session.bound.
func unbound(edit session.Edit) editFunc {
	if edit == nil {
		return nil
	}
	return func(_ *Session, reply []byte) []byte { return edit(reply) }
}

// Tracking returns the state of CLIENT TRACKING, or nil.
func (h *host) Tracking() *tracking.State { return h.tracking }

// NextSlot returns the number that the next reply slot will get.
func (h *host) NextSlot() uint64 { return h.replies.tail }

// ResumeInput is Session.resumeInput.
func (h *host) ResumeInput() { h.session().resumeInput() }

// Conns returns the session's dedicated connections.
func (h *host) Conns() *dedicated.Conns { return h.session().dedicated() }

// Redirects is Session.redirects.
func (h *host) Redirects() cluster.Client { return h.session().redirects() }

// Scripts returns the scripts that the loop has.
func (h *host) Scripts() *scripts.Known { return &h.core.scripts }

// WatchMemory is Core.watch.
func (h *host) WatchMemory() { h.core.watch(h.session()) }

// OpenLocalSlot is Session.openLocalSlot.
func (h *host) OpenLocalSlot() uint64 { return h.session().openLocalSlot() }

// RemoteAddr returns the client's address.
func (h *host) RemoteAddr() string { return h.conn.RemoteAddr() }

// Chunks returns the loop's memory for replies.
func (h *host) Chunks() *chunks.Pool { return &h.core.chunks }

// RecordWrites implements session.Sender.
func (h *host) RecordWrites(conn *backend.Conn, cmd *command.Command, args [][]byte) {
	h.session().recordWrites(conn, cmd, args)
}
