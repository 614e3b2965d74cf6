package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// A feature with a package of its own declares an interface Session, with what it needs from a session. The feature can
// touch nothing else. The file with the feature's name in this package connects the two.

// host is a Session with the methods of these interfaces. Those that only one feature needs are in the file of that
// feature. All of them may only be called on the session's loop.
type host Session

func (s *Session) host() *host    { return (*host)(s) }
func (h *host) session() *Session { return (*Session)(h) }

// Gone reports whether the client gets no more replies.
func (h *host) Gone() bool { return h.gone }

// Loop returns the session's event loop.
func (h *host) Loop() ioloop.Loop { return h.core.loop }

// Servers returns the loop's connections to the servers.
func (h *host) Servers() *servers.Set { return &h.core.Servers }

// Options returns the current options of a server.
func (h *host) Options(server int32) *backend.Options { return h.core.Backends[server] }

// ReturnConn is Session.returnConn.
func (h *host) ReturnConn(d *backend.Dedicated, clean bool) { h.session().returnConn(d, clean) }

// DropConn is conns.dropConn.
func (h *host) DropConn(d *backend.Dedicated) { h.conns.dropConn(d) }

// Client returns what package local knows about the client.
func (h *host) Client() *local.Client { return &h.client }

// Push is Session.push.
func (h *host) Push(b []byte) { h.session().push(b) }

// Cut is Session.cut.
func (h *host) Cut(kind metric.Cut, reason string) { h.session().cut(kind, reason) }

// Scope selects the pools that the client can use.
func (h *host) Scope() router.Scope { return h.scope }

// SharedConn is Session.sharedConn.
func (h *host) SharedConn(p router.Place) *backend.Conn { return h.session().sharedConn(p) }

// Reply is Session.Reply.
func (h *host) Reply(seq uint64, b []byte, last bool) { h.session().Reply(seq, b, last) }

// ConnTo is Session.connTo.
func (h *host) ConnTo(p router.Place) *backend.Conn { return h.session().connTo(p) }

// Failed is Session.Failed.
func (h *host) Failed(seq uint64, f *backend.Failure) { h.session().Failed(seq, f) }

// CountCopy is Session.countCopy.
func (h *host) CountCopy(n int) { h.session().countCopy(n) }
