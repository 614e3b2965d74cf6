package cli

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
	"ringmain/internal/quorums/voting"
	"ringmain/internal/wording"
)

// This file has what `quorum change` checks before it changes any server.

// inspectServers returns nil for each server of a quorum that cannot be inspected.
func inspectServers(ctx context.Context, cfg *config.Config, name string) []*voting.Inspection {
	q := cfg.Quorums[name]
	servers := make([]*voting.Inspection, len(q.Nodes))
	var all sync.WaitGroup
	for i := range servers {
		all.Go(func() {
			if client, err := quorums.Client(cfg, name, i); err == nil {
				servers[i], _ = voting.Inspect(quorums.PersistenceOf(q), quorums.AskThrough(ctx, client)) // changeServer reports the error
				_ = client.Close()
			}
		})
	}
	all.Wait()
	return servers
}

// prepare sets c.servers, and returns an error if the change would do harm. force accepts that locks stop for a while.
func (c *quorumChange) prepare(ctx context.Context, old *config.Config, force bool) error {
	q := c.cfg.Quorums[c.name]
	c.servers = inspectServers(ctx, c.cfg, c.name)
	for i, s := range c.servers {
		// A server may have lost locks of the new settings, and have got the old ones with their short quarantine from another proxy.
		if !q.Persistent() && s != nil && s.Has(i, c.To) && c.To.LockLife > c.From.LockLife {
			c.AtLeast = c.To.LockLife
		}
	}
	replaced := voting.Replaced(c.From.Addresses, c.To.Addresses)
	if len(replaced) == 0 {
		return nil
	}
	if err := c.Check(c.servers, q.Nodes); err != nil {
		return err
	}
	for _, seat := range replaced {
		if c.servers[seat] == nil { // the old server would be barred for good, perhaps for a typing mistake
			return fmt.Errorf("%s cannot be checked: start it first, and check its address, login and TLS", q.Nodes[seat])
		}
	}
	return c.checkLeaving(ctx, old.Quorums[c.name].Nodes, replaced, force)
}

// checkLeaving returns an error if the quorum still needs a replaced server, or must not leave it running. nodes is the old list.
func (c *quorumChange) checkLeaving(ctx context.Context, nodes []string, replaced []int, force bool) error {
	q := *c.cfg.Quorums[c.name]
	q.Nodes = nodes
	old := &config.Config{Quorums: map[string]*config.Quorum{c.name: &q}} // the old file was read without its passwords
	before := inspectServers(ctx, old, c.name)
	i := slices.IndexFunc(replaced, func(seat int) bool { return before[seat] != nil && !before[seat].IsSameProcess(c.servers[seat]) })
	if i < 0 {
		return nil
	}
	leaving, voters := nodes[replaced[i]], 0
	if !q.Persistent() {
		return fmt.Errorf("%s still runs: stop it for good first. Without persistence, the others forget in a restart that it was replaced", leaving)
	}
	for seat, s := range c.servers {
		if s != nil && s.Has(seat, c.To) && !slices.Contains(replaced, seat) {
			return nil // the change has begun, so that server no longer counts
		}
		if s != nil && s.Initialised() && s.Quarantine() == 0 {
			voters++
		}
	}
	const advice = "wait with ringmain status --wait 5m, or add --force"
	switch {
	case force || c.From.LockLife == 0:
		return nil
	case voters <= len(nodes)/2:
		return fmt.Errorf("without %s, no lock could be taken until the quarantine of another server ends: %s", leaving, advice)
	case slices.Contains(before, nil):
		return nil
	}
	if n, err := quorums.Unattended(c.name).Lacking(ctx, old); err == nil && n > 0 {
		return fmt.Errorf("without %s, the holders of %s could lose them, because another server has not got them back yet: %s",
			leaving, wording.Count(n, "lock"), advice)
	}
	return nil
}
