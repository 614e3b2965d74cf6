package near

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// checkInterval is the time between two checks of a tracking connection. It is much shorter than MaxDelay, so cached
// values remain valid even if the reply to a check is slow.
const checkInterval = MaxDelay / 4

// Open opens a tracking connection to each server whose keys may be cached. On this connection, the server reports which
// keys have changed. All event loops call Open, but only the first call has an effect. So each server has one tracking
// connection for all loops.
func (l *Loop) Open(servers []*backend.Server, log *slog.Logger) {
	if !l.opened.CompareAndSwap(false, true) {
		return
	}
	for number, s := range l.servers {
		switch {
		case s == nil:
		case s.pool.Untracked:
			s.validUntil.Store(math.MaxInt64)
			s.unblock()
		default:
			t := &tracker{l: l, server: s, backend: servers[number], log: log}
			t.conn = servers[number].Track(t)
			l.trackers = append(l.trackers, t)
		}
	}
}

// Close closes the tracking connections of this loop. Call Cache.Retire first.
func (l *Loop) Close() {
	for _, t := range l.trackers {
		t.generation++ // ignore replies that have arrived already
		if t.check != nil {
			t.check.Stop()
		}
		t.backend.Untrack()
	}
	l.trackers = nil
}

// tracker is the connection on which a server reports changed keys. It implements backend.TrackingHandler.
type tracker struct {
	l       *Loop
	server  *server
	backend *backend.Server
	conn    *backend.PubSubConn
	log     *slog.Logger
	// generation is the number of the current connection. It grows with each new connection, so that the tracker
	// ignores replies from earlier connections.
	generation uint64
	tracks     bool // the server reports changes
	refused    bool // the server has refused to report changes, and this was logged
	check      ioloop.Timer
}

// Up implements backend.TrackingHandler.
func (t *tracker) Up() {
	t.generation++
	t.prove()
}

// prove sends a request that checks the connection. The first one, CLIENT TRACKING, is repeated until it succeeds.
func (t *tracker) prove() {
	request := requestPing
	if !t.tracks {
		request = trackingRequest(t.server.pool.Keys)
	}
	t.conn.Send(&proof{t: t, generation: t.generation, sent: t.l.loop.Now()}, 0, request)
}

// Down implements backend.TrackingHandler. Ringmain can miss changes from now on, so all cached values of this server
// become invalid.
func (t *tracker) Down() {
	t.generation++
	if t.check != nil {
		t.check.Stop()
	}
	if t.tracks {
		t.tracks = false
		t.server.block()
	}
}

// Invalidated implements backend.TrackingHandler.
func (t *tracker) Invalidated(push []byte) {
	_, rest, _ := resp.Array(push)
	kind, rest, err := resp.Element(rest)
	if name, _ := resp.Bulk(kind); err != nil || string(name) != "invalidate" {
		return
	}
	n, keys, ok := resp.Array(rest)
	if !ok { // null: the server was flushed
		t.server.invalidate()
		return
	}
	for range n {
		element, after, err := resp.Element(keys)
		if err != nil {
			t.server.invalidate()
			return
		}
		key, _ := resp.Bulk(element)
		t.l.invalidate(key)
		keys = after
	}
}

// proof is a request that checks the tracking connection. When the reply arrives, Ringmain has received all changes that
// were made before the request was sent. It implements backend.Receiver.
type proof struct {
	t          *tracker
	generation uint64
	sent       time.Time
	reply      []byte
}

// Reply implements backend.Receiver. Many errors are temporary, such as MISCONF while the server cannot save its data. After
// such an error, the cached values are not valid for longer, but the next check takes place as usual.
func (p *proof) Reply(_ uint64, b []byte, last bool) {
	t := p.t
	if p.reply = append(p.reply, b...); !last || p.generation != t.generation {
		return
	}
	switch {
	case !resp.IsError(p.reply):
		t.server.validUntil.Store(t.l.clock(p.sent) + int64(MaxDelay))
		if !t.tracks {
			t.tracks = true
			t.server.unblock()
		}
	case !t.tracks && servererr.OfReply(p.reply).IsAboutCommand():
		t.refuse(p.reply)
		return
	}
	t.check = t.l.loop.After(checkInterval, t.prove)
}

// Failed implements backend.Receiver. It does nothing, because Down is called as well.
func (p *proof) Failed(uint64, *backend.Failure) {}

var requestPing = resp.AppendCommand(nil, "PING")

// refuse logs that a server does not track keys. The server's keys are not cached until there is a new connection.
func (t *tracker) refuse(reply []byte) {
	if t.refused {
		return
	}
	t.refused = true
	text, _ := resp.ErrorText(reply)
	t.log.Warn("keys of a server are not cached, because it refuses to report changes (CLIENT TRACKING)", "node", t.backend.Name(), "reply", string(text))
}

// trackingRequest returns the request that makes a server report changes of all keys that can match the patterns.
func trackingRequest(patterns []string) []byte {
	args := []string{"CLIENT", "TRACKING", "ON", "BCAST"}
	for _, prefix := range prefixes(patterns) {
		if prefix != "" { // otherwise, all keys are tracked
			args = append(args, "PREFIX", prefix)
		}
	}
	return resp.AppendCommand(nil, args...)
}

// prefixes returns the literal beginnings of the patterns. If a prefix begins with another prefix, only the shorter one
// is returned, because servers refuse such pairs.
func prefixes(patterns []string) (list []string) {
	var all []string
	for _, pattern := range patterns {
		all = append(all, command.NewGlob(pattern).Prefix())
	}
	slices.Sort(all) // so that a prefix comes before the longer prefixes that begin with it
	for _, prefix := range all {
		if len(list) == 0 || !strings.HasPrefix(prefix, list[len(list)-1]) {
			list = append(list, prefix)
		}
	}
	return list
}
