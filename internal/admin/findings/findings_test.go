package findings

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// readingAt returns a reading of the healthy pool main with the servers a, b and c, after the edits.
func readingAt(seconds int, edits ...func(*Reading)) *Reading {
	r := &Reading{At: noon.Add(time.Duration(seconds) * time.Second), Pools: []api.PoolState{{Name: "main"}}, Servers: map[api.Server]ServerReading{}}
	for _, name := range []string{"a", "b", "c"} {
		r.Pools[0].Servers = append(r.Pools[0].Servers, api.ServerState{Node: name, Address: name + ":6379", State: "up"})
	}
	for _, edit := range edits {
		edit(r)
	}
	r.AddStates()
	return r
}

// conditionOf lets the tests state a server's condition by its reason, or by the part before a colon.
func conditionOf(reason string) state.Condition {
	for _, code := range state.Codes() {
		c := state.Condition{Code: code}
		if clause := advice.Clause(advice.Subject{}, c); reason != "" && (clause == reason || strings.HasPrefix(clause, reason+": ")) {
			return c
		}
	}
	return state.Condition{}.Decoded(reason)
}

func inState(server int, state, reason string) func(*Reading) {
	return func(r *Reading) {
		s := &r.Pools[0].Servers[server]
		s.State, s.Reason, s.Since = state, reason, r.At.Add(-time.Second)
		s.Condition = conditionOf(reason)
	}
}

func unusable(server int, reason string) func(*Reading) {
	return func(r *Reading) {
		r.Pools[0].Servers[server].Unusable = &api.Unusable{Reason: reason, Condition: conditionOf(reason), Since: r.At}
	}
}

func reporting(node string, s ServerReading) func(*Reading) {
	return func(r *Reading) {
		s.ReportedAt = r.At
		r.Servers[api.Server{Pool: "main", Node: node}] = s
	}
}

func filled(percent, evictions int64) ServerReading {
	return ServerReading{Usage: api.Usage{Memory: &percent, MemoryLimit: new(int64(100)), Evictions: &evictions}}
}

func withPolicy(policy string, notCounted int64, s ServerReading) func(*Reading) {
	s.Policy, s.NotCounted = policy, notCounted
	return reporting("a", s)
}

func asCache(r *Reading) { r.Pools[0].Setup, r.Pools[0].Managed = api.SetupCache, true }

func asDurable(r *Reading) { r.Pools[0].Setup, r.Pools[0].Managed = api.SetupDurable, true }

func withoutPermit(r *Reading) { r.Pools[0].View = &api.View{} }

func withQuorum(states ...string) func(*Reading) {
	return func(r *Reading) {
		q := Quorum{Name: "safe", Majority: len(states)/2 + 1}
		for i, state := range states {
			q.Servers = append(q.Servers, QuorumServer{Node: string(rune('x' + i)), State: state, Reason: "is out"})
			if state == "votes" {
				q.Voting++
			}
		}
		r.Quorums = append(r.Quorums, q)
	}
}

func withMove(s move.Status) func(*Reading) { return func(r *Reading) { r.Pools[0].Move = &s } }

func TestTopLineSaysWhatIsWrongAndWhatToDo(t *testing.T) {
	type edits = []func(*Reading)
	failing := func(errors uint64) func(*Reading) { return func(r *Reading) { r.Commands, r.Errors = 1000, errors } }
	inFleet := func(f api.FleetState) func(*Reading) { return func(r *Reading) { r.Pools[0].Fleet = &f } }
	for name, c := range map[string]struct {
		edits       edits
		level       Level
		kinds, says string
	}{
		"healthy":           {nil, LevelOK, "ok", "all 3 nodes are up."},
		"full cache":        {edits{reporting("a", filled(101, 5))}, LevelOK, "ok", AllIsWell},
		"routine errors":    {edits{failing(49)}, LevelOK, "ok", AllIsWell},
		"many errors":       {edits{failing(100)}, LevelWarning, "errors", "10 % of the commands"},
		"mostly errors":     {edits{failing(900)}, LevelCritical, "errors", "90 % of the commands"},
		"dead":              {edits{inState(1, "down", "refuses connections"), failing(300)}, LevelCritical, "down", "Node b of pool main is down: commands on its keys fail. Node b (b:6379) refuses connections. Bring it back"},
		"waited for":        {edits{inState(1, "down", ""), func(r *Reading) { r.Pools[0].OnNodeDown = "wait" }}, LevelCritical, "down", "commands on its keys wait for it"},
		"two dead":          {edits{inState(0, "down", ""), inState(2, "down", "")}, LevelCritical, "down", "Nodes a and c of pool main are down: commands on their keys"},
		"starting":          {edits{inState(0, "down", "is not in use yet")}, LevelNotice, "starting", "not in use yet"},
		"never started":     {edits{inState(0, "down", "is not in use yet"), func(r *Reading) { r.At = r.At.Add(startGrace) }}, LevelCritical, "down", "not in use yet"},
		"dead replica":      {edits{inState(1, "down", ""), func(r *Reading) { r.Pools[0].Servers[1].Replica = true }}, LevelWarning, "replica_down", "reads go to other servers"},
		"rerouted":          {edits{inState(1, "rerouted", "does not answer")}, LevelWarning, "rerouted", "stand in for it"},
		"planned stop":      {edits{inState(1, "rerouted", "is about to stop")}, LevelNotice, "planned_stop", "out for a planned stop"},
		"drained":           {edits{inState(1, "rerouted", "is drained")}, LevelNotice, "drained", "ringmain undrain main/b"},
		"OOM":               {edits{reporting("a", ServerReading{OOM: 1})}, LevelCritical, "full", "Node a of pool main is full: writes fail with OOM. Raise `maxmemory`"},
		"full and idle":     {edits{reporting("a", filled(100, 0)), reporting("b", filled(120, 0)), reporting("c", filled(100, 0))}, LevelCritical, "full", "All 3 nodes of pool main are full"},
		"nearly full":       {edits{reporting("a", filled(90, 0)), reporting("b", filled(89, 0))}, LevelWarning, "nearly_full", "Node a of"},
		"move":              {edits{withMove(move.Status{Change: "add d", Phase: move.Copying, Examined: 1, Total: 2})}, LevelNotice, "move", "moving: 35 % done. Change: add d."},
		"failed move":       {edits{withMove(move.Status{Phase: move.Failed, Since: noon, Note: "no room"})}, LevelWarning, "move_failed", "No room."},
		"old failed move":   {edits{withMove(move.Status{Phase: move.Failed, Since: noon.Add(-2 * time.Hour)})}, LevelOK, "ok", AllIsWell},
		"degraded quorum":   {edits{withQuorum("votes", "down", "votes")}, LevelWarning, "quorum_degraded", "Server y is out. Bring it back"},
		"quarantine":        {edits{withQuorum("votes", "quarantine", "quarantine")}, LevelWarning, "quorum_quarantine", "ends by itself"},
		"lost quorum":       {edits{withQuorum("down", "votes", "barred")}, LevelCritical, "quorum_lost", "at least 1 of the 2"},
		"lost store":        {edits{inFleet(api.FleetState{Expected: 3})}, LevelWarning, "store_silent", "At least 2 of its 3"},
		"missing member":    {edits{inFleet(api.FleetState{StoreAnswers: true, Expected: 3, Members: []api.Member{{State: api.MemberLive}, {State: api.MemberLive}, {State: api.MemberGone}}})}, LevelWarning, "members", "2 of 3"},
		"scaled down":       {edits{inFleet(api.FleetState{StoreAnswers: true, Members: []api.Member{{State: api.MemberLive}, {State: api.MemberGone}}})}, LevelOK, "ok", AllIsWell},
		"no permit":         {edits{func(r *Reading) { r.Pools[0].View = &api.View{} }}, LevelCritical, "not_served", "does not serve pool main"},
		"unusable here":     {edits{withPermit, unusable(1, "refuses connections")}, LevelCritical, "down", "Node b of pool main is down: commands on its keys fail. Node b (b:6379) refuses connections. The fleet still"},
		"all unusable":      {edits{unusable(0, advice.Clause(advice.Subject{}, state.Condition{Code: state.NoPermit})), unusable(1, "is dead"), unusable(2, "is dead")}, LevelCritical, "down", "All 3 nodes of pool main are down: commands on their keys fail. Node b"},
		"lagging replica":   {edits{withPolicy("noeviction", 150, filled(190, 0))}, LevelOK, "ok", AllIsWell},
		"random eviction":   {edits{asCache, withPolicy("allkeys-random", 0, filled(50, 0))}, LevelWarning, "random_eviction", "allkeys-lru"},
		"evicted plan":      {edits{asCache, withoutPermit, withPolicy("allkeys-random", 0, filled(100, 7))}, LevelCritical, "random_eviction", "commands fail"},
		"durable may evict": {edits{asDurable, withPolicy("volatile-lru", 0, filled(50, 0))}, LevelNotice, "evicts", "noeviction"},
		"durable evicted":   {edits{asDurable, withPolicy("allkeys-lru", 0, filled(50, 7))}, LevelWarning, "evicts", "has lost some"},
		"random, no cache":  {edits{withPolicy("allkeys-random", 0, filled(100, 7))}, LevelOK, "ok", AllIsWell},
		"before evictions":  {edits{withPolicy("allkeys-lru", 0, filled(100, 0))}, LevelOK, "ok", AllIsWell},
		"nothing expires":   {edits{withPolicy("volatile-lru", 0, filled(95, 0))}, LevelWarning, "nearly_full", "allkeys-lru"},
		"evicts no more":    {edits{withPolicy("noeviction", 10, filled(110, 5))}, LevelCritical, "full", "OOM"},
		"retried move":      {edits{withMove(move.Status{Phase: move.Failed, Since: noon}), func(r *Reading) { r.Pools[0].Retries, r.Pools[0].Outlook = true, "node d is down" }}, LevelNotice, "move_waits", "is waiting. Node d is down."},
		"unnamed":           {edits{inState(1, "down", "is dead"), func(r *Reading) { r.Pools[0].Servers[1].Node = "b:6379" }}, LevelCritical, "down", "Node b:6379 is dead."},
		"worst comes first": {edits{inState(0, "rerouted", "is drained"), inState(1, "rerouted", ""), withQuorum("down")}, LevelCritical, "quorum_lost rerouted drained", "is lost"},
	} {
		list := Diagnose(readingAt(0), readingAt(10, c.edits...))
		var kinds []string
		for _, f := range list {
			kinds = append(kinds, string(f.Kind))
		}
		if f := list[0]; f.Level != c.level || strings.Join(kinds, " ") != c.kinds || !strings.Contains(f.Text+" "+f.Action, c.says) {
			t.Errorf("%s: %+v", name, list)
		}
	}
}

func TestAdviceDependsOnThePool(t *testing.T) {
	type edits = []func(*Reading)
	pool := func(edit func(*api.PoolState)) func(*Reading) { return func(r *Reading) { edit(&r.Pools[0]) } }
	cache := pool(func(p *api.PoolState) { p.Setup, p.Managed = api.SetupCache, true })
	durable := pool(func(p *api.PoolState) { p.Setup, p.Managed = api.SetupDurable, true })
	follower := pool(func(p *api.PoolState) { p.View = &api.View{PermitSeconds: 1} })
	member := func(f api.FleetState) func(*Reading) {
		return pool(func(p *api.PoolState) { p.View, p.Fleet = &api.View{PermitSeconds: 1}, &f })
	}
	leader := member(api.FleetState{StoreAnswers: true, Members: []api.Member{{State: api.MemberLive, Coordinator: true}}})
	replicated := func(r api.Replication) func(*Reading) {
		return pool(func(p *api.PoolState) { p.Servers[1].Replication = &r })
	}
	foundBy := func(discovery string) func(*Reading) { return pool(func(p *api.PoolState) { p.Discovery = discovery }) }
	twoReplicas := []api.Replica{{Address: "x:1", State: api.ReplicaOut}, {Address: "y:1", State: api.ReplicaInSync}}
	dead := func(server int) func(*Reading) { return inState(server, "down", "is dead") }
	rerouted := inState(1, "rerouted", "is dead")
	for name, c := range map[string]struct {
		edits      edits
		kind, says string
	}{
		"pass-through":     {edits{dead(1)}, "down", "have its owner do so"},
		"Sentinel":         {edits{durable, foundBy("sentinel"), dead(1)}, "down", "follows Sentinel"},
		"cluster":          {edits{foundBy("cluster"), dead(1)}, "down", "follows the cluster"},
		"DNS":              {edits{foundBy("dns"), dead(1)}, "down", "out of the DNS name"},
		"cache":            {edits{cache, rerouted}, "rerouted", "in the file for node b, and run `ringmain reload`."},
		"cache, too many":  {edits{cache, rerouted, dead(2)}, "down", "at the same address"},
		"cache in a fleet": {edits{cache, leader, rerouted}, "rerouted", "`ringmain servers main move b NEW_ADDRESS --yes`."},
		"durable":          {edits{durable, dead(1), dead(2)}, "down", "for nodes b and c, and run `ringmain reload --force`"},
		"all dead":         {edits{durable, dead(0), dead(1), dead(2)}, "down", "restart Ringmain"},
		"follower":         {edits{durable, follower, dead(1)}, "down", "--yes --force` on a member"},
		"no majority":      {edits{durable, leader, dead(1), dead(2)}, "down", "at the same address"},
		"no store":         {edits{durable, member(api.FleetState{}), dead(1)}, "down", "restore the store first"},
		"loading":          {edits{durable, inState(1, "down", "is loading its data")}, "down", "uses it when it has finished"},
		"password":         {edits{durable, inState(1, "down", "refuses the proxy's login (wrong user or password)")}, "down", "the pool's `auth`"},
		"failing over":     {edits{durable, dead(1), replicated(api.Replication{Heir: "y:1", Replicas: twoReplicas})}, "down", "y:1 is taking over"},
		"dead replica": {edits{durable, leader, replicated(api.Replication{Copies: 2, Replicas: twoReplicas})}, "replica_out",
			"`ringmain servers main replicas b y:1 NEW_ADDRESS --yes`"},
		"failed over": {edits{durable, replicated(api.Replication{Copies: 2, Replicas: twoReplicas[1:], FailedOverAt: noon})}, "failed_over",
			"Since 12:00:00 UTC, the primary of node b is b:6379."},
		"failed over long ago": {edits{replicated(api.Replication{Copies: 2, FailedOverAt: noon.Add(-failoverSpan)})}, "ok", ""},
		"raft":                 {edits{member(api.FleetState{Store: "raft", Expected: 3})}, "store_silent", "stop all members, empty the data folder"},
		"one member":           {edits{member(api.FleetState{Store: "raft", Expected: 1})}, "store_silent", "stop it, empty its data folder"},
		"etcd":                 {edits{member(api.FleetState{Store: "etcd"})}, "store_silent", "Check that etcd runs"},
		"no coordinator": {edits{member(api.FleetState{StoreAnswers: true, Members: []api.Member{{State: api.MemberLive}}})}, "no_coordinator",
			"takes over"},
		"full cache":   {edits{cache, reporting("a", ServerReading{OOM: 1})}, "full", "allkeys-lru"},
		"full durable": {edits{durable, reporting("a", ServerReading{OOM: 1})}, "full", "Evictions would delete"},
		"cannot save": {edits{reporting("a", ServerReading{Usage: api.Usage{Persistence: api.Persistence{SaveFailed: true}}})}, "unsaved",
			"a (a:6379)"},
	} {
		if f := Diagnose(readingAt(0), readingAt(10, c.edits...))[0]; string(f.Kind) != c.kind || !strings.Contains(f.Action, c.says) {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

func TestNewFleetAsksForAllItsMembersAndHasLostNothing(t *testing.T) {
	starting := func(r *Reading) {
		r.Pools[0].View, r.Pools[0].Fleet = &api.View{}, &api.FleetState{Store: "raft", Expected: 3}
	}
	var advice string
	for _, f := range Diagnose(readingAt(0), readingAt(10, starting)) {
		advice += f.Action
	}
	if !strings.Contains(advice, "all 3 members have started") || strings.Contains(advice, "empty the data folder") {
		t.Errorf("the advice is %q", advice)
	}
}

func TestEarlierErrorsAreNoFinding(t *testing.T) {
	old := func(r *Reading) {
		r.Commands, r.Errors = 1000, 1000
		reporting("a", ServerReading{OOM: 1000})(r)
	}
	if list := Diagnose(readingAt(0, old), readingAt(10, old)); list[0].Level != LevelOK {
		t.Errorf("%+v", list)
	}
}

// manyStalls is how many stalls make a proxy slow in these tests.
const manyStalls = 5

// stalling gives a reading stalls of this length that have ended a second apart.
func stalling(count int, length time.Duration) func(*Reading) {
	return func(r *Reading) {
		r.Stalls = StallReport{At: r.At, Slow: count >= manyStalls}
		for i := range count {
			until := r.At.Add(time.Duration(i+1-count) * time.Second)
			r.Stalls.Recent = append(r.Stalls.Recent, Stall{From: until.Add(-length), Until: until})
		}
	}
}
