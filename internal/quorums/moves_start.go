package quorums

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/command"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/dbkey"
	"ringmain/internal/pace"
	"ringmain/internal/redisconn"
)

// A new process must respect the locks that clients took on a quorum which no longer stores them. In an upgrade, it inherits the
// rules of the old process. It also looks for such locks on the quorums that it knows.

// savedRule is a rule in the form in which an upgrade passes it on. Later versions must understand it.
type savedRule struct {
	Pattern   string        `json:"pattern"`
	Servers   string        `json:"servers,omitempty"`   // storage.quorum
	Addresses []string      `json:"addresses,omitempty"` // of these servers
	Embedded  string        `json:"embedded,omitempty"`  // the name of the quorum if its servers are embedded
	LockLife  time.Duration `json:"lock_life,omitempty"`
	// Settled is set if locks no longer need lookups in the pools, see ordinaryHolders.
	Settled bool `json:"settled,omitempty"`
}

// Rules returns which keys are on which quorum, for Settings.Inherited. Any goroutine may call it.
func (all *Quorums) Rules() string {
	s := all.current.Load()
	var saved []savedRule
	for i, p := range s.cfg.Patterns() {
		one := s.moves.current.list[i]
		saved = append(saved, savedRule{Pattern: one.pattern, Servers: one.servers.quorum, LockLife: one.lockLife, Settled: !all.needsLookups(s.ordinary)})
		switch q := s.cfg.Quorums[p.Quorum]; {
		case p.Owner():
		case q.Embedded > 0:
			saved[i].Embedded = p.Quorum
		default: // the next process does not know the place, which may be from before a reload
			saved[i].Servers, saved[i].Addresses = p.Quorum+" "+q.SetHash(), q.Addresses()
		}
	}
	text, _ := json.Marshal(saved) // cannot fail, because the list has only texts and numbers
	return string(text)
}

// inheritedRules reads the result of Rules. r is nil if there are no rules. settled is savedRule.Settled.
func inheritedRules(text string, s *setup) (r *rules, settled bool) {
	var saved []savedRule
	if json.Unmarshal([]byte(text), &saved) != nil || len(saved) == 0 {
		return nil, false
	}
	r = &rules{inherited: true}
	for _, one := range saved {
		made := rule{pattern: one.Pattern, servers: storage{quorum: one.Servers + one.Embedded}, lock: one.LockLife > 0, lockLife: min(one.LockLife, longestLockLife),
			matches: command.NewGlob(one.Pattern).Matches}
		if q := s.findRunner(one.Embedded); q != nil && q.embedded != nil {
			made.servers = serversOf(q) // every upgrade loses these locks, so waiting would stop them after each one
		}
		name, _, _ := strings.Cut(one.Servers, " ")
		if q := s.findRunner(name); q != nil && keepsData(one.Addresses, q.cfg.Addresses()) {
			made.servers = serversOf(q)
		}
		r.list = append(r.list, made)
	}
	return r, saved[0].Settled
}

// findHolders sets s.moves and s.ordinary for the start of the process.
func (all *Quorums) findHolders(s *setup) {
	m := &moves{current: rulesOf(s)}
	s.moves, s.ordinary = m, newOrdinaryHolders(m.current, nil, all.World.Now())
	switch before, settled := inheritedRules(all.Inherited, s); {
	case before == nil:
	case !before.equal(m.current):
		m.past = []*rules{before}
		m.end(all.World.Now()) // if locks move, the old process has stopped before this one starts
	case settled:
		s.ordinary.assumedUntil = time.Time{}
		s.ordinary.over.Store(true)
	}
	all.findStrays(s, m)
}

const (
	// straysLimit is how long the start waits for findStrays.
	straysLimit = 3 * time.Second
	// maxStrayBytes limits the memory for strays. Each counts with its name and strayOverhead.
	maxStrayBytes, strayOverhead = 32 << 20, 64
)

// findStrays sets m.strays to the locks that a quorum has although its patterns no longer give it their keys. It asks a majority
// of each quorum, of which at least one server has each lock that is held.
func (all *Quorums) findStrays(s *setup, m *moves) {
	m.strays = map[string]time.Time{}
	var mu sync.Mutex
	work := pace.Group{World: all.World}
	size := 0
	add := func(key string, until time.Time) (ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if size += len(key) + strayOverhead; size <= maxStrayBytes {
			m.strays[key], m.straysUntil = later(m.strays[key], until), later(m.straysUntil, until)
		}
		return size <= maxStrayBytes
	}
	for _, q := range s.runners {
		if q.embedded != nil {
			continue
		}
		own := serversOf(q)
		isStray := func(key string) bool { return m.current.ruleFor([]byte(key)).servers != own }
		work.Go(func() {
			if !askMajority(context.Background(), straysLimit, s, q, func(ctx context.Context, client redisconn.Client) bool {
				return all.scanStrays(ctx, q, client, isStray, add)
			}) {
				all.Log.Warn("cannot read the locks of a quorum: if this start has moved locks away from it, they can have a second holder", "quorum", q.name)
			}
		})
	}
	work.Wait()
}

// askMajority calls ask for all servers of a quorum at the same time, and reports whether it has returned true for a majority
// within limit. All calls have ended when askMajority returns.
func askMajority(ctx context.Context, limit time.Duration, s *setup, q *runner, ask func(context.Context, redisconn.Client) bool) bool {
	ctx, cancel := q.world.WithTimeout(ctx, limit)
	defer cancel()
	var succeeded atomic.Int64
	majority := int64(len(q.cfg.Nodes)/2 + 1)
	work := pace.Group{World: q.world}
	for i := range q.cfg.Nodes {
		client, err := clientWith(q.world, s.cfg, q.name, i, q.cfg.Auth.Password.Reveal, q.cfg.Auth.NextPassword)
		if err != nil {
			continue
		}
		work.Go(func() {
			asked := q.world.Go(func() {
				if ask(ctx, client) && succeeded.Add(1) == majority {
					cancel()
				}
			})
			q.world.Wait(ctx, pace.Never, asked)
			_ = client.Close() // also ends a pending command
			q.world.Wait(context.Background(), pace.Never, asked)
		})
	}
	work.Wait()
	return succeeded.Load() >= majority
}

// scanStrays calls add for the strays on a server. It reports whether it has passed on all of them.
func (all *Quorums) scanStrays(ctx context.Context, q *runner, client redisconn.Client, isStray func(key string) bool, add func(key string, until time.Time) bool) bool {
	const count = 1000
	prefix := lock.CompanionOf("")
	for page, err := range redisconn.Scan(ctx, client, prefix+"*", count) {
		if err != nil {
			return false
		}
		if page.Number == 1 {
			q.answered.Add(1)
		}
		left := map[string]*redis.DurationCmd{}
		if _, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, name := range page.Keys {
				if key := strings.TrimPrefix(name, prefix); isStray(key) {
					left[key] = p.PTTL(ctx, name)
				}
			}
			return nil
		}); err != nil {
			return false
		}
		for key, reply := range left {
			if d := reply.Val(); d >= 0 && !add(dbkey.Key(key), all.World.Now().Add(min(d+time.Millisecond, longestLockLife))) {
				return false
			}
		}
	}
	return true
}
