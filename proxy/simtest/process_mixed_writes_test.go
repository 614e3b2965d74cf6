package simtest

import (
	"strings"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// writeTracker watches the proxy's connections to the servers. It knows which writes are in flight, and so when a
// write that was answered UNCERTAIN can no longer be executed: when its late reply arrives, or its connection is
// closed. From then on the fence must hold.
type writeTracker struct {
	f        *mixedRun
	all      map[*serverConn]bool
	inFlight map[string][]*sentRequest // by key
	flushes  []*sentRequest
}

// serverConn is a connection from the proxy to a server.
type serverConn struct {
	l *writeTracker
	ioloop.Handler
	ioConn
	framer  resp.Framer
	pending []*sentRequest // without a reply yet, oldest first
	queued  []string       // keys of the transaction that is being sent
	inMulti bool
}

// sentRequest is a request without a reply yet.
type sentRequest struct {
	keys  []string
	flush bool
	over  bool
	calls []*openWrite
}

// openWrite is a client's write with an unknown outcome. left counts the requests in flight that may be this write.
type openWrite struct {
	call *history.Call
	left int
}

func newWriteTracker(f *mixedRun) *writeTracker {
	return &writeTracker{f: f, all: map[*serverConn]bool{}, inFlight: map[string][]*sentRequest{}}
}

func (l *writeTracker) tap(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &serverConn{l: l, Handler: h}
}

func (w *serverConn) Opened(c ioloop.Conn, err error) {
	if err != nil {
		w.Handler.Opened(nil, err)
		return
	}
	w.ioConn = c
	w.l.all[w] = true
	w.Handler.Opened(w, nil)
}

func (w *serverConn) Write(b []byte) {
	eachRequest(b, func(_ []byte, args [][]byte) { w.sent(args) })
	w.ioConn.Write(b)
	if n := w.ioConn.Buffered(); n > 2*queueLimit {
		w.l.f.fail("%d bytes wait to be sent to a server", n)
	}
}

// sent records a request. The commands of a transaction count as one request, because EXEC executes
// them.
func (w *serverConn) sent(args [][]byte) {
	keys, flush := written(args)
	t := &sentRequest{}
	switch name := strings.ToUpper(string(args[0])); {
	case name == "MULTI":
		w.inMulti, w.queued = true, nil
	case name == "EXEC":
		w.inMulti = false
		t.keys = w.queued
	case w.inMulti:
		w.queued = append(w.queued, keys...)
	default:
		t.keys, t.flush = keys, flush
	}
	w.pending = append(w.pending, t)
	for _, key := range t.keys {
		w.l.inFlight[key] = append(w.l.inFlight[key], t)
	}
	if t.flush {
		w.l.flushes = append(w.l.flushes, t)
	}
}

// written returns the keys that a request may change. flush is true if it may change any key.
func written(args [][]byte) (keys []string, flush bool) {
	switch strings.ToUpper(string(args[0])) {
	case "SET", "INCR", "SETNX", "GETSET", "GETDEL", "EXPIRE", "PEXPIRE":
		return []string{string(args[1])}, false
	case "DEL", "UNLINK":
		for _, key := range args[1:] {
			keys = append(keys, string(key))
		}
	case "MSET":
		for i := 1; i < len(args); i += 2 {
			keys = append(keys, string(args[i]))
		}
	case "FLUSHALL", "FLUSHDB", "EVAL":
		return nil, true
	}
	return keys, false
}

func (w *serverConn) Data(b []byte) int {
	for off := 0; off < len(b); {
		n, done, err := w.framer.Scan(b[off:])
		if err != nil {
			break // the core gets the same error
		}
		if off += n; done && len(w.pending) > 0 {
			w.pending[0].end(w.l)
			w.pending = w.pending[1:]
		}
	}
	return w.Handler.Data(b)
}

func (w *serverConn) Closed(err error) {
	w.gone()
	w.Handler.Closed(err)
}

// gone is called when the connection was closed, or its process has died.
func (w *serverConn) gone() {
	for _, t := range w.pending {
		t.end(w.l)
	}
	w.pending = nil
	delete(w.l.all, w)
}

// closeAll closes all connections, because the proxy's process has died.
func (l *writeTracker) closeAll() {
	for w := range l.all {
		w.gone()
	}
}

// end is called when the request has its reply, or when its connection was closed. It can no longer
// be executed then.
func (t *sentRequest) end(l *writeTracker) {
	t.over = true
	for _, a := range t.calls {
		if a.left--; a.left == 0 {
			a.call.NotAfter(l.f.w.Now())
		}
	}
	t.calls = nil
	for _, key := range t.keys {
		l.inFlight[key] = without(l.inFlight[key], t)
	}
	if t.flush {
		l.flushes = without(l.flushes, t)
	}
}

// without returns the list without t.
func without(list []*sentRequest, t *sentRequest) []*sentRequest {
	for i := range list {
		if list[i] == t {
			return append(list[:i:i], list[i+1:]...)
		}
	}
	return list
}

// close tells the history when a write that was answered UNCERTAIN, or not at all, can no longer be executed.
func (l *writeTracker) close(call *history.Call, commands [][]string) {
	a := &openWrite{call: call, left: 1} // 1 until all requests in flight are counted
	for _, args := range commands {
		raw := make([][]byte, len(args))
		for i := range args {
			raw[i] = []byte(args[i])
		}
		keys, flush := written(raw)
		for _, key := range keys {
			for _, t := range l.inFlight[key] {
				a.left++
				t.calls = append(t.calls, a)
			}
		}
		if flush {
			for _, t := range l.flushes {
				a.left++
				t.calls = append(t.calls, a)
			}
		}
	}
	if a.left--; a.left == 0 {
		call.NotAfter(l.f.w.Now())
	}
}
