package presence

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// newAgreeingFleet is newTestFleet with `agree`.
func newAgreeingFleet(t *testing.T) (f *testFleet, a, b, c *testProxy) {
	return (&testFleet{T: t, now: time.Hour, agree: true}).startThree()
}

func (p *testProxy) setAgree(agree bool) {
	l := p.listeners
	l.Agree = agree
	p.SetListeners(l)
}

// names returns the member to which the proxy sends a client, or "" if the client must wait for the answer.
func (p *testProxy) names(client string) string {
	s := p.Standing()
	if s.Basis != nil && !s.Basis.Valid() {
		return ""
	}
	if r := s.Rosters["main"]; r != nil {
		if m, ok := r.Named(client); ok {
			return m.ID
		}
	}
	return p.set.Incarnation
}

// answers returns what the proxies that run tell a client.
func (f *testFleet) answers(client string) (ids string) {
	for _, p := range f.proxies {
		if !p.frozen {
			ids += p.names(client)
		}
	}
	return ids
}

func (f *testFleet) expectsAnswers(client, want string) {
	f.Helper()
	if got := f.answers(client); got != want {
		f.Errorf("the members name %q, want %q", got, want)
	}
}

// clientOf returns a client that is sent to one member, and without that to another.
func clientOf(first, second *testProxy) string {
	with := *first.Standing().Rosters["main"]
	without := with
	without.Members = without.Members[1:] // the first is its own
	for i := range 200 {
		client := fmt.Sprintf("10.9.0.%d:1", i)
		a, _ := with.Named(client)
		if b, _ := without.Named(client); a.ID == first.set.Incarnation && b.ID == second.set.Incarnation {
			return client
		}
	}
	panic("the clients are not spread")
}

func (p *testProxy) freezes(d time.Duration) {
	p.frozen = true
	p.fleet.run(d)
	p.frozen = false
}

// lease returns the freeze that would end the proxy's tenure, from its last review on.
func (p *testProxy) lease() time.Duration {
	return p.judge.leaseEnd(p.agreement.isPatient(), p.reviewed) - p.reviewed
}

func TestAgreeingMembersGiveOneAnswerAndSpreadTheClients(t *testing.T) {
	f, a, b, c := newAgreeingFleet(t)
	f.expectsAnswers(clientOf(a, b), "aaa")
	f.expectsAnswers(clientOf(b, c), "bbb")
	f.expectsAnswers(clientOf(c, a), "ccc")
}

func TestAgreeingMemberDropsItsClientsAfterAFixedTimeBeforeItIsGivenUp(t *testing.T) {
	for phase := time.Duration(0); phase < beatInterval; phase += reviewInterval {
		f, a, b, _ := newAgreeingFleet(t)
		client := clientOf(a, b)
		f.run(phase)
		a.reach = isolated // as it finds itself afterwards
		a.freezes(awayLimit - 2*reviewInterval)
		f.run(2 * reviewInterval)
		a.reach = serving
		f.run(10 * time.Second)
		a.expects(true, "b c")

		a.frozen = true
		f.run(awayLimit)
		if a.first.Valid() {
			t.Error("the tenure outlasts the limit")
		}
		f.expectsAnswers(client, "aa")
		f.run(agreedGoneAfter)
		f.expectsAnswers(client, "bb")
	}
}

func TestFreezeThatNobodyHasNoticedMovesNoClient(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client := clientOf(a, b)
	a.freezes(awayLimit + reviewInterval)
	for range 30 {
		if f.run(reviewInterval); strings.Trim(f.answers(client), "a") != "" {
			t.Fatalf("the members name %s", f.answers(client))
		}
	}
	a.expects(false, "b c")
	a.expectsAway(false)
}

func TestNoLongLeaseOutlastsTheWaitOfTheOthers(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client := clientOf(a, b)
	a.noStore = true
	f.run(agreedGoneAfter - freezeLimit)
	a.frozen = true
	for b.names(client) == "a" {
		f.run(reviewInterval)
	}
	if a.first.Valid() {
		t.Error("a frozen member keeps clients that have been sent elsewhere")
	}
}

func TestAgreeingMemberThatIsCutOffDropsItsClientsBeforeItIsGivenUp(t *testing.T) {
	for _, reach := range []Reach{isolated, failing, {Serves: true, Servers: 2, Silent: 1}} {
		f, a, b, _ := newAgreeingFleet(t)
		client := clientOf(a, b)
		a.noStore = true
		f.run(time.Second) // the rest of its permit
		a.reach = reach
		f.run(time.Second)
		a.expects(true, "b c")
		for b.names(client) == "a" {
			f.run(reviewInterval)
		}
		if a.first.Valid() {
			t.Errorf("with %+v, it keeps clients that have been sent elsewhere", reach)
		}
	}
}

func TestStarvingMemberIsNotOutdoneBecauseOfItsStalls(t *testing.T) {
	f, a, _, _ := newAgreeingFleet(t)
	a.reach = failing
	for range 5 {
		a.freezes(900 * time.Millisecond)
		f.run(reviewInterval)
	}
	a.expects(true, "b c")
	f.run(outdoneAfter + 2*beatInterval)
	a.expects(false, "b c")
}

func TestStarvingMemberGetsThroughItsQuarantine(t *testing.T) {
	f, a, _, _ := newAgreeingFleet(t)
	a.freezes(awayLimit)
	for range 5 {
		f.run(2 * reviewInterval)
		a.freezes(700 * time.Millisecond)
	}
	a.expects(false, "b c")
	a.expectsAway(false)
}

func TestMemberThatKeepsLosingTheRegisterIsNotGivenUp(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	if f.livenessWrites > 0 {
		t.Errorf("a calm fleet has sent %d liveness entries", f.livenessWrites)
	}
	a.losesRaces = true
	f.run(time.Minute)
	a.freezes(2 * time.Second)
	f.run(time.Second)
	a.expects(true, "b c")
	if b.expects(true, "c a"); len(f.evicted) > 0 {
		t.Errorf("the connections of %v were closed", f.evicted)
	}
	a.frozen = true
	f.run(2*maxWait + 2*beatInterval)
	b.expects(true, "c -a")
}

// The member leads the store, so nobody else has its latest liveness entries.
func TestMemberWhosePulsesAreLostWithTheStoresLeaderIsNotGivenUpDuringItsLease(t *testing.T) {
	f, a, _, _ := newAgreeingFleet(t)
	a.losesRaces = true
	f.run(agreedGoneAfter - 1500*time.Millisecond)
	a.frozen, f.livenessEntries = true, nil
	f.reign++
	for a.first.Valid() {
		if f.run(reviewInterval); len(f.evicted) > 0 && a.first.Valid() {
			t.Fatal("the member has been given up, but would keep its clients if it ran again")
		}
	}
	if f.run(agreedGoneAfter); len(f.evicted) == 0 {
		t.Error("the member is never given up")
	}
}

func TestPulseAfterTheDeadlineGivesNoLongLease(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	a.noStore = true
	f.run(agreedGoneAfter + 2*beatInterval)
	b.expects(true, "c -a")
	a.noStore = false
	a.sendLivenessEntry(t.Context(), &a.ownRegister)
	if f.livenessWrites != 1 || a.lease() != freezeLimit {
		t.Errorf("after %d liveness entries, a member that has been given up has a lease of %v", f.livenessWrites, a.lease())
	}
}

func TestSubstituteDropsClientsBeforeTheyAreSentBack(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		f, a, b, c := newAgreeingFleet(t)
		client, other := clientOf(a, b), clientOf(b, a)
		a.frozen = true
		f.run(2 * agreedGoneAfter)
		f.expectsAnswers(client, "bb")
		loop := b.Office().Hold()
		if a.frozen = restarts; restarts {
			a = f.start("d", "10.0.0.1", true)
		}
		for range 50 {
			if strings.Trim(f.answers(client), "b") != "" {
				t.Fatalf("the members name %s while the substitute has the client", f.answers(client))
			}
			f.run(reviewInterval)
		}
		s := b.Office().Seating()
		if !s.Cedes("main", client, 14*time.Second) || s.Cedes("main", other, 0) || s.Cedes("main", client, 20*time.Second) {
			t.Error("the substitute does not drop just the clients that were sent to it instead")
		}
		loop.Release()
		for c.names(client) == "b" {
			if !b.Office().Seating().Cedes("main", client, 0) {
				t.Fatal("the substitute takes the client again, because another member still names it")
			}
			f.run(reviewInterval / 2)
		}
		f.run(3 * beatInterval)
		f.expectsAnswers(client, strings.Repeat(a.set.Incarnation, 3))
		if b.expects(true, "c "+a.set.Incarnation); b.Office().Seating().Cedes("main", client, 0) {
			t.Error("the substitute refuses the client for good")
		}
	}
}

func TestMemberThatGetsItsListenersLateDoesNotTakeClientsFromItsSubstitute(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client := clientOf(a, b)
	a.frozen = true
	f.run(10 * time.Second)
	next := f.startWithoutListeners("d", a.host, true)
	f.run(readInterval)
	next.listenOn(a.host)
	f.expectsAnswers(client, "bb") // the new process lets the client wait
	f.run(10 * time.Second)
	f.expectsAnswers(client, "ddd")
}

func TestUpgradeOfAnAgreeingMemberMovesNoClient(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client, seating := clientOf(a, b), b.Office().Seating()
	a.frozen = true
	f.start("d", "10.0.0.1", true)
	for range 100 {
		if f.run(reviewInterval); strings.Trim(f.answers(client), "ad") != "" {
			t.Fatalf("the members name %s", f.answers(client))
		}
	}
	if f.expectsAnswers(client, "ddd"); b.Office().Seating() != seating {
		t.Error("another member has reseated its clients")
	}
}

// expectsSafeSwitch runs the fleet. No member may have the long lease while another names itself to all clients.
func (f *testFleet) expectsSafeSwitch(d time.Duration) {
	f.Helper()
	for end := f.now + d; f.now < end; {
		f.run(reviewInterval / 2)
		namesItself := slices.ContainsFunc(f.proxies, func(p *testProxy) bool { return !p.frozen && p.Standing().Rosters == nil })
		for _, p := range f.proxies {
			if namesItself && p.first.Valid() && p.lease() > freezeLimit {
				f.Fatalf("%s is patient while a member names itself", p.set.Incarnation)
			}
		}
	}
}

func TestMemberThatLacksTheSettingIsNamedOnce(t *testing.T) {
	f, a, _, c := newAgreeingFleet(t)
	var log strings.Builder
	a.set.Log = slog.New(slog.NewTextHandler(&log, nil))
	c.setAgree(false)
	f.run(20 * time.Second)
	if n := strings.Count(log.String(), "listeners="+c.listeners.Sentinels[0]+"\n"); n != 1 {
		t.Errorf("it is named %d times:\n%s", n, &log)
	}
}

func TestMembersOnlyAgreeWhileAllHaveTheSetting(t *testing.T) {
	f, a, b, c := newTestFleet(t)
	a.setAgree(true)
	b.setAgree(true)
	f.expectsSafeSwitch(10 * time.Second)
	f.expectsAnswers("10.9.0.1:1", "abc")

	c.setAgree(true)
	f.expectsSafeSwitch(10 * time.Second)
	client := clientOf(a, b)
	if f.expectsAnswers(client, "aaa"); a.lease() != awayLimit {
		t.Errorf("the lease lasts %v", a.lease())
	}

	c.setAgree(false)
	a.frozen = true
	f.expectsSafeSwitch(2 * time.Second)
	a.frozen = false
	f.expectsSafeSwitch(10 * time.Second)
	f.expectsAnswers(client, "abc")
	a.expects(true, "b c")
	a.freezes(freezeLimit)
	a.expects(false, "b c")
}

func TestMemberIsNotPatientBeforeAllOthersAnswerAlike(t *testing.T) {
	f, a, b, c := newTestFleet(t)
	c.setAgree(true)
	f.run(time.Second)
	c.noStore = true
	a.setAgree(true)
	b.setAgree(true)
	f.expectsSafeSwitch(3 * time.Second)
}

func TestClientsFromBeforeTheAgreementKeepTheShortLease(t *testing.T) {
	f, a, _, _ := newTestFleet(t)
	loop := a.Office().Hold()
	for _, p := range f.proxies {
		p.setAgree(true)
	}
	if f.run(10 * time.Second); a.lease() != freezeLimit {
		t.Error("the member is patient before its loops have set these clients apart")
	}
	loop.Release()
	f.run(2 * time.Second)
	strict := a.Office().Seating().Strict
	wasValid := strict.Valid()
	a.freezes(freezeLimit)
	if a.expects(true, "b c"); !wasValid || strict.Valid() {
		t.Errorf("their tenure lasts before a freeze: %v, and after it: %v", wasValid, strict.Valid())
	}
}

func TestMemberOfAnEarlierReleaseEndsTheAgreementUntilItHasLeft(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client := clientOf(a, b)
	const earlier = `{"old":{"masters":{"main":"10.0.0.4:6380"},"sentinels":["10.0.0.4:26379"],"count":1,"serves":true},`
	f.text = earlier + f.text[1:]
	f.run(time.Minute) // it may only lack the store
	f.expectsAnswers(client, "abc")
	f.text = strings.Replace(f.text, `"gone":true`, `"gone":true,"leaving":true`, 1)
	f.run(3 * time.Second)
	f.expectsAnswers(client, "aaa")
}

func TestMembersNameThemselvesWhileTheStoreIsDown(t *testing.T) {
	f, a, b, _ := newAgreeingFleet(t)
	client := clientOf(a, b)
	for _, p := range f.proxies {
		p.noStore = true
	}
	f.expectsSafeSwitch(blindLimit + time.Second)
	f.expectsAnswers(client, "abc")
	for _, p := range f.proxies {
		p.noStore = false
	}
	f.expectsSafeSwitch(5 * time.Second)
	f.expectsAnswers(client, "aaa")
	a.expects(true, "b c")
}

func TestNobodyIsSentToTheLoopbackAddressOfAnotherMachine(t *testing.T) {
	f, a, b, c := newAgreeingFleet(t)
	for _, p := range f.proxies {
		p.SetListeners(Listeners{Masters: map[string]string{"main": "127.0.0.1:6380"}, Sentinels: []string{"127.0.0.1:26379"}, Agree: true})
	}
	c.SetListeners(Listeners{Masters: map[string]string{"main": "localhost:6381"}, Sentinels: []string{"10.0.0.3:26379"}, Agree: true})
	f.run(5 * time.Second)
	f.expectsAnswers("127.0.0.1:1", "abc")
	if got := fmt.Sprint(a.Standing().Peers); got != "[{{map[] [] true map[] [] false false} b false} {{map[] [10.0.0.3:26379] true map[] [] false false} c false}]" {
		t.Errorf("the peers are %s", got)
	}
	b.SetListeners(Listeners{Masters: map[string]string{"main": "10.0.0.2:6380"}, Sentinels: []string{"10.0.0.2:26379"}, Agree: true})
	f.run(5 * time.Second)
	f.expectsAnswers("127.0.0.1:1", "bbb")
}

func TestIdleMembersNeedNoDurableWrite(t *testing.T) {
	f, _, _, _ := newAgreeingFleet(t)
	before := f.durableWrites
	if f.run(time.Minute); f.durableWrites != before {
		t.Errorf("they have made %d", f.durableWrites-before)
	}
}

func TestClientsOfTheFirstMemberOfAStartingFleetKeepTheShortLease(t *testing.T) {
	f := &testFleet{T: t, now: time.Hour, agree: true}
	a := f.start("a", "10.0.0.1", true)
	a.reach = Reach{Servers: 2}
	f.run(3 * time.Second)
	a.freezes(freezeLimit) // which ends the first strict tenure
	alone := a.Office().Seating()
	f.start("b", "10.0.0.2", true).reach = a.reach
	f.run(3 * time.Second)
	s := a.Office().Seating()
	if !alone.IsAgreed() || !s.BeginsRound(alone) || !s.Strict.Valid() {
		t.Error("the clients that are now sent to the second member keep the long lease on the first")
	}
	a.reach = serving
	f.run(time.Second)
	f.start("c", "10.0.0.3", true)
	if f.run(5 * time.Second); a.Office().Seating().BeginsRound(s) {
		t.Error("a member that serves has shortened the lease of the clients that it keeps")
	}
}
