package pools

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

// No plan decides for a pass-through pool, so the proxies that serve do: a start that contradicts them all is refused, also that of a
// sole proxy.

// Entry is a proxy that is about to start.
type Entry struct {
	World  World
	Config *config.Config
	// Incarnation is "" if the start is only tried, so that nobody must notice it.
	Incarnation string
	// Sidecar is as in Settings.
	Sidecar *Sidecar
	// OnQuorums returns the processes that use the quorums of Config, as by peers.Identity.Owner. ok is false if that is not known.
	OnQuorums func(context.Context) (owners map[string]bool, ok bool)
}

// Claim returns an error if a pass-through pool would contradict the proxies on its servers, or their record. That can take a few
// seconds. Otherwise, later starts see this one until release is called, which should wait for the connections of the event loops.
func (e Entry) Claim(ctx context.Context) (release func(), _ error) {
	var entrants []*entrant
	release = func() {
		for _, n := range entrants {
			n.lookouts.Close()
		}
	}
	if e.Config.Accepts(config.OtherLists) {
		return release, nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.Config.Pools)) {
		if n := e.entrant(name); n != nil {
			entrants = append(entrants, n)
		}
	}
	errs := make([]error, len(entrants))
	direct.Each(e.World, entrants, func(i int) { errs[i] = entrants[i].claim(ctx) })
	for i, err := range errs {
		if err != nil {
			release()
			return nil, fmt.Errorf("pool %s: %w, or %s", entrants[i].pool, err, config.HowToAccept(config.OtherLists))
		}
	}
	return release, nil
}

// entrant is a pass-through pool of an Entry. servers and labels have the indexes of lookouts.
type entrant struct {
	Entry
	pool     string
	servers  []layout.Server
	labels   []peers.Label
	lookouts *direct.Lookouts
	// unfollowed is why a Sidecar cannot follow the record that it has found, or "". awaitsPlan is set if it is about to follow.
	unfollowed string
	awaitsPlan bool
}

// entrant returns nil for a pool that needs no claim, and for an invalid one, which New reports.
func (e Entry) entrant(pool string) *entrant {
	cfg := e.Config.Pools[pool]
	if cfg.IsManaged() && !e.Config.Topology.Shared() { // it only yields to pass-through pools here, and claims its servers by itself
		plain := *cfg
		plain.Managed, plain.OnNodeDown = false, config.DefaultPool().OnNodeDown
		cfg, e.Incarnation = &plain, ""
	}
	if !cfg.UsesListedServers() {
		return nil
	}
	a, err := direct.Read(e.World, pool, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil
	}
	l, _, err := layout.New(router.Empty(), e.Config, pool, 0, layout.FromFile(cfg), e.World.Now())
	if err != nil {
		return nil
	}
	n := &entrant{Entry: e, pool: pool}
	if e.Sidecar != nil {
		if n.unfollowed, n.awaitsPlan = e.Sidecar.prospect(); n.unfollowed != "" && e.Sidecar.barsAll() {
			return nil // it serves no keys anyway
		}
	}
	var addresses []string
	for slot, label := range labelsOf(l, cfg) {
		if s := l.Slots[slot]; label != (peers.Label{}) {
			label.Patterns = patterns.FileOf(e.Config, nil).Digest()
			n.servers, n.labels, addresses = append(n.servers, s), append(n.labels, label), append(addresses, s.Address)
		}
	}
	n.lookouts = a.Lookouts(addresses)
	return n
}

// claim looks until it knows. The text of an error ends with the cure.
func (n *entrant) claim(ctx context.Context) error {
	rivals := peers.Rivals{Interval: time.Duration(n.Config.Pools[n.pool].Health.Interval)}
	for isFirst, isClaimed := true, false; ctx.Err() == nil; isFirst = false {
		look := peers.Look{Began: n.World.Clock()}
		conns, _ := n.lookouts.List(ctx)
		look.Ended = n.World.Clock()
		causes, hasAlly := n.compare(ctx, conns)
		if hasAlly { // one more changes nothing, so a rolling restart goes on
			return nil
		}
		if isFirst {
			if err := n.checkRecords(ctx, slices.Contains(slices.Collect(maps.Values(causes)), underAPlan)); err != nil {
				return err
			}
		}
		for i, s := range n.servers {
			look.Add(s.Name, conns[i], func(conn peers.Conn) bool { return causes[conn.Owner] != "" })
		}
		switch verdict := rivals.Judge(look); {
		case verdict == peers.ActiveRival:
			return fmt.Errorf("the proxy at %s uses node %s %s", rivals.Last.Address, rivals.Last.Node, causes[rivals.Last.Owner])
		case verdict == peers.NoRival && (isClaimed || n.Incarnation == ""):
			return nil
		case verdict == peers.NoRival:
			n.lookouts.Claim(ctx, func(i int) string { return peers.Name(n.Incarnation) + n.labels[i].String() })
			isClaimed = true
			continue
		case isClaimed:
			n.lookouts.Claim(ctx, func(int) string { return peers.ReaderName })
			isClaimed = false
		}
		n.World.Wait(ctx, n.World.Clock()+peers.RivalPause(rand.New(n.World)), nil)
	}
	return nil
}

// findCompany returns a connection of another pass-through proxy that has just used this pool.
func (n *entrant) findCompany(ctx context.Context) (_ peers.Sighting, found bool) {
	conns, _ := n.lookouts.List(ctx)
	others, look := othersIn(conns, n.labels, n.Config.Pools[n.pool].Database), peers.Look{}
	for i, s := range n.servers {
		look.Add(s.Name, conns[i], func(conn peers.Conn) bool {
			o := others[conn.Owner]
			return conn.Owner != n.Incarnation && o != nil && (o.hasSameKeys || o.hasOtherKeys)
		})
	}
	rivals := peers.Rivals{Interval: time.Duration(n.Config.Pools[n.pool].Health.Interval)}
	if rivals.Judge(look) == peers.NoRival {
		return peers.Sighting{}, false
	}
	return look.Seen[0], true
}

// These complete the sentence "the proxy at … uses node …".
const (
	withOtherList = "with another list of servers, so clients would miss keys, and share locks. " +
		"Give this proxy the same list, spelt alike, and the same hash settings"
	withOtherQuorum = "with locks or counters on a quorum that this proxy lacks, so a lock could have two holders. " +
		"Give this proxy the same quorum, as with RINGMAIN_QUORUM"
	underAPlan = "under a fleet's plan, which this proxy would not follow. Give it the fleet's pool and account, with topology.store: follow"
)

// compare returns how each process contradicts this one, by its owner. hasAlly is set if one that serves does not. conns is from
// Lookouts.List.
func (n *entrant) compare(ctx context.Context, conns [][]peers.Conn) (causes map[string]string, hasAlly bool) {
	causes = map[string]string{}
	var onQuorums map[string]bool
	isAsked, isKnown := false, false
	for owner, o := range othersIn(conns, n.labels, n.Config.Pools[n.pool].Database) {
		if o.hasOtherPatterns && !isAsked {
			onQuorums, isKnown = n.OnQuorums(ctx)
			isAsked = true
		}
		switch {
		case owner == n.Incarnation:
		case o.followsPlan && !n.awaitsPlan && !n.Config.Pools[n.pool].IsManaged():
			causes[owner] = underAPlan
		case o.followsPlan:
		case o.hasOtherKeys, o.lacksServer && o.placement != "" && o.placement != follow.PlacementOf(n.Config):
			causes[owner] = withOtherList
		case o.hasOtherPatterns && isKnown && !onQuorums[owner]:
			causes[owner] = withOtherQuorum
		case o.hasSameKeys && o.hasSamePatterns && o.placement != "":
			hasAlly = true
		}
	}
	return causes, hasAlly
}

// other is what the connections of a process show, compared with the labels of a pool. Dedicated connections keep their labels in a
// reload, so on each server, a process agrees if any of its connections does.
type other struct {
	followsPlan bool
	// hasSameKeys is set if its label agrees on some server, and hasOtherKeys if it differs on some.
	hasSameKeys, hasOtherKeys bool
	// lacksServer is set if it agrees on some servers, and is not connected to another, although it does not say that it misses any.
	lacksServer bool
	// hasOtherPatterns is only set if it has any patterns.
	hasSamePatterns, hasOtherPatterns bool
	// placement is that of its badge, which it only shows once it has started.
	placement string
}

// othersIn describes each process by its owner. conns and labels have an element for each server. database is the pool's.
func othersIn(conns [][]peers.Conn, labels []peers.Label, database int) map[string]*other {
	others, missesServer := map[string]*other{}, map[string]bool{}
	for i, list := range conns {
		agrees := map[string]bool{}
		for _, conn := range list {
			if conn.Process() == "" || conn.Subscribes {
				continue
			}
			if others[conn.Owner] == nil {
				others[conn.Owner] = &other{}
			}
			o, shown := others[conn.Owner], conn.Label
			switch {
			case conn.Kind == peers.Planned:
				o.followsPlan = true
			case len(conn.Badge) > 0:
				o.placement = conn.Badge[0].Placement
			case isOfSamePool(shown, labels[i], database):
				agrees[conn.Owner] = agrees[conn.Owner] || shown.Digest == labels[i].Digest
				o.hasSamePatterns = o.hasSamePatterns || shown.Patterns == labels[i].Patterns
				o.hasOtherPatterns = !o.hasSamePatterns && (o.hasOtherPatterns || shown.Patterns != "")
				missesServer[conn.Owner] = missesServer[conn.Owner] || shown.Servers == peers.UnknownServers || shown.Group != labels[i].Group
			}
		}
		for owner, isSame := range agrees {
			o := others[owner]
			o.hasSameKeys, o.hasOtherKeys = o.hasSameKeys || isSame, o.hasOtherKeys || !isSame
		}
	}
	for owner, o := range others {
		o.lacksServer = o.hasSameKeys && !missesServer[owner] && slices.ContainsFunc(conns, func(list []peers.Conn) bool {
			return len(list) > 0 && !slices.ContainsFunc(list, func(conn peers.Conn) bool { return conn.Owner == owner })
		})
	}
	return others
}

// checkRecords returns an error if a server has the record of a managed pool. One that came with a dump does not count, nor does the note
// on a retired server. hasFleet is set if a proxy follows a plan there.
func (n *entrant) checkRecords(ctx context.Context, hasFleet bool) error {
	if n.Sidecar != nil && n.unfollowed == "" { // it has just looked
		return nil
	}
	found, databases := make([]bool, len(n.servers)), make([]int, len(n.servers))
	n.lookouts.Each(ctx, func(ctx context.Context, i int, client redisconn.Client) error {
		address := n.servers[i].Address
		if managesServer(n.Config, address) {
			return nil
		}
		text, err := client.Info(ctx).Result() // older servers accept only one section
		info := serverinfo.Info(text)
		for database := range info.Databases() { // in ascending order
			if err == nil && !found[i] {
				text, _, err = readMarker(ctx, client, database.Number)
				m, ok := state.ParseMarker(text)
				found[i], databases[i] = ok && !m.IsIdle() && m.IsOriginal(info.RunID(), address), database.Number
			}
		}
		return err
	})
	switch i := slices.Index(found, true); {
	case i < 0:
		return nil
	case n.unfollowed != "":
		return fmt.Errorf("this proxy would use the servers of a managed pool without following it, because %s", n.unfollowed)
	case hasFleet:
		return fmt.Errorf("other proxies use node %s %s", n.servers[i].Name, underAPlan)
	default:
		return fmt.Errorf("it is not managed, but node %s has the record of a managed pool, so clients would miss keys. "+
			"Start one proxy with that pool's settings and topology.sole_proxy, which a reload can make unmanaged. If that pool is gone, "+
			"delete %s there, in database %d", n.servers[i].Name, state.MarkerKey, databases[i])
	}
}

// managesServer reports whether a managed pool of a configuration lists an address.
func managesServer(cfg *config.Config, address string) bool {
	for _, p := range cfg.Pools {
		if p.IsManaged() && slices.ContainsFunc(p.Nodes, func(n config.Node) bool { return slices.Contains(n.Servers(), address) }) {
			return true
		}
	}
	return false
}
