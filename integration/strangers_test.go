package integration

import (
	"fmt"
	"strings"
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

func TestCacheLeavesAStrangerAloneThatBeganEmpty(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3, "appendonly", "yes")
	nodes := nodesAt(list...)
	p := startSole(t, cachePool, nodes)
	restartWithOrders := func(n int) {
		t.Helper()
		for i := range n {
			mustDo(t, list[2], "SET", fmt.Sprint("order:", i), "paid")
		}
		succeed(t, list[2].Terminate(testTimeout))
		succeed(t, list[2].Restart())
	}
	isUp := func(s api.ServerState) bool { return s.State == "up" }
	orders := func() int { return len(mustDo(t, list[2], "KEYS", "order:*").([]any)) }

	restartWithOrders(5)
	eventually(t, "a few misplaced keys are deleted", func() bool { return orders() == 0 })
	p.awaitNode("c", "is in use", isUp)

	restartWithOrders(200)
	isStranger := func(s api.ServerState) bool { return s.State == "rerouted" && s.Condition.Code == state.Stranger }
	p.awaitNode("c", "is rerouted", isStranger)
	p.restartWith(nodes...)
	p.awaitNode("c", "is rerouted after a restart", isStranger)
	if n := orders(); n != 200 {
		t.Fatalf("%d orders are left", n)
	}
	if output, err := p.run("adopt", "main", "--empty"); err != nil {
		t.Fatalf("adopt --empty: %v: %s", err, output)
	}
	p.awaitNode("c", "is in use", isUp)
}

func TestCacheBeginsOnKeysOutsideItsDatabasesOnlyIfAnOperatorDecides(t *testing.T) {
	t.Parallel()
	const cause = "has keys in database 3"
	start := func(t *testing.T) (*redistest.Server, string) {
		s := startRedis(t, 1)[0]
		executeOn(t, s, []string{"SET", "page", "cached"}, []string{"SELECT", "3"}, []string{"SET", "order", "paid"})
		return s, reroutingText([]*redistest.Server{s}, []int{1}, fmt.Sprintf(fastChecks, 50))
	}
	t.Run("start", func(t *testing.T) {
		s, _ := start(t)
		p := startEnvProxy(t, map[string]string{"RINGMAIN_NODES": urlsOf(s), "RINGMAIN_REROUTE": "true", "RINGMAIN_DATA": t.TempDir()})
		p.awaitText("status", cause, "ringmain adopt main")
		if out, err := p.command("check", "--servers"); err == nil || !strings.Contains(out, cause) {
			t.Errorf("check ends with %v:\n%s", err, out)
		}
		if out, err := p.command("adopt", "main"); err != nil {
			t.Fatalf("adopt: %v: %s", err, out)
		}
		eventually(t, "the keys are served", func() bool {
			got, _ := p.Do("GET", "page")
			return fmt.Sprint(got) == "cached"
		})
	})
	t.Run("reload", func(t *testing.T) {
		_, rerouting := start(t)
		r := startReloadable(t, withoutRerouting.Replace(rerouting))
		r.text = rerouting
		if _, err := r.app.Reload(t.Context(), false); err == nil || !strings.Contains(err.Error(), cause) {
			t.Fatalf("the reload ends with %v", err)
		}
		r.force(rerouting)
		eventually(t, "the keys are served", func() bool { return dial(t, r.addr).do("GET", "page") == bulk("cached") })
	})
}
