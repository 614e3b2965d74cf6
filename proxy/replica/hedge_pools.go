package replica

import (
	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// Hedgers has the Hedgers of an event loop. Only this loop may use it. The zero value has none.
type Hedgers struct {
	hedgers []*Hedger       // one for each server; nil if no pool has `hedge`
	counts  []metric.Hedges // one for each server
}

// Any reports whether a pool has `hedge`.
func (p *Hedgers) Any() bool { return p.hedgers != nil }

// Of returns the Hedger of a server's pool, or nil. Any must be true.
func (p *Hedgers) Of(server int32) *Hedger { return p.hedgers[server] }

// Use creates a Hedger for each of these pools, which are given by name. servers has all servers and replicas.
// If a pool already has a Hedger, it keeps this one, with
// the new settings.
func (p *Hedgers) Use(loop ioloop.Loop, pools map[string]HedgeSettings, servers []*backend.Options) {
	before := map[string]*Hedger{}
	for i, h := range p.hedgers {
		if h != nil {
			before[servers[i].Pool] = h
		}
	}
	p.hedgers = nil
	byPool := map[string]*Hedger{}
	for pool, settings := range pools {
		if p.hedgers == nil {
			p.hedgers = make([]*Hedger, len(servers))
		}
		if missing := len(servers) - len(p.counts); missing > 0 {
			p.counts = append(p.counts, make([]metric.Hedges, missing)...)
		}
		if h := before[pool]; h != nil {
			h.Use(settings)
			byPool[pool] = h
			delete(before, pool)
		} else {
			byPool[pool] = newHedger(loop, settings, p.counts)
		}
	}
	for i := range p.hedgers {
		p.hedgers[i] = byPool[servers[i].Pool]
	}
	for _, h := range before { // these pools no longer have `hedge`
		h.Stop()
	}
}

// Grow makes room for more servers.
func (p *Hedgers) Grow(added int) {
	if p.hedgers == nil {
		return // Use makes enough room when a pool begins to hedge
	}
	p.hedgers = append(p.hedgers, make([]*Hedger, added)...)
	p.counts = append(p.counts, make([]metric.Hedges, added)...)
	p.each(func(h *Hedger) { h.CountIn(p.counts) })
}

// Counts returns the metrics about late reads of a server.
func (p *Hedgers) Counts(server int) (counts metric.Hedges) {
	if p.hedgers != nil && p.hedgers[server] != nil {
		counts = p.counts[server]
		counts.On = true
	}
	return counts
}

// Forget resets the metrics of a server, because another server may get its number.
func (p *Hedgers) Forget(server int32) {
	if int(server) < len(p.counts) {
		p.counts[server] = metric.Hedges{}
	}
}

// Stop stops all Hedgers.
func (p *Hedgers) Stop() { p.each((*Hedger).Stop) }

// FreeUnused frees the memory that the Hedgers keep for reuse.
func (p *Hedgers) FreeUnused() { p.each((*Hedger).FreeUnused) }

func (p *Hedgers) each(f func(*Hedger)) {
	for _, h := range p.hedgers {
		if h != nil {
			f(h)
		}
	}
}
