package quorums

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"ringmain/health"
	"ringmain/internal/backend"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/ioloop"
)

const (
	// connsPerServer is the number of connections to each server. All requests use the first usable connection, so
	// that one system call can send several of them. If replies stop arriving on this connection, new requests
	// soon use the next connection. Ringmain closes the first connection only later, after a timeout.
	connsPerServer = 3
	// maxQuorumReply is the maximum size of a server's reply in bytes.
	maxQuorumReply = 4 << 20
	// maxCause is the maximum number of bytes that reasonOf includes from the text of an error.
	maxCause = 300
	// quorumQueue is the maximum size in bytes of the requests that wait to be sent to one server.
	quorumQueue = 16 << 20
)

// link sends a quorum's requests to its servers. It implements voting.Link, and is only used on the quorum's event
// loop.
type link struct {
	set   *voting.Set
	nodes []*linkedServer
	// stalled is a limit for the time without replies. If a connection has pending requests, but has delivered no
	// reply for this time, new requests use another connection.
	stalled time.Duration
	free    []*pendingRequest // for reuse
}

// linkedServer is a server with its connections.
type linkedServer struct {
	link   *link
	index  int
	server *backend.Server
	facts  *backend.Facts
	conns  [connsPerServer]*backend.Conn
	usable bool // at the last call of Writable, at least one connection was usable
}

// newLink prepares the connections to the servers of a quorum, but does not open them yet.
func newLink(loop ioloop.Loop, options []*backend.Options, stalled time.Duration) *link {
	l := &link{stalled: stalled}
	for i, opt := range options {
		own := *opt
		own.Changed = func() { l.set.Changed(i) }
		l.nodes = append(l.nodes, &linkedServer{link: l, index: i, server: backend.NewServer(loop, &own), facts: own.Facts})
	}
	return l
}

// open starts to connect to all servers.
func (l *link) open() {
	for _, n := range l.nodes {
		for i := range n.conns {
			n.conns[i] = n.server.ParallelConn(i)
		}
		n.server.Wait(n)
	}
}

func (l *link) close() {
	for _, n := range l.nodes {
		n.server.CancelWait(n)
		n.server.Close()
	}
}

// Writable implements backend.Waiter. Package backend calls it when the state of one of the server's connections
// changes.
func (n *linkedServer) Writable() {
	n.server.Wait(n)
	wasUsable := n.usable
	n.usable = n.usableConn() != nil
	if n.usable && !wasUsable {
		n.link.set.Connected(n.index)
	}
}

// usableConn returns a connection that can send a request at once, or nil.
func (n *linkedServer) usableConn() *backend.Conn {
	for _, c := range n.conns {
		if c.Ready() {
			return c
		}
	}
	return nil
}

// bestConn returns the first usable connection whose replies have not stalled. If all usable connections have
// stalled, it returns the first of these. If no connection is usable, it returns one that may soon become usable.
func (n *linkedServer) bestConn() *backend.Conn {
	var ready, open *backend.Conn
	for _, c := range n.conns {
		switch {
		case !c.Ready():
			if open == nil && c.Refusal() == nil {
				open = c
			}
		case !c.Stalled(n.link.stalled):
			return c
		case ready == nil:
			ready = c
		}
	}
	return cmp.Or(ready, open, n.conns[0])
}

// Send implements voting.Link.
func (l *link) Send(server int, request []byte, to voting.Receiver) {
	n := l.nodes[server]
	if !n.server.Admits(len(request)) {
		to.Failed(false, "has too many unsent requests")
		return
	}
	var p *pendingRequest
	if last := len(l.free) - 1; last >= 0 {
		p, l.free = l.free[last], l.free[:last]
	} else {
		p = &pendingRequest{link: l}
	}
	p.to = to
	const mayWrite, slow = true, false
	n.bestConn().Send(p, 0, request, mayWrite, slow)
}

// Expect implements voting.Link.
func (l *link) Expect(server int, runID string) { l.nodes[server].server.Expect(runID) }

// redial is voting.Settings.Redial. Without a usable connection, the server is being dialled already.
func (l *link) redial(server int) {
	if n := l.nodes[server]; n.usableConn() != nil {
		n.server.Move(n.server.Address(), n.server.RunID())
	}
}

// learnIdleTimeout is voting.Settings.LearnIdleTimeout. Until it is called, each idle connection sends three PINGs a second.
func (l *link) learnIdleTimeout(server int, d time.Duration) { l.nodes[server].facts.SetIdleTimeout(d) }

// Down implements voting.Link.
func (l *link) Down(server int) string {
	n := l.nodes[server]
	for _, c := range n.conns {
		if c.Refusal() == nil {
			return ""
		}
	}
	return reasonOf(n.conns[0].Refusal())
}

// pendingRequest is a request in progress. It implements backend.Receiver.
type pendingRequest struct {
	link    *link
	to      voting.Receiver
	reply   []byte // the part received so far, if the reply arrives in several pieces
	tooLong bool
}

// end frees the request for reuse, and returns its receiver.
func (p *pendingRequest) end() voting.Receiver {
	to := p.to
	*p = pendingRequest{link: p.link}
	p.link.free = append(p.link.free, p)
	return to
}

// Reply implements backend.Receiver.
func (p *pendingRequest) Reply(_ uint64, b []byte, last bool) {
	switch {
	case last && len(p.reply) == 0 && !p.tooLong:
		p.end().Replied(b)
		return
	case len(p.reply)+len(b) > maxQuorumReply:
		p.reply, p.tooLong = nil, true
	case !p.tooLong:
		p.reply = append(p.reply, b...)
	}
	if !last {
		return
	}
	if p.tooLong {
		p.end().Failed(true, "has sent a reply that is too long")
		return
	}
	whole := p.reply
	p.end().Replied(whole)
}

// Failed implements backend.Receiver.
func (p *pendingRequest) Failed(_ uint64, f *backend.Failure) {
	uncertain, why := f.Uncertain, reasonOf(f)
	p.end().Failed(uncertain, why)
}

// reasonOf returns the reason for a failure as a clause without the name of the server, such as "did not answer
// within 50ms". If the cause is a TLS error, an operator must correct it, so reasonOf adds the text of this error.
// For other errors, the text can differ from attempt to attempt, and voting.Set would log each new text. So
// reasonOf leaves it out.
func reasonOf(f *backend.Failure) string {
	why := f.Reason
	if errors.Is(f.Cause, ioloop.ErrTLS) || health.IsTLSAlert(f.Cause) {
		cause := f.Cause.Error()
		why += " (" + cause[:min(len(cause), maxCause)] + ")"
	}
	return why
}

// withoutWarnings returns a logger that writes messages below the level Error as debug messages. Connections to
// quorum servers have short timeouts, so they fail often, and voting.Set already logs the state of the servers.
func withoutWarnings(log *slog.Logger) *slog.Logger { return slog.New(debugHandler{log.Handler()}) }

type debugHandler struct{ slog.Handler }

// Enabled implements slog.Handler.
func (h debugHandler) Enabled(ctx context.Context, l slog.Level) bool {
	return h.Handler.Enabled(ctx, debugLevel(l))
}

// Handle implements slog.Handler.
func (h debugHandler) Handle(ctx context.Context, r slog.Record) error {
	r.Level = debugLevel(r.Level)
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h debugHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return debugHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h debugHandler) WithGroup(name string) slog.Handler {
	return debugHandler{h.Handler.WithGroup(name)}
}

func debugLevel(l slog.Level) slog.Level {
	if l < slog.LevelError {
		return slog.LevelDebug
	}
	return l
}
