package presence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/store"
	"ringmain/proxy/tenure"
)

var (
	serving  = Reach{Serves: true, Servers: 2}
	failing  = Reach{Servers: 2, Silent: 1} // as in a failover
	isolated = Reach{Servers: 2, Silent: 2}
)

// testFleet runs watches step by step, with a clock and a register of its own.
type testFleet struct {
	pace.Real
	*testing.T
	now      time.Duration
	text     string
	revision uint64
	reign    uint64
	proxies  []*testProxy
	evicted  []string

	agree                         bool // for the next members
	livenessEntries               map[int]string
	durableWrites, livenessWrites int
}

func (f *testFleet) Clock() time.Duration { return f.now }

// testProxy implements Pool and store.Register.
type testProxy struct {
	*Watch
	fleet           *testFleet
	reach           Reach
	frozen, noStore bool
	losesRaces      bool // for the shared register
	first           *tenure.Tenure
	host            string
	addresses       []netip.Addr
	ownRegister     ownRegister
}

func (p *testProxy) Reach() Reach                { return p.reach }
func (p *testProxy) Host(context.Context) string { return "" }

func (p *testProxy) Evict(_ context.Context, incarnation string) error {
	p.fleet.evicted = append(p.fleet.evicted, incarnation)
	return nil
}

func (p *testProxy) Load(context.Context) (string, uint64, error) {
	if p.noStore {
		return "", 0, errors.New("no store")
	}
	return p.fleet.text, p.fleet.revision, nil
}

func (p *testProxy) Swap(_ context.Context, _ uint64, text string) (uint64, bool, error) {
	if p.losesRaces {
		return 0, false, nil
	}
	p.fleet.text = text
	p.fleet.revision++
	return p.fleet.revision, true, nil
}

// durable counts the writes to the shared register that must last.
type durable struct{ *testProxy }

func (d durable) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	d.fleet.durableWrites++
	return d.testProxy.Swap(ctx, revision, text)
}

// testLivenessRegister is a member's own register, as a proxy sees it.
type testLivenessRegister struct {
	proxy  *testProxy
	number int
}

func (p *testProxy) livenessRegister(number int) store.Register {
	return testLivenessRegister{p, number}
}

func (r testLivenessRegister) Load(ctx context.Context) (string, uint64, error) {
	_, _, err := r.proxy.Load(ctx)
	return r.proxy.fleet.livenessEntries[r.number], 0, err
}

func (r testLivenessRegister) Swap(ctx context.Context, _ uint64, text string) (uint64, bool, error) {
	f := r.proxy.fleet
	if _, _, err := r.proxy.Load(ctx); err != nil {
		return 0, false, err
	}
	if f.livenessEntries == nil {
		f.livenessEntries = map[int]string{}
	}
	f.livenessEntries[r.number] = text
	f.livenessWrites++
	return 0, true, nil
}

// newTestFleet returns the members a, b and c, which have served for a while.
func newTestFleet(t *testing.T) (f *testFleet, a, b, c *testProxy) {
	return (&testFleet{T: t, now: time.Hour}).startThree()
}

func (f *testFleet) startThree() (_ *testFleet, a, b, c *testProxy) {
	a, b, c = f.start("a", "10.0.0.1", true), f.start("b", "10.0.0.2", true), f.start("c", "10.0.0.3", true)
	f.run(10 * time.Second)
	return f, a, b, c
}

func (f *testFleet) start(incarnation, host string, isMember bool) *testProxy {
	p := f.startWithoutListeners(incarnation, host, isMember)
	p.listenOn(host)
	return p
}

func (p *testProxy) listenOn(host string) {
	p.SetListeners(Listeners{Masters: map[string]string{"main": host + ":6380"}, Sentinels: []string{host + ":26379"}, Agree: p.fleet.agree})
}

func (f *testFleet) startWithoutListeners(incarnation, host string, isMember bool) *testProxy {
	p := &testProxy{fleet: f, reach: serving, host: cmp.Or(host, "192.0.2.1")}
	set := Settings{World: f, Pool: p, Incarnation: incarnation, Changed: func() {}, Log: slog.New(slog.DiscardHandler)}
	if isMember {
		set.Register, set.Refresh, set.LivenessRegister = durable{p}, p, p.livenessRegister
		set.Reign = func() uint64 { return f.reign }
		set.Addresses = func() []netip.Addr { return p.addresses }
	}
	p.Watch = New(set)
	p.first = p.Office().Current()
	f.proxies = append(f.proxies, p)
	return p
}

func (f *testFleet) run(d time.Duration) {
	const step = 50 * time.Millisecond
	for end := f.now + d; f.now < end; {
		f.now += step
		for _, p := range f.proxies {
			if !p.frozen && f.now%reviewInterval == 0 {
				p.review()
			}
			for again := !p.frozen && p.set.Register != nil && f.now%readInterval == 0; again; {
				again = p.exchange(f.Context(), p.host) && !p.losesRaces
			}
			if !p.frozen && f.now%readInterval == 0 && len(p.late) > 0 {
				<-p.late
				p.sendLivenessEntry(f.Context(), &p.ownRegister)
			}
		}
	}
}

// expects checks whether the first clients are still there, and the peers in their order. A peer that is away has a minus sign.
func (p *testProxy) expects(keepsClients bool, peers string) {
	p.fleet.Helper()
	var got []string
	for _, peer := range p.Standing().Peers {
		got = append(got, map[bool]string{true: "-"}[peer.Away]+peer.Incarnation)
	}
	if p.first.Valid() != keepsClients || strings.Join(got, " ") != peers {
		p.fleet.Errorf("%s keeps its clients: %v, and has the peers %v, want %v and [%s]", p.set.Incarnation, p.first.Valid(), got, keepsClients, peers)
	}
}

func (p *testProxy) expectsAway(want bool) {
	p.fleet.Helper()
	if away, refuses := p.Standing().Away, p.Office().Current() == nil; away != want || refuses != want {
		p.fleet.Errorf("%s is away: %v, and refuses clients: %v, want %v", p.set.Incarnation, away, refuses, want)
	}
}

func TestEachMemberPrefersAnotherPeer(t *testing.T) {
	_, a, b, c := newTestFleet(t)
	a.expects(true, "b c")
	b.expects(true, "c a")
	c.expects(true, "a b")
}

func TestFreezeEndsTheTenureAndTheNextBeginsAfterAQuarantine(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.frozen = true
	f.run(freezeLimit / 2)
	a.frozen = false
	f.run(time.Second)
	a.expects(true, "b c")

	a.frozen = true
	f.run(2 * goneAfter)
	b.expects(true, "c -a")
	if !slices.Equal(f.evicted, []string{"a"}) {
		t.Errorf("the connections of %v were closed, want those of a", f.evicted)
	}
	a.frozen = false
	f.run(quarantine / 2)
	a.expects(false, "b c")
	a.expectsAway(true)
	f.run(quarantine)
	a.expectsAway(false)
	second := a.Office().Current()
	f.run(time.Minute)
	b.expects(true, "c a")
	if !second.Valid() {
		t.Error("one freeze has ended two tenures")
	}
}

func TestCommonTroubleDisconnectsNobody(t *testing.T) {
	for name, trouble := range map[string]func(*testProxy){
		"the store is down":     func(p *testProxy) { p.noStore = true },
		"a node fails over":     func(p *testProxy) { p.reach = failing },
		"all servers are down":  func(p *testProxy) { p.reach = isolated },
		"the store loses data":  func(p *testProxy) { p.fleet.text = "" },
		"the store has garbage": func(p *testProxy) { p.fleet.text = `{"x": 1, "y": {"masters": {"main": "a b:1"}}}` },
	} {
		t.Run(name, func(t *testing.T) {
			f, a, b, c := newTestFleet(t)
			for _, p := range f.proxies { // they notice it, and its end, at different times
				trouble(p)
				f.run(500 * time.Millisecond)
			}
			f.run(time.Minute)
			for _, p := range f.proxies {
				p.reach, p.noStore = serving, false
				f.run(500 * time.Millisecond)
			}
			f.run(10 * time.Second)
			a.expects(true, "b c")
			b.expects(true, "c a")
			c.expects(true, "a b")
			if len(f.evicted) > 0 {
				t.Errorf("the connections of %v were closed", f.evicted)
			}
		})
	}
}

func TestNobodyIsGivenUpWhileTheStoreFailsNowAndThen(t *testing.T) {
	f, a, b, c := newTestFleet(t)
	a.noStore = true
	for range 30 {
		b.noStore = !b.noStore
		c.noStore = b.noStore
		f.run(time.Second)
	}
	b.expects(true, "c a")
}

func TestLastEntryOfADeadMemberSendsNoClientsThere(t *testing.T) {
	f, a, b, c := newTestFleet(t)
	c.frozen = true
	a.reach, b.reach = failing, failing
	f.run(time.Minute)
	a.expects(true, "b -c")
}

func TestMemberThatAloneCannotServeSendsItsClientsOn(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.reach = failing
	f.run(outdoneAfter + 2*beatInterval)
	a.expects(false, "b c")
	b.expects(true, "c -a")
	if !a.first.Revoked() || !a.Standing().CutOff {
		t.Error("the member does not count as cut off")
	}
	f.run(time.Minute)
	a.expectsAway(true)
	a.reach = serving
	f.run(2 * quarantine)
	a.expectsAway(false)
	b.expects(true, "c a")
}

func TestMemberThatIsCutOffDropsItsClientsBeforeTheOthersGiveItUp(t *testing.T) {
	for _, reach := range []Reach{isolated, failing} {
		for phase := time.Duration(0); phase < beatInterval; phase += reviewInterval {
			f, a, b, _ := newTestFleet(t)
			f.run(phase)
			a.noStore = true
			f.run(time.Second) // the rest of its permit
			a.reach = reach
			if f.run(2 * reviewInterval); reach == isolated {
				a.expects(false, "b c")
			}
			for deadline := f.now + goneAfter; a.first.Valid() && f.now < deadline; {
				f.run(reviewInterval)
			}
			a.expects(false, "b c")
			b.expects(true, "c a")
			f.run(goneAfter)
			b.expects(true, "c -a")
		}
	}
}

func TestMemberThatTheOthersHaveMissedDropsItsClientsWhenItReturns(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.noStore = true
	f.run(time.Minute)
	a.expects(true, "b c")
	b.expects(true, "c -a")
	a.noStore = false
	f.run(2 * time.Second)
	a.expects(false, "b c")
	b.expects(true, "c a")
}

func TestMemberThatIsCutOffWithOneNodeDropsItsEarlierClientsBeforeTheOthersGiveItUp(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.noStore, a.reach = true, Reach{Serves: true, Servers: 2, Silent: 1}
	f.run(storeGrace + reviewInterval)
	a.expects(false, "b c")
	b.expects(true, "c a")
	f.run(time.Second)
	second := a.Office().Current()
	if f.run(time.Minute); second == nil || !second.Valid() {
		t.Error("the member does not go on to serve the keys of its node")
	}
}

func TestListenerThatAReloadAddsAgainKeepsTheClients(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.frozen = true // its watch has ended
	f.run(2 * goneAfter)
	again := f.start("a", "10.0.0.1", true)
	f.run(time.Minute)
	again.expects(true, "b c")
	b.expects(true, "c a")
}

func TestLeavingMemberKeepsItsClientsAndItsConnections(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	a.Leave(ended)
	f.run(2 * readInterval)
	a.expects(true, "b c")
	b.expects(true, "c -a")
	a.frozen = true
	f.run(time.Minute)
	b.expects(true, "c -a")
	if !a.Standing().Away || !a.hasLeft || len(f.evicted) > 0 {
		t.Errorf("away: %v, has left: %v, evicted: %v", a.Standing().Away, a.hasLeft, f.evicted)
	}
}

func TestNewProcessReplacesTheEntryOfTheEarlierOne(t *testing.T) {
	f, a, b, _ := newTestFleet(t)
	a.frozen = true
	next := f.start("d", "10.0.0.1", true)
	f.run(time.Minute)
	next.expects(true, "b c")
	b.expects(true, "c d")
}

func TestRegisterStaysSmallWhileMembersAreReplaced(t *testing.T) {
	f := &testFleet{T: t, now: time.Hour}
	a := f.start("a", "10.0.0.1", true)
	for i := range maxEntries / 2 {
		f.start(fmt.Sprint("x", i), fmt.Sprint("10.0.1.", i), true)
		f.start(fmt.Sprint("y", i), fmt.Sprint("10.0.2.", i), true)
		f.run(readInterval)
		f.proxies = f.proxies[:1]
		f.run(goneAfter + 2*beatInterval)
	}
	if n := len(a.Standing().Peers); n == 0 || n > maxEntries/2 {
		t.Errorf("%d peers are listed", n)
	}
	f.now += forgetAfter
	f.run(3 * beatInterval)
	a.expects(false, "")
}

func TestListenersOnAllInterfacesGetTheHostTowardTheServers(t *testing.T) {
	f := &testFleet{T: t, now: time.Hour}
	a := f.start("a", "10.0.0.1", true)
	f.start("b", "", true)
	f.run(time.Second)
	if got := fmt.Sprint(a.Standing().Peers); got != "[{{map[main:192.0.2.1:6380] [192.0.2.1:26379] false map[] [] false false} b false}]" {
		t.Errorf("the peers are %s", got)
	}
}

func TestProxyWithoutAStoreJudgesByTheServers(t *testing.T) {
	for _, c := range []struct {
		name  string
		reach Reach
		lasts time.Duration
		keeps bool
	}{
		{"servers refuse connections", Reach{Servers: 2}, time.Minute, true},
		{"a failover", failing, 5 * time.Second, true},
		{"cut off with a server", failing, failoverGrace + time.Second, false},
		{"a slow command", Reach{Servers: 1, Excused: 1}, 5 * time.Second, true},
		{"cut off in a slow command", Reach{Servers: 1, Excused: 1}, failoverGrace + time.Second, false},
		{"cut off", isolated, 2 * reviewInterval, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &testFleet{T: t, now: time.Hour}
			p := f.start("a", "10.0.0.1", false)
			f.run(time.Second)
			p.reach = c.reach
			f.run(c.lasts)
			p.expects(c.keeps, "")
		})
	}
}

func TestProxyThatHasNeverServedTakesClients(t *testing.T) {
	f := &testFleet{T: t, now: time.Hour}
	p := f.start("a", "10.0.0.1", true)
	p.reach, p.noStore = isolated, true
	f.run(time.Minute)
	p.expectsAway(false)
}
