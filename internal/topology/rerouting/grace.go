package rerouting

import (
	"context"
	"slices"

	"ringmain/internal/state"
	proxyservers "ringmain/proxy/servers"
)

// AwaitTransactions gives the transactions on these server slots their grace. first is the number of the pool's first server. The event
// loops must pass the result to EndGrace.
func AwaitTransactions(ctx context.Context, host Pool, first int, slots []int) *proxyservers.Grace {
	if len(slots) == 0 {
		return nil
	}
	g := &proxyservers.Grace{}
	for _, slot := range slots {
		g.Servers = append(g.Servers, int32(first+slot))
	}
	host.Await(ctx, func(s *proxyservers.Set, done func()) { s.BeginGrace(g, done) })
	return g
}

// Disturbed returns the server slots whose watches can end with a planned step between two plans. all is set if the step concerns the
// whole pool. If a server goes out in the same step, there are none, because that must not wait.
func Disturbed(before, next []state.Use, all bool) (slots []int) {
	for slot, was := range before {
		if !takesCommands(was) {
			continue
		}
		var now state.Use
		if slot < len(next) {
			now = next[slot]
		}
		if now.Name != "" && now.Down != "" {
			return nil
		}
		if all || !takesCommands(now) {
			slots = append(slots, slot)
		}
	}
	return slots
}

// SameServers reports whether two plans have the same servers in their nodes, whichever of them are the primaries.
func SameServers(a, b []state.Use) bool {
	return slices.EqualFunc(a, b, func(x, y state.Use) bool {
		return x.Name == y.Name && slices.Equal(slices.Sorted(slices.Values(x.Servers())), slices.Sorted(slices.Values(y.Servers())))
	})
}

func takesCommands(u state.Use) bool {
	return u.Name != "" && u.Down == "" && (u.Replication == nil || !u.Replication.Held)
}
