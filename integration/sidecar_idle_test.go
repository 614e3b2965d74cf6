package integration

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestIdleSidecarsWriteNothingToTheCache(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startPlainSidecars(t)
	s.sidecars = append(s.sidecars, startEnvProxy(t, s.sidecars[0].variables)) // a standby
	s.recover()
	counted := func(server *redistest.Server, field string) int {
		info, err := server.Do("INFO", "everything")
		succeed(t, err)
		n, err := strconv.Atoi(regexp.MustCompile(field + `(\d+)`).FindStringSubmatch(fmt.Sprint(info))[1])
		succeed(t, err)
		return n
	}
	// awaitRequests waits until the sidecars have asked each server for the plan about so often.
	awaitRequests := func(each int) (changes []int) {
		const requests = "cmdstat_getrange:calls="
		enough := counted(s.cache[0], requests) + each*len(s.sidecars)
		eventually(t, "the sidecars ask for the plan", func() bool { return counted(s.cache[0], requests) >= enough })
		for _, server := range s.cache {
			changes = append(changes, counted(server, "rdb_changes_since_last_save:"))
		}
		return changes
	}
	first := &auditedProxy{fleet: &auditedFleet{t: t}, http: &ringmain{admin: []string{s.sidecars[0].variables["RINGMAIN_ADMIN"]}}}
	eventually(t, "the patterns are settled", first.isSettled)
	for _, server := range s.cache {
		eventually(t, "the roster has its id and all sidecars", func() bool {
			fields, _ := server.Do("EVAL", "redis.call('SELECT', 15) return redis.call('HLEN', KEYS[1])", 1, state.RosterKey)
			return fields == int64(1+len(s.sidecars))
		})
	}
	// The second wait includes two searches for dead holders.
	if before, after := awaitRequests(12), awaitRequests(48); !slices.Equal(before, after) {
		t.Errorf("the servers had counted %v changes, and then %v", before, after)
	}
}
