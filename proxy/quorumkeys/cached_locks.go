package quorumkeys

import (
	"bytes"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/wording"
	"ringmain/resp"
)

// ttlOfSet returns the TTL of a SET with NX. ok is false if it lacks either, or the TTL is no number.
func ttlOfSet(args [][]byte, now func() time.Time) (ttl time.Duration, ok bool) {
	hasNX := false
	for i := 3; i < len(args); i++ {
		option, unit := args[i], time.Second
		if hasNX = hasNX || command.IsWord(option, "nx"); len(option) > 0 && option[0]|0x20 == 'p' {
			unit = time.Millisecond
		}
		isTime := command.IsWord(option, "exat") || command.IsWord(option, "pxat")
		if i+1 < len(args) && (isTime || command.IsWord(option, "ex") || command.IsWord(option, "px")) {
			var n int64
			n, ok = resp.ParseInteger(args[i+1])
			if ttl = time.Duration(min(max(n, 0), int64(1<<62/unit))) * unit; isTime {
				ttl -= time.Duration(now().UnixNano())
			}
		}
	}
	return ttl, ok && hasNX
}

// refusalOfSet is misfitError for a SET.
func (c Client) refusalOfSet(args [][]byte) string {
	ttl, ok := ttlOfSet(args, c.s.Loop.Events.Now)
	if !ok {
		return ""
	}
	key, pool := args[1], c.cacheOf(args[1])
	if pool == "" {
		return ""
	}
	isLock := ttl <= c.s.Loop.LongestLock && misfit.IsToken(args[2]) ||
		misfit.HasLockWord(c.ownPart(key)) && misfit.Suggest(key, c.keyPrefix()).Glob != ""
	if !isLock {
		return ""
	}
	return c.cachedLock(pool, key, c.s.Client().Database, true)
}

// keyPrefix returns the key_prefix of the client's account, or nil.
func (c Client) keyPrefix() []byte {
	if t := c.s.Tenant(); t != nil {
		return t.Prefix()
	}
	return nil
}

// ownPart returns a key as the client has sent it.
func (c Client) ownPart(key []byte) []byte { return bytes.TrimPrefix(key, c.keyPrefix()) }

// cachedLock tells the operator of a command on a lock in a cache. If it takes the lock, the result is usually its refusal.
func (c Client) cachedLock(pool string, key []byte, database int, takes bool) (refusal string) {
	loop, s := c.s.Loop, misfit.Suggest(key, c.keyPrefix())
	source := misfit.CachedLocks{Pool: pool, Database: database, IsUnlisted: !c.isListed(database), Glob: s.Glob, Shared: s.Shared,
		IsRefused: takes && !misfit.IsHarmlessLock(key)}
	if count := loop.Peers.Misfits.NoteCached(source, s.Exact, loop.Events.Now()); count == 1 {
		attributes := []any{"key", wording.LoggedKey(loop.Log, key), "database", database, "pool", pool,
			"cure", "Add the pattern that ringmain status --prefixes suggests."}
		if source.IsRefused {
			loop.Log.Warn("a cache refuses a lock, because it could forget it", attributes...)
		} else {
			loop.Log.Info("a lock is in a cache, which can forget it", attributes...)
		}
	}
	if !source.IsRefused {
		return ""
	}
	own := c.ownPart(key)
	pattern, cure := misfit.Suggest(own, nil).Glob, "put it on a quorum with a pattern in locks (RINGMAIN_LOCKS)"
	if pattern == "" {
		pattern, cure = misfit.Like(own), cure+" that matches no cached value"
	}
	return c.notDurable("lock", pattern, cure+", as ringmain status explains")
}
