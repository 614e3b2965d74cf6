package backend

import (
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// anyExcuse is that of a slow command that is no script.
const anyExcuse = time.Minute

// cacheLoop has a ready connection to a server of a cache.
type cacheLoop struct {
	*testLoop
	c    *Conn
	peer *testPeer
}

func newCacheLoop(t *testing.T) cacheLoop {
	l, c, peer := newWaitingLoop(t)
	l.server.opt.Reroutes, l.server.opt.Timings = true, &Timings{}
	return cacheLoop{l, c, peer}
}

func requestOf(line string) []byte { return resp.AppendCommand(nil, strings.Fields(line)...) }

// call sends a command with the long timeout, or a transaction if there are several. It returns the replies that precede the last one.
func (l cacheLoop) call(commands string) (queued string) {
	lines := strings.Split(commands, ";")
	if len(lines) == 1 {
		l.c.Send(discard{}, 0, requestOf(commands), true, true)
		return ""
	}
	l.c.SendMulti(discard{}, 0, requestOf("MULTI"), true)
	for _, line := range lines {
		l.c.SendQueued(discard{}, 0, requestOf(line), true)
	}
	l.c.SendExec(discard{}, 0, requestOf("EXEC"), true, true, false)
	return "+OK\r\n" + strings.Repeat("+QUEUED\r\n", len(lines))
}

// calls completes a number of calls, each after a time.
func (l cacheLoop) calls(n int, commands string, took time.Duration, reply string) {
	for range n {
		queued := l.call(commands)
		l.advance(took)
		l.peer.send(queued + reply)
	}
}

func (l cacheLoop) expectExcuse(what string, want time.Duration) {
	l.t.Helper()
	facts := l.server.opt.Facts
	if got := facts.Excuse(l.server.opt.Slow); got != want || facts.Slow() != (want > 0) {
		l.t.Errorf("%s: the excuse is %v, want %v", what, got, want)
	}
}

// expectExcuseOf completes a call that proves nothing.
func (l cacheLoop) expectExcuseOf(commands string, want time.Duration) {
	l.t.Helper()
	queued := l.call(commands)
	l.expectExcuse(commands, want)
	l.advance(2 * quickCall)
	l.peer.send(queued + ":1\r\n")
	l.expectExcuse(commands+", after its reply", 0)
}

func TestCommandThatHasAlwaysBeenQuickExcusesNothing(t *testing.T) {
	for commands, want := range map[string][2]time.Duration{
		"EVAL text 1 k":                   {maxScriptSilence, 0},
		"evalsha_ro digest 1 k":           {maxScriptSilence, 0},
		"FCALL name 1 k":                  {maxScriptSilence, 0},
		"LRANGE k 0 1;FCALL name 1 k":     {maxScriptSilence, 0},
		"EVAL text 1 k;SUNIONSTORE k a b": {anyExcuse, 0},
		"SORT k":                          {anyExcuse, 0},
		"HGETALL k":                       {anyExcuse, 0}, // a suspect
		"KEYS *":                          {anyExcuse, anyExcuse},
		"FLUSHALL;EVAL text 1 k":          {anyExcuse, anyExcuse},
		"UNLISTED k":                      {anyExcuse, anyExcuse},
		"SCRIPT LOAD text":                {0, 0},
		"SCRIPT EXISTS digest":            {0, 0},
	} {
		l := newCacheLoop(t)
		l.calls(firstProof-1, commands, time.Millisecond, ":1\r\n")
		l.expectExcuseOf(commands, want[0])
		l.calls(1, commands, time.Millisecond, ":1\r\n")
		l.expectExcuseOf(commands, want[1])
		l.expectExcuseOf("EVAL other 1 k", maxScriptSilence)
		l.expectExcuseOf("SET k v;EVAL other 1 k", maxScriptSilence)
	}
}

func TestErrorsAndRepliesOfOneBatchProveNothing(t *testing.T) {
	const script = "EVALSHA digest 1 k"
	l := newCacheLoop(t)
	l.calls(firstProof, script, time.Millisecond, "-NOSCRIPT No matching script\r\n")
	for range firstProof {
		l.read(l.c, 1)
		l.call(script)
		l.advance(2 * quickCall)
		l.peer.send("$-1\r\n:1\r\n")
	}
	l.expectExcuseOf(script, maxScriptSilence)
}

func TestScriptThatWasSlowOnceExcusesEachServerOfThePoolForAWhile(t *testing.T) {
	const script = "EVAL text 1 k"
	for name, end := range map[string]func(cacheLoop){
		"reply":   func(l cacheLoop) { l.peer.send(":1\r\n") },
		"failure": func(l cacheLoop) { l.peer.close() },
	} {
		t.Run(name, func(t *testing.T) {
			first, other := newCacheLoop(t), newCacheLoop(t)
			other.server.opt.Timings = first.server.opt.Timings
			other.calls(firstProof, script, time.Millisecond, ":1\r\n")
			first.call(script)
			first.expectExcuse("quick elsewhere", 0)
			first.advance(longCall)
			end(first)
			other.calls(laterProof-1, script, time.Millisecond, ":1\r\n")
			other.expectExcuseOf(script, maxScriptSilence)
			other.calls(1, script, time.Millisecond, ":1\r\n")
			other.expectExcuseOf(script, 0)
		})
	}
}

func TestRecordsScriptExcusesNothing(t *testing.T) {
	l := newCacheLoop(t)
	l.c.Require(discard{}, requestOf("EVAL add 1 record k"), true)
	l.expectExcuse("the record's script", 0)
}

func TestCommandExcusesOnlyASilenceThatItCanHaveCaused(t *testing.T) {
	for after, want := range map[time.Duration]time.Duration{0: anyExcuse, sameBatch: anyExcuse, 2 * sameBatch: 0, 2 * time.Second: 0} {
		l, other := newCacheLoop(t), newCacheLoop(t)
		other.server.opt.Facts = l.server.opt.Facts
		l.read(l.c, 1)
		l.advance(after)
		other.advance(after)
		other.call("KEYS *")
		l.advance(5 * time.Second)
		l.expectExcuse("sent on another loop after "+after.String(), want)
		l.peer.send("$-1\r\n")
		l.expectExcuse("once the server has answered", anyExcuse)
	}
}

func TestSlowCommandKeepsItsExcuseBehindALateOneOfItsBatch(t *testing.T) {
	l := newCacheLoop(t)
	l.read(l.c, 1)
	l.call("KEYS *")
	l.advance(testWait - time.Second)
	l.expectExcuse("KEYS behind GET", anyExcuse)
}

func TestLateCommandDoesNotLengthenTheExcuseOfAScript(t *testing.T) {
	l := newCacheLoop(t)
	l.call("EVAL text 1 k")
	l.advance(time.Second)
	l.call("KEYS *")
	l.expectExcuse("KEYS behind a script", maxScriptSilence)
	l.peer.send(":1\r\n")
	l.expectExcuse("KEYS after the script's reply", anyExcuse)
}

func TestCommandExcusesNothingUntilItIsSent(t *testing.T) {
	l := newCacheLoop(t)
	l.c = l.server.Conn(2, 1)
	l.call("KEYS *")
	l.expectExcuse("before the handshake", 0)
	peer := l.ready(8, "r1")
	peer.send("+OK\r\n+PONG\r\n")
	l.expectExcuse("after the handshake", anyExcuse)
}

func TestAnySlowCommandExcusesADurablePoolsServer(t *testing.T) {
	l := newCacheLoop(t)
	l.server.opt.Reroutes = false
	l.calls(firstProof, "EVAL text 1 k", time.Millisecond, ":1\r\n")
	l.read(l.c, 1)
	l.advance(time.Second / 2)
	l.call("EVAL text 1 k")
	l.expectExcuse("a late and quick script", anyExcuse)
}

func TestScriptDoesNotKeepTheWitnessFromASilentCache(t *testing.T) {
	l := newCacheLoop(t)
	l.call("EVAL text 1 k")
	l.write(l.c, 1)
	l.advance(2250 * time.Millisecond)
	l.server.SetDown("does not answer")
	l.peer.deliverAbort()
	if l.advance(250 * time.Millisecond); !strings.HasSuffix(l.outcome(1), orLater) {
		t.Error("the write still waits for the witness")
	}
}
