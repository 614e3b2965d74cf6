package quorumkeys

import (
	"time"

	"ringmain/internal/consensus/misfit"
)

// A loop examines the keys of at most looksPerSecond commands on locks, and as many on queues. The others cost it next to nothing.
const looksPerSecond = 100

// lookBudget limits how often a loop examines keys.
type lookBudget struct {
	until time.Duration // by Loop.Elapsed
	used  int
}

func (b *lookBudget) isSpent(now time.Duration) bool {
	if now >= b.until {
		b.until, b.used = now+time.Second, 0
	}
	return b.used >= looksPerSecond
}

// NoteLockScript is called when a pool gets a script of a lock library, although there is a quorum. If that pool is a cache, and no
// pattern leaves the key there on purpose, the log says so once, and the status suggests one. name and args are those of the command.
func (c Client) NoteLockScript(key []byte, name string, args [][]byte) {
	c.noteLock(key, name, args, true)
}

// cacheToExamine returns the pool of a key, and spends a look on it. It returns "" if that is no cache, if the key matches a pattern, or
// if the budget is spent.
func (c Client) cacheToExamine(key []byte, budget *lookBudget) string {
	loop := c.s.Loop
	if budget.isSpent(loop.Elapsed()) {
		return ""
	}
	pool := loop.Servers.Snapshot().PoolOf(c.s.Scope(), key)
	if !pool.Reroutes && !loop.Caches[pool.Name] { // a follower only knows from the plan that it has a cache
		return ""
	}
	for i := range loop.QuorumKeys {
		if loop.QuorumKeys[i].Matches(key) {
			return ""
		}
	}
	budget.used++
	return pool.Name
}

// noteLock is NoteLockScript for any command. Unless that proves a lock, the key's name must show it.
func (c Client) noteLock(key []byte, name string, args [][]byte, isProven bool) {
	loop, pool := c.s.Loop, c.cacheToExamine(key, &c.pool.looks)
	if pool == "" {
		return
	}
	var keyPrefix []byte
	if t := c.s.Tenant(); t != nil {
		keyPrefix = t.Prefix()
	}
	s, database := misfit.Suggest(key, keyPrefix), c.databaseOf(name, args)
	if s.Glob == "" && !isProven {
		return
	}
	source := misfit.CachedLocks{Pool: pool, Database: database, IsUnlisted: !c.isListed(database), Glob: s.Glob, Shared: s.Shared}
	if count := loop.Peers.Misfits.NoteCached(source, s.Exact, loop.Events.Now()); count == 1 {
		loop.Log.Info("a lock is in a cache, which can forget it", "key", string(key[:min(len(key), misfit.MaxKey)]), "database", database,
			"pool", pool, "cure", "If it must be safe, add the pattern that ringmain status --prefixes suggests.")
	}
}
