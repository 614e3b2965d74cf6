//go:build !linux || foreign

package app

import "ringmain/internal/ioloop/foreign"

// The event loop for other systems.
type (
	netLoop     = foreign.Loop
	netListener = foreign.Listener
	netClient   = foreign.Accepted
)

func newLoop() (*netLoop, error) { return foreign.New() }

func listen(address string) (*netListener, error) { return foreign.Listen(address) }

// openFiles returns false: on these systems, Ringmain does not know how many files the process can
// open. So the limit for clients is always limits.clients.
func openFiles() (int, bool) { return 0, false }
