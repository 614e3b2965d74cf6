package pools

import (
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/proxy/scripts"
)

// maxMisplaced is the number of scripts that a misplacedMemory keeps for each pool.
const maxMisplaced = 8

// misplacedMemory has the latest scripts.Misplaced, for cost.Recent. The zero value is ready. Any goroutine may use it.
type misplacedMemory struct {
	mu    sync.Mutex
	pools map[string][]misplacedUse // the latest last
}

// misplacedUse is the latest misplaced call of a script. spread is the result of pool.spread at that time.
type misplacedUse struct {
	script string
	spread []string
	at     time.Time
}

// add adds a use, which can displace the oldest of its pool.
func (m *misplacedMemory) add(pool string, use misplacedUse) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pools == nil {
		m.pools = map[string][]misplacedUse{}
	}
	maps.DeleteFunc(m.pools, func(_ string, uses []misplacedUse) bool { return use.at.Sub(uses[len(uses)-1].at) > cost.Recent })
	uses := slices.DeleteFunc(m.pools[pool], func(u misplacedUse) bool { return u.script == use.script })
	m.pools[pool] = append(uses[max(0, len(uses)+1-maxMisplaced):], use)
}

// scripts returns the sorted digests of the recent uses with a spread.
func (m *misplacedMemory) scripts(pool string, spread []string, now time.Time) (digests []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.pools[pool] {
		if now.Sub(u.at) <= cost.Recent && (u.spread == nil) == (spread == nil) && slices.Equal(u.spread, spread) {
			digests = append(digests, u.script)
		}
	}
	slices.Sort(digests)
	return digests
}

// addMisplaced adds a result of Clients.TakeMisplaced to the memory.
func (all *Pools) addMisplaced(taken map[scripts.Misplaced]bool) {
	for m := range taken {
		if p := all.pool(m.Pool); p != nil {
			all.together.misplaced.add(m.Pool, misplacedUse{string(m.Script[:]), p.spread(), all.world.Now()})
		}
	}
}

// misplacedScripts returns the digests of the scripts that have lately used keys on the wrong node, unless the settings have since
// changed in a way that may have ended this.
func (p *pool) misplacedScripts() []string {
	if p.Config().StrictKeys || !p.all.cfg().Accepts(config.UndeclaredKeys) {
		return nil
	}
	return p.all.together.misplaced.scripts(p.name, p.spread(), p.all.world.Now())
}

// spread returns the prefixes in use, or nil if the pool hashes all keys.
func (p *pool) spread() []string {
	l := p.Layout()
	spread, _ := l.Snapshot().SpreadOf(l.Scope, nil)
	return spread.Prefixes
}
