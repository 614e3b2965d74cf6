package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func persistenceOf(t *testing.T, s *redistest.Server) serverinfo.Info {
	return serverinfo.Info(execute(t, s, "INFO", "persistence").(string))
}

// awaitSnapshots waits until each server has completed so many snapshots.
func awaitSnapshots(t *testing.T, n int64, list ...*redistest.Server) {
	t.Helper()
	for _, s := range list {
		eventually(t, "the snapshot of "+s.Addr()+" is complete", func() bool {
			info := persistenceOf(t, s)
			return info.Number("rdb_saves") == n && info.Number("rdb_bgsave_in_progress") == 0
		})
	}
}

func TestBGSAVERepliesAsRedisDoes(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	w, reference := dial(t, start(t, servers(list[:2]...)).addr), dial(t, list[2].Addr())
	for _, line := range []string{"BGSAVE now", "BGSAVE schedule schedule", "LASTSAVE now"} {
		expect(t, line, w.do(strings.Fields(line)...), reference.do(strings.Fields(line)...))
	}
	for i, line := range []string{"BGSAVE", "bgsave Schedule"} {
		expect(t, line, w.do(strings.Fields(line)...), reference.do(strings.Fields(line)...))
		awaitSnapshots(t, int64(i+1), list...)
	}
	for _, s := range list[1:] {
		execute(t, s, "SET", "k", "v")
		execute(t, s, "CONFIG", "SET", "rdb-key-save-delay", 60_000_000)
		execute(t, s, "BGREWRITEAOF")
		t.Cleanup(func() { _, _ = s.Do("SHUTDOWN", "NOSAVE") }) // unlike a signal, this also ends the child
	}
	expect(t, "a server rewrites", w.do("BGSAVE", "SCHEDULE"), reference.do("BGSAVE", "SCHEDULE"))
	awaitSnapshots(t, 3, list[0])
	expectBeginning(t, "without SCHEDULE", w.do("BGSAVE"), strings.TrimSpace(reference.do("BGSAVE"))+` (node "b"`)
}

func TestLASTSAVEAdvancesWhenAllServersHaveSaved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	w := dial(t, start(t, servers(list...)).addr)
	last := func(s *redistest.Server) int64 { return execute(t, s, "LASTSAVE").(int64) }
	before := last(list[1])
	for _, s := range []*redistest.Server{list[0], list[2]} {
		eventually(t, "the clock advances", func() bool { execute(t, s, "SAVE"); return last(s) > before })
	}
	expect(t, "one has not saved", w.do("LASTSAVE"), fmt.Sprintf(":%d\r\n", before))

	var pipeline strings.Builder
	for i := range 100 {
		pipeline.WriteString(array("SET", fmt.Sprint("k", i), "v"))
	}
	w.send(pipeline.String() + array("BGSAVE") + array("PING"))
	expect(t, "in a pipeline", strings.Join(w.replies(102)[100:], ""), "+Background saving started\r\n+PONG\r\n")
	eventually(t, "all have saved", func() bool { return w.do("LASTSAVE") != fmt.Sprintf(":%d\r\n", before) })
	succeed(t, list[1].Restart())
	for _, s := range list {
		eventually(t, "the snapshot has the earlier writes", func() bool { return persistenceOf(t, s).Number("rdb_changes_since_last_save") == 0 })
	}
	if n := len(keysOnServers(t, list, 0)); n != 100 {
		t.Errorf("%d of 100 keys are left", n)
	}
}

func TestBGSAVENeedsAnAdminWithoutPrefix(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	w := dial(t, start(t, servers(list...), func(c *config.Config) {
		secret := config.NewSecret("secret")
		c.Users = []config.User{
			{Name: "writer", Password: secret, Access: "write"},
			{Name: "tenant", Password: secret, Access: "admin", KeyPrefix: "t:"},
			{Name: "ops", Password: secret, Access: "admin"},
		}
	}).addr)
	for _, user := range []string{"writer", "tenant"} {
		expect(t, "AUTH", w.do("AUTH", user, "secret"), "+OK\r\n")
		expectBeginning(t, user, w.do("BGSAVE"), "-NOPERM ")
		expectBeginning(t, user, w.do("LASTSAVE"), "-NOPERM ")
	}
	w.do("AUTH", "ops", "secret")
	w.do("MULTI")
	expectBeginning(t, "within MULTI", w.do("BGSAVE"), "-ERR command 'bgsave' is not supported")
	w.do("DISCARD")
	awaitSnapshots(t, 0, list...)
	expect(t, "ops", w.do("BGSAVE"), "+Background saving started\r\n")
}

func TestBGSAVEFailsWhileAServerIsOut(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		list := startRedis(t, 3)
		p := startSole(t, mode, nodesAt(list...))
		w := dial(t, p.Addr())
		expect(t, "all are up", w.do("BGSAVE"), "+Background saving started\r\n")
		awaitSnapshots(t, 1, list...)
		list[2].Kill()
		p.await("the server is out", func() bool { return p.http.poolState(t).Servers[2].State != "up" })
		for _, name := range []string{"BGSAVE", "LASTSAVE"} {
			if got := w.do(name); !strings.HasPrefix(got, "-CLUSTERDOWN ") || !strings.Contains(got, `"c"`) {
				t.Errorf("%s: %q", name, got)
			}
		}
	})
}

func TestBGSAVEReachesAllPrimariesOfACluster(t *testing.T) {
	t.Parallel()
	c := startNodes(t, 3, 0)
	w := dial(t, start(t, servers(c.nodes[0]), inCluster).addr)
	expect(t, "BGSAVE", w.do("BGSAVE"), "+Background saving started\r\n")
	awaitSnapshots(t, 1, c.nodes...)
	expectBeginning(t, "LASTSAVE", w.do("LASTSAVE"), ":")
}
