package backend

import (
	"cmp"
	"slices"
	"sync"
)

// If an address is a virtual IP, a load balancer or a host name, it can suddenly lead to another server.
// Connections to the former server may then stay open. The health checks use a new connection each time, so
// they notice the change. ProcessChanged then replaces the connections to the former server.

// processes remembers which server processes Ringmain has reached at one address. The zero value is ready to use. Any
// goroutine may call its methods.
type processes struct {
	mu     sync.Mutex
	first  string // the run id of the first process that was reached
	latest string // the run id of the latest process that was reached
	// several is set if some connections may still lead to an earlier process.
	several bool
}

// reached stores the run id of the process that a new connection has reached.
func (p *processes) reached(runID string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.several = p.several || p.latest != "" && p.latest != runID
	p.first, p.latest = cmp.Or(p.first, runID), runID
}

// Process returns the run id of the process that the latest connection has reached, or "" if there was no connection yet.
func (f *Facts) Process() string {
	f.processes.mu.Lock()
	defer f.processes.mu.Unlock()
	return f.processes.latest
}

// FirstProcess is like Process, for the first connection.
func (f *Facts) FirstProcess() string {
	f.processes.mu.Lock()
	defer f.processes.mu.Unlock()
	return f.processes.first
}

// ProcessChanged is called with the run id that a health check has found. It returns true if some connections may still
// lead to other processes. In this case, the caller must call Server.ProcessChanged on every loop, because the next call
// of Facts.ProcessChanged does not report these connections again.
func (f *Facts) ProcessChanged(runID string) bool {
	f.processes.reached(runID)
	f.processes.mu.Lock()
	defer f.processes.mu.Unlock()
	several := f.processes.several
	f.processes.several = false
	return several
}

// reasonReplaced is the reason that errors give when the address now leads to another server.
const reasonReplaced = "was replaced by another server"

// ProcessChanged is called when new connections to the given address lead to the process with the given run id. It closes
// connections that lead to another process, so that new connections replace them. moved is set if the process is a
// different server, and not just the same server after a restart. For some connections, such as the connection for
// subscriptions, Ringmain does not know the process. ProcessChanged also closes these connections if moved is set, or if
// it has closed a connection whose process is known.
func (s *Server) ProcessChanged(address, runID string, moved bool) {
	if s.closed || s.address != address {
		return
	}
	for _, c := range s.conns {
		moved = c.abortUnless(runID) || moved
	}
	for _, d := range slices.Clone(s.dedicated) {
		moved = d.conn.abortUnless(runID) || moved
	}
	if !moved {
		return
	}
	if s.control != nil {
		s.control.abort(reasonReplaced, nil)
	}
	for _, c := range s.listening() {
		c.abort(reasonReplaced, nil)
	}
}

// followName closes the idle shared connections whose peer has lost the server's host name. No health check tells Ringmain's own
// connections to a replica of that.
func (s *Server) followName() {
	s.conns = slices.DeleteFunc(s.conns, func(c *Conn) bool {
		if c.state != ready || c.queue.len() > 0 || !s.opt.HasLeft(s.address, c.conn.RemoteAddr()) {
			return false
		}
		c.stop(reasonReplaced)
		return true
	})
}

// abortUnless closes the connection if it leads to a process whose run id is not runID. It reports whether it has
// closed the connection.
func (c *Conn) abortUnless(runID string) bool {
	if c.state != ready || c.handshake.runID == "" || c.handshake.runID == runID {
		return false
	}
	c.abort(reasonReplaced, nil)
	return true
}

// listening returns the connections on which the server sends the messages of subscriptions or reports changed keys.
func (s *Server) listening() (conns []*Conn) {
	for _, p := range []*PubSubConn{s.pubSub, s.tracker} {
		if p != nil {
			conns = append(conns, p.conn)
		}
	}
	return conns
}

// RunID returns the run id of the process that the connection leads to, or "" if the connection is not ready.
func (c *Conn) RunID() string {
	if c.state != ready {
		return ""
	}
	return c.handshake.runID
}
