package quorums

import (
	"strings"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
	"ringmain/proxy"
)

// fenceDeadline returns the maximum time to get a fencing number, which takes a few rounds if proxies compete.
func fenceDeadline(nodeTimeout time.Duration) time.Duration {
	return max(500*time.Millisecond, 5*nodeTimeout)
}

// enginePatterns has the patterns of a quorum's keys with their settings: one list for the lock engine, and one for the counter
// engine.
type enginePatterns struct {
	locks    []lock.Pattern
	counters []counter.Pattern
}

// assignPatterns sets s.quorumKeys and s.patterns. Sessions use quorumKeys to find the commands that they must pass to a
// quorum. patterns has the settings for the engines of each quorum. All other fields must already be set.
func (s *setup) assignPatterns(all *Quorums) {
	s.patterns = map[*runner]*enginePatterns{}
	for _, q := range s.runners {
		s.patterns[q] = &enginePatterns{}
	}
	if len(s.moves.past)+len(s.moves.strays) > 0 {
		s.quorumKeys = append(s.quorumKeys, s.moves.quorumKeys(all.World))
	}
	for _, p := range s.cfg.Patterns() {
		quorumKeys := proxy.QuorumKeys{Name: p.Name(), Kind: p.Kind, Matches: command.NewGlob(p.Keys).Matches}
		var counters *counterKeys
		if !p.Owner() { // with mode: owner, a pool stores these keys
			q := s.findRunner(p.Quorum)
			quorumKeys.Executor, quorumKeys.Allows = s.patterns[q].add(s.cfg, q, p)
			if p.Kind == proxy.KindLock {
				quorumKeys.Executor = &lockExecutor{all, s.ordinary, quorumKeys.Executor}
			} else {
				last := &s.patterns[q].counters[len(s.patterns[q].counters)-1]
				counters = &counterKeys{all: all, setup: s, quorum: q, pattern: p}
				last.Ordinary = counters
				counters.settings = *last
			}
		}
		s.counters = append(s.counters, counters)
		s.quorumKeys = append(s.quorumKeys, quorumKeys)
	}
}

// KeysIn returns a function that reports whether a key is stored on a quorum according to the configuration cfg. Any
// goroutine may call this function.
func KeysIn(cfg *config.Config) func(key []byte) bool {
	type pattern struct {
		matches func(key []byte) bool
		owner   bool
	}
	var patterns []pattern
	for _, p := range cfg.Patterns() {
		patterns = append(patterns, pattern{command.NewGlob(p.Keys).Matches, p.Owner()})
	}
	return func(key []byte) bool {
		for _, p := range patterns {
			if p.matches(key) {
				return !p.owner
			}
		}
		return false
	}
}

// add adds the pattern p of the quorum q, and returns the executor for the keys that match p. allows lists the commands
// that these keys support, for error messages.
func (all *enginePatterns) add(cfg *config.Config, q *runner, p config.Pattern) (x *executor, allows string) {
	x = &executor{quorum: q}
	switch p.Kind {
	case proxy.KindLock:
		l := cfg.Locks[p.Index]
		x.pattern = len(all.locks)
		pattern := lock.Pattern{
			Name: p.Name(), MinTTL: time.Duration(l.MinTTL), MaxTTL: time.Duration(l.MaxTTL), DefaultTTL: time.Duration(l.DefaultTTL),
			DriftFactor: l.DriftFactor, NodeTimeoutFactor: l.NodeTimeoutFactor, SplitRetries: l.SplitRetries, PadTTL: l.PadTTL,
			Fencing: l.Fencing == "auto", AllowDel: l.AllowDel, MaxHold: time.Duration(l.MaxHold),
		}
		all.locks = append(all.locks, pattern)
		x.engine, allows = func() voting.Engine { return q.locks }, pattern.Allows()
	default:
		c := cfg.Counters[p.Index]
		x.pattern = len(all.counters)
		all.counters = append(all.counters, counter.Pattern{
			Name: p.Name(), Deadline: time.Duration(c.Deadline), MaxBatch: c.MaxBatch, MaxKeys: c.MaxKeys,
			ReadsLikeChanges: c.Read == "identity",
		})
		x.engine, x.synchronous, allows = func() voting.Engine { return q.counters }, true, counter.Allows
	}
	return x, allows
}

// clientKey is voting.Settings.ClientKey.
func clientKey(name string) (key string, ok bool) {
	key = dbkey.Key(strings.TrimPrefix(name, counter.KeyPrefix))
	return key, !strings.HasPrefix(key, config.Reserved)
}
