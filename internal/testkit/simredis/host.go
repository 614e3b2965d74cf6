package simredis

import "ringmain/internal/ioloop/sim"

// Host is a model of a server that runs on its own host in a simulated network.
type Host struct {
	*Server
	// Loop is the event loop of the server's process. With it, a test can pause the server or cut
	// it off from the network.
	Loop    *sim.Loop
	address string
}

// Start starts an empty server at address (host:port).
func Start(w *sim.World, address string, options Options) *Host {
	loop := w.NewLoop(address)
	h := &Host{Server: New(loop, options), Loop: loop, address: address}
	h.stall = loop.Stall
	w.Listen(address, loop, h.Accept)
	return h
}

// Address returns the address that the server listens on.
func (h *Host) Address() string { return h.address }

// Crash ends the server's process. Until Restart, the test can still read the server's data. OnExecute and AfterExecute may call
// Crash.
func (h *Host) Crash() {
	h.forgetClients()
	h.Loop.Crash()
}

// Restart starts the server's process again, with the data of a snapshot. If the process still runs, Restart first calls Crash.
func (h *Host) Restart(from Snapshot) {
	h.Crash()
	h.Server.Restart(from)
	h.Loop.World().Listen(h.address, h.Loop, h.Accept)
}
