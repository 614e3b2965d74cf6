package admin

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// limitedListener limits the number of open connections. At the limit, each new connection replaces
// the oldest connection without a pending request. So probes get a response even if other clients
// occupy all connections.
type limitedListener struct {
	net.Listener
	limit int

	mu   sync.Mutex
	open list.List // of *limitedConn, the oldest first
}

// limitedConn is a connection of a limitedListener.
type limitedConn struct {
	net.Conn
	l     *limitedListener
	place *list.Element
	once  sync.Once
	busy  atomic.Bool // a request on this connection is being handled
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	p := &limitedConn{Conn: c, l: l}
	if oldest := l.admit(p); oldest != nil {
		_ = oldest.Close()
	}
	return p, nil
}

// admit adds the connection p. If there are now too many connections, admit returns the connection that
// the caller must close. Otherwise, it returns nil.
func (l *limitedListener) admit(p *limitedConn) (oldest *limitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open.Len() >= l.limit {
		oldest = l.victim()
	}
	p.place = l.open.PushBack(p)
	return oldest
}

// victim returns the oldest connection without a pending request. If all connections have pending
// requests, it returns the oldest connection.
func (l *limitedListener) victim() *limitedConn {
	for e := l.open.Front(); e != nil; e = e.Next() {
		if p, ok := e.Value.(*limitedConn); ok && !p.busy.Load() {
			return p
		}
	}
	p, _ := l.open.Front().Value.(*limitedConn)
	return p
}

// awaitEnd waits until all connections are closed, or until ctx ends. Do not call Accept in the meantime.
func (l *limitedListener) awaitEnd(ctx context.Context) {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		l.mu.Lock()
		open := l.open.Len()
		l.mu.Unlock()
		if open == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// connKey is the key of the connection in the context of a request.
type connKey struct{}

// withConn returns a context for the requests on the connection c. This context contains c.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// markBusy returns a handler that calls h. While h handles a request, the connection of this request is
// marked as busy.
func markBusy(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p, ok := r.Context().Value(connKey{}).(*limitedConn); ok {
			p.busy.Store(true)
			defer p.busy.Store(false)
		}
		h.ServeHTTP(w, r)
	})
}

// Close implements net.Conn.
func (p *limitedConn) Close() error {
	p.once.Do(func() {
		p.l.mu.Lock()
		defer p.l.mu.Unlock()
		p.l.open.Remove(p.place)
	})
	return p.Conn.Close()
}
