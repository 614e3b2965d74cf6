//go:build linux

package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const (
	toyLocks     = "quorums: {toy: {embedded: 3, node_timeout: 400ms}}\nlocks: [{keys: 'lock:*', quorum: toy}]\n"
	heldInPool   = "-NOQUORUM a client may hold this lock as an ordinary key"
	heldOnQuorum = "-NOQUORUM the configuration has changed"
)

// takesLock waits until a client gets a lock. No attempt may fail because of an ordinary key.
func takesLock(t *testing.T, w *wire, key string) {
	t.Helper()
	eventually(t, key+" is granted", func() bool {
		reply := w.do("SET", key, "taken", "NX", "PX", "60000")
		if strings.HasPrefix(reply, heldInPool) {
			t.Fatalf("%s: %s", key, reply)
		}
		return reply == "+OK\r\n" || w.do("GET", key) == bulk("taken")
	})
}

func TestKeyThatBecomesALockInARestartKeepsItsHolder(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	inDatabase := strings.Replace(sharedBy(list, 2), "main:\n", "main:\n    database: 2\n", 1)
	for name, c := range map[string]struct{ before, after string }{
		"same servers": {sharedBy(list, 2), sharedBy(list, 2) + "loops: 2\n"},
		"more servers": {sharedBy(list, 1), sharedBy(list, 3)},
		"database":     {inDatabase, inDatabase},
	} {
		t.Run(name, func(t *testing.T) {
			r := startFrom(t, c.before)
			w := dial(t, r.addr)
			expect(t, "SETNX", w.do("SETNX", fmt.Sprint("lock:", name, 0), "first"), ":1\r\n")
			for i := 1; i < 10; i++ {
				expect(t, "SET", w.do("SET", fmt.Sprint("lock:", name, i), "first", "NX", "PX", "600000"), "+OK\r\n")
			}
			r.stop()
			w = dial(t, startFrom(t, c.after+toyLocks).addr)
			takesLock(t, w, "lock:free")
			for i := range 10 {
				key := fmt.Sprint("lock:", name, i)
				if name == "more servers" { // a lookup asks the new server of the key
					eventually(t, "the search has found "+key, func() bool { return strings.HasPrefix(w.do("GET", key), heldInPool) })
				}
				for _, command := range [][]string{{"SET", key, "second", "NX", "PX", "1000"}, {"RINGMAIN.LOCK", key, "second", "PX", "1000"}} {
					if got := w.do(command...); !strings.HasPrefix(got, heldInPool) {
						t.Errorf("%q returned %q", command, got)
					}
				}
			}
		})
	}
}

// After the reload, Ringmain waits for max_ttl. The holder has asked for more.
func TestHolderOfAnOrdinaryKeyKeepsItBeyondMaxTTL(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 1)
	plain := strings.Replace(sharedBy(list, 1), "main:\n", "main:\n    timeouts: {request: 2s}\n", 1)
	r := startReloadable(t, plain)
	w := dial(t, r.addr)
	expectReplies(t, w, [2]string{"SET lock:long first NX PX 600000", "+OK"})
	r.reload(plain + strings.Replace(toyLocks, "quorum: toy", "quorum: toy, max_ttl: 200ms", 1))
	granted := func(key string) func() bool {
		return func() bool { return w.do("SET", key, "second", "NX", "PX", "200") == "+OK\r\n" }
	}
	eventually(t, "the wait is over", granted("lock:free"))
	expectReplies(t, w, [2]string{"SET lock:long second NX PX 200", heldInPool})
	mustDo(t, list[0], "DEL", "lock:long")
	eventually(t, "the lock is free", granted("lock:long"))
}

func TestLockTakenThroughAProxyWithTheOldFileHasNoSecondHolder(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	old := dial(t, startFrom(t, sharedBy(list, 2)).addr)
	awaitBadges(t, list, 1)
	w := dial(t, startFrom(t, sharedBy(list, 2)+toyLocks).addr)
	takesLock(t, w, "lock:free")
	expectReplies(t, old, [2]string{"SET lock:late first NX PX 60000", "+OK"})
	expectReplies(t, w, [2]string{"SET lock:late second NX PX 60000", heldInPool})
}

func TestLocksDependOnAPoolOnlyUntilItWasSearched(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 1)
	succeed(t, list[0].Stop())
	w := dial(t, startFrom(t, sharedBy(list, 1)+toyLocks).addr)
	expectReplies(t, w, [2]string{"SET lock:a t NX PX 60000", heldInPool + ", and its pool cannot be asked"})
	eventually(t, "a release reaches the quorum", func() bool { return w.do("RINGMAIN.UNLOCK", "lock:a", "t") == ":0\r\n" })
	succeed(t, list[0].Continue())
	awaitEndOfLookups(t, w, list[0])
	succeed(t, list[0].Stop())
	takesLock(t, w, "lock:b")
}

func TestLocksWorkAfterAStartWithADeadServerInThePool(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 1)
	list[0].Kill()
	takesLock(t, dial(t, startFrom(t, sharedBy(list, 1)+toyLocks).addr), "lock:a")
}

// awaitEndOfLookups waits until a lock is granted without a command to the only server of the pool.
func awaitEndOfLookups(t *testing.T, w *wire, server *redistest.Server) {
	t.Helper()
	n := 0
	eventually(t, "locks need no lookup", func() bool {
		n++
		mustDo(t, server, "CONFIG", "RESETSTAT")
		return w.do("SET", fmt.Sprint("lock:", n), "t", "NX", "PX", "1000") == "+OK\r\n" && !strings.Contains(fmt.Sprint(mustDo(t, server, "INFO", "commandstats")), "pttl")
	})
}

func TestLocksDoNotDependOnAPoolAgainAfterAnUpgrade(t *testing.T) {
	list := startRedis(t, 1)
	u := startUpgradable(t, plainPool(servers(list...)...)+toyLocks)
	awaitEndOfLookups(t, dial(t, u.Addr()), list[0])
	succeed(t, list[0].Stop())
	u.upgrade(t)
	takesLock(t, dial(t, u.Addr()), "lock:b")
}

func TestKeyThatTheAccountCannotAccessHasNoHolderInThePool(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	list := startRedis(t, 1)
	mustDo(t, list[0], "ACL", "SETUSER", "default", "resetkeys", "~cache:*", "-client|list")
	w := dial(t, startFrom(t, sharedBy(list, 1)+toyLocks).addr)
	eventually(t, "the lock is granted", func() bool {
		reply := w.do("SET", "lock:a", "t", "NX", "PX", "60000")
		if strings.Contains(reply, "NOPERM") {
			t.Fatal(reply)
		}
		return reply == "+OK\r\n" || w.do("GET", "lock:a") == bulk("t")
	})
}

// locksOn returns the part of a configuration with the locks on the quorum safe.
func locksOn(server *redistest.Server) string {
	return fmt.Sprintf("quorums: {safe: {nodes: ['%s'], node_timeout: 400ms}, toy: {embedded: 3}}\nlocks: [{keys: 'lock:*', quorum: safe}]\n", server.Addr())
}

func TestLockThatLeavesItsQuorumInARestartKeepsItsHolder(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	before := sharedBy(startRedis(t, 1), 1) + locksOn(startRedis(t, 1, durable...)[0])
	if code, said := quorumInit(t, before, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startFrom(t, before)
	takesLock(t, dial(t, r.addr), "lock:held")
	r.stop()
	current := before
	for _, after := range []string{strings.Replace(before, "'lock:*'", "'other:*'", 1), strings.Replace(before, "quorum: safe", "quorum: toy", 1)} {
		changeQuorum(t, current, after)
		current = after
		eventually(t, "the quorum answers during a start", func() bool {
			r.stop()
			r = startFrom(t, after)
			return !r.log.contains("cannot read the locks")
		})
		w := dial(t, r.addr)
		expectReplies(t, w, [2]string{"SET lock:held second NX PX 1000", heldOnQuorum})
		takesLock(t, w, "lock:free")
		w.do("DEL", "lock:free")
		r.stop()
	}
	changeQuorum(t, current, before)
	w := dial(t, startFrom(t, before).addr)
	eventually(t, "the holder releases its lock", func() bool { return w.do("RINGMAIN.UNLOCK", "lock:held", "taken") == ":1\r\n" })
}

func TestLocksThatMoveInAnUpgradeKeepTheirHolders(t *testing.T) {
	u := startUpgradable(t, plainPool(servers(startRedis(t, 1)...)...)+toyLocks)
	w := dial(t, u.Addr())
	takesLock(t, w, "lock:held")
	expectReplies(t, w, [2]string{"SET other:held first NX PX 60000", "+OK"})
	u.change(t, "'lock:*'", "'other:*'")
	u.upgrade(t)
	w = dial(t, u.Addr())
	expectReplies(t, w, [2]string{"SET lock:held second NX PX 1000", heldOnQuorum}, [2]string{"SET other:held second NX PX 1000", heldInPool})
	takesLock(t, w, "other:free")
}
