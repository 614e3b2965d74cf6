package integration

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// acceptingOtherLists adds the acceptance to an option.
func acceptingOtherLists(o option) option {
	return func(c *config.Config) {
		o(c)
		c.Accept = append(c.Accept, string(config.OtherLists))
	}
}

// launch starts a proxy from variables, and does not wait for it. ended gets its output.
func launch(t *testing.T, variables map[string]string, args ...string) (address string, ended <-chan string) {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	ctx, stop := context.WithCancel(context.Background())
	cmd, output, done := exec.CommandContext(ctx, path, args...), make(chan string, 1), make(chan struct{})
	cmd.Env = append(os.Environ(), (&envProxy{variables: variables}).environment()...)
	if len(args) == 0 {
		address = redistest.FreeAddress(t)
		cmd.Env = append(cmd.Env, "RINGMAIN_LISTEN="+address, "RINGMAIN_ADMIN="+redistest.FreeAddress(t))
	}
	go func() {
		defer close(done)
		out, err := cmd.CombinedOutput()
		output <- fmt.Sprint(string(out), err)
	}()
	t.Cleanup(func() { stop(); <-done })
	return address, output
}

// expectRefusedStart checks that a start and check --servers both fail with a text, and name the acceptance.
func expectRefusedStart(t *testing.T, text string, variables map[string]string, args ...string) {
	t.Helper()
	_, start := launch(t, variables, args...)
	_, check := launch(t, variables, append([]string{"check", "--servers"}, args...)...)
	for _, ended := range []<-chan string{start, check} {
		eventuallyWithin(t, 3*testTimeout, "the process ends", func() bool { return len(ended) > 0 })
		if out := <-ended; !strings.Contains(out, text) || !strings.Contains(out, "RINGMAIN_ACCEPT=other_lists") || !strings.Contains(out, "exit status") {
			t.Fatalf("want a failure with %q in:\n%s", text, out)
		}
	}
}

// servesKeys reports whether a proxy listens, and reaches all its servers.
func servesKeys(address string) bool {
	c, err := redistest.Dial(address, testTimeout)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Do("DBSIZE")
	return err == nil
}

func TestSidecarWithAnotherListDoesNotStartBesideTheOthers(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	first := startEnvSidecar(t, urlsOf(s[:2]...))
	expectEqual(t, "SET", execute(t, first.Server, "SET", "k", "v"), any("OK"))
	longer := map[string]string{"RINGMAIN_NODES": urlsOf(s...)}
	expectRefusedStart(t, "with another list of servers", longer)
	storePlain(t, first.Addr())
	expectRefusedStart(t, "with another list of servers", longer) // and not only for the keys that it would hide
	execute(t, first.Server, "FLUSHALL")
	expectEqual(t, "SET", execute(t, first.Server, "SET", "k", "v"), any("OK"))

	same := startEnvSidecar(t, urlsOf(s[1], s[0]))
	expectEqual(t, "GET", execute(t, same.Server, "GET", "k"), any("v"))
	accepting := startEnvProxy(t, map[string]string{"RINGMAIN_NODES": urlsOf(s...), "RINGMAIN_ACCEPT": "other_lists"})
	awaitBadges(t, s[:2], 3)
	same.restartWith(urlsOf(s[1], s[0])) // the first one still agrees

	for _, p := range []*envProxy{first, same, accepting} {
		p.Kill()
	}
	startEnvProxy(t, longer)
}

func TestSidecarWithoutTheQuorumOfTheOthersDoesNotStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, quorums := startRedis(t, 1), startRedis(t, 6, "appendonly", "yes", "appendfsync", "always")
	variables := map[string]string{"RINGMAIN_NODES": urlsOf(s...), "RINGMAIN_QUORUM": urlsOf(quorums[:3]...)}
	with := func(name, value string) map[string]string {
		changed := maps.Clone(variables)
		changed[name] = value
		return changed
	}
	if out, err := (&envProxy{t: t, variables: variables}).command("quorum", "init", "--at-once", "--wait", "1m"); err != nil {
		t.Fatal(err, out)
	}
	takes := func(p *envProxy) (reply any) {
		eventually(t, "the quorum answers", func() bool {
			var err error
			reply, err = p.Do("SET", "lock:a", p.Addr(), "NX", "PX", "100000")
			return err == nil
		})
		return reply
	}
	expectEqual(t, "the first holder", takes(startEnvProxy(t, variables)), any("OK"))
	expectRefusedStart(t, "on a quorum that this proxy lacks", map[string]string{"RINGMAIN_NODES": urlsOf(s...)})
	expectRefusedStart(t, "on a quorum that this proxy lacks", with("RINGMAIN_QUORUM", urlsOf(quorums[3:]...)))
	startEnvProxy(t, with("RINGMAIN_LOCKS", "mutex:*")).Kill() // it only refuses some keys
	expectEqual(t, "the second holder", takes(startEnvProxy(t, variables)), nil)
}

func TestUnmanagedPoolDoesNotStartOnTheServersOfAManagedOne(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	expectRefusedStart(t, "has the record of a sole proxy", map[string]string{"RINGMAIN_NODES": urlsOf(s...)})
	p.Kill()
	managed := p.settings
	p.settings = []string{unmanagedPool}
	p.edit(nodesAt(s...))
	expectRefusedStart(t, "which a reload can make unmanaged", nil, "--config", p.file)

	p.settings = managed
	p.restartWith(nodesAt(s...)...)
	p.awaitServing()
	p.settings = []string{unmanagedPool}
	p.edit(nodesAt(s...))
	p.must("reload")
	p.restartWith(nodesAt(s...)...)
	expectPlain(t, p.Addr(), s...)
}

func TestUnmanagedPoolStartsOnceTheMarkersOfAFormerOneAreDeleted(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, cachePool, nodesAt(s...))
	p.Kill()
	p.settings = []string{unmanagedPool}
	p.edit(nodesAt(s...))
	expectRefusedStart(t, "delete "+state.MarkerKey+" there, in database 15", nil, "--config", p.file)
	for _, server := range s {
		w := dial(t, server.Addr())
		expect(t, "SELECT", w.do("SELECT", "15"), "+OK\r\n")
		expect(t, "DEL", w.do("DEL", state.MarkerKey), ":1\r\n")
	}
	succeed(t, p.Restart())
	p.awaitServing()
}

func TestUnmanagedPoolOnTheServersOfARunningFleetIsToldToFollowIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	member := startEnvMember(t, urlsOf(s...))
	storePlainThrough(t, member)
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(anyPorts+fmt.Sprintf("pools: {main: {nodes: [{address: '%s'}, {address: '%s'}]}}\n", s[0].Addr(), s[1].Addr())), 0o600))
	expectRefusedStart(t, "with topology.store: follow", nil, "--config", file)
	expectPlainThrough(t, startEnvSidecar(t, urlsOf(s...)))
}

func TestReloadMakesNoSoleProxyWhileAnotherOneServes(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	first := startPlain(t, nodesAt(s...))
	second := deployWith(t, currentProgram(t), acceptingOtherLists(soleProxy), nodesAt(s...), unmanagedPool) // that is another risk
	second.await("the second one serves", func() bool { return servesKeys(second.Addr()) })
	storePlain(t, first.Addr())
	for _, d := range []*deployed{first, second} {
		d.settings = []string{durablePool}
		d.edit(nodesAt(s...))
		d.refuses("Stop that proxy and reload again", "reload")
	}
	expectPlain(t, second.Addr(), s...)
	second.Kill()
	first.must("reload")
	first.await("the first one serves", func() bool { return servesKeys(first.Addr()) })
	expectPlain(t, first.Addr(), s...)
}

func TestOfTwoSidecarsWithOtherListsThatStartTogetherOneServes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	execute(t, s[0], "CLIENT", "PAUSE", "700") // so that both look at the same moment
	a, aEnded := launch(t, map[string]string{"RINGMAIN_NODES": urlsOf(s[:2]...)})
	b, bEnded := launch(t, map[string]string{"RINGMAIN_NODES": urlsOf(s...)})
	eventuallyWithin(t, 3*testTimeout, "one serves, and the other has ended", func() bool {
		return len(aEnded) > 0 && servesKeys(b) || len(bEnded) > 0 && servesKeys(a)
	})
}

// awaitCondition waits until the pool does not start for a reason, and serves no key.
func (d *deployed) awaitCondition(code state.Code) {
	d.t.Helper()
	d.await("the pool has the condition "+string(code), func() bool { return d.http.poolState(d.t).Condition.Code == code })
	if _, err := d.Do("SET", "plain0", "overwritten"); err == nil {
		d.t.Fatal("the pool is served")
	}
}

func TestSecondSoleProxyWaitsUnnoticedUntilTheFirstHasEnded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	first := startSole(t, cachePool, nodesAt(s...))
	second := deployWith(t, currentProgram(t), soleProxy, nodesAt(s...), cachePool)
	second.awaitCondition(state.RivalRuns)
	second.advises("waits", "Stop one of them")
	second.refuses("nothing to adopt", "adopt", "main")
	second.prints("a further start would wait", "check", "--servers")

	first.restart()
	s[2].Kill()
	first.awaitNode("c", "is rerouted", func(s api.ServerState) bool { return s.State == "rerouted" })
	lacks(t, first.Log(), "rerouting has ended")

	first.Kill()
	second.awaitCondition(state.RivalSilent) // the first one may still reach the third server
	succeed(t, s[2].Restart())
	second.await("the second one serves", func() bool { return servesKeys(second.Addr()) })
}

// startOverFrozen starts a second sole proxy, which takes over from a frozen one on an operator's command. Then both run.
func startOverFrozen(t *testing.T, first *managedPool, nodes []string) *deployed {
	t.Helper()
	second := deployWith(t, currentProgram(t), soleProxy, nodes, first.settings...)
	second.awaitCondition(state.RivalRuns)
	succeed(t, first.Stop())
	second.awaitCondition(state.RivalSilent)
	second.advises("waits", "ringmain adopt main")
	second.must("adopt", "main")
	second.await("the second one serves", func() bool { return servesKeys(second.Addr()) })
	succeed(t, first.Continue())
	return second
}

func TestSoleProxyStartsDespiteTheConnectionsOfADeadOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	first := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, first.Addr())
	succeed(t, first.Stop()) // as if its machine had lost power
	second := startSole(t, durablePool, nodesAt(s...))
	first.Kill()
	expectPlain(t, second.Addr(), s...)
	lacks(t, second.Log(), "another proxy")
}

func TestOfTwoSoleProxiesThatStartTogetherOneServes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	for _, server := range s { // their starts wait for the servers
		succeed(t, server.Stop())
	}
	a := deployWith(t, currentProgram(t), soleProxy, nodesAt(s...), durablePool)
	b := deployWith(t, currentProgram(t), soleProxy, nodesAt(s...), durablePool)
	for _, server := range s {
		succeed(t, server.Continue())
	}
	waits := func(d *deployed) bool { return d.http.poolState(t).Condition.Code == state.RivalRuns }
	a.await("one serves, and the other waits", func() bool { return waits(a) && servesKeys(b.Addr()) || waits(b) && servesKeys(a.Addr()) })
}

func TestSecondSingleMemberSaysWhomItFollowsAndReplacesASilentOneOnCommand(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 1)
	first := startEnvMember(t, urlsOf(s...))
	storePlainThrough(t, first)
	second := startEnvMember(t, urlsOf(s...))
	second.awaitText("status", "WARNING: This member does not coordinate", "Stop one of them")
	succeed(t, first.Stop())
	second.awaitText("status", "may only be cut off", "ringmain adopt main")
	const decides = "this proxy decides which servers are in use"
	lacks(t, second.Log(), decides)
	if out, err := second.command("adopt", "main"); err != nil {
		t.Fatal(err, out)
	}
	eventually(t, "the second one decides", func() bool { return strings.Contains(second.Log(), decides) })
	first.Kill()
	second.awaitText("status", "All is well")
	expectPlainThrough(t, second)
}

func TestSoleProxyDoesNotStartBesideAPassThroughPoolWithAnotherList(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	startPlain(t, nodesAt(s...))
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(anyPorts+fmt.Sprintf("topology: {sole_proxy: true}\npools: {main: {managed: true, "+
		"nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}}\n", s[0].Addr(), s[1].Addr())), 0o600))
	expectRefusedStart(t, "with another list of servers", nil, "--config", file)
	startSole(t, durablePool, nodesAt(s...))
}

func TestSidecarWithAnotherQuorumDoesNotCoordinateTheCacheOfTheOthers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startPlainSidecars(t)
	other := &envProxy{t: t, variables: maps.Clone(s.sidecars[0].variables)}
	other.variables["RINGMAIN_QUORUM"] = urlsOf(startRedis(t, 3, "appendonly", "yes", "appendfsync", "always")...)
	if out, err := other.command("quorum", "init", "--at-once", "--wait", "1m"); err != nil {
		t.Fatal(err, out)
	}
	mustDo(t, s.sidecars[0].Server, "SET", "k", "v")
	startEnvProxy(t, other.variables).awaitText("status", "does not share its store", "manages node")
	s.recover()
	expectEqual(t, "GET", execute(t, s.sidecars[1].Server, "GET", "k"), any("v"))
}
