// Package patterns lets a fleet agree on which keys are locks and counters, and finds out when these no longer depend on a pool.
// DESIGN.md has the rules.
package patterns

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/store"
)

// File has the patterns in the configuration of one proxy. It is immutable.
type File struct {
	// Patterns leaves out those with mode: owner, and those on embedded servers, which no other proxy can use.
	Patterns []state.Pattern
	// Accepting has the quorums whose servers are known to accept the settings of this file.
	Accepting []state.Quorum

	// hasStore is set if the proxy can propose patterns.
	hasStore, hasEmbeddedLocks bool
	// mayRouteTo is that of config.Config.
	mayRouteTo func(pool, glob string) bool
}

// Identity is what a proxy knows about a quorum of its file.
type Identity struct {
	// ID is as in state.Quorum. Accepts is set while a majority of the servers accepts the proxy's settings.
	ID      string
	Accepts bool
	// LongerTTLs has the max_ttl that they allow other proxies, by the keys of each pattern, if they differ in nothing else. A removal must
	// outlast these locks, too.
	LongerTTLs map[string]time.Duration
}

// Quorums are those of this proxy. Any goroutine may call its methods.
type Quorums interface {
	// Identity returns that of a quorum in cfg. It is zero if a reload has given the quorum other settings.
	Identity(ctx context.Context, cfg *config.Config, quorum string) Identity
	// Text returns a register on a quorum, or nil if that persists nothing.
	Text(quorum, name string) store.Register
	// FindUnadopted reports whether one of these keys is an unused counter whose ordinary key has a number. Unadopted returns some such
	// keys until that is over, and does not block. The keys are results of dbkey.Name.
	FindUnadopted(ctx context.Context, names []string) (bool, error)
	Unadopted() []string
	// FindLacking returns "" if the counters have the numbers in these ordinary keys. Otherwise, it names one, and says what to do.
	FindLacking(ctx context.Context, names []string) (advice string, err error)
	// ExpectKeys is called before an operation that may bring keys into a pool, and done after it. Until a later search, no pattern of
	// counters is settled in the pools without a fleet.
	ExpectKeys(ctx context.Context) (done func())
}

// FileOf returns the patterns of a configuration. known has the identities of its quorums by name, and may be nil.
func FileOf(cfg *config.Config, known map[string]Identity) (f File) {
	quorum := func(name string) state.Quorum {
		q := state.Quorum{Name: name, ID: known[name].ID}
		for _, address := range cfg.Quorums[name].Nodes {
			q.Nodes = append(q.Nodes, normal(address))
		}
		return q
	}
	f.hasStore, f.mayRouteTo = cfg.Topology.Shared() && !cfg.Topology.Follows(), cfg.MayRouteTo
	for name := range cfg.Quorums {
		if known[name].Accepts {
			f.Accepting = append(f.Accepting, quorum(name))
		}
	}
	all := cfg.Patterns()
	for i, p := range all {
		if p.Owner() {
			continue
		}
		made := state.Pattern{Keys: p.Keys, Except: exceptionsOf(p, all[:i]), Quorum: quorum(p.Quorum)}
		if i < len(cfg.Locks) {
			made.MaxTTL = max(time.Duration(cfg.Locks[p.Index].MaxTTL), known[p.Quorum].LongerTTLs[p.Keys])
		}
		if cfg.Quorums[p.Quorum].Embedded > 0 {
			f.hasEmbeddedLocks = f.hasEmbeddedLocks || made.IsLock()
			continue
		}
		made.ID = digest(fmt.Sprintf("%q %q %v %q", made.Keys, made.Except, made.IsLock(), made.Quorum.Nodes))
		f.Patterns = append(f.Patterns, made)
	}
	return f
}

// normal is config.NormalAddress in a form that operators can copy.
func normal(address string) string {
	address = config.NormalAddress(address)
	if host, port, ok := strings.Cut(address, " "); ok && !strings.Contains(address, "/") {
		return net.JoinHostPort(host, port)
	}
	return address
}

// exceptionsOf returns state.Pattern.Except.
func exceptionsOf(p config.Pattern, earlier []config.Pattern) (globs []string) {
	for _, other := range earlier {
		if (other.Owner() || other.Quorum != p.Quorum) && other.MayOverlap(p) {
			globs = append(globs, other.Keys)
		}
	}
	slices.Sort(globs)
	return slices.Compact(globs)
}

// digest is enough to detect accidental differences.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:4])
}

// Digest is the same for files that put the same keys on the same servers. It is "" for one without patterns.
func (f File) Digest() string {
	if len(f.Patterns) == 0 {
		return ""
	}
	var ids []string
	for _, p := range f.Patterns {
		ids = append(ids, p.ID)
	}
	slices.Sort(ids)
	return digest(fmt.Sprint(ids))
}

// has reports whether the file has exactly this pattern.
func (f File) has(p state.Pattern) bool { return index(f.Patterns, p) >= 0 }

// Serves reports whether the file puts all keys of a pattern on its quorum.
func (f File) Serves(p state.Pattern) bool {
	return slices.ContainsFunc(f.Patterns, func(own state.Pattern) bool { return covers(own, p) && own.Quorum.IsSame(p.Quorum) })
}

// Lacks reports whether the file misplaces keys of the pattern planned[i].
func (f File) Lacks(planned []state.Pattern, i int) bool {
	return !f.Serves(planned[i]) && !isOverruled(planned, i)
}

// MissingIn returns the patterns of the file whose keys a plan may leave to the pools.
func (f File) MissingIn(planned []state.Pattern) []state.Pattern {
	return filter(f.Patterns, func(own state.Pattern) bool { return !isCovered(own, planned) })
}

// IsBoundBy reports whether all patterns of the file are binding in a plan. planned may be nil.
func (f File) IsBoundBy(planned *state.Patterns) bool {
	return len(f.MissingIn(filter(planned.All(), isBinding))) == 0
}

// unboundIn returns the patterns of the file whose keys other proxies may still serve from a pool. planned has those of its plan.
func (f File) unboundIn(pool string, planned []state.Pattern) []state.Pattern {
	return filter(f.MissingIn(filter(planned, isBinding)), func(p state.Pattern) bool { return f.mayRouteTo(pool, p.Keys) })
}

func (f File) isAcceptedBy(q state.Quorum) bool { return slices.ContainsFunc(f.Accepting, q.IsSame) }

// index returns the position of the pattern that puts the same keys on the same quorum as p, or -1.
func index(list []state.Pattern, p state.Pattern) int {
	return slices.IndexFunc(list, func(other state.Pattern) bool {
		return other.Keys == p.Keys && slices.Equal(other.Except, p.Except) && other.IsLock() == p.IsLock() && other.Quorum.IsSame(p.Quorum)
	})
}

// excepted returns the globs that a list takes out of p while it keeps the rest of p, or none if it has no such successor of p.
func excepted(p state.Pattern, list []state.Pattern) []string {
	for _, next := range list {
		if next.Keys == p.Keys && !next.Leaving && next.IsLock() == p.IsLock() && next.Quorum.IsSame(p.Quorum) {
			return slices.DeleteFunc(slices.Clone(next.Except), func(glob string) bool { return slices.Contains(p.Except, glob) })
		}
	}
	return nil
}

// Part describes the result of excepted, as in `"counter:rate:*" within "counter:*"`. It returns "" if there are none.
func Part(p state.Pattern, list []state.Pattern) string {
	globs := excepted(p, list)
	if len(globs) == 0 {
		return ""
	}
	for i, glob := range globs {
		globs[i] = strconv.Quote(glob)
	}
	return strings.Join(globs, ", ") + " within " + strconv.Quote(p.Keys)
}

// covers reports whether a certainly has all keys of b.
func covers(a, b state.Pattern) bool {
	return (a.Keys == b.Keys || config.Pattern{Keys: a.Keys}.Covers(config.Pattern{Keys: b.Keys})) &&
		!slices.ContainsFunc(a.Except, func(glob string) bool { return !slices.Contains(b.Except, glob) })
}

func isCovered(p state.Pattern, list []state.Pattern) bool {
	return slices.ContainsFunc(list, func(other state.Pattern) bool { return covers(other, p) })
}

// isOverruled reports whether an older pattern puts all keys of list[i] on another quorum.
func isOverruled(list []state.Pattern, i int) bool {
	return slices.ContainsFunc(list[:i], func(older state.Pattern) bool { return covers(older, list[i]) && !older.Quorum.IsSame(list[i].Quorum) })
}

// matcher reports whether a key belongs to some patterns. Any goroutine may call it.
type matcher func(key []byte) bool

func matcherOf(list ...state.Pattern) matcher {
	type compiled struct {
		keys   matcher
		except []matcher
	}
	all := make([]compiled, len(list))
	for i, p := range list {
		all[i].keys = command.NewGlob(p.Keys).Matches
		for _, glob := range p.Except {
			all[i].except = append(all[i].except, command.NewGlob(glob).Matches)
		}
	}
	return func(key []byte) bool {
		for _, p := range all {
			if p.keys(key) && !slices.ContainsFunc(p.except, func(m matcher) bool { return m(key) }) {
				return true
			}
		}
		return false
	}
}

// filter returns the patterns for which keep returns true, in a new list.
func filter(list []state.Pattern, keep func(state.Pattern) bool) (kept []state.Pattern) {
	for _, p := range list {
		if keep(p) {
			kept = append(kept, p)
		}
	}
	return kept
}

func isCounter(p state.Pattern) bool { return !p.IsLock() }

func isBinding(p state.Pattern) bool { return p.Stage >= state.StageBinding }

func isSettled(p state.Pattern) bool { return p.Stage == state.StageSettled }

// unconfirmed returns patterns that a plan has lacked for a time. Proxies that started then have not heeded them.
func unconfirmed(list []state.Pattern) []state.Pattern {
	list = slices.Clone(list)
	for i := range list {
		list[i].Stage, list[i].Leaving = state.StageAnnounced, false
	}
	return list
}
