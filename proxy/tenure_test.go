package proxy

import (
	"net/netip"
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/tenure"
	"ringmain/router"
)

const setOld = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nold\r\n"

// tenureScene is a client of a named listener, whose tenure lasts for a second.
type tenureScene struct {
	*scene
	listener *local.Listener
	office   *tenure.Office
	tenure   *tenure.Tenure
	toServer *fakeConn
	// unseen is how far the tenure's clock is ahead of the iteration's.
	unseen time.Duration
}

func newTenureScene(t *testing.T) *tenureScene {
	core, loop := newUnconnectedCore(t, router.Pool{}, 1, nil)
	sc := &tenureScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}}, toServer: &fakeConn{keep: true}}
	loop.dialled[0].Opened(sc.toServer, nil)
	sc.server(handshakeReplies)
	sc.toServer.takeOutput()
	sc.office = tenure.NewOffice(func() time.Duration { return loop.Elapsed() + sc.unseen })
	sc.office.SetPools([]string{"main"})
	sc.tenure = sc.office.Begin(loop.Elapsed() + time.Second)
	sc.listener = local.NewListener(local.ListenerSettings{Scope: router.ByRoutes, Office: sc.office, SentinelName: "main"})
	sc.s = core.NewSession(1, router.ByRoutes).Through(sc.listener)
	sc.s.SetTenure(sc.tenure)
	sc.s.Opened(sc.client, nil)
	return sc
}

func (sc *tenureScene) freezes() { sc.loop.now = sc.loop.now.Add(2 * time.Second) }

func (sc *tenureScene) expectsAborted(client, server bool) {
	sc.Helper()
	if sc.client.aborted != client || sc.toServer.aborted != server {
		sc.Errorf("the client's connection is aborted: %v, the server's: %v, want %v and %v", sc.client.aborted, sc.toServer.aborted, client, server)
	}
}

func TestInputFromAFreezeIsNotExecuted(t *testing.T) {
	sc := newTenureScene(t)
	sc.freezes()
	sc.sends(setOld)
	sc.expectsAborted(true, false)
	if sent, cut := sc.toServer.takeOutput(), sc.core.Stats().Cut[metric.CutSwitched]; sent != "" || cut != 1 {
		t.Errorf("the server gets %q, and %d clients are counted", sent, cut)
	}
}

func TestFreezeWithinAnIterationDiscardsItsRequests(t *testing.T) {
	sc := newTenureScene(t)
	sc.sends(setOld)
	sc.expectsAborted(false, false)
	sc.unseen = 2 * time.Second
	sc.loop.endIteration()
	sc.expectsAborted(true, true)
}

func TestSilentClientIsDisconnectedInTheFirstIterationAfterAFreeze(t *testing.T) {
	sc := newTenureScene(t)
	sc.freezes()
	sc.runIteration()
	sc.expectsAborted(true, false)
}

func TestClientThatIsAttachedAfterItsTenureIsDisconnected(t *testing.T) {
	sc := newTenureScene(t)
	sc.freezes()
	sc.office.Begin(sc.loop.Elapsed() + time.Second)
	late, conn := sc.core.NewSession(2, router.ByRoutes).Through(sc.listener), &fakeConn{}
	late.SetTenure(sc.tenure)
	late.Opened(conn, nil)
	if !conn.aborted {
		t.Error("the client stays")
	}
}

func TestCutDiscardsTheRequestsOfClientsThatHaveLeft(t *testing.T) {
	for pool, want := range map[string]bool{"main": true, "other": false} {
		sc := newTenureScene(t)
		sc.office.SetPools([]string{pool})
		sc.sends(setOld)
		sc.s.Closed(nil)
		sc.tenure.Revoke()
		sc.loop.endIteration()
		sc.expectsAborted(false, want)
	}
}

func TestFreezeSparesTheClientsOfOtherListeners(t *testing.T) {
	sc := newTenureScene(t)
	other := sc.newClient(2)
	other.sends(setOld)
	sc.freezes()
	other.sends("PING\r\n")
	sc.loop.endIteration()
	sc.expectsAborted(true, false)
	sc.server("+OK\r\n")
	other.gets("+OK\r\n+PONG\r\n")
}

func TestClientsFollowTheNameOfTheirListenerInAReload(t *testing.T) {
	for _, isNamedAgain := range []bool{false, true} {
		sc := newTenureScene(t)
		sc.listener.Use(local.ListenerSettings{Scope: router.ByRoutes})
		sc.core.Reconfigure(sc.core.Config)
		if isNamedAgain {
			sc.listener.Use(local.ListenerSettings{Scope: router.ByRoutes, Office: sc.office})
			sc.core.Reconfigure(sc.core.Config)
		}
		sc.expectsAborted(false, false)
		sc.freezes()
		sc.runIteration()
		sc.expectsAborted(isNamedAgain, false)
	}
}

// seats makes the members agree that a member gets all clients. If that has returned, it does so since a time.
func (sc *tenureScene) seats(member string, returning map[string]time.Duration) *tenure.Seating {
	s := &tenure.Seating{Own: "own", Returning: returning, Strict: sc.office.Lease(sc.loop.Elapsed() + time.Second),
		Rosters: map[string]*tenure.Roster{"main": {Members: []tenure.Member{{ID: member, Address: member + ":1", Stint: member}}}}}
	sc.office.Seat(s)
	sc.tenure.Extend(sc.loop.Elapsed() + time.Minute)
	sc.passes(200 * time.Millisecond)
	return s
}

func (sc *tenureScene) passes(d time.Duration) {
	sc.loop.now = sc.loop.now.Add(d)
	sc.runIteration()
}

func TestSubstituteIsNotSettledWhileAWriteOfACededClientIsPending(t *testing.T) {
	for _, isAnswered := range []bool{true, false} {
		sc := newTenureScene(t)
		sc.seats("own", nil)
		sc.sends(setOld)
		sc.seats("other", map[string]time.Duration{"other": 0})
		if sc.office.IsSettled() {
			t.Fatal("the client can be sent back although its write is pending")
		}
		if isAnswered {
			sc.server("+OK\r\n")
			sc.gets("+OK\r\n")
			sc.toServer.takeOutput()
			sc.sends(setOld)
			if sent := sc.toServer.takeOutput(); sent != "" || !sc.client.closed {
				t.Errorf("the server gets %q, and the client's connection is closed: %v", sent, sc.client.closed)
			}
		}
		sc.passes(3 * time.Second)
		if sc.expectsAborted(!isAnswered, !isAnswered); !sc.office.IsSettled() {
			t.Error("the client is never sent back")
		}
	}
}

func TestSubstituteRefusesCededClientsButKeepsEarlierOnes(t *testing.T) {
	sc := newTenureScene(t)
	sc.seats("own", nil)
	sc.seats("other", map[string]time.Duration{"other": sc.loop.Elapsed()})
	late := sc.core.NewSession(2, router.ByRoutes).Through(sc.listener)
	late.Opened(&fakeConn{}, nil)
	if sc.s.Ending() || !late.Ending() || !sc.office.IsSettled() {
		t.Errorf("the earlier client ends: %v, the later one: %v, settled: %v", sc.s.Ending(), late.Ending(), sc.office.IsSettled())
	}
}

func TestClientThatTheAgreementSendsElsewhereKeepsTheShortLimit(t *testing.T) {
	for member, want := range map[string]bool{"own": false, "other": true} {
		sc := newTenureScene(t)
		sc.seats(member, nil)
		sc.core.Reconfigure(sc.core.Config)
		sc.expectsAborted(false, false)
		sc.passes(2 * time.Second)
		sc.expectsAborted(want, false)
	}
}

func TestOnlyARegroupedClientThatIsSentElsewhereGetsTheShortLimit(t *testing.T) {
	for _, test := range []struct {
		member, local string
		want          bool
	}{{"other", "0.0.0.0/0", true}, {"own", "0.0.0.0/0", false}, {"other", "203.0.113.1/32", false}} {
		sc := newTenureScene(t)
		sc.client.remote = "10.0.0.9:1"
		sc.seats("own", nil)
		roster := &tenure.Roster{Local: []netip.Prefix{netip.MustParsePrefix(test.local)}, Members: []tenure.Member{{ID: test.member, Address: "a:1"}}}
		sc.office.Seat(&tenure.Seating{Own: "own", Strict: sc.office.Lease(sc.loop.Elapsed() + time.Second),
			Rosters: map[string]*tenure.Roster{"main": roster}})
		sc.passes(200 * time.Millisecond)
		sc.expectsAborted(false, false)
		sc.passes(2 * time.Second)
		sc.expectsAborted(test.want, false)
	}
}

func TestClientThatANewRoundSendsElsewhereGetsTheShortLimit(t *testing.T) {
	for round, want := range []bool{false, true} {
		sc := newTenureScene(t)
		sc.seats("own", nil)
		sc.office.Seat(&tenure.Seating{Own: "own", Round: round, Strict: sc.office.Lease(sc.loop.Elapsed() + time.Second),
			Rosters: map[string]*tenure.Roster{"main": {Members: []tenure.Member{{ID: "other", Address: "other:1"}}}}})
		sc.passes(200 * time.Millisecond)
		sc.expectsAborted(false, false)
		sc.passes(2 * time.Second)
		sc.expectsAborted(want, false)
	}
}
