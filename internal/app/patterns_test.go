package app

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/peers"
	"ringmain/internal/quorums"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// cacheAndCounters starts a cache and a quorum for n:*, and returns the servers of the cache, and both parts of a file.
func cacheAndCounters(t *testing.T) (servers []*redistest.Server, cache, counters string) {
	return cacheAndQuorum(t, "counters: [{keys: 'n:*', quorum: safe, deadline: 10s}]\n")
}

// cacheAndQuorum returns two parts of a file. The second has an initialised quorum and the given patterns.
func cacheAndQuorum(t *testing.T, patterns string) (servers []*redistest.Server, cache, quorum string) {
	tier.Long(t)
	t.Parallel()
	servers, nodes := startServers(t, 3)
	cache = "pools: {main: {on_node_down: reroute, health: {fall: 20, timeout: 10s}, nodes: " + nodes + "}}\n"
	_, nodes = startServers(t, 3, "appendonly", "yes", "appendfsync", "always")
	quorum = "quorums: {safe: {node_timeout: 400ms, nodes: " + nodes + "}}\n" + patterns
	initialise(t, singleMember(t)+cache+quorum, "safe")
	return servers, cache, quorum
}

func initialise(t *testing.T, file, quorum string) {
	if _, err := quorums.Initialise(t.Context(), configWith(t, file), quorum, quorums.InitOptions{AtOnce: true}); err != nil {
		t.Fatal(err)
	}
}

// reply returns the reply to a command in brackets, or its error.
func (r *runningApp) reply(args ...any) string {
	conn, err := redistest.Dial(r.address, runningTimeout)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	reply, err := conn.Do(args...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("[%v]", reply)
}

func TestCounterThatAReloadAddsNeverHasTwoValues(t *testing.T) {
	_, cache, counters := cacheAndCounters(t)
	file := singleMember(t) + cache
	member, follower := runApp(t, file), runApp(t, "topology: {store: follow}\n"+cache)
	follower.await("[OK]", func() string { return follower.reply("SET", "n:a", 100) })
	member.next = configWith(t, file+counters)
	reloaded := make(chan struct{})
	defer func() { <-reloaded }()
	go func() {
		defer close(reloaded)
		if _, err := member.reload(t.Context(), true); err != nil {
			t.Error(err)
		}
		if got := member.reply("INCR", "n:b"); strings.Contains(got, "LOCKSET") {
			t.Errorf("the reload ends too early: %s", got)
		}
	}()
	member.await(awaitsAdoption, func() string { return member.reply("GET", "n:a") })
	if got := follower.reply("INCR", "n:a"); strings.HasPrefix(got, "[") {
		t.Errorf("the counter has the second value %s", got)
	}
	member.adopt(false)
	member.expect("INCR", "n:a", "[101]")
}

func TestNewCounterWaitsForTheFleetHoweverLongThatTakes(t *testing.T) {
	_, cache, counters := cacheAndCounters(t)
	store, nodes := startServers(t, 3, "appendonly", "yes", "appendfsync", "always")
	const topology = "topology: {store: quorum, quorum: store}\n"
	withStore := "quorums: {store: {node_timeout: 400ms, nodes: " + nodes + "}"
	before, after := topology+cache+withStore+"}\n", topology+cache+strings.Replace(counters, "quorums: {", withStore+", ", 1)
	initialise(t, before, "store")
	member, follower := runApp(t, before), runApp(t, "topology: {store: follow}\n"+cache)
	follower.await("[OK]", func() string { return follower.reply("SET", "n:a", 100) })
	member.stop()
	for _, server := range store {
		server.Kill()
	}
	member = runApp(t, after) // returns when its start has given up waiting
	member.await("[OK]", func() string { return member.reply("SET", "ordinary", 1) })
	if got := member.reply("INCR", "n:a"); !strings.Contains(got, "LOCKSET") {
		t.Fatalf("the member counts before the follower knows the pattern: %s", got)
	}
	member.await("refuses these keys until", member.status)
	for _, server := range store {
		if err := server.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	member.await("[1]", func() string { return member.reply("INCR", "n:b") })
	if got := follower.reply("INCR", "n:b"); strings.HasPrefix(got, "[") {
		t.Errorf("the counter has the second value %s", got)
	}
}

func TestMemberThatCannotUseItsPoolRefusesANewCounter(t *testing.T) {
	_, cache, counters := cacheAndCounters(t)
	store := "topology: {store: etcd, etcd: {endpoints: ['" + redistest.StartEtcd(t).Addr() + "']}}\n"
	first := runApp(t, store+cache)
	first.await("[OK]", func() string { return first.reply("SET", "n:a", 100) })
	second := runApp(t, store+strings.Replace(cache, "on_node_down:", "auth: {username: nobody, password: wrong}, on_node_down:", 1)+counters)
	second.await("refuses these keys until", second.status)
	if got := second.reply("INCR", "n:a"); !strings.Contains(got, "LOCKSET") {
		t.Errorf("the counter has the second value %s", got)
	}
}

func TestStatusKnowsThatAFullQuorumFailsCounters(t *testing.T) {
	t.Parallel()
	servers, nodes := startServers(t, 3, "appendonly", "yes", "appendfsync", "always")
	file := "pools: {main: {embedded: 1}}\nquorums: {safe: {node_timeout: 400ms, nodes: " + nodes + "}}\ncounters: [{keys: 'n:*', quorum: safe}]\n"
	initialise(t, file, "safe")
	proxy := runApp(t, file)
	limit := func(bytes int) {
		for _, server := range servers[:2] {
			if _, err := server.Do("CONFIG", "SET", "maxmemory", bytes); err != nil {
				t.Fatal(err)
			}
		}
	}
	statusAfterINCR := func() string { return proxy.reply("INCR", "n:a") + proxy.status() }
	proxy.await(allIsWell, statusAfterINCR)
	limit(1)
	proxy.await("its locks and counters fail", proxy.status) // before a client has tried
	limit(0)
	proxy.await(allIsWell, statusAfterINCR)
}

func TestFollowerWithoutAMemberWarnsOfAnOutsider(t *testing.T) {
	servers, cache, counters := cacheAndCounters(t)
	member := runApp(t, singleMember(t)+cache+counters)
	follower := runApp(t, "topology: {store: follow}\n"+cache+counters)
	follower.await(allIsWell, follower.status)
	member.stop()
	outsider, err := redistest.Dial(servers[0].Addr(), runningTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer outsider.Close()
	for _, step := range [][2]string{{peers.Name("abc"), "may ignore the locks"}, {peers.PlansName, allIsWell}} {
		if _, err := outsider.Do("CLIENT", "SETNAME", step[0]); err != nil {
			t.Fatal(err)
		}
		follower.await(step[1], follower.status)
	}
}
