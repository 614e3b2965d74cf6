package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// rebuildReplica uses the command on a site with all its keys. flags selects the proxy.
func (s *runbookSite) rebuildReplica(flags string) {
	s.t.Helper()
	const healthy = allIsWell + ": all 2 nodes are up, with 4 servers.\n…"
	s.run("ringmain status"+flags, healthy)
	s.run("ringmain rebuild b redis-b1:6379 --yes"+flags, "ringmain rebuild: … is the primary …")
	s.run("ringmain rebuild b redis-b2:6379"+flags, "… would lose its 509 keys…\n…\n… only one copy instead of 2.\nNothing has changed yet…")
	s.run("ringmain rebuild main b redis-b2:6379 --yes"+flags, "Replica redis-b2:6379 is getting a copy of redis-b1:6379…\n…")
	s.run("redis-cli -h redis-b2 INFO replication", "…\nmaster_link_status:up\n…")
	s.awaitInSync(flags)
	s.run("ringmain status"+flags, healthy)
	s.run("redis-cli -p 6380 DBSIZE", "(integer) 1000")
}

// awaitInSync waits until the replica of node b is in sync. It asks servers, because the status can be from before a rebuild.
func (s *runbookSite) awaitInSync(flags string) {
	s.t.Helper()
	s.run("until ringmain servers"+flags+" | grep -c 'redis-b2:6379 .* in_sync' >/dev/null; do :; done", "")
}

func TestSoleProxyRebuildsAReplica(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	introduction, _ := runbooks(t)
	s := startRunbookSite(t, introduction, incident{})
	s.rebuildReplica("")
	s.run("redis-cli -h redis-b1 INFO stats", "…\nsync_full:2\n…")
}

func TestEachMemberRebuildsAReplica(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	tier.Needs(t, tier.Quiet, tier.Race)
	t.Parallel()
	introduction, _ := runbooks(t)
	s := startRunbookSite(t, introduction, incident{members: 3})
	for _, member := range []string{"proxy-1", "proxy-2"} { // at least one does not coordinate
		s.rebuildReplica(" --config " + member + "/config.yaml")
	}

	succeed(t, os.Mkdir(filepath.Join(s.dir, "follower"), 0o700))
	s.writeFile("follower", "follower:6380", strings.Replace(s.file, "sole_proxy: true", "store: follow", 1))
	s.start("follower:6380", "ringmain --config follower/config.yaml")
	const flags = " --config follower/config.yaml"
	s.run("ringmain status"+flags, allIsWell+": …\n…")
	s.run("ringmain rebuild b redis-b2:6379 --yes"+flags, "ringmain rebuild: this proxy only follows …")
}
