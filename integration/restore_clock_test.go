package integration

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// withClockAhead returns an address at which a server shows another time, in INFO and TIME. Its keys still end by the real time, so
// a right TTL appears longer by the difference.
func withClockAhead(t *testing.T, s *redistest.Server, ahead time.Duration) string {
	times := redistest.StartRelay(t, s.Addr())
	succeed(t, times.Clock().Step(s, ahead))
	relay := redistest.StartRelay(t, times.Addr())
	relay.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		return func(reply []byte) []byte {
			return serverTime.ReplaceAll(reply, fmt.Append(nil, "server_time_usec:", time.Now().Add(ahead).UnixMicro()))
		}
	})
	return relay.Addr()
}

// dumpOfSessions returns a dump with a key that is sent from the file and one that is read from its server. Both end at one time.
func dumpOfSessions(t *testing.T, end time.Time) []byte {
	s := redistest.Start(t, "rdbchecksum", "no")
	execute(t, s, "SET", "small", "v", "PXAT", end.UnixMilli())
	execute(t, s, "SET", "large", strings.Repeat("v", 2<<20), "PXAT", end.UnixMilli())
	execute(t, s, "SET", "lasting", "v")
	return dumpOf(t, s)
}

// expectExpiry allows for the delays of a busy machine.
func expectExpiry(t *testing.T, s *redistest.Server, want time.Time, command ...any) {
	t.Helper()
	ms, _ := strconv.ParseInt(strings.Trim(fmt.Sprint(execute(t, s, command...)), "[]"), 10, 64)
	if off := time.UnixMilli(ms).Sub(want); off.Abs() > 5*time.Minute {
		t.Errorf("%v is off by %v", command, off)
	}
}

func TestRestoreKeepsTheTTLsOnAServerWithAnotherClock(t *testing.T) {
	t.Parallel()
	end := time.Now().Add(2 * time.Hour)
	file := saveAs(t, "dump.rdb", dumpOfSessions(t, end))
	for ahead, words := range map[time.Duration]string{3 * time.Hour: "ahead of this machine's", -time.Hour: "behind this machine's"} {
		s := redistest.Start(t)
		p := startSole(t, durablePool, []string{nodeName(0) + " " + withClockAhead(t, s, ahead) + " 1"})
		p.begin("restore", file, "--yes").ends(0, "Restored 3 keys", "The clock of node", words)
		expectExpiry(t, s, end.Add(ahead), "PEXPIRETIME", "small")
		expectExpiry(t, s, end.Add(ahead), "PEXPIRETIME", "large")
		expect(t, "a key without a TTL", fmt.Sprint(execute(t, s, "PTTL", "lasting")), "-1")
	}
}

// savedLater changes the time that a dump without a checksum records.
func savedLater(t *testing.T, dump []byte, by time.Duration) []byte {
	const field = "\xfa\x05ctime\xc2" // before a number of 32 bits
	at := bytes.Index(dump, []byte(field))
	if at < 0 {
		t.Fatal("the dump records no time")
	}
	for i := range 4 {
		dump[at+len(field)+i] = byte(time.Now().Add(by).Unix() >> (8 * i))
	}
	return dump
}

func TestKeysOfAFileFromTheFutureGetNoMoreTimeThanTheyHad(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	p := startSole(t, durablePool, nodesAt(s))
	now := time.Now()
	p.begin("restore", saveAs(t, "ended.rdb", savedLater(t, dumpOfSessions(t, now.Add(time.Hour)), 2*time.Hour)), "--yes").ends(0, "Restored 1 key ")
	file := saveAs(t, "dump.rdb", savedLater(t, dumpOfSessions(t, now.Add(3*time.Hour)), 2*time.Hour))
	p.begin("restore", file, "--yes").ends(0, "Restored 2 keys", "was written by a clock")
	expectExpiry(t, s, now.Add(time.Hour), "PEXPIRETIME", "small")
	expectExpiry(t, s, now.Add(time.Hour), "PEXPIRETIME", "large")
}

func TestRestoreKeepsTheTTLsOfFieldsOnAServerWithAnotherClock(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	for _, name := range []string{"valkey-9/server", "redis-8/server"} {
		program, err := redistest.Redis()
		succeed(t, err)
		program.Path = redistest.Fetched(name)
		old, s, end := redistest.StartProgram(t, program), redistest.StartProgram(t, program), time.Now().Add(time.Hour)
		execute(t, old, "HSETEX", "session", "PXAT", end.UnixMilli(), "FIELDS", 1, "code", "1")
		p := startSole(t, durablePool, []string{nodeName(0) + " " + withClockAhead(t, s, 2*time.Hour) + " 1"})
		p.begin("restore", saveAs(t, "dump.rdb", dumpOf(t, old)), "--yes", "--server", program.Path).ends(0, "Restored 1 key ")
		expectExpiry(t, s, end.Add(2*time.Hour), "HPEXPIRETIME", "session", "FIELDS", 1, "code")
	}
}
