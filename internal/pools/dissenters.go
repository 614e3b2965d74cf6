package pools

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/layout"
)

// A dissenter is another proxy whose label on a server has the pool's group, but another digest, other servers or other routes. Pools with
// labels search for them on the connections of the health checks. This only informs operators, because both already serve.

const (
	// maxFailedPause limits the pause after searches without a reply, which double it.
	maxFailedPause = time.Hour
	// recheckPause is the time between two looks at the connections of known dissenters, of which there are at most maxDissenters.
	recheckPause  = 3 * time.Second
	maxDissenters = 8
)

// searchPause returns the time until a proxy's next search. random is in [0,1), and spreads proxies that have started together.
func searchPause(round time.Duration, random float64) time.Duration {
	return time.Duration(max(float64(peers.RestPause)*(0.8+random/5), float64(round)*(0.5+random)))
}

// dissenter has the name of such a proxy, and the id and address of one of its connections.
type dissenter struct{ ID, Name, Address string }

// census is what a reply to CLIENT LIST says about the proxies on a server.
type census struct {
	// searchers counts the proxies, and a proxy once for each of its groups.
	searchers int
	// hasOwn is set if this process has a named connection, showsLabel if one has the present label, and hasPeer if another process has any.
	hasOwn, showsLabel, hasPeer bool
	// dissenters has the oldest connection of each, up to maxDissenters.
	dissenters []dissenter
	// byPatterns has the names of those that only differ in their locks and counters.
	byPatterns []string
}

// takeCensus reads a reply to CLIENT LIST for the process with the name own. Dedicated connections and subscriptions keep their labels
// in a reload, so a proxy agrees if any of its connections does.
func takeCensus(list, own string, label peers.Label) (c census) {
	conns := peers.ConnsIn(list)
	processes, groups, listed := map[string]bool{}, map[string]bool{}, map[string]bool{}
	sameKeys, sameServers, sameRoutes := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, conn := range conns {
		name := conn.Process()
		if name == "" {
			continue
		}
		processes[name], c.hasPeer = true, c.hasPeer || name != own
		if shown := conn.Label; shown.Group != "" {
			groups[name+shown.Group] = true
			if shown.Group == label.Group && shown.Digest == label.Digest {
				sameKeys[name] = true
				sameServers[name] = sameServers[name] || shown.Servers == label.Servers || shown.Servers == peers.UnknownServers
				sameRoutes[name] = sameRoutes[name] || shown.Servers != "" && !label.RoutesDiffer(shown)
			}
			c.showsLabel = c.showsLabel || name == own && shown == label
		}
	}
	c.searchers, c.hasOwn = max(len(processes), len(groups)), processes[own]
	for _, conn := range conns {
		name, shown := conn.Process(), conn.Label
		differs := !sameKeys[name] || !sameServers[name] && shown.Servers != "" && label.Servers != peers.UnknownServers ||
			!sameRoutes[name] && label.RoutesDiffer(shown)
		if shown.Group == label.Group && name != own && differs && !listed[name] && !conn.Subscribes && len(c.dissenters) < maxDissenters {
			listed[name] = true
			c.dissenters = append(c.dissenters, dissenter{conn.ID, name, conn.Address})
		}
	}
	return c
}

// dissenterSearch is what a prober knows about dissenters. It is immutable once it is published. Times are those of World.Clock.
type dissenterSearch struct {
	stopped bool          // the server does not tell
	round   time.Duration // within which each proxy of the server may search once, see peers.Pause
	due     time.Duration // of the next search
	// found is the result of the latest search. Its connections are looked at again at the time recheck, unless that is 0.
	found   []dissenter
	recheck time.Duration
	// lasting has those that were seen twice. A proxy needs a moment to show its labels after a reload.
	lasting []dissenter
	// byPatterns is that of the census which has seen them last.
	byPatterns []string
	// isBlind is set if the first search came before all servers were known. It is then repeated once.
	isBlind bool
	// hasPeer is set once a search has found another proxy. Then the connections were last given the label shown, in the layout shownIn.
	hasPeer bool
	shown   peers.Label
	shownIn *layout.Layout
}

// searchDissenters is called after each successful probe, with p.mu locked. clientList asks the server.
func (h *checks) searchDissenters(ctx context.Context, slot int, p *prober, clientList func() (string, error)) {
	if !h.pool.Config().UsesListedServers() {
		return
	}
	var s dissenterSearch
	if before := p.dissenters.Load(); before != nil {
		s = *before
	}
	l, now := h.pool.Layout(), h.pool.all.world.Clock()
	label := h.pool.fullLabel(l, slot)
	if s.stopped || label == (peers.Label{}) {
		return
	}
	show := func() {
		h.pool.showLabel(ctx, l, slot, label)
		s.shown, s.shownIn = label, l
	}
	switch {
	case s.hasPeer && (s.shown != label || s.shownIn != l): // at once, or the others would take this proxy for a dissenter
		if show(); s.isBlind && label.Servers != peers.UnknownServers {
			s.due, s.isBlind = now, false
		}
	case now >= s.due:
		list, err := clientList()
		c := takeCensus(list, h.pool.connName, label)
		c.addOtherPatterns(list, h.pool.connName, label, h.pool.Config().Database)
		s.isBlind = s.due == 0 && label.Servers == peers.UnknownServers
		s.searched(c, len(list), err, now, rand.New(h.pool.all.world).Float64())
		if s.hasPeer = s.hasPeer || c.hasOwn && c.hasPeer; s.hasPeer && err == nil && !c.showsLabel {
			show()
		}
	case s.recheck != 0 && now >= s.recheck:
		var ids []string
		for _, conn := range s.found {
			ids = append(ids, conn.ID)
		}
		list, err := p.ClientsByID(ctx, ids...)
		c := takeCensus(list, h.pool.connName, label)
		c.addOtherPatterns(list, h.pool.connName, label, h.pool.Config().Database)
		s.rechecked(c, err, now, rand.New(h.pool.all.world).Float64())
	default:
		return
	}
	p.dissenters.Store(new(s))
	h.pool.logDissenters()
}

// searched takes the result of CLIENT LIST, whose reply had size bytes. random is as for searchPause.
func (s *dissenterSearch) searched(c census, size int, err error, now time.Duration, random float64) {
	switch {
	case direct.IsFinalRefusal(err), err == nil && !c.hasOwn: // without names, the proxies cannot even count each other
		*s = dissenterSearch{stopped: true}
		return
	case err != nil:
		s.round = max(s.round, min(2*max(s.round, peers.RestPause/2), maxFailedPause))
	default:
		s.lasting = slices.DeleteFunc(slices.Clone(c.dissenters), func(conn dissenter) bool {
			return !slices.ContainsFunc(s.found, func(earlier dissenter) bool { return earlier.Name == conn.Name })
		})
		s.round, s.found, s.recheck = peers.Pause(c.searchers, size), c.dissenters, 0
		s.byPatterns = c.byPatterns
		if len(s.found) > 0 {
			s.recheck = now + recheckPause
		}
	}
	s.due = now + searchPause(s.round, random)
}

// rechecked takes the result of CLIENT LIST ID for s.found.
func (s *dissenterSearch) rechecked(c census, err error, now time.Duration, random float64) {
	s.recheck = now + recheckPause
	switch {
	case direct.IsFinalRefusal(err): // as before Redis 6.2, so only searches confirm
		s.recheck = 0
	case err != nil:
	case len(c.dissenters) == 0: // but there may be others, or new connections
		s.lasting, s.recheck = nil, 0
		s.due = min(s.due, now+time.Duration(random*float64(s.round)))
	default:
		s.lasting, s.byPatterns = c.dissenters, c.byPatterns
	}
}

// dissenters returns some of the pool's dissenters, each with the first node that shows it. Any goroutine may call it.
func (p *pool) dissenters() []api.Dissenter { return p.dissentersBy(false) }

// dissentersBy returns either those that only differ in their patterns, or the others.
func (p *pool) dissentersBy(patterns bool) (list []api.Dissenter) {
	for slot := range p.checks.probers {
		prober := p.checks.probers[slot].Load()
		if prober == nil {
			continue
		}
		search := prober.dissenters.Load()
		if search == nil || p.checks.status(slot).label() != "up" {
			continue
		}
		for _, conn := range search.lasting {
			if slices.Contains(search.byPatterns, conn.Name) != patterns {
				continue
			}
			if len(list) < maxDissenters && !slices.ContainsFunc(list, func(d api.Dissenter) bool { return d.Name == conn.Name }) {
				list = append(list, api.Dissenter{Node: prober.server.Name, Name: conn.Name, Address: conn.Address})
			}
		}
	}
	return list
}

// logDissenters warns when the pool gets its first dissenter.
func (p *pool) logDissenters() {
	list := p.dissenters()
	if had := p.hasDissenters.Swap(len(list) > 0); len(list) > 0 && !had {
		p.log.Warn("another proxy places keys differently on the same servers: "+advice.DissentHarm+". "+advice.DissentAdvice,
			"node", list[0].Node, "proxy", list[0].Name, "address", list[0].Address)
	}
}
