package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
)

func TestCommandsBeforeAndAfterLockAreNotReordered(t *testing.T) {
	sc := newQuorumScene(t, 1)
	left := sc.sends("GET a\r\nSET lock:x v NX PX 100\r\nGET b\r\n")
	if left != "SET lock:x v NX PX 100\r\nGET b\r\n" {
		t.Fatalf("%q is left: a command on a lock must wait for earlier replies", left)
	}
	sc.server("$1\r\n1\r\n")
	if left = sc.sends(left); left != "GET b\r\n" {
		t.Fatalf("%q is left: later commands must wait for the reply to a command on a lock", left)
	}
	call := sc.locks.expects(t, "set: SET lock:x v NX PX 100, keys at [1], RESP2")[0]
	sc.gets("$1\r\n1\r\n")
	call.done([]byte("+OK\r\n"))
	sc.gets("+OK\r\n")
	if left = sc.sends(left); left != "" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.server("$1\r\n2\r\n")
	sc.gets("$1\r\n2\r\n")
}

func TestCountersAndPlainKeysArePipelined(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("INCR count:a\r\nGET b\r\nINCR count:c\r\nPING\r\n")
	calls := sc.counters.expects(t, "incr: INCR count:a, keys at [1], RESP2", "incr: INCR count:c, keys at [1], RESP2")
	calls[1].done([]byte(":7\r\n"))
	sc.server("$1\r\n2\r\n")
	sc.gets("")
	calls[0].done([]byte(":1\r\n"))
	sc.gets(":1\r\n$1\r\n2\r\n:7\r\n+PONG\r\n")
	if sc.s.quorumRequests.Any() {
		t.Error("completed requests are still in the list")
	}
}

func TestExecutorCanReplyImmediately(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.locks.immediate, sc.counters.immediate = "+OK\r\n", ":1\r\n"
	if left := sc.sends("SET lock:a v NX PX 1\r\nINCR count:a\r\nGET lock:a\r\nPING\r\n"); left != "" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.gets("+OK\r\n:1\r\n+OK\r\n+PONG\r\n")
	if sc.s.quorumRequests.Any() || sc.s.Suspended() {
		t.Error("the session is suspended without a pending reply")
	}
}

func TestExecutorGetsPositionsOfAllKeys(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("MGET count:a count:b\r\nEVAL_RO s 2 count:a count:b x\r\nOBJECT ENCODING count:a\r\n")
	sc.counters.expects(t, "mget: MGET count:a count:b, keys at [1 2], RESP2", "eval_ro: EVAL_RO s 2 count:a count:b x, keys at [3 4], RESP2",
		"object|encoding: OBJECT ENCODING count:a, keys at [2], RESP2")
}

func TestKeptCallDoesNotShareInputBuffer(t *testing.T) {
	sc := newQuorumScene(t, 1)
	input := []byte("*2\r\n$4\r\nINCR\r\n$7\r\ncount:a\r\n")
	sc.s.Data(input)
	clear(input)
	sc.counters.expects(t, "incr: INCR count:a, keys at [1], RESP2")
}

func TestPlainKeysWithQuorumPatternsDoNotAllocate(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.client.keep = false
	request, reply := []byte("*2\r\n$3\r\nGET\r\n$1\r\na\r\n*3\r\n$4\r\nMGET\r\n$1\r\nb\r\n$1\r\nc\r\n"), []byte("$1\r\n1\r\n*2\r\n$1\r\n2\r\n$1\r\n3\r\n")
	if n := testing.AllocsPerRun(100, func() {
		sc.s.Data(request)
		sc.loop.dialled[0].Data(reply)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// immediateExecutor is an Executor that always answers at once.
type immediateExecutor struct{ reply []byte }

// Execute implements Executor.
func (p immediateExecutor) Execute(_ ioloop.Loop, _ QuorumCall, done misfit.ReplyFunc) (cancel func()) {
	done(p.reply, nil)
	return nil
}

func TestCounterCommandsDoNotAllocate(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.client.keep = false
	sc.core.QuorumKeys[2].Executor = immediateExecutor{[]byte(":1\r\n")}
	request := []byte("*2\r\n$4\r\nINCR\r\n$7\r\ncount:a\r\n*2\r\n$3\r\nGET\r\n$7\r\ncount:a\r\n")
	if n := testing.AllocsPerRun(100, func() { sc.s.Data(request) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestQuorumKeysAreRecognisedOnFastPath(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.forwardsTwo()
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2").done([]byte("$1\r\nv\r\n"))
	sc.gets("$1\r\nv\r\n")
	sc.forwardsTwo()
	sc.sends("INCR count:x\r\n")
	sc.counters.expects(t, "incr: INCR count:x, keys at [1], RESP2")
}

func TestFirstMatchingPatternDecides(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("SET owned-lock:a v NX\r\nMGET owned-lock:a x\r\n")
	sc.server("+OK\r\n*2\r\n$1\r\nv\r\n$-1\r\n")
	sc.gets("+OK\r\n*2\r\n$1\r\nv\r\n$-1\r\n")
	sc.executes("GET lock:count:a\r\n", "get: GET lock:count:a, keys at [1], RESP2")
}

func TestQuorumKeysCannotBeMixedWithOtherKeys(t *testing.T) {
	sc := newQuorumScene(t, 3)
	for _, input := range []string{
		"MGET a lock:x\r\n", "DEL lock:x a\r\n", "MSET a 1 lock:x 2\r\n", "RENAME a lock:x\r\n", "RENAME lock:x a\r\n", "EVAL s 2 lock:x a\r\n",
		"SORT a STORE lock:x\r\n", "COPY lock:x a\r\n", "BLPOP a lock:x 0\r\n", "SINTERSTORE lock:x a b\r\n", "WATCH a lock:x\r\n", "WATCH lock:x a\r\n",
		"GEORADIUS a 1 1 1 km STORE lock:x\r\n", "XREAD STREAMS a lock:x 0 0\r\n", "LMPOP 2 a lock:x LEFT\r\n",
	} {
		name, _, _ := strings.Cut(input, " ")
		sc.refuses(input, "'"+strings.ToLower(name)+"'", `the lock "lock:x" (locks[1] "lock:*") together with "a": `, "they allow SET NX")
	}
	sc.refuses("MGET count:a lock:x\r\n", `the counter "count:a" (counters[0] "*count:*") together with "lock:x": `)
	for i := range 3 {
		if n := sc.core.Servers.Servers()[i].InFlight(); n > 0 {
			t.Errorf("server %d got %d requests", i, n)
		}
	}
}

func TestReservedKeysAreNotLocks(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("GET __ringmain:lock:x\r\n")
	sc.gets("-" + locate.ErrReserved + "\r\n")
	sc.refuses("MGET lock:a __ringmain:lock:x\r\n")
}

func TestInvalidRequestOnLockGetsErrorOfServer(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("EVAL s 5 lock:x\r\n")
	sc.server("-ERR Number of keys can't be greater than number of args\r\n")
	sc.gets("-ERR Number of keys can't be greater than number of args\r\n")
	sc.locks.expects(t)
}

func TestQuorumKeysNeedDatabaseZero(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.s.Client().Database = 1
	sc.refuses("GET lock:x\r\n", "database 0 only")
	sc.refuses("INCR count:x\r\n", "database 0 only")
	sc.refuses("WATCH lock:x\r\n", "database 0 only")
}

func TestLockCommandOnPlainKeyNamesMissingPattern(t *testing.T) {
	sc := newQuorumScene(t, 1)
	for _, input := range []string{"RINGMAIN.LOCK a t PX 1\r\n", "ringmain.extend a t PX 1\r\n", "RINGMAIN.UNLOCK a t\r\n", "RINGMAIN.FENCE a t\r\n", "RINGMAIN.LOCK owned-lock:a t PX 1\r\n"} {
		sc.refuses(input, "not supported on", `a": it matches no pattern of `+"`locks`")
	}
	sc.core.QuorumKeys = nil
	sc.refuses("RINGMAIN.LOCK lock:x t PX 1\r\n", `"lock:x": it matches no pattern of `)
	sc.sends("MULTI\r\n")
	sc.client.takeOutput()
	sc.refuses("RINGMAIN.LOCK lock:x t PX 1\r\n", "'ringmain.lock'", "not within MULTI")
}

func TestQuorumPatternsMatchKeysWithKeyPrefix(t *testing.T) {
	sc := newTenantQuorumScene(t)
	sc.executes("SET lock:x v NX PX 100\r\n", "set: SET a:lock:x v NX PX 100, keys at [1], RESP2").done([]byte("+OK\r\n"))
	sc.gets("+OK\r\n")
	sc.refuses("MGET y lock:x\r\n", `"lock:x" (locks[1] "lock:*") together with "y"`)
	sc.sends("RINGMAIN LOCKS\r\n")
	sc.gets("-NOPERM this user has no permissions to run the 'ringmain|locks' command: it could reach beyond the account's key_prefix\r\n")
}

// scriptCommands are the commands that call a script.
var scriptCommands = []string{"EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO"}

func TestAccountWithKeyPrefixCanRunScriptsOnLocks(t *testing.T) {
	sc := newTenantQuorumScene(t)
	sc.core.Scripts.Keep([]byte("mine")) // as if another account had sent this script
	d := scripts.DigestOf([]byte("mine"))
	digest := string(d[:])
	for _, name := range scriptCommands {
		call := sc.executes(name+" "+digest+" 2 lock:x lock:y lock:v\r\n",
			strings.ToLower(name)+": "+name+" "+digest+" 2 a:lock:x a:lock:y lock:v, keys at [3 4], RESP2")
		if call.Text != nil {
			t.Errorf("%s passes on the text of a script that another client sent", name)
		}
		call.done([]byte(":1\r\n"))
		sc.gets(":1\r\n")
	}
	if sc.core.Scripts.Find(scripts.DigestOf([]byte(digest))) != nil { // EVAL has used the digest as a script
		t.Error("a script of an account with a key_prefix was stored")
	}
}

func TestAccountWithKeyPrefixCanCallARenamedLockScriptByDigest(t *testing.T) {
	const renamed = `local mine = ARGV[1] if redis.call('get', KEYS[1]) == mine then return redis.call('del', KEYS[1]) else return 0 end`
	sc := newTenantQuorumScene(t)
	digest := string(sc.core.Scripts.Keep([]byte(renamed)).Digest[:]) // as after SCRIPT LOAD
	call := sc.executes("EVALSHA "+digest+" 1 lock:x t\r\n", "evalsha: EVALSHA "+digest+" 1 a:lock:x t, keys at [3], RESP2")
	if string(call.Text) != renamed {
		t.Errorf("the executor gets the text %q", call.Text)
	}
}

func TestAccountWithKeyPrefixCannotRunScriptsOnOtherKeys(t *testing.T) {
	sc := newTenantQuorumScene(t)
	for _, name := range scriptCommands {
		refused := deniedScript(strings.ToLower(name))
		for _, rest := range []string{" 0", " 1 k", " 1 owned-lock:x", " 2 k owned-lock:x", " 2 lock:x", " -1 lock:x", " x lock:x", " 0 lock:x"} {
			sc.sends(name + " text" + rest + "\r\n")
			sc.gets(refused)
		}
		sc.refuses(name+" text 2 lock:x k\r\n", `"lock:x" (locks[1] "lock:*") together with "k"`)
		sc.refuses(name+" text 2 lock:x count:x\r\n", `together with "count:x"`)
		sc.sends("MULTI\r\n" + name + " text 1 k\r\nEXEC\r\n")
		sc.gets("+OK\r\n" + refused + "-EXECABORT Transaction discarded because of previous errors.\r\n")
	}
}

func TestScriptThatWaitsGetsKeyPrefixOnce(t *testing.T) {
	sc := newTenantQuorumScene(t)
	left := sc.sends("SET k 1\r\nEVAL text 1 lock:x v\r\nGET k\r\n")
	if left != "EVAL text 1 lock:x v\r\nGET k\r\n" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.server("+OK\r\n")
	if left = sc.sends(left); left != "GET k\r\n" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.locks.expects(t, "eval: EVAL text 1 a:lock:x v, keys at [3], RESP2")[0].done([]byte(":1\r\n"))
	sc.gets("+OK\r\n:1\r\n")
}

func TestScriptInTransactionGetsKeyPrefixOnce(t *testing.T) {
	sc := newTenantQuorumScene(t)
	sc.sends("MULTI\r\nEVAL text 1 lock:x v\r\nEXEC\r\n")
	sc.locks.expects(t, "eval: EVAL text 1 a:lock:x v, keys at [3], RESP2")[0].done([]byte(":1\r\n"))
	sc.gets("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
}

func TestReadOnlyAccountCannotTakeLock(t *testing.T) {
	sc := newQuorumScene(t, 1)
	set := newTenantScene(t).core.Users
	sc.core.Users, sc.core.Local.Users = set, set
	sc.scene = sc.newClient(2)
	sc.sends("AUTH b p\r\n")
	sc.client.takeOutput()
	for _, input := range []string{"SET lock:x v NX PX 1\r\n", "RINGMAIN.LOCK lock:x t PX 1\r\n"} {
		sc.sends(input)
		if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-NOPERM ") {
			t.Errorf("%q gets %q", input, got)
		}
	}
	sc.executes("GET lock:x\r\n", "get: GET b:lock:x, keys at [1], RESP2")
}

func TestExecutorGetsTextOfScript(t *testing.T) {
	sc := newQuorumScene(t, 1)
	const text = "return 1"
	sc.executes("EVAL \""+text+"\" 1 lock:x v\r\n", "eval: EVAL "+text+" 1 lock:x v, keys at [3], RESP2").done([]byte(":1\r\n"))
	d := scripts.DigestOf([]byte(text))
	call := sc.executes("EVALSHA "+strings.ToUpper(string(d[:]))+" 1 lock:x v\r\n", "evalsha: EVALSHA "+strings.ToUpper(string(d[:]))+" 1 lock:x v, keys at [3], RESP2")
	if string(call.Text) != text {
		t.Errorf("the text is %q", call.Text)
	}
	call.done([]byte(":1\r\n"))
	call = sc.executes("EVALSHA "+strings.Repeat("0", 40)+" 1 lock:x v\r\n", "evalsha: EVALSHA "+strings.Repeat("0", 40)+" 1 lock:x v, keys at [3], RESP2")
	if call.Text != nil {
		t.Errorf("an unknown script has the text %q", call.Text)
	}
}

func TestDisconnectCancelsPendingQuorumCommands(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("INCR count:a\r\nINCR count:b\r\nSET lock:x v NX PX 1\r\n")
	calls := sc.counters.expects(t, "incr: INCR count:a, keys at [1], RESP2", "incr: INCR count:b, keys at [1], RESP2")
	calls[0].done([]byte(":1\r\n"))
	sc.gets(":1\r\n")
	sc.s.Closed(nil)
	if calls[0].cancelled != 0 || calls[1].cancelled != 1 {
		t.Errorf("cancelled %d and %d times", calls[0].cancelled, calls[1].cancelled)
	}
	calls[1].done([]byte(":2\r\n"))
	sc.gets("")
}

func TestWaitForLockSuspendsClient(t *testing.T) {
	sc := newQuorumScene(t, 1)
	left := sc.sends("RINGMAIN.LOCK lock:x t PX 100 WAIT 1000\r\nPING\r\n")
	if left != "PING\r\n" || !strings.Contains(string(sc.s.AppendDescription(nil)), " flags=b ") {
		t.Fatalf("%q is left, the client is %s", left, sc.s.AppendDescription(nil))
	}
	call := sc.locks.expects(t, "ringmain.lock: RINGMAIN.LOCK lock:x t PX 100 WAIT 1000, keys at [1], RESP2")[0]
	call.done([]byte("*3\r\n:1\r\n:9\r\n:99\r\n"))
	sc.gets("*3\r\n:1\r\n:9\r\n:99\r\n")
	if !sc.client.resumed {
		t.Error("the session did not resume")
	}
	sc.sends(left)
	sc.gets("+PONG\r\n")
	if sc.s.Blocked() {
		t.Error("the client still counts as blocked")
	}
}

func TestDisconnectCancelsWaitForLock(t *testing.T) {
	sc := newQuorumScene(t, 1)
	call := sc.executes("RINGMAIN.LOCK lock:x t PX 100 WAIT 0\r\n", "ringmain.lock: RINGMAIN.LOCK lock:x t PX 100 WAIT 0, keys at [1], RESP2")
	sc.s.HalfClosed()
	if call.cancelled != 1 || !sc.client.closed {
		t.Errorf("cancelled %d times, closed: %v", call.cancelled, sc.client.closed)
	}
	sc.s.Closed(nil)
	if call.cancelled != 1 {
		t.Errorf("cancelled %d times", call.cancelled)
	}
}

// If the executor grants a lock after CLIENT UNBLOCK, it releases the lock again. So the client
// must not be told that it has the lock.
func TestUnblockedClientDoesNotGetLock(t *testing.T) {
	for _, test := range []struct{ how, reply, want string }{
		{"", "*3\r\n:0\r\n:0\r\n:55\r\n", "*3\r\n:0\r\n:0\r\n:55\r\n"},
		{" TIMEOUT", "*3\r\n:1\r\n:9\r\n:99\r\n", "*3\r\n:0\r\n:0\r\n:0\r\n"},
		{" TIMEOUT", "-NOQUORUM 1/3\r\n", "-NOQUORUM 1/3\r\n"},
		{" TIMEOUT", "-ERR the client has gone\r\n", "*3\r\n:0\r\n:0\r\n:0\r\n"},
		{" TIMEOUT", "*0\r\n", "*3\r\n:0\r\n:0\r\n:0\r\n"},
		{" ERROR", "*3\r\n:1\r\n:9\r\n:99\r\n", "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"},
	} {
		sc := newQuorumScene(t, 1)
		call := sc.executes("RINGMAIN.LOCK lock:x t PX 100 WAIT 9\r\n", "ringmain.lock: RINGMAIN.LOCK lock:x t PX 100 WAIT 9, keys at [1], RESP2")
		other := sc.newClient(2)
		other.sends("CLIENT UNBLOCK 1" + test.how + "\r\nCLIENT UNBLOCK 1\r\n")
		other.gets(":1\r\n:0\r\n")
		if call.cancelled != 1 {
			t.Errorf("cancelled %d times", call.cancelled)
		}
		sc.gets("")
		call.done([]byte(test.reply))
		sc.gets(test.want)
	}
}

func TestDrainCancelsWaitForLock(t *testing.T) {
	sc := newQuorumScene(t, 1)
	call := sc.executes("RINGMAIN.LOCK lock:x t PX 100 WAIT 9000\r\n", "ringmain.lock: RINGMAIN.LOCK lock:x t PX 100 WAIT 9000, keys at [1], RESP2")
	sc.core.Drain(func() {})
	if call.cancelled != 1 {
		t.Error("the wait was not cancelled")
	}
	call.done([]byte("*3\r\n:0\r\n:0\r\n:5\r\n"))
	sc.gets("*3\r\n:0\r\n:0\r\n:5\r\n")
	if !sc.client.closed {
		t.Error("the client was not closed")
	}
}

func TestClientReplyAppliesToQuorumKeys(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("CLIENT REPLY SKIP\r\n")
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2").done([]byte("$1\r\nv\r\n"))
	sc.gets("")
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2").done([]byte("$1\r\nv\r\n"))
	sc.gets("$1\r\nv\r\n")
	sc.sends("CLIENT REPLY OFF\r\nMGET lock:x a\r\nHELLO 3\r\n")
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP3").done([]byte("$1\r\nv\r\n"))
	sc.gets("")
}

func TestQuorumCommandsAreCountedAndLogged(t *testing.T) {
	sc := newQuorumScene(t, 1)
	call := sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2")
	sc.loop.now = sc.loop.now.Add(time.Second)
	call.done([]byte("-NOQUORUM x\r\n"))
	sc.gets("-NOQUORUM x\r\n")
	call = sc.executes("RINGMAIN.LOCK lock:x t PX 1 WAIT 99\r\n", "ringmain.lock: RINGMAIN.LOCK lock:x t PX 1 WAIT 99, keys at [1], RESP2")
	sc.loop.now = sc.loop.now.Add(time.Second)
	call.done([]byte("*3\r\n:0\r\n:0\r\n:5\r\n"))
	sc.client.takeOutput()
	sc.sends("SLOWLOG LEN\r\n") // waiting for a lock does not count as slow
	sc.gets(":1\r\n")
	counts := sc.core.InfoCounts()
	if n := counts.Commands[getID]; n.Calls != 1 || n.Failed != 1 || n.Spent != time.Second {
		t.Errorf("GET is counted as %+v", n)
	}
}

func TestQuorumCommandsArePausedAndMonitored(t *testing.T) {
	sc := newQuorumScene(t, 1)
	other := sc.newClient(2)
	other.sends("MONITOR\r\n")
	other.client.takeOutput()
	sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2").done([]byte("$1\r\nv\r\n"))
	if got := other.client.takeOutput(); !strings.Contains(got, `"GET" "lock:x"`) {
		t.Errorf("a monitor sees %q", got)
	}
	other.sends("RESET\r\nCLIENT PAUSE 1000 WRITE\r\n")
	if left := sc.sends("SET lock:x v NX PX 1\r\n"); left == "" {
		t.Error("the command was not paused")
	}
}

func TestTrackingClientCannotReadQuorumKeysItMayCache(t *testing.T) {
	for _, test := range []struct {
		tracking local.Tracking
		mayCache bool // the client would cache the key lock:x
	}{
		{local.Tracking{}, true},
		{local.Tracking{OptIn: true}, false},
		{local.Tracking{OptIn: true, Caching: true}, true},
		{local.Tracking{OptOut: true}, true},
		{local.Tracking{OptOut: true, Caching: true}, false},
		{local.Tracking{Broadcast: true}, true},
		{local.Tracking{Broadcast: true, Prefixes: [][]byte{[]byte("user:"), []byte("lock:")}}, true},
		{local.Tracking{Broadcast: true, Prefixes: [][]byte{[]byte("user:")}}, false},
		{local.Tracking{Broadcast: true, Prefixes: [][]byte{[]byte("ock:")}, KeyPrefix: []byte("l")}, true},
	} {
		sc := newQuorumScene(t, 1)
		sc.s.Client().Tracking = &test.tracking
		if !test.mayCache {
			sc.executes("GET lock:x\r\n", "get: GET lock:x, keys at [1], RESP2")
			continue
		}
		sc.refuses("GET lock:x\r\n", "CLIENT TRACKING")
		sc.executes("SET lock:x v NX PX 1\r\n", "set: SET lock:x v NX PX 1, keys at [1], RESP2")
	}
}

func TestRingmainLocksListsLocks(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("RINGMAIN LOCKS\r\nringmain locks lock:*\r\nRINGMAIN LOCKS a b\r\n")
	calls := sc.locks.expects(t, "locks: , keys at [], RESP2", "locks: lock:*, keys at [], RESP2")
	if calls[0].Args[0] != nil {
		t.Error("the executor got a pattern")
	}
	calls[1].done([]byte("*0\r\n"))
	sc.gets("")
	calls[0].done([]byte("*1\r\n$1\r\nx\r\n"))
	sc.gets("*1\r\n$1\r\nx\r\n*0\r\n-ERR unknown subcommand or wrong number of arguments for 'LOCKS'. Try RINGMAIN HELP.\r\n")
	sc.sends("RINGMAIN LOCKS " + strings.Repeat("*", 1025) + "\r\n")
	sc.gets("-ERR the pattern is longer than 1024 bytes\r\n")
	sc.core.Locks = nil
	sc.sends("RINGMAIN LOCKS\r\n")
	sc.gets("-ERR no locks are configured (`locks`)\r\n")
	sc.sends("RINGMAIN HELP\r\n")
	if got := sc.client.takeOutput(); !strings.Contains(got, "+LOCKS\r\n") {
		t.Errorf("HELP is %q", got)
	}
	sc.sends("RINGMAIN X\r\n")
	sc.gets("-ERR unknown subcommand 'X'. Try RINGMAIN HELP.\r\n")
}

func TestRingmainCountersListsCounters(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("RINGMAIN COUNTERS\r\n")
	sc.gets("-ERR no counters are configured (`counters`)\r\n")
	sc.core.Counters = sc.counters
	sc.sends("RINGMAIN COUNTERS counter:*\r\n")
	sc.counters.expects(t, "counters: counter:*, keys at [], RESP2")[0].done([]byte("*0\r\n"))
	sc.gets("*0\r\n")
}
