// Package dnstest runs a DNS server on a loopback port. The test decides what this server answers.
package dnstest

import (
	"net"
	"net/netip"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// Server answers queries for addresses over UDP. A host name exists only if the test has set it. The server may be used
// concurrently.
type Server struct {
	// Addr is the server's address, host:port.
	Addr string

	conn  net.PacketConn
	ended chan struct{}

	mu     sync.Mutex
	names  map[string][]netip.Addr // keys end in a dot
	broken map[string]bool
	asked  map[string]int
	held   map[string]*held
}

// held describes a name whose queries have to wait.
type held struct {
	asked    chan struct{} // closed when the first query has arrived
	released chan struct{} // closed when the server may answer
	once     sync.Once     // closes asked
}

// Start starts a server, which runs until the end of the test.
func Start(t testing.TB) *Server {
	t.Helper()
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{
		Addr: conn.LocalAddr().String(), conn: conn, ended: make(chan struct{}),
		names: map[string][]netip.Addr{}, broken: map[string]bool{}, asked: map[string]int{}, held: map[string]*held{},
	}
	go s.serve()
	t.Cleanup(func() {
		_ = conn.Close()
		<-s.ended
	})
	return s
}

// Set sets the addresses of a host name. The name must not end in a dot. If no addresses are given, the name exists,
// but has no records.
func (s *Server) Set(name string, addresses ...string) {
	list := []netip.Addr{}
	for _, a := range addresses {
		list = append(list, netip.MustParseAddr(a))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names[name+"."], s.broken[name+"."] = list, false
}

// Forget removes a name.
func (s *Server) Forget(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.names, name+".")
	s.broken[name+"."] = false
}

// SetFailing makes the server return SERVFAIL for a name.
func (s *Server) SetFailing(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken[name+"."] = true
}

// Asked returns the number of queries for IPv4 addresses of a name.
func (s *Server) Asked(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked[name+"."]
}

// Hold makes the server stop at the next query for a name. It then answers no queries at all until release is called. The
// channel asked is closed when this query has arrived. release must be called before the test ends.
func (s *Server) Hold(name string) (asked <-chan struct{}, release func()) {
	h := &held{asked: make(chan struct{}), released: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[name+"."] = h
	return h.asked, sync.OnceFunc(func() { close(h.released) })
}

// waitFor waits until queries for a name, which ends in a dot, may be answered.
func (s *Server) waitFor(name string) {
	s.mu.Lock()
	h := s.held[name]
	s.mu.Unlock()
	if h != nil {
		h.once.Do(func() { close(h.asked) })
		<-h.released
	}
}

func (s *Server) serve() {
	defer close(s.ended)
	b := make([]byte, 2048)
	for {
		n, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}
		if reply, ok := s.answer(b[:n]); ok {
			_, _ = s.conn.WriteTo(reply, from) // if this fails, the client gets no answer and repeats its query
		}
	}
}

// answer returns the reply to a query.
func (s *Server) answer(question []byte) (reply []byte, ok bool) {
	var m dnsmessage.Message
	if m.Unpack(question) != nil || len(m.Questions) != 1 {
		return nil, false
	}
	q := m.Questions[0]
	name := q.Name.String()
	s.waitFor(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.Type == dnsmessage.TypeA {
		s.asked[name]++
	}
	r := dnsmessage.Message{Header: dnsmessage.Header{ID: m.ID, Response: true, RecursionDesired: m.RecursionDesired, RecursionAvailable: true}, Questions: m.Questions}
	addresses, known := s.names[name]
	switch {
	case s.broken[name]:
		r.RCode = dnsmessage.RCodeServerFailure
	case !known:
		r.RCode = dnsmessage.RCodeNameError
	}
	for _, a := range addresses {
		head := dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class}
		switch {
		case r.RCode != dnsmessage.RCodeSuccess:
		case q.Type == dnsmessage.TypeA && a.Is4():
			r.Answers = append(r.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.AResource{A: a.As4()}})
		case q.Type == dnsmessage.TypeAAAA && a.Is6():
			r.Answers = append(r.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.AAAAResource{AAAA: a.As16()}})
		}
	}
	reply, err := r.Pack()
	return reply, err == nil
}
