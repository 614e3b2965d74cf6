package integration

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// servedConn returns a connection on which a proxy has executed a write.
func servedConn(t *testing.T, address string) *wire {
	t.Helper()
	awaitReply(t, address, "OK", "SET", "key", "first")
	var w *wire
	eventually(t, "a connection is served", func() bool { // a stall of the machine can end a tenure
		w = dial(t, address)
		w.command("SET", "key", "first")
		reply, _ := w.receive()
		return reply == "+OK\r\n"
	})
	return w
}

// expectValue checks the key once the proxy that has failed executes commands again.
func (f *sentinelFleet) expectValue(t *testing.T, want string) {
	t.Helper()
	awaitReply(t, f.members[0].Addr(), "OK", "SET", "other", "x")
	expect(t, "the key on the server", askOnce(f.server.Addr(), "GET", "key"), want)
}

func TestThawedMemberExecutesNothingThatItsClientsHaveLeftBehind(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withBothRules(t, thawAMember)
}

func thawAMember(t *testing.T, f *sentinelFleet) {
	frozen, other := f.members[0], f.members[1]
	events, connected := other.subscribeToSwitches(t), servedConn(t, frozen.Addr())
	ownConns := "name=ringmain-" + askOnce(frozen.sentinel, "SENTINEL", "MYID") + "@"
	hasConns := func() bool { return strings.Contains(askOnce(f.server.Addr(), "CLIENT", "LIST"), ownConns) }
	if !hasConns() {
		t.Fatal("the server shows no connection of the member")
	}

	succeed(t, frozen.Stop())
	connected.command("SET", "key", "old, from a socket's buffer")
	queued := dial(t, frozen.Addr())
	queued.command("SET", "key", "old, from the queue of the listener")
	awaitReply(t, awaitSwitch(t, events, frozen.keys), "OK", "SET", "key", "new")
	if hasConns() && !strings.Contains(other.Log()+f.members[2].Log(), "cannot close the connections of a silent member") {
		t.Error("the frozen member still has connections to the server")
	}
	succeed(t, frozen.Continue())

	expectClosedInSilence(t, "the connected client", connected)
	expectClosedInSilence(t, "the queued client", queued)
	f.expectValue(t, "new")
	eventually(t, "the member names itself again", func() bool { return frozen.names() == frozen.keys })
}

func TestMemberThatReturnsFromACutExecutesNothingThatItsClientsHaveLeftBehind(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	withBothRules(t, cutAMemberOff)
}

func cutAMemberOff(t *testing.T, f *sentinelFleet) {
	cut, other := f.members[0], f.members[1]
	ownEvents, events := cut.subscribeToSwitches(t), other.subscribeToSwitches(t)
	path := redistest.StartRelay(t, cut.Addr())
	distant, sent := servedConn(t, path.Addr()), servedConn(t, cut.Addr())
	link := path.Links()[len(path.Links())-1]

	succeed(t, f.network.Isolate(cut.Server))
	link.Hold(redistest.ToServer)
	link.Hold(redistest.ToClient)
	sent.command("SET", "key", "old, on its way to the server")
	distant.command("SET", "key", "old, retransmitted by the client's kernel")
	if to := awaitSwitch(t, ownEvents, cut.keys); to == cut.keys {
		t.Errorf("the member sends its clients to itself")
	}
	if ready, serving := probeStatus(cut.probes, "/readyz"), probeStatus(cut.probes, "/servez"); ready != http.StatusOK || serving != http.StatusServiceUnavailable {
		t.Errorf("/readyz returns %d and /servez %d, want 200 and 503", ready, serving)
	}
	awaitReply(t, awaitSwitch(t, events, cut.keys), "OK", "SET", "key", "new")
	succeed(t, f.network.Heal())
	cut.awaitServing(t)
	link.Release(redistest.ToServer)
	link.Release(redistest.ToClient)

	expectClosedInSilence(t, "the client whose write was sent", sent)
	expectClosedInSilence(t, "the client behind the cut", distant)
	f.expectValue(t, "new")
}

func TestThawedProxyWithoutAFleetDropsOnlyTheClientsOfNamedListeners(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server, unnamed := redistest.Start(t), redistest.FreeAddress(t)
	proxy := startText(t, fmt.Sprintf("listeners: ['127.0.0.1:$PORT', '%s', {address: '127.0.0.1:0', mode: sentinel}]\nadmin: {address: ''}\n"+
		"pools: {main: {nodes: [{name: a, address: '%s'}], timeouts: {request: 30s, slow: 60s}, health: {timeout: 10s}}}", unnamed, server.Addr()))
	named, plain := servedConn(t, proxy.Addr()), servedConn(t, unnamed)

	succeed(t, proxy.Stop())
	named.command("SET", "key", "old")
	plain.command("GET", "key")
	impatient, err := redistest.Dial(proxy.Addr(), 2*time.Second)
	succeed(t, err)
	defer impatient.Close()
	if _, err := impatient.Do("SET", "key", "old"); !os.IsTimeout(err) {
		t.Fatalf("a client of the frozen proxy got %v, want a timeout", err)
	}
	expect(t, "SET", askOnce(server.Addr(), "SET", "key", "new"), "OK")
	succeed(t, proxy.Continue())

	expectClosedInSilence(t, "the client of the named listener", named)
	expect(t, "the other listener", plain.next(), "$3\r\nnew\r\n")
	awaitReply(t, proxy.Addr(), "OK", "SET", "other", "x")
	expect(t, "the key", askOnce(server.Addr(), "GET", "key"), "new")
}

func TestPendingScriptDoesNotHideACutFromAProxyWithoutAFleet(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := redistest.Start(t)
	proxy := startText(t, fmt.Sprintf("listeners: ['127.0.0.1:$PORT', {address: '127.0.0.1:0', mode: sentinel}]\nadmin: {address: ''}\n"+
		"pools: {main: {nodes: [{name: a, address: '%s'}], timeouts: {request: 60s, slow: 120s}}}", server.Addr()))
	client := servedConn(t, proxy.Addr())

	succeed(t, server.Stop())
	client.command("EVAL", "return redis.call('set', KEYS[1], 'old')", "1", "key")
	expectClosedInSilence(t, "the client of the script", client)
	succeed(t, server.Continue())
}

func TestStoppingMemberSendsItsClientsOnBeforeItCloses(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{})
	stopping, other := f.members[0], f.members[1]
	ownEvents, events := stopping.subscribeToSwitches(t), other.subscribeToSwitches(t)
	succeed(t, stopping.RequestStop())
	for _, w := range []*wire{ownEvents, events} {
		awaitReply(t, awaitSwitch(t, w, stopping.keys), "OK", "SET", "key", "new")
	}
	<-stopping.Done()
	listed := askOnce(other.sentinel, "SENTINEL", "SENTINELS", "mymaster")
	if strings.Count(listed, "voted-leader-epoch") != 2 || !strings.Contains(listed, "s_down,sentinel") {
		t.Errorf("SENTINELS returns %s, want two, with the stopped one as down", listed)
	}
}
