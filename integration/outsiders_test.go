package integration

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// badgedName waits for the health checks of a pool that is not managed on a server, and returns the name of their proxy.
func badgedName(t *testing.T, s *redistest.Server) string {
	t.Helper()
	var match []string
	eventually(t, "the proxy is connected", func() bool {
		match = regexp.MustCompile(`name=(ringmain-[0-9a-f]+):`).FindStringSubmatch(execute(t, s, "CLIENT", "LIST").(string))
		return match != nil
	})
	return match[1]
}

// awaitOutsider waits until a member tells that a move waits for the proxy with a name.
func (p *managedPool) awaitOutsider(name string) {
	p.t.Helper()
	named := "no key moves while proxy " + name + " at 127.0.0.1:"
	p.awaitMove("the move waits for "+name, func(s *move.Status) bool { return strings.Contains(s.Note, named) })
	p.prints(named, "servers", "main")
	p.await("the log names the proxy", func() bool { return strings.Contains(p.Log(), named) })
}

func TestProxyThatConnectsDuringAMoveStopsItsSwitch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	member := startMemberOf(t, durablePool, nodesAt(list[0]))
	storePlain(t, member.Addr())
	member.beginMove(nodesAt(list...))

	plain := deployWith(t, currentProgram(t), acceptingOtherLists(soleProxy), nodesAt(list[0])) // a file without managed
	name := badgedName(t, list[0])
	_, err := member.run("move", "main", "--rate", "0")
	succeed(t, err)
	member.awaitOutsider(name)
	member.await("the status names the proxy", func() bool {
		_, status := member.http.get(t, "/api/status")
		return strings.Contains(status, "In pool main, proxy "+name+" at 127.0.0.1:")
	})
	member.prints("Proxy "+name+" at 127.0.0.1:", "servers", "main")
	if n := countPlain(t, plain.Addr()); n != plainKeys {
		t.Errorf("the proxy without a plan finds %d of %d keys", n, plainKeys)
	}

	plain.Kill()
	member.uses(nodesAt(list...))
	expectPlain(t, member.Addr(), list...)
	member.await("the finding is gone", func() bool { return len(member.http.poolState(t).Outsiders) == 0 })
}

func TestCacheThatForgetsChangesItsListOnlyWhenAllProxiesFollow(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const forgets = "moves: {keys: forget}"
	list := startRedis(t, 4)
	member := startMemberOf(t, cachePool, nodesAt(list[:3]...), forgets)
	outsider := dial(t, list[0].Addr())
	expect(t, "SETNAME", outsider.do("CLIENT", "SETNAME", peers.NamePrefix+"0123abcd:00ff:1"), "+OK\r\n")

	member.write(nodesAt(list...), forgets)
	member.hangUp()
	member.expects("no key moves while proxy ringmain-0123abcd at 127.0.0.1:")
	member.lists(nodesAt(list[:3]...))

	outsider.Close()
	member.uses(nodesAt(list...))
}

func TestFollowerIsNotReadyBeforeItsFirstPlanAndSaysWhy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 1)
	list[0].Kill()
	follower := deployWith(t, currentProgram(t), inFleet(nil), nodesAt(list...), durablePool)
	waitsFor := func(text string) {
		t.Helper()
		follower.await("the follower says: "+text, func() bool {
			code, body := follower.http.get(t, "/readyz")
			if code != http.StatusServiceUnavailable {
				t.Fatalf("/readyz: %d %s", code, body)
			}
			_, status := follower.http.get(t, "/api/status")
			return strings.Contains(body, "pool main waits for its first plan: "+text) && strings.Contains(status, text[1:]) &&
				strings.Contains(follower.Log(), text)
		})
	}
	waitsFor("none of its servers answers (" + list[0].Addr())
	succeed(t, list[0].Restart())
	waitsFor("no server has a plan")

	member := startMemberOf(t, durablePool, nodesAt(list...))
	follower.await("the follower is ready", func() bool { code, _ := follower.http.get(t, "/readyz"); return code == http.StatusOK })
	member.Kill()
	list[0].Kill()
	follower.await("its permit has ended", func() bool { return follower.http.poolState(t).View.PermitSeconds <= 0 })
	if code, body := follower.http.get(t, "/readyz"); code != http.StatusOK {
		t.Errorf("/readyz after the first plan: %d %s", code, body)
	}
}
