package redistest

import (
	"errors"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Direction is a direction of data through a Relay.
type Direction int

// The directions of a Link.
const (
	ToServer Direction = iota
	ToClient
)

// Relay is a TCP relay on loopback. Each connection through it is a Link. All methods may be called concurrently.
type Relay struct {
	addr string

	mu       sync.Mutex
	target   string
	changed  sync.Cond // signals that the field links or the field closed has changed
	listener net.Listener
	links    []*Link
	hold     [2]bool
	rate     int // see Throttle
	filters  [2][]func(*Link) Filter
	network  *Network // nil: it is in none
	downs    int      // calls of Down so far
	closed   bool
	running  sync.WaitGroup
}

// StartRelay is like NewRelay, but closes the relay at the end of the test.
func StartRelay(t testing.TB, target string) *Relay {
	t.Helper()
	r, err := NewRelay(target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// NewRelay listens on a free loopback port and forwards connections to target (host:port). The caller must call Close.
func NewRelay(target string) (*Relay, error) {
	var err error
	for range startTries {
		var port int
		if port, err = freePort(); err != nil {
			return nil, err
		}
		var r *Relay
		if r, err = NewRelayAt(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), target); err == nil {
			return r, nil
		}
	}
	return nil, err
}

// NewRelayAt is like NewRelay, but listens on the address addr.
func NewRelayAt(addr, target string) (*Relay, error) {
	r := &Relay{addr: addr, target: target}
	r.changed.L = &r.mu
	return r, r.Up()
}

// Addr returns the relay's address. It does not change when the relay goes down and up again.
func (r *Relay) Addr() string { return r.addr }

// Up makes the relay accept connections again after Down or Refuse.
func (r *Relay) Up() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.listener != nil {
		return nil
	}
	l, err := net.Listen("tcp4", r.addr)
	if err != nil {
		return err
	}
	r.listener = l
	r.running.Add(1)
	go r.accept(l, r.downs)
	return nil
}

// Down makes the relay refuse new connections, and resets open connections, as if the server was killed. The relay drops the
// data that it has not delivered yet.
func (r *Relay) Down() {
	r.Refuse()
	r.mu.Lock()
	r.downs++
	r.mu.Unlock()
	for _, l := range r.Links() {
		l.Reset()
	}
}

// Refuse makes the relay refuse new connections until Up is called. Open connections stay open.
func (r *Relay) Refuse() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listener != nil {
		_ = r.listener.Close()
		r.listener = nil
	}
}

// SetTarget changes the target for new connections. Open connections keep their old target, as if a virtual IP address had moved
// to another server.
func (r *Relay) SetTarget(target string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.target = target
}

// HoldNew applies to new connections. If held is true, they keep all data in direction d from the start, until Link.Release
// is called.
func (r *Relay) HoldNew(d Direction, held bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hold[d] = held
}

// Throttle limits each direction of each new connection to rate bytes per second.
func (r *Relay) Throttle(rate int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rate = rate
}

// Links returns all connections that the relay has had so far, including closed ones, in the order in which they were made.
func (r *Relay) Links() []*Link {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*Link(nil), r.links...)
}

// Await waits until the relay has had more than n connections, and returns connection n. The first connection has number 0.
func (r *Relay) Await(n int, timeout time.Duration) (*Link, error) {
	timer := time.AfterFunc(timeout, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.changed.Broadcast()
	})
	defer timer.Stop()
	deadline := time.Now().Add(timeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.links) <= n {
		if r.closed || !time.Now().Before(deadline) {
			return nil, errors.New("the relay has seen no such connection")
		}
		r.changed.Wait()
	}
	return r.links[n], nil
}

// Close closes the relay and all connections, and waits for its goroutines.
func (r *Relay) Close() {
	r.mu.Lock()
	r.closed = true
	r.changed.Broadcast()
	r.mu.Unlock()
	r.Down()
	r.running.Wait()
}

// accept accepts connections until the listener l is closed. downs is the value of Relay.downs when l was opened.
func (r *Relay) accept(l net.Listener, downs int) {
	defer r.running.Done()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		r.running.Add(1)
		go r.connect(c.(*net.TCPConn), downs)
	}
}

// connect connects to the target. If this fails, or Down is called meanwhile, it resets the client's connection.
func (r *Relay) connect(client *net.TCPConn, downs int) {
	defer r.running.Done()
	r.mu.Lock()
	target := r.target
	r.mu.Unlock()
	c, err := net.DialTimeout("tcp", target, startTimeout)
	if err != nil {
		_ = client.SetLinger(0)
		_ = client.Close()
		return
	}
	r.mu.Lock()
	l := newLink(client, c.(*net.TCPConn), r.hold)
	for d := range r.filters {
		l.pipes[d].rate = r.rate
		for _, make := range r.filters[d] {
			l.pipes[d].filters = append(l.pipes[d].filters, make(l))
		}
	}
	r.links = append(r.links, l)
	refuse := r.closed || r.downs != downs
	network := r.network
	r.changed.Broadcast()
	r.mu.Unlock()
	if refuse {
		l.Reset()
	}
	if network != nil {
		network.admit(r, l)
	}
	l.run()
}
