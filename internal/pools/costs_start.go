package pools

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
)

// No record leads a starting process from a file that misses keys to the earlier one. So a running process leaves a cost.Note on the
// servers that such a file lists, and the file then fails to start, like an invalid one.

const (
	// refusalDays is for how many days a refusal prevents a start.
	refusalDays = 30
	// startNotesTimeout limits how long the notes can delay a start.
	startNotesTimeout = time.Second
)

// eachDurable calls f for each durable pool with listed servers.
func eachDurable(cfg *config.Config, f func(name string, addresses []string)) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		if p := cfg.Pools[name]; p.IsManaged() && isDurable(p) {
			var addresses []string
			for _, n := range p.Nodes {
				addresses = append(addresses, n.Servers()...)
			}
			f(name, addresses)
		}
	}
}

// CheckStart returns an error if the servers know that a configuration misses keys of a durable pool, and nobody has accepted that.
func CheckStart(ctx context.Context, w World, cfg *config.Config, log *slog.Logger) (refusal error) {
	ctx, cancel := w.WithTimeout(ctx, startNotesTimeout)
	defer cancel()
	const nevertheless = "To go on without them, then reload this file with " + forceReload
	placement := follow.PlacementOf(cfg)
	eachDurable(cfg, func(name string, addresses []string) {
		a, err := direct.Read(w, name, cfg.Pools[name], log)
		if err != nil || refusal != nil { // New reports err
			return
		}
		a.ClientName = peers.ReaderName
		empty, mayHaveNotes := cost.Glance(ctx, a, addresses)
		has := func(n cost.Note, days int) bool {
			found, _ := n.Read(ctx, a, mayHaveNotes, w.Now(), days)
			return found
		}
		switch refused, _ := cost.ReadRounds(ctx, a, mayHaveNotes, w.Now(), refusalDays, placement); {
		case len(refused) > 0:
			refusal = fmt.Errorf("pool %s: a reload of this file was refused, because keys would be missing. "+
				"To keep them, start with the earlier file. %s", name, nevertheless)
		case empty && has(cost.LeftForCluster(name), noteDays):
			refusal = fmt.Errorf("pool %s: its keys have moved to a Redis Cluster, and its nodes are empty. To keep the keys, start "+
				"with the file that names the cluster. %s. If the cluster is gone, run SCRIPT FLUSH on the nodes", name, nevertheless)
		case has(cost.SwitchedToCluster(name), noteDays) && lackMarkers(ctx, a, addresses):
			refusal = fmt.Errorf("pool %s: its keys have moved to a Redis Cluster, and its nodes have old values. To keep the current "+
				"ones, start with the file that names the cluster. %s. If the cluster is gone, run SCRIPT FLUSH on the nodes, "+
				"which accepts the old values", name, nevertheless)
		}
	})
	return refusal
}

// lackMarkers reports whether some servers of a durable pool answer, and none of them has a marker. A pool deletes its markers before
// clients use its Redis Cluster, and writes new ones after an operator has confirmed the way back.
func lackMarkers(ctx context.Context, a *direct.Access, addresses []string) bool {
	markers := make([]string, len(addresses))
	errs := make([]error, len(addresses))
	direct.Each(a.World, addresses, func(i int) {
		errs[i] = a.Do(ctx, addresses[i], func(client redisconn.Client) (err error) {
			markers[i], err = direct.ReadMarker(ctx, client, 0)
			return err
		})
	})
	return slices.Contains(errs, nil) && !slices.ContainsFunc(markers, func(marker string) bool { return marker != "" })
}

// noteOutcome tells the servers in a new configuration that it was refused because of missing keys, or that it is accepted.
func (c *Change) noteOutcome(ctx context.Context, costs *Costs, accepted bool) {
	all, placement := c.all, follow.PlacementOf(c.Next)
	misses := slices.ContainsFunc(costs.Refusing, func(one api.Cost) bool { // a start judges a pass-through pool by its keys
		return one.Kind == api.CostMissing && (isDurable(c.from.Config.Pools[one.Pool]) || isDurable(c.Next.Pools[one.Pool]))
	})
	switch {
	case accepted && (misses || slices.Contains(all.together.placements(), placement) || c.wasRefused(ctx)):
	case accepted, !misses, placement == follow.PlacementOf(c.from.Config): // the file in force must always start
		return
	}
	all.together.addPlacement(placement)
	eachDurable(c.Next, func(name string, addresses []string) {
		refused, next := cost.ReadRounds(ctx, c.Access[name], addresses, all.world.Now(), refusalDays, placement)
		notes := []cost.Note{cost.Refused(next)}
		if accepted {
			notes[0] = cost.Accepted(placement)
			for _, round := range refused {
				notes = append(notes, cost.Accepted(round))
			}
		}
		if err := cost.WriteNotes(ctx, c.Access[name], addresses, all.world.Now(), notes); err != nil {
			all.log.Warn("a restart may not know the outcome of this reload", "pool", name, "cause", err)
		}
	})
}

// wasRefused reports whether the servers know that some process has refused the new configuration.
func (c *Change) wasRefused(ctx context.Context) (refused bool) {
	placement := follow.PlacementOf(c.Next)
	if placement == follow.PlacementOf(c.from.Config) {
		return false
	}
	ctx, cancel := c.all.world.WithTimeout(ctx, startNotesTimeout)
	defer cancel()
	eachDurable(c.Next, func(name string, addresses []string) {
		rounds, _ := cost.ReadRounds(ctx, c.Access[name], addresses, c.all.world.Now(), refusalDays, placement)
		refused = refused || len(rounds) > 0
	})
	return refused
}

// noteHandovers tells the servers whose keys are about to move to a Redis Cluster.
func (c *Change) noteHandovers(ctx context.Context) {
	for _, p := range c.replaced() {
		if isDurable(p.Config()) && c.from.Config.HandsOver(c.Next, p.name) {
			if err := cost.LeftForCluster(p.name).Write(ctx, p.access.Load(), p.addressesInUse(), c.all.world.Now()); err != nil {
				p.log.Warn("a start with the present file will not notice that the keys have moved to the Redis Cluster", "cause", err)
			}
		}
	}
}

// noteSwitch tells the servers at these addresses that a Redis Cluster has their keys now. They can keep old values for a long time.
func (p *pool) noteSwitch(ctx context.Context, addresses []string) {
	if !isDurable(p.Config()) {
		return
	}
	if err := cost.SwitchedToCluster(p.name).Write(ctx, p.access.Load(), addresses, p.all.world.Now()); err != nil {
		p.log.Warn("a start with the earlier file may not notice that the keys have moved to the Redis Cluster", "cause", err)
	}
}
