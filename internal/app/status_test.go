package app

import (
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestFirstStatusVouchesForNoServerThatFails(t *testing.T) {
	list, nodes := startServers(t, 1)
	expect := func(settings, want string) {
		t.Helper()
		r := runApp(t, "pools: {main: {health: {interval: 1m, timeout: 10s}, "+settings+"nodes: "+nodes+"}}")
		defer r.stop()
		if got := r.status(); !strings.Contains(got, want) {
			t.Errorf("the first status lacks %q: %s", want, got)
		}
	}
	expect("", allIsWell)
	expect("auth: {username: nobody, password: wrong}, ", "wrong user or password")
	if err := list[0].Stop(); err != nil {
		t.Fatal(err)
	}
	expect("", "does not answer")
	list[0].Kill()
	expect("", "refuses connections")
}

func TestFollowerSaysThatRestartedServersNeedAMember(t *testing.T) {
	tier.Long(t)
	list, nodes := startServers(t, 3)
	cache, topology := "pools: {main: {on_node_down: reroute, health: {fall: 20, timeout: 10s}, nodes: "+nodes+"}}", singleMember(t)
	member := runApp(t, topology+cache)
	follower := runApp(t, "topology: {store: follow}\n"+cache)
	follower.await(allIsWell, follower.status)
	member.stop()
	for i, want := range []string{"so the coordinator must take it back", "too many have lost the plan"} {
		list[i].Kill()
		if err := list[i].Restart(); err != nil {
			t.Fatal(err)
		}
		follower.await(want, follower.status)
	}
	runApp(t, topology+cache)
	follower.await(allIsWell, follower.status)
}

func TestStatusTellsANewQuorumFromOneWithOtherSettings(t *testing.T) {
	file := func(quorum, ttl string) string {
		return "pools: {main: {embedded: 1}}\nquorums: {safe: {node_timeout: 400ms, " + quorum + "}}\n" +
			"locks: [{keys: 'lock:*', quorum: safe, max_ttl: " + ttl + "}]"
	}
	_, nodes := startServers(t, 3, "appendonly", "yes", "appendfsync", "always")
	r := runApp(t, file("nodes: "+nodes, "1m"))
	r.await("If the quorum is new, run `ringmain quorum init safe`", r.status)

	_, nodes = startServers(t, 3)
	r = runApp(t, file("nodes: "+nodes, "1m"))
	r.await("Correct the servers' redis.conf", r.status)
	r = runApp(t, file("persistence: none, nodes: "+nodes, "1m"))
	r.await("until a quarantine ends", r.status)
	r = runApp(t, file("persistence: none, nodes: "+nodes, "2m"))
	r.await("Give this proxy the same `quorums`", r.status)
}
