package redistest

import (
	"cmp"
	"errors"
	"slices"
	"sync"
)

// Network separates processes that reach each other through relays. It asks the kernel which process has opened a connection, so
// it works with any protocol, but only on Linux. The zero value is ready, and all methods may be called concurrently.
type Network struct {
	mu      sync.Mutex
	targets map[*Relay]*Server
	outage  *outage // nil: all data flows
}

// outage is a set of connections that deliver nothing.
type outage struct {
	// suspects are the processes whose connections differ from all others.
	suspects []*Server
	// affects reports whether a connection to a process is held.
	affects func(fromSuspect bool, to *Server) bool
	held    []*Link
	err     error // the first failure to find a connection's process
}

// Add tells the network to which process a relay leads.
func (n *Network) Add(r *Relay, target *Server) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.targets == nil {
		n.targets = map[*Relay]*Server{}
	}
	n.targets[r] = target
	r.mu.Lock()
	defer r.mu.Unlock()
	r.network = n
}

// Isolate holds all data between these processes and all others, until Heal is called. They still reach each other.
func (n *Network) Isolate(inside ...*Server) error {
	crosses := func(fromInside bool, to *Server) bool { return fromInside != slices.Contains(inside, to) }
	return n.begin(&outage{suspects: inside, affects: crosses})
}

// Hold holds all data on the connections that one process makes to another, until Heal is called. From a replica to its primary,
// this is the replication stream.
func (n *Network) Hold(from, to *Server) error {
	matches := func(fromSuspect bool, target *Server) bool { return fromSuspect && target == to }
	return n.begin(&outage{suspects: []*Server{from}, affects: matches})
}

func (n *Network) begin(o *outage) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.outage != nil {
		return errors.New("the network has an outage already: call Heal first")
	}
	n.outage = o
	for r, target := range n.targets {
		for _, l := range r.Links() {
			if l.Ended(ToServer) {
				continue
			}
			included, err := o.includes(l, target)
			o.err = cmp.Or(o.err, err)
			if included {
				o.held = append(o.held, l)
			}
		}
	}
	for _, l := range o.held { // after the slow search, so that all stop at the same moment
		l.Hold(ToServer)
		l.Hold(ToClient)
	}
	return o.err
}

// admit is called for each new link before it delivers anything.
func (n *Network) admit(r *Relay, l *Link) {
	n.mu.Lock()
	o := n.outage
	target := n.targets[r]
	n.mu.Unlock()
	if o == nil {
		return
	}
	included, err := o.includes(l, target) // without the lock, or new connections would queue on a busy machine until all time out
	n.mu.Lock()
	defer n.mu.Unlock()
	o.err = cmp.Or(o.err, err)
	if !included || n.outage != o || slices.Contains(o.held, l) {
		return
	}
	o.held = append(o.held, l)
	l.Hold(ToServer)
	l.Hold(ToClient)
}

func (o *outage) includes(l *Link, to *Server) (bool, error) {
	if o.affects(true, to) == o.affects(false, to) {
		return o.affects(true, to), nil
	}
	fromSuspect, err := openedBy(l.client, o.suspects)
	return o.affects(fromSuspect, to), err
}

// Held returns the number of bytes that the outage keeps back in one direction.
func (n *Network) Held(d Direction) (bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.outage == nil {
		return 0
	}
	for _, l := range n.outage.held {
		bytes += l.Held(d)
	}
	return bytes
}

// Heal ends the outage, if there is one. Connections that one side has given up are reset, and the others deliver their data.
func (n *Network) Heal() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	o := n.outage
	if o == nil {
		return nil
	}
	n.outage = nil
	for _, l := range o.held {
		if l.Ended(ToServer) || l.Ended(ToClient) {
			l.Reset()
		}
		l.Release(ToServer)
		l.Release(ToClient)
	}
	return o.err
}
