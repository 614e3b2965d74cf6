package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestPrimariesLeaveAMachineAndAreSpreadAgain(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	inBothTopologies(t, func(t *testing.T, start starter) {
		hosts := []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}
		servers := map[string][]*redistest.Server{} // by host
		serverOn := func(host string) string {
			s := redistest.Start(t, append([]string{"bind", "127.0.0.1 " + host}, noSyncDelay...)...)
			servers[host] = append(servers[host], s)
			return fmt.Sprint(host, ":", s.Port())
		}
		var nodes []string
		for i, host := range hosts {
			nodes = append(nodes, fmt.Sprint(nodeName(i), " ", serverOn(host), " 1 ", serverOn(hosts[(i+1)%3])))
		}
		p := start(t, durablePool, nodes)
		p.awaitCopies(3)
		expectPrimaries := func(d *deployed, want ...string) {
			t.Helper()
			var got []string
			for _, s := range d.http.poolState(t).Servers {
				host, _, _ := strings.Cut(s.Address, ":")
				got = append(got, host)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("the primaries are on %v, want %v", got, want)
			}
		}
		one, other := p.proxies[0], p.proxies[min(1, len(p.proxies)-1)] // in a fleet, at least one is not the coordinator
		finish := incrementThrough(t, p.addresses())

		one.prints("as before: 1 on 127.0.0.2, 1 on 127.0.0.3, 1 on 127.0.0.4", "failover", "--balance")
		one.refuses("the hosts are 127.0.0.2, 127.0.0.3, 127.0.0.4", "failover", "--from", "127.0.0.5")
		one.prints("main/a: the primary is 127.0.0.3:", "failover", "--from", hosts[0])
		other.prints("nodes main/a, main/c will have only one copy", "failover", "main", "--from", hosts[0])
		expectPrimaries(other, hosts[1], hosts[1], hosts[2])

		for _, s := range servers[hosts[0]] {
			s.Kill()
		}
		other.await("the replicas on the machine are out", func() bool {
			return strings.Count(other.prints("", "servers", "main"), " in_sync ") == 1
		})
		other.refuses("main/a: still needs 127.0.0.3: replica 127.0.0.2:", "failover", "--from", hosts[1], "--wait", "1s")
		other.prints("has no primary of main/b", "failover", "b", "--from", hosts[1], "--wait", "0")
		expectPrimaries(other, hosts[1], hosts[2], hosts[2])
		other.refuses("may not be even yet", "failover", "--balance", "--wait", "0")

		for _, s := range servers[hosts[0]] {
			succeed(t, s.Restart())
		}
		other.prints("primaries: 1 on 127.0.0.2, 1 on 127.0.0.3, 1 on 127.0.0.4", "failover", "--balance")
		expectPrimaries(other, hosts[1], hosts[2], hosts[0]) // one switch, where the order of the file needs two
		finish()
	})
}

func TestNodeOnOneMachineServesWithANotice(t *testing.T) {
	a, beside, b, elsewhere := startNamed(t), startNamed(t), startNamed(t), startNamed(t)
	r := startWithNames(t, []string{a.address, fmt.Sprint(a.host, ":", beside.Port())}, []string{b.address, elsewhere.address})
	var status struct{ Findings []verdictFinding }
	_, body := r.get(t, "/api/status")
	succeed(t, json.Unmarshal([]byte(body), &status))
	if !slices.ContainsFunc(status.Findings, func(f verdictFinding) bool {
		return f.Kind == "one_machine" && f.Level == "notice" && slices.Equal(f.Nodes, []string{"a"}) && strings.Contains(f.Action, a.host)
	}) {
		t.Errorf("the findings are %+v", status.Findings)
	}
	eventually(t, "the proxy is ready", func() bool { code, _ := r.get(t, "/readyz"); return code == http.StatusOK })
}
