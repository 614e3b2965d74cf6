package integration

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const placementDiffers = "ringmain_pool_placement_differs{pool=main}"

// labelledConns returns the id and the label of each connection to a server that has one.
func labelledConns(t *testing.T, s *redistest.Server) map[string]string {
	t.Helper()
	labels := map[string]string{}
	pattern := regexp.MustCompile(`(?m)^id=(\d+) .* name=ringmain-[0-9a-f]+\.(\w{8}-\w{8})[- ]`)
	for _, match := range pattern.FindAllStringSubmatch(execute(t, s, "CLIENT", "LIST").(string), -1) {
		labels[match[1]] = match[2]
	}
	return labels
}

// deployPlain starts a proxy whose pool is not managed and may contradict others, and waits until the first of the servers shows one more label.
func deployPlain(t *testing.T, first *redistest.Server, nodes []string, settings ...string) *deployed {
	t.Helper()
	before := len(labelledConns(t, first))
	d := deployWith(t, currentProgram(t), acceptingOtherLists(soleProxy), nodes, settings...)
	d.await("the proxy shows its label", func() bool { return len(labelledConns(t, first)) > before })
	return d
}

func TestProxyThatPlacesKeysDifferentlyIsAFindingUntilAReloadCorrectsIt(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	nodes := nodesAt(s...)
	deployPlain(t, s[0], nodes)
	// Each proxy searches at its start, so these have seen those before them, and get more time than the last one needs.
	reordered := deployPlain(t, s[0], []string{nodes[2], nodes[0], strings.Replace(nodes[1], "127.0.0.1", "localhost", 1)})
	apart := deployPlain(t, s[0], nodes[:2], "database: 1")
	odd := deployPlain(t, s[0], nodes[:2])

	f := odd.advises("dissenters", `"Proxies place keys differently"`)
	if f.Level != "warning" || !strings.HasPrefix(f.Text, "The proxy at 127.0.0.1:") || !strings.Contains(f.Text, "node "+f.Nodes[0]) {
		t.Errorf("the finding is %+v", f)
	}
	odd.await("the metric and the log tell", func() bool {
		return odd.http.series(t)[placementDiffers] == 1 && strings.Contains(odd.Log(), "another proxy places keys differently")
	})
	dissenters := odd.http.poolState(t).Dissenters
	if len(dissenters) != 2 {
		t.Errorf("the dissenters are %+v, want the two in database 0", dissenters)
	}
	if list := apart.http.poolState(t).Dissenters; len(list) > 0 {
		t.Errorf("the proxy with another database has the dissenters %+v", list)
	}
	for _, d := range reordered.http.poolState(t).Dissenters { // on a slow machine, it has seen the last proxy by now
		if slices.ContainsFunc(dissenters, func(o api.Dissenter) bool { return o.Name == d.Name }) {
			t.Errorf("the proxy with another order takes the first one for a dissenter: %+v", d)
		}
	}

	before := labelledConns(t, s[0])
	odd.edit(nodes)
	odd.prints("reloaded", "reload", "--force")
	odd.awaitEndOf("dissenters")
	if n := odd.http.series(t)[placementDiffers]; n != 0 {
		t.Errorf("the metric is still %v", n)
	}
	odd.await("the open connections show one label for each database", func() bool {
		var labels []string
		after := labelledConns(t, s[0])
		for id := range before {
			labels = append(labels, after[id])
		}
		slices.Sort(labels)
		return labels[0] != "" && len(slices.Compact(labels)) == 2
	})
}

func TestProxyWithAnotherServerUnderTheSameNameIsAFindingButARestartIsNone(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	nodes := nodesAt(s[0], s[1])
	deployPlain(t, s[0], nodes)
	second := deployPlain(t, s[0], nodes)
	pattern := regexp.MustCompile(`name=ringmain-[0-9a-f]+\.\w{8}-\w{8}-(\w{8}) `)
	awaitServersOtherThan := func(earlier string) (shown string) {
		second.await("the second proxy shows its servers", func() bool {
			if match := pattern.FindStringSubmatch(execute(t, s[0], "CLIENT", "LIST").(string)); match != nil {
				shown = match[1]
			}
			return shown != "" && shown != "00000000" && shown != earlier
		})
		return shown
	}
	before := awaitServersOtherThan("")
	succeed(t, s[1].Restart())
	awaitServersOtherThan(before)

	odd := deployPlain(t, s[0], nodesAt(s[0], s[2]))
	odd.advises("dissenters", `"Proxies place keys differently"`)
	late := deployPlain(t, s[0], nodes)
	late.advises("dissenters", `"Proxies place keys differently"`)
	if list := late.http.poolState(t).Dissenters; len(list) != 1 {
		t.Errorf("the dissenters are %+v, want only the proxy with another server", list)
	}
}

func TestProxyThatProbesSeldomDoesNotVouchForItsServers(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)
	deployPlain(t, s[0], nodesAt(s...), "timeouts: {request: 10s, connect: 10s}", "health: {interval: 2s, timeout: 2s}")
	seldom := deployPlain(t, s[0], nodesAt(s...), "timeouts: {request: 10s, connect: 10s}", "health: {interval: 2s, timeout: 2s}")
	pattern := regexp.MustCompile(`name=ringmain-[0-9a-f]+\.\w{8}-\w{8}-(\w{8}) `)
	var shown []string
	seldom.await("the second proxy has met the first", func() bool {
		shown = pattern.FindStringSubmatch(execute(t, s[0], "CLIENT", "LIST").(string))
		return shown != nil
	})
	expect(t, "its servers", shown[1], "00000000")
}

func TestProxyWithOtherRoutesIsAFindingUntilAReloadCorrectsIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	route := func(d *deployed, prefix string) {
		d.head = fmt.Sprintf("routes: [{prefix: '%s', pool: locks}, {pool: main}]\n%s", prefix, d.head[strings.Index(d.head, "listeners:"):])
		d.head = d.head[:strings.Index(d.head, "pools:")] + fmt.Sprintf("pools:\n  locks: {nodes: ['%s']}\n  main:\n", s[1].Addr())
		d.edit(nodesAt(s[0]))
		d.prints("reloaded", "reload", "--force")
	}
	first, second := deployPlain(t, s[0], nodesAt(s[0])), deployPlain(t, s[0], nodesAt(s[0]))
	route(second, "locks:")
	route(first, "lock:")
	first.advises("dissenters", "routes")
	route(second, "lock:")
	first.awaitEndOf("dissenters")
}

func TestIdleProxyIsSeenByAnEarlierOneUntilItEnds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	first := deployPlain(t, s[0], nodesAt(s...))
	idle := deployPlain(t, s[0], nodesAt(s...), "preconnect: false", "hash_tag: '[]'")
	first.advises("dissenters", "the same hash settings")
	idle.Kill()
	first.awaitEndOf("dissenters")
}

func TestSidecarsWithOtherHostNamesWarn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	startURLProxy(t, currentProgram(t), s[0].Addr(), s[1].Addr())
	eventually(t, "the sidecar shows its label", func() bool { return len(labelledConns(t, s[0])) > 0 })
	byName := func(s *redistest.Server) string { return strings.Replace(s.Addr(), "127.0.0.1", "localhost", 1) }
	last := startAcceptingURLProxy(t, currentProgram(t), byName(s[0]), byName(s[1]))
	last.awaitStatus("a lock can have two holders")
	if list := last.http.poolState(t).Dissenters; len(list) != 1 {
		t.Errorf("the dissenters are %+v, want one", list)
	}
}
