package lock

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

func TestInvalidCommandsGetErrors(t *testing.T) {
	sc := newScene(t, 3, 1)
	allow := `is not supported on lock keys (locks[0], "lock:*"): they allow SET key token NX PX ms, SET key token XX PX ms, SET key token IFEQ token PX ms, GET, EXISTS, TTL, PTTL, TYPE, DELEX key IFEQ token, DELIFEQ, EVAL`
	for line, want := range map[string]string{
		"SET lock:a":                             "-ERR wrong number of arguments for 'set' command\r\n",
		"SET lock:a t":                           "-ERR SET without NX, XX or IFEQ " + allow,
		"SET lock:a t PX 1000":                   "-ERR SET without NX, XX or IFEQ " + allow,
		"SET lock:a t XX":                        "-ERR lock keys need a TTL",
		"SET lock:a t XX PX 99":                  "-ERR a TTL of 99ms is less than min_ttl",
		"SET lock:a t XX EX 61":                  "-ERR a TTL of 1m1s is more than max_ttl",
		"SET lock:a t XX KEEPTTL":                "-ERR SET KEEPTTL " + allow,
		"SET lock:a t XX GET PX 1000":            "-ERR SET GET " + allow,
		"SET lock:a t NX XX PX 1000":             "-ERR syntax error\r\n",
		"SET lock:a t NX PX":                     "-ERR syntax error\r\n",
		"SET lock:a t NX PX 1000 EX 1":           "-ERR syntax error\r\n",
		"SET lock:a t NX PX 1000 KEEPTTL":        "-ERR syntax error\r\n",
		"SET lock:a t NX PX 1000 what":           "-ERR syntax error\r\n",
		"SET lock:a t NX IFEQ t PX 1000":         "-ERR syntax error\r\n",
		"SET lock:a t IFEQ":                      "-ERR syntax error\r\n",
		"SET lock:a t NX PX 1e3":                 "-ERR value is not an integer or out of range\r\n",
		"SET lock:a t NX PX 01000":               "-ERR value is not an integer or out of range\r\n",
		"SET lock:a t NX PX 0":                   "-ERR invalid expire time in 'set' command\r\n",
		"SET lock:a t NX PX -5":                  "-ERR invalid expire time in 'set' command\r\n",
		"SET lock:a t NX EX 9223372036854":       "-ERR invalid expire time in 'set' command\r\n",
		"SET lock:a t NX KEEPTTL":                "-ERR SET KEEPTTL " + allow,
		"SET lock:a t NX GET PX 1000":            "-ERR SET GET " + allow,
		"SET lock:a t IFNE u PX 1000":            "-ERR SET IFNE " + allow,
		"SET lock:a t IFEQ u PX 1000":            "-ERR SET IFEQ with a different new value " + allow,
		"SET lock:a t NX":                        `-ERR lock keys need a TTL (locks[0], "lock:*"): SET key token NX PX ms, or set default_ttl` + "\r\n",
		"SETNX lock:a t":                         "-ERR lock keys need a TTL",
		"SET lock:a t NX PX 99":                  `-ERR a TTL of 99ms is less than min_ttl of lock keys (locks[0], "lock:*"), 100ms` + "\r\n",
		"SET lock:a t NX PX 60001":               "-ERR a TTL of 1m0.001s is more than max_ttl",
		"SET lock:a t NX EXAT 1":                 "-ERR a TTL of -",
		"SET lock:a ~ NX PX 1000":                "-ERR a lock's token must not be empty\r\n",
		"EXPIRE lock:a 10":                       "-ERR EXPIRE " + allow,
		"INCR lock:a":                            "-ERR INCR " + allow,
		"DEL lock:a":                             `-ERR DEL is not supported on lock keys (locks[0], "lock:*"), because it would also release other clients' locks: use DELEX`,
		"DELEX lock:a":                           "-ERR DELEX without IFEQ " + allow,
		"DELEX lock:a IFNE t":                    "-ERR DELEX without IFEQ " + allow,
		"DELEX lock:a IFEQ":                      "-ERR wrong number of arguments for 'delex' command\r\n",
		"DELIFEQ lock:a":                         "-ERR wrong number of arguments for 'delifeq' command\r\n",
		"RINGMAIN.LOCK lock:a t PX":              "-ERR wrong number of arguments for 'ringmain.lock' command\r\n",
		"RINGMAIN.LOCK lock:a t EX 10":           "-ERR syntax error\r\n",
		"RINGMAIN.LOCK lock:a t PX 1000 WAIT":    "-ERR syntax error\r\n",
		"RINGMAIN.LOCK lock:a t PX 1000 WAIT x":  "-ERR value is not an integer or out of range\r\n",
		"RINGMAIN.LOCK lock:a t PX 1000 WAIT -1": "-ERR invalid expire time in 'ringmain.lock' command\r\n",
		"RINGMAIN.EXTEND lock:a t PX 1":          "-ERR a TTL of 1ms is less",
	} {
		if got := sc.do(0, line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	long := "SET lock:a " + strings.Repeat("t", maxSize+1) + " NX PX 1000"
	if got := sc.do(0, long); got != "-ERR a lock's token is at most 65536 bytes long\r\n" {
		t.Errorf("got %q", got)
	}
	sc.expectHeld("lock:a", "- - -")
}

func TestTTLsAreParsedInAllForms(t *testing.T) {
	sc := newScene(t, 3, 1, func(s *Settings) { s.Patterns[0].DefaultTTL = 7 * time.Second })
	wall := sc.proxies[0].Now().Wall
	for line, wantLeft := range map[string]int64{ // in milliseconds
		"SET lock:a t NX PX 5000": 5000, "SET lock:a t nx ex 5": 5000, "SET lock:a t EX 5 NX": 5000,
		"SET lock:a t NX": 7000, "SETNX lock:a t": 7000, "RINGMAIN.LOCK lock:a t px 5000 wait 0": 5000,
	} {
		if got := sc.do(0, line); got[0] == '-' {
			t.Errorf("%s: %q", line, got)
		}
		sc.pass(time.Millisecond)
		if left := parseInt(sc.do(0, "PTTL lock:a")); left > wantLeft || left < wantLeft-5 {
			t.Errorf("%s: %d ms left, want %d", line, left, wantLeft)
		}
		sc.expect(0, "DELIFEQ lock:a t", ":1")
	}
	end := wall + 9*time.Second
	for _, line := range []string{"SET lock:a t NX PXAT " + millis(end), "SET lock:a t NX EXAT " + millis(end/1000)} {
		if got := sc.do(0, line); got[0] == '-' {
			t.Errorf("%s: %q", line, got)
		}
		sc.pass(time.Millisecond)
		// The servers keep a lock for up to 1.2 s longer than the client requested.
		if later := sc.servers[0].keys["lock:a"].expires - end; later < 0 || later > 1200*time.Millisecond {
			t.Errorf("%s: the keys on the servers end %v later", line, later)
		}
		sc.expect(0, "DELIFEQ lock:a t", ":1")
	}
}

func TestSetXXGivesTheHoldersLockANewTTL(t *testing.T) {
	sc := newScene(t, 3, 2, func(s *Settings) { s.Patterns[0].MaxHold = time.Minute })
	sc.expect(0, "SET lock:a t NX PX 30000", "+OK")
	end := sc.proxies[0].Now().Wall.Truncate(time.Second) + 20*time.Second
	for option, wantLeft := range map[string]int64{"PX 5000": 5000, "ex 50": 50000, "PXAT " + millis(end): 20000, "EXAT " + millis(end/1000): 20000} {
		sc.expect(1, "SET lock:a t XX "+option, "+OK")
		sc.pass(time.Millisecond)
		if left := parseInt(sc.do(0, "PTTL lock:a")); left > wantLeft || left < wantLeft-1100 {
			t.Errorf("%s: %d ms left, want %d", option, left, wantLeft)
		}
	}
	sc.expect(0, "SET lock:a t XX PX 60000", "+OK")
	sc.pass(50 * time.Second)
	sc.expect(0, "SET lock:a t XX PX 60000", "+OK")
	sc.pass(20 * time.Second)
	sc.expect(0, "SET lock:a t XX PX 60000", "-ERR the lock has been held for longer than max_hold")
}

func TestSetXXNeverTakesALock(t *testing.T) {
	sc := newScene(t, 3, 2)
	sc.expect(0, "SET lock:a t XX PX 1000", "$-1\r\n")
	sc.expectHeld("lock:a", "- - -")

	sc.expect(1, "SET lock:a other NX PX 30000", "+OK")
	sc.expect(0, "SET lock:a t XX PX 1000", "-ERR SET XX with another token than the holder's is not supported on lock keys")
	sc.pass(5 * time.Second)
	sc.expectHeld("lock:a", "other other other")

	sc.cutOff(1, 0)
	sc.expect(1, "DELIFEQ lock:a other", ":1")
	sc.expectHeld("lock:a", "other - -")
	sc.expect(0, "SET lock:a t XX PX 1000", "$-1\r\n") // a minority holds no lock
}

// parseInt returns the number of an integer reply, such as ":1".
func parseInt(reply string) int64 {
	n, _ := parseNumber([]byte(strings.TrimSpace(reply[1:])))
	return n
}

func TestOnlyCommandsThatTakeALockMayGrantIt(t *testing.T) {
	const release = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"
	for text, want := range map[string]bool{
		"set|k|t|NX|PX|100": true, "setnx|k|t": true, "ringmain.lock|k|t|PX|100": true,
		"set|k|t|IFEQ|t|PX|100": false, "set|k|t|XX|PX|100": false, "get|k": false, "ringmain.unlock|k|t": false, "eval|" + release + "|1|k|t": false, "eval|return 1|1|k": false,
	} {
		args := bytes.Split([]byte(text), []byte("|"))
		if got := MayGrant(voting.Command{Name: string(args[0]), Args: args}); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}
