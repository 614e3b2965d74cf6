package pools

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// Sidecar finds out whether the servers of a configuration from URLs belong to a fleet. If so, it turns the configuration into that
// of a follower, for the rest of the process. Any goroutine may call its methods.
type Sidecar struct {
	world World
	log   *slog.Logger
	urls  []string
	// access has the login and the hash settings of the URLs.
	access *direct.Access
	wake   chan struct{} // makes Run look

	mu sync.Mutex
	// followed is nil until the proxy follows.
	followed *coordination.Traced
	// cleared has the URLs whose servers have answered without a plan to follow. Keys are only placed on these.
	cleared map[string]bool
	// closed has the URLs whose servers do not let the account read a plan.
	closed map[string]bool
	// hinted has the URLs whose servers have run the script of a coordinator, see probed.
	hinted map[string]bool
	// missed counts the successful probes of each URL that is not cleared.
	missed map[string]int
	// problem says why the proxy does not follow although it should, or is zero.
	problem advice.Message
	// looked is when the latest look has ended, and awaited is since when a fleet is about to serve, or 0. Both are from World.Clock.
	looked, awaited time.Duration
	// patterns has those of the latest plan that had any. They apply even if the proxy does not follow.
	patterns []state.Pattern
	// began is when the proxy began to serve, if the servers showed no fleet then. Otherwise, it is zero.
	began time.Time
}

const (
	// A Sidecar looks at its servers after lookEager while a fleet is about to serve. The first replica of a node can cost it its
	// connections a second later.
	lookEager = 250 * time.Millisecond
	// lookRetry is the pause between other looks that have a reason, and between two attempts to follow.
	lookRetry = 2 * time.Second
	// Without a reason, it looks after lookSeldom, or after lookBlind if a server gives no hints.
	lookSeldom, lookBlind = 30 * time.Second, 5 * time.Second
	// awaitPatience is for how long a fleet can be about to serve before operators are told.
	awaitPatience = 10 * time.Second
)

// NewSidecar looks at the servers of a configuration for which SeeksPlan is true. That takes a few seconds if some do not answer.
// The error is about the certificates.
func NewSidecar(ctx context.Context, w World, cfg *config.Config, log *slog.Logger) (*Sidecar, error) {
	access, err := direct.Read(w, cfg.OnlyPool(), cfg.Pools[cfg.OnlyPool()], log)
	if err != nil {
		return nil, err
	}
	access.ClientName = peers.NoticesName
	s := &Sidecar{world: w, log: log, urls: cfg.URLs, access: access, wake: make(chan struct{}, 1)}
	s.cleared, s.closed, s.hinted = map[string]bool{}, map[string]bool{}, map[string]bool{}
	s.missed = map[string]int{}
	s.look(ctx)
	return s, nil
}

// Adapt returns the configuration to use in place of one from the same URLs.
func (s *Sidecar) Adapt(cfg *config.Config) *config.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.followed == nil || !cfg.SeeksPlan() {
		return cfg
	}
	pool := rerouting.WithLayout(cfg.Pools[cfg.OnlyPool()], s.followed.Layout)
	return cfg.Following(s.followed.Pool, pool, s.followed.Refuge)
}

// Run looks for a plan until the pools serve one, or ctx ends. reload must apply the result of Adapt.
func (s *Sidecar) Run(ctx context.Context, all *Pools, reload func() error) {
	for outdated := false; ; {
		s.world.Wait(ctx, s.nextLook(), s.wake)
		cfg := all.cfg()
		if ctx.Err() != nil || !cfg.SeeksPlan() && (!cfg.FollowsFromURLs() || all.Awaited() == "") {
			return
		}
		outdated = s.look(ctx) || outdated
		if outdated && reload() == nil { // the log has the error
			outdated = false
		}
		if p := all.pool(all.cfg().OnlyPool()); p != nil && p.sidecar != nil {
			p.checks.tellAll(ctx)
		}
	}
}

// nextLook returns when Run looks again, unless it is woken.
func (s *Sidecar) nextLook() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.followed != nil, s.problem.Text != "":
		return s.looked + lookRetry
	case s.awaited > 0:
		return s.looked + lookEager
	case len(s.closed) == len(s.urls):
		return pace.Never // the server logs each refusal
	}
	return s.looked + lookSeldom
}

// CheckUpgrade returns an error if this proxy follows a plan that a new process would not find.
func (s *Sidecar) CheckUpgrade(ctx context.Context) error {
	s.mu.Lock()
	follows := s.followed != nil
	s.mu.Unlock()
	if !follows {
		return nil
	}
	if found, _, _ := s.trace(ctx); !found.Found() || found.Problem != "" {
		return errors.New("the URLs no longer lead to the plan that this proxy follows, so a new process would miss keys: " +
			"restart it with the addresses that ringmain servers shows")
	}
	return nil
}

// trace asks the servers. answered has the URLs that have let it look, and closed those that have refused.
func (s *Sidecar) trace(ctx context.Context) (found coordination.Traced, answered, closed []string) {
	found = coordination.TraceFleet(s.urls, rerouting.LayoutOf(s.access.Config).Hashing, func(addresses []string) []coordination.Visit {
		visits, refusing := s.visitAll(ctx, addresses)
		closed = append(closed, refusing...)
		for _, v := range visits {
			answered = append(answered, v.Address)
		}
		return visits
	})
	isOther := func(address string) bool { return !slices.Contains(s.urls, address) }
	if found.Found() && found.Problem == "" {
		found.Problem = unsuitable(s.access.Config, found.Layout)
	}
	return found, slices.DeleteFunc(answered, isOther), slices.DeleteFunc(closed, isOther)
}

// look asks the servers, and reports whether the result of Adapt has changed.
func (s *Sidecar) look(ctx context.Context) (changed bool) {
	found, answered, closed := s.trace(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.looked = s.world.Clock()
	for _, address := range answered {
		delete(s.closed, address)
	}
	for _, address := range closed {
		s.closed[address] = true
	}
	if len(found.Patterns) > 0 {
		s.patterns = found.Patterns
	}
	// Clients that are being served would get errors from a plan that does not serve yet.
	isNew := slices.ContainsFunc(answered, func(address string) bool { return !s.cleared[address] })
	if found.Found() && found.Problem == "" && !found.Founding && (found.Serves || isNew || s.followed != nil || s.hasMissed(&found)) {
		return s.follow(&found)
	}
	if s.followed == nil && len(answered)+len(closed) > 0 {
		s.goOnAlone(&found, slices.Concat(answered, closed))
	}
	return false
}

// hasMissed reports whether a fleet already had locks or counters when this proxy began to serve. The servers had lost its plan then, and
// errors are better than a second holder. mu must be locked.
func (s *Sidecar) hasMissed(found *coordination.Traced) bool {
	return slices.ContainsFunc(found.Patterns, func(p state.Pattern) bool { return p.Added < s.began.Unix() })
}

// unsuitable returns coordination.Traced.Problem if a pool from URLs cannot have a layout, and otherwise "".
func unsuitable(own *config.Pool, l state.Layout) string {
	if own.Database != 0 {
		return fmt.Sprintf("its URLs have database %d, but all databases of these servers belong to a fleet, whose keys are in database 0. "+
			"Remove the number, or use other servers", own.Database)
	}
	if _, err := l.Owner(); err != nil {
		return fmt.Sprintf("this release cannot use the fleet's list of servers (%v). Upgrade it", err)
	}
	for _, s := range l.WithKeys() {
		if _, bySentinel := config.MasterAt(s.Address); bySentinel {
			return "the fleet on its servers finds them through Sentinel. Give it the members' file, with topology.store: follow"
		}
	}
	return ""
}

// follow makes Adapt return the follower of a fleet, and reports whether that is news. mu must be locked.
func (s *Sidecar) follow(found *coordination.Traced) bool {
	if f := s.followed; f != nil && f.Refuge == found.Refuge && f.Layout.Equal(found.Layout) {
		return false
	}
	s.followed = found
	s.problem = advice.Message{}
	s.log.Info("the servers belong to a fleet, so this proxy follows its plan instead of the URLs", "pool", found.Pool)
	if len(found.Strangers) > 0 {
		s.log.Warn("some URLs are not in the fleet's pool, and get no keys: remove them from the URLs", "urls", found.Strangers)
	}
	return true
}

// goOnAlone lets the proxy place keys in its own way on the servers that have answered. mu must be locked.
func (s *Sidecar) goOnAlone(found *coordination.Traced, answered []string) {
	if len(s.cleared) == 0 && !found.Found() {
		s.began = s.world.Now()
	}
	problem, steps := found.Problem, advice.NoSteps
	if !found.Found() || problem != "" {
		s.awaited = 0
	} else if s.awaited == 0 || found.Founding {
		s.awaited = s.looked
	} else if s.looked-s.awaited > awaitPatience {
		problem = fmt.Sprintf("the fleet on its servers does not serve yet, or this proxy does not reach them as %s. Run ringmain "+
			"status on a member, and check these addresses from here", strings.Join(addressesOf(found.Layout), ", "))
		steps = advice.RunCommand
	}
	if k := slices.IndexFunc(s.urls, func(address string) bool { return s.closed[address] && s.hinted[address] }); k >= 0 && problem == "" {
		problem = fmt.Sprintf("a fleet has used %s, but the account in the URLs may not read its plan. Give the account the same "+
			"permissions as that of the fleet", s.urls[k])
	}
	// An earlier process may have followed, and the URL that is in the way may have been retired since.
	mayHaveFollowed := len(s.cleared) == 0 && found.Changed && s.access.Config.Database == 0
	if mayHaveFollowed {
		problem += ". Until then, it serves no keys"
	} else {
		for _, address := range answered {
			s.cleared[address] = true
		}
	}
	if problem != "" && problem != s.problem.Text {
		s.log.Warn("this proxy follows no plan, so other proxies may miss its keys, because " + problem)
	}
	s.problem = advice.Say(problem, steps)
}

// addressesOf returns the primaries of a layout that have keys.
func addressesOf(l state.Layout) (addresses []string) {
	for _, s := range l.WithKeys() {
		addresses = append(addresses, s.Address)
	}
	return addresses
}

// bars returns why the server at a URL gets no commands, or "".
func (s *Sidecar) bars(address string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.cleared[address]:
		return ""
	case s.problem.Text != "" && len(s.cleared) == 0:
		return "cannot be used: this proxy cannot follow the plan of its fleet, see ringmain status"
	}
	return "has not answered since Ringmain started"
}

// unfollowed returns the argument for patterns.Table.Heed. After a call of bars, it has what the cleared servers have shown.
func (s *Sidecar) unfollowed() patterns.Unfollowed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return patterns.Unfollowed{Patterns: s.patterns, InOtherDatabase: s.access.Config.Database != 0}
}

// barsAll reports whether no server has got commands yet.
func (s *Sidecar) barsAll() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.cleared) == 0
}

// state returns the values for api.PoolState.Unfollowed and UnusedURLs. list has the servers in the plan in use.
func (s *Sidecar) state(list []state.Listed) (problem advice.Message, unused []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.followed == nil {
		return s.problem, nil
	}
	isListed := func(address string) bool {
		return slices.ContainsFunc(list, func(node state.Listed) bool { return node.Has(address) })
	}
	if !slices.ContainsFunc(s.urls, isListed) {
		return advice.Message{}, s.urls
	}
	return advice.Message{}, slices.DeleteFunc(slices.Clone(s.followed.Strangers), isListed)
}

// KnowsRecord reports whether the Sidecar has found the record of a managed pool, and so tells operators what they must know.
func (s *Sidecar) KnowsRecord() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.followed != nil || s.problem.Text != "" || s.awaited > 0
}

// prospect returns why the proxy does not follow the record that it has found, or whether it is about to.
func (s *Sidecar) prospect() (problem string, awaitsPlan bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problem.Text, s.awaited > 0
}
