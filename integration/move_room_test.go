package integration

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// bulkyData has scripts that store 6 to 12 MiB under the hash tag KEYS[1].
var bulkyData = map[string]string{
	"small keys":      `for i = 1, 50000 do redis.call('SET', KEYS[1] .. i, string.rep('x', 50), 'EX', 9999) end`,
	"compressed keys": `for i = 1, 80 do redis.call('SET', KEYS[1] .. i, string.rep('x', 100000)) end`,
	"string":          `redis.call('SET', KEYS[1], string.rep('x', 8000000))`,
	"list":            `for i = 1, 8000 do redis.call('RPUSH', KEYS[1], string.rep('x', 1000)) end`,
	"set":             `for i = 1, 140000 do redis.call('SADD', KEYS[1], 'm' .. i) end`,
	"uneven hash": `for i = 1, 1000 do redis.call('HSET', KEYS[1], i, 'v') end
		for i = 1, 8 do redis.call('HSET', KEYS[1], 'large' .. i, string.rep('x', 1000000)) end`,
	"packed sets": `for i = 1, 400 do for j = 1, 500 do redis.call('SADD', KEYS[1] .. i, j) end end`,
}

// retireOntoLimited begins to move all keys of s[0] to s[1], which evicts, and then leaves it so many bytes of room. It returns the
// keys that s[1] had before.
func retireOntoLimited(t *testing.T, mode, script string, room int64) (p *managedPool, s []*redistest.Server, staying []string) {
	s = startRedis(t, 2, "maxmemory-policy", "allkeys-lru")
	execute(t, s[1], "CONFIG", "SET", "set-max-intset-entries", 0)
	p = startSole(t, mode, []string{nodeAt("a", s[0], 1), nodeAt("b", s[1], 1)})
	storePlain(t, p.Addr())
	staying = keysOnServers(t, s[1:], 0)
	patient, err := redistest.Dial(s[0].Addr(), time.Minute) // on a busy machine, the script runs for many seconds
	succeed(t, err)
	defer patient.Close()
	_, err = patient.Do("EVAL", script, 1, tagScannedLast(t, s[0]))
	succeed(t, err)
	limit := usedMemory(t, s[1]) + room
	p.write([]string{nodeAt("b", s[1], 1)}, "moves: {rate: 20, "+patientPause+"}")
	p.hangUp()
	p.awaitMove("the estimate is over", func(s *move.Status) bool { return s.Phase == move.Copying })
	execute(t, s[1], "CONFIG", "SET", "maxmemory", limit)
	return p, s, staying
}

// tagScannedLast returns an unused name with a hash tag of this server, which SCAN reaches late. So a slow move does not get to
// the bulky key before it knows the limit.
func tagScannedLast(t *testing.T, s *redistest.Server) string {
	t.Helper()
	set, del := []any{"MSET"}, []any{"DEL"}
	for _, key := range keysOnServers(t, []*redistest.Server{s}, 0)[:100] {
		set, del = append(set, "{"+key+"}", ""), append(del, "{"+key+"}")
	}
	execute(t, s, set...)
	found := execute(t, s, "SCAN", 0, "MATCH", "{*", "COUNT", 1_000_000).([]any)[1].([]any)
	execute(t, s, del...)
	return found[len(found)-1].(string)
}

func expectNoEviction(t *testing.T, s *redistest.Server, staying []string) {
	t.Helper()
	if n := serverinfo.Info(execute(t, s, "INFO", "stats").(string)).Number("evicted_keys"); n > 0 {
		t.Errorf("the new server has evicted %d keys", n)
	}
	for _, key := range staying {
		if execute(t, s, "EXISTS", key) != int64(1) {
			t.Fatalf("%s is lost, although it did not move", key)
		}
	}
}

// withBulkyData runs a test for each element of bulkyData.
func withBulkyData(t *testing.T, test func(t *testing.T, script string)) {
	for name, script := range bulkyData {
		t.Run(strings.ReplaceAll(name, " ", "_"), func(t *testing.T) {
			if name != "list" {
				tier.Long(t)
			}
			t.Parallel()
			test(t, script)
		})
	}
}

func TestADurablePoolGivesUpBeforeATakerEvicts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withBulkyData(t, func(t *testing.T, script string) {
		p, s, staying := retireOntoLimited(t, durablePool, script, 4<<20)
		p.refuses("raise its maxmemory", "move", "main", "--rate", "0", "--wait")
		expectNoEviction(t, s[1], staying)
		if n := countPlain(t, p.Addr()); n != plainKeys {
			t.Errorf("%d of %d keys are left", n, plainKeys)
		}
	})
}

func TestACacheForgetsWhatWouldMakeATakerEvict(t *testing.T) {
	tier.Variant(t, "further moves to a full server")
	t.Parallel()
	withBulkyData(t, func(t *testing.T, script string) {
		p, s, staying := retireOntoLimited(t, cachePool, script, 4<<20)
		p.finishMove()
		if s := p.http.poolState(t).Move; s.Forgotten == 0 {
			t.Errorf("no key is counted as forgotten: %+v", s)
		}
		expectNoEviction(t, s[1], staying)
	})
}

func TestAMoveThatFitsBelowMaxmemorySucceeds(t *testing.T) {
	tier.Variant(t, "further moves to a full server")
	t.Parallel()
	withBulkyData(t, func(t *testing.T, script string) {
		p, s, staying := retireOntoLimited(t, durablePool, script, 16<<20)
		all := len(keysOnServers(t, s[:1], 0)) + len(staying)
		p.finishMove()
		expectNoEviction(t, s[1], staying)
		if n := len(keysOnServers(t, s[1:], 0)); n != all {
			t.Errorf("the new server has %d of %d keys", n, all)
		}
	})
}
