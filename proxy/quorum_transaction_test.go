package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/multi"
)

// watchesLock sends WATCH and GET for a lock, and answers the GET with reply.
func (sc *quorumScene) watchesLock(reply string) {
	sc.Helper()
	sc.sends("WATCH lock:x\r\n")
	sc.gets("+OK\r\n")
	sc.sends("GET lock:x\r\n")
	sc.locks.calls[0].done([]byte(reply))
	sc.locks.calls = nil
	sc.gets(reply)
}

func TestTransactionOnWatchedLockIsCompareAndChange(t *testing.T) {
	for _, test := range []struct{ command, call, reply, want string }{
		{"DEL lock:x", "delifeq: DELIFEQ lock:x v, keys at [1], RESP2", ":1\r\n", "*1\r\n:1\r\n"},
		{"UNLINK lock:x", "delifeq: DELIFEQ lock:x v, keys at [1], RESP2", ":0\r\n", "*-1\r\n"},
		{"PEXPIRE lock:x 70", "set: SET lock:x v IFEQ v PX 70, keys at [1], RESP2", "+OK\r\n", "*1\r\n:1\r\n"},
		{"EXPIRE lock:x 7", "set: SET lock:x v IFEQ v PX 7000, keys at [1], RESP2", "$-1\r\n", "*-1\r\n"},
		{"DEL lock:x", "delifeq: DELIFEQ lock:x v, keys at [1], RESP2", "-NOQUORUM 1/3\r\n", "-NOQUORUM 1/3\r\n"},
	} {
		sc := newQuorumScene(t, 1)
		sc.watchesLock("$1\r\nv\r\n")
		left := sc.sends("MULTI\r\n" + test.command + "\r\nEXEC\r\nPING\r\n")
		if left != "PING\r\n" {
			t.Fatalf("the session has not processed %q", left)
		}
		sc.gets("+OK\r\n+QUEUED\r\n")
		sc.locks.expects(t, test.call)[0].done([]byte(test.reply))
		sc.gets(test.want)
		if sc.sends(left); sc.s.Tx() != nil || count(sc.core, "queuedBytes") != 0 {
			t.Errorf("%s: the session still has a transaction or memory in use", test.command)
		}
		sc.gets("+PONG\r\n")
	}
}

func TestTransactionOnFreeLockChecksThatItIsStillFree(t *testing.T) {
	for reply, want := range map[string]string{":0\r\n": "*1\r\n:0\r\n", ":1\r\n": "_\r\n", "-NOQUORUM\r\n": "-NOQUORUM\r\n"} {
		sc := newQuorumScene(t, 1)
		sc.s.Client().Protocol = 3
		sc.watchesLock("_\r\n")
		sc.sends("MULTI\r\nPEXPIRE lock:x 100\r\nEXEC\r\n")
		sc.gets("+OK\r\n+QUEUED\r\n")
		sc.locks.expects(t, "exists: EXISTS lock:x, keys at [1], RESP3")[0].done([]byte(reply))
		sc.gets(want)
	}
}

func TestTransactionComparesWithLatestGet(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.watchesLock("$1\r\nv\r\n")
	sc.sends("GET lock:y\r\n")
	sc.locks.expects(t, "get: GET lock:y, keys at [1], RESP2")[0].done([]byte("$1\r\ny\r\n"))
	sc.sends("WATCH lock:x lock:x\r\nGET lock:x\r\n")
	sc.locks.expects(t, "get: GET lock:x, keys at [1], RESP2")[0].done([]byte("$1\r\nw\r\n"))
	sc.client.takeOutput()
	sc.sends("MULTI\r\nDEL lock:x\r\nEXEC\r\n")
	sc.locks.expects(t, "delifeq: DELIFEQ lock:x w, keys at [1], RESP2")
}

// After WATCH and GET of a lock, a transaction may only delete this lock or set its TTL, once. Everything else is
// refused.
func TestTransactionAcceptsOneChangeOfWatchedLock(t *testing.T) {
	for _, input := range []string{
		"GET lock:x\r\n", "SET lock:x v NX PX 1\r\n", "DEL lock:y\r\n", "DEL lock:x lock:x\r\n", "DEL a\r\n", "SET a 1\r\n", "PING\r\n", "INCR count:a\r\n",
		"PEXPIRE lock:x 0\r\n", "PEXPIRE lock:x x\r\n", "EXPIRE lock:x 9223372036854775\r\n", "EXPIRE lock:x 9223372036854776\r\n", "PEXPIRE lock:x 1 NX\r\n", "PEXPIRE lock:y 1\r\n",
		"EVAL s 1 lock:x\r\n", "DBSIZE\r\n", "MGET lock:x a\r\n", "DEL lock:x\r\nDEL lock:x\r\n",
	} {
		sc := newQuorumScene(t, 1)
		sc.watchesLock("$1\r\nv\r\n")
		sc.sends("MULTI\r\n" + input)
		got := strings.TrimPrefix(strings.TrimPrefix(sc.client.takeOutput(), "+OK\r\n"), "+QUEUED\r\n")
		sc.sends("EXEC\r\n")
		if input == "EXPIRE lock:x 9223372036854775\r\n" { // the longest TTL that is accepted
			sc.locks.expects(t, "set: SET lock:x v IFEQ v PX 9223372036854775000, keys at [1], RESP2")
			continue
		}
		if !strings.HasPrefix(got, "-ERR ") {
			t.Errorf("%q gets %q", input, got)
		}
		sc.gets("-" + multi.ErrAbort + "\r\n")
		sc.locks.expects(t)
		sc.sends("SET a 1\r\n")
		sc.server("+OK\r\n")
		sc.gets("+OK\r\n")
	}
}

func TestTransactionOnWatchedLockNeedsGet(t *testing.T) {
	for _, reply := range []string{"", "-NOQUORUM x\r\n"} {
		sc := newQuorumScene(t, 1)
		if reply == "" {
			sc.sends("WATCH lock:x\r\n")
			sc.client.takeOutput()
		} else {
			sc.watchesLock(reply)
		}
		sc.sends("MULTI\r\n")
		sc.gets("+OK\r\n")
		sc.refuses("DEL lock:x\r\n", "no GET of it since WATCH")
		sc.sends("EXEC\r\n")
		sc.gets("-" + multi.ErrAbort + "\r\n")
	}
}

// expectsNoTransaction checks that the session has released its transaction.
func (sc *quorumScene) expectsNoTransaction(what string) {
	sc.Helper()
	if sc.s.Tx() != nil || count(sc.core, "queuedBytes") != 0 || sc.s.quorumRequests.Any() {
		sc.Errorf("%s: the session still has a transaction or memory in use", what)
	}
}

func TestTransactionWithOneCounterCommandIsPipelined(t *testing.T) {
	for _, test := range []struct{ command, call, reply string }{
		{"INCR count:a", "incr: INCR count:a, keys at [1], RESP2", ":7\r\n"},
		{"MGET count:a count:b", "mget: MGET count:a count:b, keys at [1 2], RESP2", "*2\r\n$-1\r\n$-1\r\n"},
		{"INCR count:a", "incr: INCR count:a, keys at [1], RESP2", "-UNCERTAIN x\r\n"},
	} {
		sc := newQuorumScene(t, 1)
		if left := sc.sends("GET a\r\nMULTI\r\n" + test.command + "\r\nEXEC\r\nPING\r\n"); left != "" {
			t.Fatalf("the session has not processed %q", left)
		}
		sc.counters.expects(t, test.call)[0].done([]byte(test.reply))
		sc.server("$1\r\n1\r\n")
		sc.gets("$1\r\n1\r\n+OK\r\n+QUEUED\r\n*1\r\n" + test.reply + "+PONG\r\n")
		sc.expectsNoTransaction(test.command)
	}
}

func TestTransactionWithOneLockCommandIsNotReordered(t *testing.T) {
	for _, test := range []struct{ command, call, reply string }{
		{"SET lock:x v NX PX 100", "set: SET lock:x v NX PX 100, keys at [1], RESP2", "+OK\r\n"},
		{"RINGMAIN.LOCK lock:x t PX 100", "ringmain.lock: RINGMAIN.LOCK lock:x t PX 100, keys at [1], RESP2", "*3\r\n:0\r\n:0\r\n:5\r\n"},
		{"EVAL s 1 lock:x v", "eval: EVAL s 1 lock:x v, keys at [3], RESP2", ":1\r\n"},
	} {
		sc := newQuorumScene(t, 1)
		left := sc.sends("GET a\r\nMULTI\r\n" + test.command + "\r\nEXEC\r\nPING\r\n")
		if left != "EXEC\r\nPING\r\n" {
			t.Fatalf("%q is left: EXEC must wait for earlier replies", left)
		}
		sc.locks.expects(t)
		sc.server("$1\r\n1\r\n")
		if left = sc.sends(left); left != "PING\r\n" {
			t.Fatalf("%q is left: later commands must wait for the reply to EXEC", left)
		}
		sc.locks.expects(t, test.call)[0].done([]byte(test.reply))
		sc.sends(left)
		sc.gets("$1\r\n1\r\n+OK\r\n+QUEUED\r\n*1\r\n" + test.reply + "+PONG\r\n")
		sc.expectsNoTransaction(test.command)
	}
}

func TestTransactionWithSeveralQuorumCommandsIsRefused(t *testing.T) {
	for _, input := range []string{
		"INCR count:a\r\nINCR count:a\r\n", "INCR count:a\r\nSET lock:x v NX PX 1\r\n", "SET a 1\r\nINCR count:a\r\n", "INCR count:a\r\nSET a 1\r\n",
		"INCR count:a\r\nPING\r\n", "PING\r\nINCR count:a\r\n", "INCR count:a\r\nDBSIZE\r\n", "INCR count:a\r\nPUBLISH a b\r\n",
		"MGET lock:x a\r\n", "RINGMAIN.LOCK lock:x t PX 1 WAIT 1\r\n",
	} {
		sc := newQuorumScene(t, 1)
		sc.sends("MULTI\r\n" + input)
		got := strings.TrimPrefix(strings.TrimPrefix(sc.client.takeOutput(), "+OK\r\n"), "+QUEUED\r\n")
		if !strings.HasPrefix(got, "-ERR command ") {
			t.Errorf("%q gets %q", input, got)
		}
		sc.sends("WATCH lock:x\r\nEXEC\r\n")
		sc.gets("-ERR WATCH inside MULTI is not allowed\r\n-" + multi.ErrAbort + "\r\n")
		sc.locks.expects(t)
		sc.counters.expects(t)
		sc.expectsNoTransaction(input)
	}
}

func TestQuorumCommandIsRefusedInTransactionWithWatchedKeys(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.watches("a")
	sc.sends("MULTI\r\n")
	sc.gets("+OK\r\n")
	sc.refuses("INCR count:a\r\n", "without WATCH")
}

func TestDiscardedQuorumCommandIsNotExecuted(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("MULTI\r\nINCR count:a\r\nDISCARD\r\nMULTI\r\nEXEC\r\n")
	sc.gets("+OK\r\n+QUEUED\r\n+OK\r\n+OK\r\n*0\r\n")
	sc.counters.expects(t)
}

func TestLocksAndOtherKeysCannotBeWatchedTogether(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.refuses("WATCH count:a\r\n", "counter")
	sc.refuses("WATCH lock:x lock:y\r\n", "WATCH key")
	sc.watches("a")
	sc.refuses("WATCH lock:x\r\n", "together with other keys")
	sc.sends("UNWATCH\r\nWATCH lock:x\r\n")
	sc.gets("+OK\r\n+OK\r\n")
	sc.refuses("WATCH a\r\n", "together with other keys")
	sc.refuses("WATCH lock:y\r\n", "WATCH key")
	sc.sends("UNWATCH\r\nMULTI\r\n")
	sc.gets("+OK\r\n+OK\r\n")
	sc.sends("DEL lock:x\r\n") // the transaction is executed as a single command
	sc.gets("+QUEUED\r\n")
}

func TestDiscardResetAndEmptyTransactionEndWatchOfLock(t *testing.T) {
	for input, want := range map[string]string{"MULTI\r\nDISCARD\r\n": "+OK\r\n+OK\r\n", "RESET\r\n": "+RESET\r\n", "MULTI\r\nEXEC\r\n": "+OK\r\n*0\r\n", "MULTI\r\nDEL lock:x\r\nDISCARD\r\n": "+OK\r\n+QUEUED\r\n+OK\r\n"} {
		sc := newQuorumScene(t, 1)
		sc.watchesLock("$1\r\nv\r\n")
		sc.sends(input)
		sc.gets(want)
		if sc.s.Tx() != nil || count(sc.core, "queuedBytes") != 0 {
			t.Errorf("%q: the session still has a transaction", input)
		}
		sc.locks.expects(t)
	}
}

func TestDisconnectCancelsTransactionOnLock(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.watchesLock("$1\r\nv\r\n")
	sc.sends("MULTI\r\nDEL lock:x\r\nEXEC\r\n")
	call := sc.locks.expects(t, "delifeq: DELIFEQ lock:x v, keys at [1], RESP2")[0]
	sc.s.Closed(nil)
	call.done([]byte(":1\r\n"))
	if count(sc.core, "queuedBytes") != 0 || call.cancelled != 1 {
		t.Errorf("%d bytes are still in use; the call was cancelled %d times", count(sc.core, "queuedBytes"), call.cancelled)
	}
}

func TestMonitorShowsTransactionOnLock(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.watchesLock("$1\r\nv\r\n")
	other := sc.newClient(2)
	other.sends("MONITOR\r\n")
	other.client.takeOutput()
	sc.sends("MULTI\r\nDEL lock:x\r\nEXEC\r\n")
	got := other.client.takeOutput()
	if multi, del := strings.Index(got, `"MULTI"`), strings.Index(got, `"DEL" "lock:x"`); multi < 0 || del < multi || strings.Contains(got, "DELIFEQ") {
		t.Errorf("a monitor sees %q", got)
	}
}
