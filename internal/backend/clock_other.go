//go:build !linux

package backend

import "time"

var processStart = time.Now()

// Clock reads a clock that never goes back. On some systems, this clock stands still while the machine
// sleeps.
func Clock() time.Duration { return time.Since(processStart) + 1 }
