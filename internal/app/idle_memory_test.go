package app

import "testing"

func TestMemoryIsFreedOnceAfterEachLoad(t *testing.T) {
	const mib = 1 << 20
	memory := idleMemory{least: 20 * mib}
	for i, check := range []struct {
		commands uint64 // since the start
		inUse    uint64
		due      bool
	}{
		{commands: 0, inUse: 20 * mib},
		{commands: 100_000, inUse: 80 * mib}, // busy
		{commands: 101_001, inUse: 80 * mib}, // still busy
		{commands: 102_001, inUse: 80 * mib, due: true},
		{commands: 102_001, inUse: 30 * mib}, // freed, down to 22 MiB
		{commands: 200_000, inUse: 90 * mib},
		{commands: 200_000, inUse: 90 * mib, due: true},
		{commands: 200_000, inUse: 15 * mib}, // less than before
		{commands: 200_001, inUse: 23 * mib},
		{commands: 200_005, inUse: 23*mib + 1, due: true}, // a few large values
	} {
		due := memory.due(check.commands, check.inUse)
		if due != check.due {
			t.Errorf("check %d: due is %v", i, due)
		}
		if due {
			memory.least = 22 * mib
		}
	}
}
