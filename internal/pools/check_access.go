package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/fleet"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// This file tries new logins and TLS settings before they come into force. A managed pool uses the servers of its layout until their
// keys have moved, so the addresses in the new file are not enough.

// LostServers returns the error with which a reload would refuse the logins and TLS settings of next, or nil. It changes nothing. Any
// goroutine may call it.
func (all *Pools) LostServers(ctx context.Context, next *config.Config) error {
	c, err := all.newChange(next)
	if err != nil || next.FollowsFromURLs() {
		return err
	}
	c.findMoved(ctx)
	return c.tryAccess(ctx)
}

// tryAccess returns an error if the change would lose servers or sentinels that work now. It needs the result of findMoved.
func (c *Change) tryAccess(ctx context.Context) error {
	var errs []error
	for name, p := range inOrder(c.from.pools) {
		if next := c.Next.Pools[name]; next != nil && next.Embedded == 0 && p.embedded == nil {
			errs = append(errs, c.tryServers(ctx, p), c.tryJoining(ctx, p), c.trySentinels(ctx, p))
		}
	}
	return errors.Join(errs...)
}

func (c *Change) tryServers(ctx context.Context, p *pool) error {
	trial := direct.Trial{Before: p.access.Load(), After: c.drafts[p.name], Config: c.Next, Serving: map[string]bool{}}
	if c.upgrades || c.made[p.name] != nil {
		for _, m := range p.members() {
			trial.Serving[m.Address] = m.Name != "" && m.label() == "up"
		}
		for _, n := range trial.After.Config.Nodes {
			if p.stateOf(n.Name) == "up" { // it may have got the address of its server's port for TLS
				trial.Serving[n.Address] = true
			}
		}
	}
	return c.runTrial(ctx, p, trial, c.addressesAfter(p))
}

func (c *Change) trySentinels(ctx context.Context, p *pool) error {
	before, after := p.access.Load(), c.Access[p.name]
	if !before.Config.BySentinel() || !after.Config.BySentinel() {
		return nil
	}
	draft := c.all.passwords.Draft
	trial := direct.Trial{Before: before.OfSentinels().WithLogins(draft), After: after.OfSentinels().WithLogins(draft)}
	return c.runTrial(ctx, p, trial, after.Config.Sentinel.Addresses)
}

// runTrial leaves out the addresses that are not at risk, so that a server which hangs delays no other reloads.
func (c *Change) runTrial(ctx context.Context, p *pool, trial direct.Trial, addresses []string) error {
	if c.upgrades { // the new process only knows the passwords in the files
		trial.After = trial.After.WithLogins(func(string, config.Secret) *credentials.Login { return nil })
	}
	reconnects := c.upgrades || c.made[p.name] != nil && !c.from.Config.ChangesOnlyLayout(c.Next, p.name)
	return trial.Run(ctx, slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		e := trial.After.At(address)
		mayBeOutdated := e.Secure.On || e.Auth.Password.Reveal() != "" // open connections outlast a change of the files or the server
		return address == "" || trial.Before.SameAt(trial.After, address) && !(reconnects && mayBeOutdated)
	}))
}

// addressesAfter returns the addresses to which a pool connects with its new settings, possibly with duplicates.
func (c *Change) addressesAfter(p *pool) (addresses []string) {
	before, next := p.Config(), c.Next.Pools[p.name]
	for _, n := range next.Nodes {
		if !next.ByDNS() {
			addresses = append(addresses, n.Servers()...)
		}
	}
	switch f, inFleet := p.rerouter.(*fleet.Fleet); {
	case inFleet && f.Plan() != nil:
		addresses = append(addresses, addressesIn(f.Plan())...)
	case c.isMovable(p.name) && !next.Moves.Forgets():
		for _, n := range p.served().Nodes {
			if !c.Moved[copies.Node{Pool: p.name, Name: n.Name}] {
				addresses = append(addresses, n.Servers()...)
			}
		}
		if p.rerouter != nil {
			for _, s := range p.rerouter.Layout().Servers {
				if s.Name != "" && s.Weight == 0 { // it still has leftovers
					addresses = append(addresses, s.Servers()...)
				}
			}
		}
	case next.Discovery != "static" && config.SameSource(before, next):
		for _, s := range p.Layout().Slots {
			addresses = append(addresses, s.Address)
		}
	}
	return addresses
}

// addressesIn returns the addresses of all servers in a plan, including those that join or leave.
func addressesIn(plan *state.Plan) (addresses []string) {
	for _, s := range plan.List() {
		if s.Name != "" {
			addresses = append(addresses, s.Servers()...)
		}
	}
	if joining := plan.Intent; joining != nil && joining.Address != "" {
		addresses = append(append(addresses, joining.Address), joining.Replicas.List()...)
	}
	return addresses
}

// examinePlanned is the part of Examine for the servers that a running fleet uses, but its file does not list. It returns those that the
// file's settings would lose.
func (p *pool) examinePlanned(ctx context.Context) []Examined {
	a := p.access.Load()
	plan := fleet.ReadPlan(ctx, a.Config, a.Target)
	if plan == nil {
		return nil
	}
	unlisted := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(addressesIn(plan)))), a.Config.Lists)
	if len(unlisted) > 0 && a.Config.Reroutes() {
		unlisted = withoutAliased(ctx, a, plan, unlisted)
	}
	lost := make([]Examined, len(unlisted))
	direct.Each(a.World, unlisted, func(i int) {
		if o := a.Obstacle(ctx, unlisted[i]); o != nil {
			lost[i] = Examined{Path: o.Path, Pool: p.name, Address: unlisted[i],
				Problem: fmt.Sprintf("the server at %s is in the fleet's plan, but %s. %s", unlisted[i], o.Cause, o.Fix)}
		}
	})
	return slices.DeleteFunc(lost, func(e Examined) bool { return e.Problem == "" })
}

// withoutAliased deletes the addresses of a cache's plan whose processes answer at a configured address, which a proxy uses instead.
func withoutAliased(ctx context.Context, a *direct.Access, plan *state.Plan, addresses []string) []string {
	runIDs := make([]string, len(a.Config.Nodes))
	direct.Each(a.World, runIDs, func(i int) { runIDs[i] = a.Process(ctx, a.Config.Nodes[i].Endpoint()).RunID })
	return slices.DeleteFunc(addresses, func(address string) bool {
		return slices.ContainsFunc(plan.Servers, func(s state.Planned) bool {
			return s.Address == address && s.RunID != "" && slices.Contains(runIDs, s.RunID)
		})
	})
}

// LoginTrials returns a trial for each server and sentinel in use. Any goroutine may call it.
func (all *Pools) LoginTrials() (trials []credentials.LoginTrial) {
	for _, p := range inOrder(all.current.Load().pools) {
		var addresses []string
		for _, s := range p.Layout().Slots {
			addresses = append(addresses, s.Address)
		}
		if p.rerouter != nil {
			for _, s := range p.rerouter.Layout().Servers {
				addresses = append(addresses, s.Servers()...)
			}
		}
		trials = append(trials, loginTrials(p.access.Load(), addresses, all.passwords.InForce)...)
	}
	return trials
}

// NextLoginTrials is LoginTrials for the time after a reload. It changes nothing.
func (all *Pools) NextLoginTrials(ctx context.Context, next *config.Config) (trials []credentials.LoginTrial) {
	c, err := all.newChange(next)
	if err != nil { // Check reports it
		return nil
	}
	c.findMoved(ctx)
	for name, p := range inOrder(c.from.pools) {
		if c.Next.Pools[name] != nil { // Access, unlike drafts, keeps the pool's password from a server that had its own
			trials = append(trials, loginTrials(c.Access[name], c.addressesAfter(p), all.passwords.Draft)...)
		}
	}
	return trials
}

func loginTrials(a *direct.Access, addresses []string, ofSentinels func(string, config.Secret) *credentials.Login) []credentials.LoginTrial {
	return append(a.LoginTrials(addresses), a.OfSentinels().WithLogins(ofSentinels).LoginTrials(a.Config.Sentinel.Addresses)...)
}
