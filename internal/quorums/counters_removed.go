package quorums

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/redisconn"
	"ringmain/internal/wording"
)

// When a pattern of counters is removed, its keys lose their values. A new process does not know the file of the one before it, so it
// looks for counters on its quorums that no pattern covers. If the quorum has left the file, too, a note on the pool's servers tells.

const (
	// removalLife is how long a removal is reported.
	removalLife = 24 * time.Hour
	// removalPause is the time between two looks at a removal, and between two notes.
	removalPause = time.Hour
)

// removals returns the latest result of watchRemovals. A proxy that lacks the counters of its fleet has another finding, and refuses them.
func (all *Quorums) removals() []api.HiddenCounters {
	list := all.hidden.removed.Load()
	if list == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*list), func(h api.HiddenCounters) bool { return h.Pool != "" && all.pools.FleetKeepsCounters(h.Pool) })
}

// watchRemovals looks at once and after each reload that changes the rules, until ctx ends.
func (all *Quorums) watchRemovals(ctx context.Context) {
	for isNew, isOpen, retry := true, true, time.Second; ctx.Err() == nil; {
		s, pause := all.current.Load(), removalPause
		hasCounters := len(s.counterPatterns()) > 0
		if slices.ContainsFunc(s.counterPatterns(), func(k *counterKeys) bool { return k.quorum.embedded == nil }) {
			all.pools.NoteCounters(ctx)
		}
		if isNew || isOpen {
			list, isComplete := all.findRemovals(ctx, s, hasCounters)
			all.hidden.removed.Store(&list)
			if isOpen = len(list) > 0 || !isComplete; !isComplete {
				pause, retry = retry, min(2*retry, removalPause)
			}
		}
		if isNew = all.World.Wait(ctx, all.World.Clock()+pause, all.hidden.rulesChanged); isNew {
			retry = time.Second
		}
	}
}

// findRemovals logs those that are not known yet. isComplete is false if a quorum has not answered.
func (all *Quorums) findRemovals(ctx context.Context, s *setup, hasCounters bool) (list []api.HiddenCounters, isComplete bool) {
	const warning = "a pattern of counters was removed: as ordinary keys, they start again at 0, or at their values from before the pattern"
	isComplete = true
	known := all.removals()
	for _, q := range s.runners {
		if q.embedded != nil || !q.cfg.Persistent() {
			continue
		}
		left, ok := all.leftOn(ctx, s, q)
		if isComplete = isComplete && ok; len(left) == 0 {
			continue
		}
		list = append(list, api.HiddenCounters{Quorum: q.name, Left: len(left)})
		if !slices.ContainsFunc(known, func(h api.HiddenCounters) bool { return h.Quorum == q.name }) {
			all.Log.Warn(warning, "quorum", q.name, "counters", len(left), "example", wording.LoggedText(all.Log, describeKey(left[0])))
		}
	}
	if hasCounters || len(list) > 0 {
		return list, isComplete
	}
	for _, pool := range all.pools.HadCounters(ctx) {
		list = append(list, api.HiddenCounters{Pool: pool})
		if !all.pools.FleetKeepsCounters(pool) && !slices.ContainsFunc(known, func(h api.HiddenCounters) bool { return h.Pool == pool }) {
			all.Log.Warn(warning, "pool", pool)
		}
	}
	return list, isComplete
}

// leftOn returns the sorted names of the counters on a quorum that no pattern gives to it, unless they have been reported for long enough.
// It also drops the record of the patterns that have ended. ok is false if it has failed at either.
func (all *Quorums) leftOn(ctx context.Context, s *setup, q *runner) (left []string, ok bool) {
	isLeft := func(key []byte) bool {
		k := s.countersOf(string(key))
		return k == nil || k.quorum != q
	}
	var mu sync.Mutex
	found := map[string]bool{}
	ok = askMajority(ctx, countTimeout, s, q, func(ctx context.Context, client redisconn.Client) bool {
		keys, isAll := scanCounters(ctx, client, isLeft)
		mu.Lock()
		defer mu.Unlock()
		maps.Copy(found, keys)
		return isAll || len(keys) >= maxCounted
	})
	if left = slices.Sorted(maps.Keys(found)); !ok {
		return left, false
	}
	now, digest := all.World.Now().Unix(), ""
	if len(left) > 0 { // not the counters themselves, of which each majority may show others
		digest = s.cfg.SettingsHash(q.name)
	}
	since := now
	err := all.editRecord(ctx, q, func(r *counterRecord) {
		r.unsettle(all.pools.Placement(), func(pattern string) bool {
			return !slices.ContainsFunc(s.counterPatterns(), func(k *counterKeys) bool { return k.quorum == q && k.id() == pattern })
		})
		if r.Left != digest {
			r.Left, r.LeftSince = digest, now
		}
		since = r.LeftSince
	})
	if now-since >= int64(removalLife/time.Second) {
		left = nil
	}
	return left, err == nil
}
