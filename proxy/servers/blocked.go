package servers

import (
	"ringmain/internal/backend"
	"ringmain/router"
)

// Staying is the backend.Receiver of a blocking command or a WATCH, whose connection outlasts a change that does not move its keys.
type Staying interface {
	// StaysIn reports whether the command would be sent to the same place in the snapshot next.
	StaysIn(next *router.Snapshot) bool
}

// Blocked is the backend.Receiver of a client's blocking command. If a change leaves its keys where they are, the command is not
// interrupted, so the client keeps its position among the server's waiting clients.
type Blocked interface {
	Staying
	// IsBusy reports whether HoldBusy applies to the command.
	IsBusy() bool
}

// staying returns the blocking commands and watches on a server that may go on when the loop uses the snapshot next. If next is nil, none may.
func (s *Set) staying(server int32, next *router.Snapshot) backend.Stays {
	if next == nil || int(server) >= len(next.Servers) || next.Servers[server].Name != s.servers[server].Name() {
		return nil
	}
	return func(to backend.Receiver) bool {
		b, ok := to.(Staying)
		return ok && b.StaysIn(next)
	}
}

// after returns the snapshot that Commit will produce, or nil if c does not say where the keys go.
func (s *Set) after(c *Change) *router.Snapshot {
	next := s.snapshot
	for _, a := range c.Added {
		next = next.WithPool(a.Pool)
		if a.List != nil {
			next = next.WithListing(a.Pool.Scope(), a.List)
		}
	}
	for _, l := range c.Lists {
		if l.Listing != nil {
			next = next.WithListing(l.Pool, l.Listing)
		}
	}
	if c.Reroutes {
		next, _ = next.WithRoutes(c.Routes) // Commit reports invalid routes
	}
	if next == s.snapshot {
		return nil
	}
	return next
}

// drainDedicated closes the dedicated connections to a server, except those of blocked or watching clients whose keys are still there.
func (s *Set) drainDedicated(server int32) {
	s.servers[server].DrainDedicatedUnless(s.staying(server, s.snapshot))
}

// interruptMoved ends the blocking commands whose keys are elsewhere now, so that they go on there.
func (s *Set) interruptMoved() {
	for i, server := range s.servers {
		if inUse, _ := server.DedicatedCount(); inUse > 0 {
			server.Interrupt(s.staying(int32(i), s.snapshot))
		}
	}
}
