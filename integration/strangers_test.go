package integration

import (
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestCacheLeavesStrangersAloneUntilAnOperatorDecides(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	ours, others := startRedis(t, 3), startRedis(t, 2)
	application, voter := dial(t, others[0].Addr()), dial(t, others[1].Addr())
	expect(t, "SELECT", application.do("SELECT", "3"), "+OK\r\n")
	expect(t, "SET", application.do("SET", "session", "theirs"), "+OK\r\n")
	expect(t, "SET", voter.do("SET", voting.IdentityKey, "theirs"), "+OK\r\n")
	relay := redistest.StartRelay(t, ours[2].Addr())
	nodes := append(nodesAt(ours[:2]...), nodeAt("c", relay, 1))
	p := startSole(t, cachePool, nodes)
	meet := func(s *redistest.Server, code state.Code) {
		t.Helper()
		relay.Down()
		relay.SetTarget(s.Addr())
		succeed(t, relay.Up())
		isRerouted := func(s api.ServerState) bool { return s.State == "rerouted" && s.Condition.Code == code }
		p.awaitNode("c", "is rerouted", isRerouted)
		p.restartWith(nodes...)
		p.awaitNode("c", "is rerouted after a restart", isRerouted)
		eventually(t, "all keys are served", func() bool { return refusals(t, p.Addr()) == 0 })
	}

	meet(others[1], state.QuorumServer)
	p.refuses("server of a quorum", "adopt", "main", "--empty")
	expect(t, "the voter's identity", voter.do("GET", voting.IdentityKey), bulk("theirs"))
	expect(t, "the voter's keys", voter.do("DBSIZE"), ":1\r\n")

	meet(others[0], state.Stranger)
	expect(t, "the application's key", application.do("GET", "session"), bulk("theirs"))
	if output, err := p.run("adopt", "main", "--empty"); err != nil {
		t.Fatalf("adopt --empty: %v: %s", err, output)
	}
	p.awaitNode("c", "is in use", func(s api.ServerState) bool { return s.State == "up" })
	expect(t, "the application's keys", application.do("DBSIZE"), ":0\r\n")
}
