package quorums

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/pace"
	"ringmain/proxy"
)

// While a new pattern is deployed, a proxy with the old file refuses its keys, which it reads from the quorum. One with the new file relies
// on no search of the pools that began before all others could have read them.

// newKeys has the state for both. Any goroutine may use it.
type newKeys struct {
	changed chan struct{} // wakes watchClaims

	mu sync.Mutex
	// runners has those whose claims count. During a reload, these are the runners of both configurations.
	runners []*runner
	// readBy is the time from which no other proxy writes this one's keys to a pool, unless it cannot read the quorum.
	readBy time.Time
}

// noteClaim is voting.Settings.Claims.
func (all *Quorums) noteClaim(q *runner, c voting.Claim) {
	var refusal *proxy.QuorumKeys
	if len(c.Theirs) > 0 {
		isOwn, theirs := c.Own.Keeps(), make([]func([]byte) bool, len(c.Theirs))
		for i, t := range c.Theirs {
			theirs[i] = t.Keeps()
		}
		refusal = &proxy.QuorumKeys{
			Name: fmt.Sprintf("a pattern of quorum %q", q.name), Kind: proxy.KindLock,
			Matches: func(key []byte) bool {
				return slices.ContainsFunc(theirs, func(keeps func([]byte) bool) bool { return keeps(key) }) && !isOwn(key)
			},
			Refusal: fmt.Sprintf("LOCKSET the servers of quorum %q keep this key as a lock or counter, but this proxy lacks its pattern; "+
				"give all proxies the same configuration (to change that of the servers: ringmain quorum change)", q.name),
		}
		if c.IsDoubtful {
			refusal.Refusal = fmt.Sprintf("LOCKSET only some servers of quorum %q keep this key as a lock or counter, and too few others answer "+
				"to outvote them; repeat the latest ringmain quorum change", q.name)
		}
	}
	if q.claim.Swap(refusal) != refusal {
		signal(all.newKeys.changed)
	}
}

// claims returns the refusals of all runners. Each keeps its pointer while it stays the same.
func (n *newKeys) claims() (list []*proxy.QuorumKeys) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, q := range n.runners {
		if refusal := q.claim.Load(); refusal != nil {
			list = append(list, refusal)
		}
	}
	return list
}

// useClaimsOf returns when all event loops refuse the keys that these runners claim, and no others.
func (all *Quorums) useClaimsOf(runners []*runner) {
	all.newKeys.mu.Lock()
	all.newKeys.runners = runners
	all.newKeys.mu.Unlock()
	if all.pools != nil {
		all.pools.RefuseClaimed(all.newKeys.claims)
	}
}

// watchClaims passes each change of a claim on, until ctx ends.
func (all *Quorums) watchClaims(ctx context.Context) {
	for all.World.Wait(ctx, pace.Never, all.newKeys.changed) && ctx.Err() == nil {
		all.pools.RefuseClaimed(all.newKeys.claims)
	}
}

// awaitClaims keeps a proxy that starts with an outdated file from serving the keys that it lacks. A slow quorum needs several round
// trips. One that was down or hung during findStrays ends the wait with its first failures.
func (all *Quorums) awaitClaims() {
	ctx, cancel := all.World.WithTimeout(context.Background(), usableLimit)
	defer cancel()
	for _, q := range all.current.Load().runners {
		if q.embedded == nil {
			q.await(ctx, func() bool { return q.set.HasReadTerms(int(q.answered.Load())) })
		}
	}
	all.pools.RefuseClaimed(all.newKeys.claims)
}

// noteNewKeys is voting.Settings.KeysAreNew. It resumes the lookups in the pools.
func (all *Quorums) noteNewKeys(left time.Duration) {
	n, o := all.newKeys, all.current.Load().ordinary
	readBy := all.World.Now().Add(left)
	n.mu.Lock()
	n.readBy = later(n.readBy, readBy)
	n.mu.Unlock()
	o.resume(readBy)
	all.searchAgain(0)
	signal(all.rulesChanged)
}

// wereReadAt reports whether all other proxies had had the time to read the patterns.
func (n *newKeys) wereReadAt(t time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !t.Before(n.readBy)
}
