package proxy

import (
	"bytes"
	"strings"
	"testing"

	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
)

// release is the usual script that releases a lock, in a layout that no library has.
const release = "\n  if redis.call('GET', KEYS[1]) == ARGV[1] then\n    return redis.call('DEL', KEYS[1])\n  else return 0 end"

var releaseSHA = func() string { d := scripts.DigestOf([]byte(release)); return string(d[:]) }()

// newLockScriptScene returns a scene with two servers, and locks on a quorum.
func newLockScriptScene(t *testing.T) (*scriptScene, *fakeExecutor) {
	sc, locks := newScriptScene(t, 2), &fakeExecutor{}
	isLock := func(key []byte) bool { return bytes.HasPrefix(key, []byte("lock:")) }
	sc.core.QuorumKeys = []QuorumKeys{{Name: "locks[0]", Kind: KindLock, Matches: isLock, Executor: locks}}
	return sc, locks
}

func TestLockScriptIsLoadedAndCalledWhileThePoolFails(t *testing.T) {
	for _, fault := range []string{"hangs", "is down"} {
		t.Run(fault, func(t *testing.T) {
			sc, locks := newLockScriptScene(t)
			if fault == "is down" {
				sc.core.Servers.SetDown(0, "is down")
				sc.core.Servers.SetDown(1, "is down")
			}
			call := request("EVALSHA", releaseSHA, "1", "lock:a", "me")
			locks.immediate = "-NOSCRIPT\r\n"
			sc.sends(call)
			sc.gets("-NOSCRIPT\r\n")
			locks.immediate = ":1\r\n"
			sc.sends(request("SCRIPT", "LOAD", release) + request("SCRIPT", "EXISTS", releaseSHA) + call)
			sc.gets("$40\r\n" + releaseSHA + "\r\n*1\r\n:1\r\n:1\r\n")
			if fault == "hangs" {
				sc.receives(1, request("SCRIPT", "LOAD", release))
			}
		})
	}
}

func TestScriptExistsBesideLocksOnlyWaitsBriefly(t *testing.T) {
	sc, _ := newLockScriptScene(t)
	exists := request("SCRIPT", "EXISTS", releaseSHA, strings.Repeat("0", 40))
	sc.sends(exists)
	sc.answers(0, "*2\r\n:1\r\n:1\r\n")
	sc.answers(1, "*2\r\n:1\r\n:0\r\n")
	sc.gets("*2\r\n:1\r\n:0\r\n")

	sc.sends(exists + "PING\r\n")
	sc.answers(0, "*2\r\n:1\r\n:1\r\n")
	sc.gets("")
	sc.loop.now = sc.loop.now.Add(fanout.LockPatience)
	sc.loop.runTimers()
	sc.gets("*2\r\n:0\r\n:0\r\n+PONG\r\n")
	sc.answers(1, "*2\r\n:1\r\n:1\r\n")
	sc.gets("")

	sc.core.Servers.SetDown(1, "is down")
	sc.sends(exists)
	sc.gets("*2\r\n:0\r\n:0\r\n")
}

func TestOtherScriptsAreStillCheckedByServersBesideLocks(t *testing.T) {
	sc, _ := newLockScriptScene(t)
	sc.sends(loading)
	sc.gets("")
	sc.answers(0, "-ERR no\r\n")
	sc.answers(1, "-ERR no\r\n")
	sc.gets("-ERR no\r\n")
}
