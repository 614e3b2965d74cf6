package rerouting

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/pace"
)

// A sole proxy has no rounds of requests, so it sends its Lookout's questions only while commands wait.

// pingInterval is the least pause between two questions to a server. Each server adds pingTimePerServer.
const pingInterval, pingTimePerServer = 20 * time.Millisecond, time.Millisecond

// noteWaiting is backend.Options.Waiting for the server in a slot.
func (r *Sole) noteWaiting(slot int) {
	if r.waits[slot].Note(r.host.Config(), r.control.World.Clock()) {
		select {
		case r.waiting <- struct{}{}:
		default:
		}
	}
}

// watchSilences marks the servers as down that keep commands waiting for too long, until ctx ends.
func (r *Sole) watchSilences(ctx context.Context) {
	w, pings := r.control.World, map[int]func() bool{}
	for w.Wait(ctx, pace.Never, r.waiting) {
		for ctx.Err() == nil && RerouteAfter(r.host.Config()) > 0 && r.reviewSilences(ctx, pings) {
			due := w.Clock() + max(pingInterval, time.Duration(len(r.Layout().Servers))*pingTimePerServer)
			w.Wait(ctx, due, nil)
			r.lookout.NoteStall(w.Clock(), w.Clock()-due)
		}
	}
}

// reviewSilences is one step of watchSilences. It reports whether commands wait. pings has the latest result of Control.Ping, by slot.
func (r *Sole) reviewSilences(ctx context.Context, pings map[int]func() bool) (commandsWait bool) {
	w, pool, servers := r.control.World, r.host.Config(), r.Layout().Servers
	watched := make([]Watched, len(servers))
	for slot, s := range servers {
		watched[slot] = Watched{s.Address, !r.host.Status(slot).InUse, r.options[slot].Facts}
	}
	isAwaited := func(slot int) bool { return r.waits[slot].GoesOn(pool, w.Clock()) }
	silences := r.lookout.Look(w, pool, len(watched), func(slot int) Watched { return watched[slot] })
	silences = slices.DeleteFunc(silences, func(s Silence) bool { return s.IsExcused || watched[s.Slot].IsOut || !isAwaited(s.Slot) })
	for _, s := range silences {
		if s.IsOverdue {
			r.host.Distrust(s.Slot)
		}
	}
	for slot, s := range watched {
		commandsWait = commandsWait || isAwaited(slot)
		if (len(silences) > 0 || isAwaited(slot)) && s.Address != "" && !s.IsOut && (pings[slot] == nil || pings[slot]()) {
			pings[slot] = r.control.Ping(ctx, slot)
		}
	}
	return commandsWait
}
