package app

import (
	"context"
	"runtime"
	"runtime/debug"
	"time"

	"ringmain/proxy"
)

const (
	// Every quietInterval, Ringmain checks whether it should free unused memory.
	quietInterval = 10 * time.Second
	// The process is quiet if clients have sent at most quietCommands commands since the last check.
	quietCommands = 1000
	// Ringmain frees unused memory only if the memory of the process has grown by more than enoughUnused bytes since
	// Ringmain last freed memory.
	enoughUnused = 8 << 20
)

// idleMemory decides when Ringmain returns unused memory to the system. Two conditions must be true. The process must be
// quiet, because a busy process would soon need the memory again. The memory must have grown since Ringmain last freed
// unused memory, because otherwise there is little to free. So Ringmain frees unused memory once after each busy period.
type idleMemory struct {
	commands uint64 // the argument commandCount of the last call of due
	least    uint64 // the lowest memory use of the process since Ringmain last freed unused memory, in bytes
}

// due reports whether to free unused memory now. It is called every quietInterval. commandCount is the number of
// commands since the start, and inUse is the memory of the process in bytes.
func (m *idleMemory) due(commandCount, inUse uint64) bool {
	recent := commandCount - m.commands
	m.commands, m.least = commandCount, min(m.least, inUse)
	return recent <= quietCommands && inUse > m.least+enoughUnused
}

// freeMemoryWhenQuiet returns a function to run in the background. After each busy period, this function returns unused
// memory to the system. Without it, the event loops would keep their unused buffers, and Go would keep much of the memory
// that the program no longer uses.
func (a *App) freeMemoryWhenQuiet(peers *proxy.Peers) func(context.Context) error {
	return func(ctx context.Context) error {
		tick := time.NewTicker(quietInterval)
		defer tick.Stop()
		memory := idleMemory{least: memoryInUse()}
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
			}
			if memory.due(peers.Commands(), memoryInUse()) {
				a.onAllLoops(func(w *worker) {
					w.core.FreeUnused()
					w.loop.FreeUnused()
				})
				debug.FreeOSMemory()
				memory.least = memoryInUse()
			}
		}
	}
}

// memoryInUse returns how much memory Go uses, in bytes. Memory that Go has returned to the system does not count.
func memoryInUse() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Sys - m.HeapReleased
}
