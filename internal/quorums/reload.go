package quorums

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/embedded"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
)

// Change is a change to another configuration. A quorum keeps its runner if only its password changes, or only settings
// of locks and counters that can differ between proxies. After any other change, the quorum gets a new runner, as after
// a restart, and the former runner ends.
type Change struct {
	all       *Quorums
	before    *config.Config // the configuration before the change
	placement string         // that of the pools before the change, see CounterPools
	next      *setup
	started   []*runner // the new runners
	former    []*runner // the runners that will end, because the new setup does not use them
}

// Prepare prepares a change to the configuration next: it starts the quorums that are new or changed. Clients cannot use them
// yet. The caller must call either Use or Discard on the result.
//
// If a new quorum has no majority of usable servers, Prepare returns an error, unless force is set. After any error, the
// current configuration is still in use, and the new quorums have ended. Prepare must only be called between Start and Stop,
// and not concurrently.
func (all *Quorums) Prepare(ctx context.Context, next *config.Config, force bool) (*Change, error) {
	current := all.current.Load()
	c := &Change{all: all, before: current.cfg, next: &setup{cfg: next}}
	if all.pools != nil {
		c.placement = all.pools.Placement()
	}
	for _, name := range slices.Sorted(maps.Keys(next.Quorums)) {
		q := current.findRunner(name)
		if q == nil || !current.cfg.SameQuorum(next, name) {
			q = &runner{world: all.World, name: name, cfg: next.Quorums[name], embedded: q.embeddedFor(next.Quorums[name]), place: q.placeFor(next.Quorums[name])}
			c.started = append(c.started, q)
		}
		c.next.runners = append(c.next.runners, q)
	}
	for _, q := range current.runners {
		if !slices.Contains(c.next.runners, q) {
			c.former = append(c.former, q)
		}
	}
	err := c.start()
	switch {
	case err != nil:
	case force:
		c.awaitConnections(ctx)
	default:
		err = c.awaitUsable(ctx)
	}
	if err != nil {
		c.Discard()
		return nil, err
	}
	return c, nil
}

// embeddedFor returns the embedded servers of q if next needs the same number of them. The new runner then continues to use
// these servers, so their locks and counters are kept. Otherwise, embeddedFor returns nil. q is nil if the quorum is new.
func (q *runner) embeddedFor(next *config.Quorum) *embedded.Servers {
	if q == nil || q.cfg.Embedded != next.Embedded {
		return nil
	}
	return q.embedded
}

// placeFor returns the place of q if next has the same data, and otherwise "". q is nil if the quorum is new.
func (q *runner) placeFor(next *config.Quorum) string {
	if q == nil || !keepsData(q.cfg.Addresses(), next.Addresses()) {
		return ""
	}
	return serversOf(q).quorum
}

// start starts the new runners. If it returns an error, none of them runs, and c.started is empty.
func (c *Change) start() error {
	all := c.all
	err := c.findServers()
	if err == nil {
		err = c.next.replace(all.current.Load(), all.World.Now())
	}
	if err != nil {
		for _, q := range c.started {
			c.closeEmbedded(q)
		}
		c.started = nil
		return err
	}
	c.next.assignPatterns(all)
	for i, q := range c.started {
		q.loop = all.loops[i%len(all.loops)]
		q.onLoop(func() { all.start(q, c.next, withoutWarnings(all.Log)) }) // until Use: a refusal has the states, and can be repeated
	}
	return nil
}

// findServers prepares the connections to the servers of the new runners.
func (c *Change) findServers() error {
	for _, q := range c.started {
		c.all.Passwords.Change(q.login(), q.cfg.Auth.Password)
		if err := c.all.findServers(q); err != nil {
			return err
		}
	}
	return nil
}

const (
	// usableLimit is the maximum time that a reload waits for a majority of the servers of each new quorum.
	usableLimit = 5 * time.Second
	// pollInterval is the time between two checks of a condition for which a reload waits.
	pollInterval = 5 * time.Millisecond
)

// UnusableError means that a new or changed quorum has no majority of usable servers. The same configuration may succeed later.
type UnusableError struct{ quorum, cause string }

func (e *UnusableError) Error() string {
	return fmt.Sprintf("quorums.%s: %s. To reload nevertheless, use ringmain reload --force", e.quorum, e.cause)
}

// awaitUsable waits until each new quorum has a majority of usable servers (see voting.Set.Usable). If this takes longer
// than usableLimit, awaitUsable returns an error with the reasons.
func (c *Change) awaitUsable(ctx context.Context) error {
	ctx, cancel := c.all.World.WithTimeout(ctx, usableLimit)
	defer cancel()
	var errs []error
	for _, q := range c.started {
		why := ""
		if !q.await(ctx, func() bool { return q.set.Usable() }) {
			q.onLoop(func() { why = q.whyUnusable() })
			errs = append(errs, &UnusableError{quorum: q.name, cause: why})
		}
	}
	return errors.Join(errs...)
}

// whyUnusable must be called on the quorum's event loop.
func (q *runner) whyUnusable() string {
	if q.set.Works() {
		return "most of its servers have other settings or another list of servers: first run ringmain quorum change " + q.name
	}
	_, why, _ := strings.Cut(q.set.Refusal(voting.Register), " ") // the first word is the error code
	return why
}

// awaitConnections gives the new quorums a moment to examine their servers, so that the first extension of a lock does not fail.
func (c *Change) awaitConnections(ctx context.Context) {
	ctx, cancel := c.all.World.WithTimeout(ctx, usableLimit/5)
	defer cancel()
	for _, q := range c.started {
		q.await(ctx, func() bool { return q.set.Works() })
	}
}

// await waits until condition returns true. It calls condition on the quorum's event loop. If ctx ends first, await returns
// false.
func (q *runner) await(ctx context.Context, condition func() bool) bool {
	for {
		met := false
		q.onLoop(func() { met = condition() })
		if met {
			return true
		}
		q.world.Wait(ctx, q.world.Clock()+pollInterval, nil)
		if ctx.Err() != nil {
			return false
		}
	}
}

// Discard undoes Prepare: it ends the new runners, restores the passwords, and forgets the passwords of new quorums. It must not be called after Use.
func (c *Change) Discard() {
	for _, q := range c.started {
		q.onLoop(func() {
			q.set.Close()
			q.link.close()
		})
		c.closeEmbedded(q)
	}
	for name, q := range c.all.cfg().Quorums {
		c.all.Passwords.Change((&runner{name: name}).login(), q.Auth.Password)
	}
	c.all.forgetPasswords(c.next.cfg)
}

// forgetPasswords forgets the passwords of the quorums that are in the configuration unused, but not in the current one. After
// that, Ringmain no longer reads the files with these passwords.
func (all *Quorums) forgetPasswords(unused *config.Config) {
	for name := range unused.Quorums {
		if all.cfg().Quorums[name] == nil {
			all.Passwords.Forget((&runner{name: name}).login())
		}
	}
}

// closeEmbedded stops the embedded servers of the runner q, unless the current runner of the quorum uses the same
// servers. q must have ended, or must never have been used.
func (c *Change) closeEmbedded(q *runner) {
	current := c.all.current.Load().findRunner(q.name)
	if q.embedded != nil && (current == nil || current.embedded != q.embedded) {
		_ = q.embedded.Close() // always nil
	}
}

// Use makes the new configuration the current one. After that, the caller must pass the new results of QuorumKeys, Epoch
// and Locks to all event loops. When all loops use them, the caller must call Finish.
func (c *Change) Use() {
	for _, q := range c.next.runners {
		if slices.Contains(c.started, q) {
			q.onLoop(func() { q.set.UseLog(c.all.Log) })
			continue
		}
		patterns, repairs := c.next.patterns[q], c.next.cfg.Repairs(q.name)
		q.onLoop(func() {
			q.locks.Use(patterns.locks)
			if q.counters != nil {
				q.counters.Use(patterns.counters)
				q.setRepair(repairs)
			}
		})
	}
	c.all.current.Store(c.next)
	c.all.useClaimsOf(slices.Concat(c.former, c.next.runners))
}

// Finish ends the former runners. It must be called after all event loops have stopped using them (see Use).
func (c *Change) Finish() {
	c.all.flush()
	c.all.useClaimsOf(c.next.runners)
	work := pace.Group{World: c.all.World}
	for _, q := range c.former {
		work.Go(func() {
			q.end()
			c.closeEmbedded(q)
		})
	}
	work.Wait()
	c.all.forgetPasswords(c.before)
	c.next.moves.end(c.all.World.Now())
	if c.all.pools != nil && c.all.pools.Placement() != c.placement {
		c.all.searchAgain(0)
	}
	if c.next.ordinary.rules == c.next.moves.current { // the rules have changed
		c.all.toSearch.Store(c.next.ordinary)
		select {
		case c.all.rulesChanged <- struct{}{}:
		default: // still set by an earlier reload
		}
	}
}

// flush waits until the mailboxes have passed on all their commands to the event loops of the quorums.
func (all *Quorums) flush() {
	// If a mailbox has commands, it has already registered its method deliver with AtEnd, to pass the commands on.
	// done is registered after deliver, so the event loop also calls it after deliver.
	receive := func(ctx context.Context, signal <-chan struct{}) bool { return all.World.Wait(ctx, pace.Never, signal) }
	ioloop.AwaitAll(context.Background(), receive, all.loops, func(loop ioloop.Loop, done func()) { loop.AtEnd(done) })
}

const (
	// When a quorum ends, the commands in progress have endLimit to finish. After that, the quorum answers the remaining
	// commands with an error. This takes at most refuseLimit.
	endLimit    = 3 * time.Second
	refuseLimit = 2 * time.Second
)

// end lets the commands in progress finish, and then closes the connections to the servers. Clients that are still
// waiting for a lock (RINGMAIN.LOCK … WAIT) get an error.
func (q *runner) end() {
	ctx, cancel := q.world.WithTimeout(context.Background(), endLimit)
	q.await(ctx, func() bool { return q.inProgress() == 0 })
	cancel()
	q.onLoop(q.set.Close)
	ctx, cancel = q.world.WithTimeout(context.Background(), refuseLimit)
	q.await(ctx, func() bool { return q.inProgress()+q.locks.Stats().Waiting == 0 })
	cancel()
	q.onLoop(q.link.close)
}

// inProgress returns the number of commands without a reply. It does not count commands that wait until another client releases
// a lock. It must be called on the quorum's event loop.
func (q *runner) inProgress() int {
	n := q.locks.Stats().InProgress
	if q.counters != nil {
		n += q.counters.Stats().Waiting
	}
	return n
}

// login returns the path under which credentials.Passwords keeps the password for the quorum's servers.
func (q *runner) login() string { return "quorums." + q.name + ".auth" }

// onLoop calls f on the quorum's event loop, and waits until f has returned. The loop must be running.
func (q *runner) onLoop(f func()) {
	pace.OnLoop(context.Background(), q.world, q.loop, f)
}

// setRepair sets whether this proxy repairs servers of the quorum that have lost their data. It does not stop a repair that is
// already in progress. It must be called on the quorum's event loop.
func (q *runner) setRepair(on bool) {
	q.set.Refill = nil
	if on {
		q.set.Refill = func(server int, mark string, done func(error)) voting.RefillTask {
			return q.counters.Refill(server, mark, done)
		}
	}
}
