package integration

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// newClusterTestbed returns a testbed in which Ringmain uses a Redis Cluster of three primaries.
func newClusterTestbed(t *testing.T) *testbed {
	t.Helper()
	c := startNodes(t, 3, 0)
	c.linked(t)
	a := &testbed{nodes: c.nodes, reference: redistest.Start(t), known: map[string]bool{}, results: newResults(), cluster: true}
	return a.begin(t, inCluster)
}

func TestEveryCommandRepliesAsRedisDoesInACluster(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	a := newClusterTestbed(t)
	a.compareAll(t)
	a.expectTolerated(t)
}

func TestSubscribersOfAClusterGetWhatRedisSends(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newClusterTestbed(t)
	playPubsubScenes(t, a)
	a.compareSubscriptions(t, 3)
}

// differsInCluster reports whether a request is left out, because a node of a Redis Cluster replies differently from a
// single server. A node has only one database, and it finds all keys of a request before it checks the other arguments. SORT
// cannot store the result of GET. A plain SORT is left out because of an error in Redis 7.0: it fails on some numbers if an
// earlier command on the same server has caused an overflow.
func differsInCluster(args []string) bool {
	option := func(name string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, name) })
	}
	switch nameOf(args) {
	case "move":
		return true
	case "copy":
		return option("db")
	case "sort":
		return option("store") || !option("by") && !option("get")
	case "georadius":
		return option("storedist")
	}
	return false
}
