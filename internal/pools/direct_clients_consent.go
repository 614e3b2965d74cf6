package pools

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// --force has many reasons. So a consent only includes direct clients if it is given after its change has waited for them.

// The last sentence of the cost of a server that leaves with its data.
const (
	waitsForClients = "The move waits while other clients use that server."
	leavesClients   = "Because of --force, the move does not wait for other clients of that server, and leaves their later writes behind."
)

// FindClients implements rerouting.Pool.
func (h host) FindClients(ctx context.Context, addresses []string, to state.Layout) (clause string, accepted bool) {
	if h.acceptsClients(ctx, to) {
		return "", true
	}
	found := make([]string, len(addresses))
	direct.Each(h.all.world, addresses, func(i int) {
		found[i] = h.directClients.Find(ctx, h.access.Load(), addresses[i])
	})
	found = slices.DeleteFunc(found, func(text string) bool { return text == "" })
	if len(found) > 0 && h.acceptsClients(ctx, to) { // it was given meanwhile
		return "", true
	}
	if len(found) > 0 && ctx.Err() == nil {
		h.noteOnClients(ctx, cost.ClientsAwaited(h.name, state.Fingerprint(to)))
	}
	return strings.Join(found, ", and "), false
}

// acceptDirectClients records an operator's --force for the change to a layout, if that has waited for direct clients.
func (p *pool) acceptDirectClients(ctx context.Context, next *config.Pool, to state.Layout) {
	layout := state.Fingerprint(to)
	if len(p.leavingWithData(next, to)) > 0 && p.hasNoteOnClients(ctx, cost.ClientsAwaited(p.name, layout)) {
		p.noteOnClients(ctx, cost.ClientsAccepted(p.name, layout))
		p.giveConsent(ctx, to)
	}
}

// acceptsClients reports whether the change to a layout may leave direct clients behind.
func (p *pool) acceptsClients(ctx context.Context, to state.Layout) bool {
	return p.hasConsent(ctx, to) && p.hasNoteOnClients(ctx, cost.ClientsAccepted(p.name, state.Fingerprint(to)))
}

// showAcceptedClients corrects the costs of the change to a layout in place, if it no longer waits for direct clients.
func (p *pool) showAcceptedClients(ctx context.Context, costs []api.Cost, to state.Layout) {
	for i, c := range costs {
		if c.TextIfClientsAccepted != "" && c.Pool == p.name && p.acceptsClients(ctx, to) {
			costs[i].Text, costs[i].TextIfClientsAccepted = c.TextIfClientsAccepted, ""
		}
	}
}

// clientNotes has the time of each recent noteOnClients, because servers can refuse or lose notes.
type clientNotes struct {
	mu    sync.Mutex // never held while a server is asked
	notes map[cost.Note]time.Time
}

// noteOnClients leaves a note in this process and on the servers in use.
func (p *pool) noteOnClients(ctx context.Context, note cost.Note) {
	m, now := &p.clientNotes, p.all.world.Now()
	m.mu.Lock()
	if m.notes == nil {
		m.notes = map[cost.Note]time.Time{}
	}
	maps.DeleteFunc(m.notes, func(_ cost.Note, at time.Time) bool { return now.Sub(at) >= cost.Recent })
	m.notes[note] = now
	m.mu.Unlock()
	if err := note.Write(ctx, p.access.Load(), p.addressesInUse(), now); err != nil {
		p.log.Debug("only this proxy has a note on direct clients", "cause", err)
	}
}

// hasNoteOnClients reports whether any process has recently called noteOnClients.
func (p *pool) hasNoteOnClients(ctx context.Context, note cost.Note) bool {
	m, now := &p.clientNotes, p.all.world.Now()
	m.mu.Lock()
	at, found := m.notes[note]
	m.mu.Unlock()
	if found && now.Sub(at) < cost.Recent {
		return true
	}
	found, _ = note.Read(ctx, p.access.Load(), p.addressesInUse(), now, cost.RecentDays) // after an error, the move goes on waiting
	return found
}
