//go:build linux

package integration

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/app"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

func TestServersInALaterFormatAreNeitherUsedNorEmptied(t *testing.T) {
	t.Parallel()
	for mode, database := range map[string]string{cachePool: "15", durablePool: "0"} {
		list := startRedis(t, 1)
		server := dial(t, list[0].Addr())
		writeKeys(t, server, "k")
		server.do("SELECT", database)
		server.do("SET", state.MarkerKey, `{"pool":"main","epoch":7,"replicas":[]}`)
		server.do("SET", state.FormatKey, `{"format":99,"release":"9.0.0","more":true}`)
		r := startReloadable(t, "topology: {sole_proxy: true}\n"+sharedBy(slices.Concat(list, startRedis(t, 2)), 3)+"    "+mode+"\n")
		eventually(t, "the log names the release", func() bool { return r.log.contains("format 99", "9.0.0") })
		if reply := dial(t, r.addr).do("KEYS", "k*"); strings.Contains(reply, "k1") {
			t.Errorf("%s: the server is used: %.60q", mode, reply)
		}
		if n := readableKeys(dial(t, list[0].Addr()), "k"); n != leftoverKeys {
			t.Errorf("%s: %d keys are left", mode, n)
		}
	}
}

// changeNotices replaces a text in the plans on servers of a cache. It returns false unless all of them have had it.
func changeNotices(t *testing.T, list []*redistest.Server, old, next string) bool {
	for _, s := range list {
		w := dial(t, s.Addr())
		w.do("SELECT", "15")
		notice := strings.Split(w.do("GET", state.NoticeKey), "\r\n")[1]
		if !strings.Contains(notice, old) {
			return false
		}
		w.do("SET", state.NoticeKey, strings.Replace(notice, old, next, 1))
	}
	return true
}

func TestFleetStatesItsFormatAndAFollowerRefusesALaterOne(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	nodes := nodesAt(list...)
	p := startManaged(t, cachePool, []option{newRaftMembers(t, 1).inFleet}, nodes, nil)
	p.await("the member has stated its release", func() bool {
		state := p.http.poolState(t).Fleet
		return state != nil && slices.ContainsFunc(state.Members, func(m api.Member) bool { return m.Release == app.Version })
	})
	p.uses(nodes)
	p.Kill()
	if !changeNotices(t, list, `{"format":6,`, `{"format":99,`) {
		t.Fatal("the plan states no format")
	}
	follower := deploy(t, currentProgram(t), inFleet(nil), nodes)
	follower.await("the follower names the format", func() bool { return strings.Contains(follower.http.poolState(t).Trouble, "format 99") })
	if _, err := follower.Do("GET", "k"); err == nil {
		t.Error("the follower serves the pool")
	}
}
