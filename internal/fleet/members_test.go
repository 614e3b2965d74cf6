package fleet

import (
	"encoding/json"
	"maps"
	"testing"
	"time"

	"ringmain/internal/state"
)

var refusing = state.Condition{Code: state.RefusesConnections}

// talk lets members exchange their reports once, and returns the text with all reports. down[i] are the servers that
// member i does not reach, and why.
func talk(t *testing.T, text string, now time.Duration, all []*members, down []map[int]state.Condition) string {
	t.Helper()
	for i, m := range all {
		m.read(text, now)
		if next, ok := m.write(report{Down: down[i]}, now); ok {
			text = next
		}
	}
	for _, m := range all {
		m.read(text, now)
	}
	return text
}

func TestServerIsDownIfMostLivingProxiesSaySo(t *testing.T) {
	a, b, c := newMembers("a"), newMembers("b"), newMembers("c")
	dead := map[int]state.Condition{1: refusing}
	all := []*members{a, b, c}
	now := time.Hour
	expect := func(what string, m *members, want map[int]state.Condition) {
		t.Helper()
		if got := m.agreed(now); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	text := talk(t, "", now-time.Millisecond, all, make([]map[int]state.Condition, 3))
	text = talk(t, text, now, all, []map[int]state.Condition{dead, nil, nil})
	expect("one of three", a, nil)
	now += time.Millisecond
	text = talk(t, text, now, all, []map[int]state.Condition{dead, dead, nil})
	expect("two of three", c, dead)

	now += silentAfter - time.Millisecond
	text = talk(t, text, now, []*members{a, c}, []map[int]state.Condition{dead, nil})
	expect("two of three, one of them silent for a while", c, dead)
	now += 2 * time.Millisecond
	talk(t, text, now, []*members{a, c}, []map[int]state.Condition{dead, nil})
	expect("one of two", c, nil)
}

func TestReportsOfProxiesThatAreSilentForLongAreDeleted(t *testing.T) {
	a, b, silent := newMembers("a"), newMembers("b"), newMembers("silent")
	now := time.Hour
	text := talk(t, "", now, []*members{a, b, silent}, make([]map[int]state.Condition, 3))
	now += forgetAfter
	text = talk(t, text, now, []*members{a, b}, make([]map[int]state.Condition, 2))
	talk(t, text, now+reportInterval, []*members{a, b}, make([]map[int]state.Condition, 2))
	if len(a.known) != 2 || len(b.known) != 2 {
		t.Errorf("the silent proxy is still known: %v, %v", a.known, b.known)
	}
}

func TestReportsAreWrittenOnlyWithNews(t *testing.T) {
	m := newMembers("a")
	for _, step := range []struct {
		at    time.Duration
		down  map[int]state.Condition
		wants bool
	}{
		{time.Hour, nil, true},
		{time.Hour + reportInterval/2, nil, false},
		{time.Hour + reportInterval/2, map[int]state.Condition{0: refusing}, true},
		{time.Hour + reportInterval, map[int]state.Condition{0: refusing}, false},
		{time.Hour + 3*reportInterval, map[int]state.Condition{0: refusing}, true},
	} {
		m.read("not JSON", step.at)
		if _, ok := m.write(report{Down: step.down}, step.at); ok != step.wants {
			t.Errorf("after %v: written %v, want %v", step.at, ok, step.wants)
		}
	}
}

// Server 1 does not answer two of three proxies. As long as the third proxy reports that the server executes a long command,
// the server does not count as down. Once the third proxy does not reach the server either, it is down.
func TestServerWithALongCommandIsNotDown(t *testing.T) {
	a, b, c := newMembers("a"), newMembers("b"), newMembers("c")
	dead := map[int]state.Condition{1: {Code: state.NoAnswer}}
	c.read("", time.Hour)
	text, _ := a.write(report{Busy: []int{1}}, time.Hour)
	for _, m := range []*members{b, c} {
		m.read(text, time.Hour)
		text, _ = m.write(report{Down: dead}, time.Hour)
	}
	if got := c.agreed(time.Hour); len(got) > 0 {
		t.Errorf("a busy server is %v", got)
	}
	a.read(text, time.Hour+reportInterval)
	text, _ = a.write(report{Down: dead, Busy: []int{1}}, time.Hour+reportInterval)
	c.read(text, time.Hour+reportInterval)
	if got := c.agreed(time.Hour + reportInterval); !maps.Equal(got, dead) {
		t.Errorf("a server that is down for all is %v", got)
	}
}

// Two members die while they consider a server down. Their reports stay in the store for a minute.
func TestDeadMembersNeverVoteAgain(t *testing.T) {
	a, dead := newMembers("a"), map[int]state.Condition{1: refusing}
	died := time.Hour
	text := talk(t, "", died, []*members{a, newMembers("b"), newMembers("c")}, []map[int]state.Condition{nil, dead, dead})
	for now := died; now < died+2*forgetAfter; now += askInterval {
		text = talk(t, text, now, []*members{a}, []map[int]state.Condition{nil})
		if got := a.agreed(now); now > died+silentAfter && len(got) > 0 {
			t.Fatalf("%v after their death, the members have voted %v", now-died, got)
		}
	}
	if len(a.known) != 1 {
		t.Errorf("the dead members are still known: %s", text)
	}
}

func TestNewMemberCountsNoVotesOfUnknownAge(t *testing.T) {
	dead, now := map[int]state.Condition{1: refusing}, time.Hour
	text := talk(t, "", now, []*members{newMembers("b"), newMembers("c")}, []map[int]state.Condition{dead, dead})
	a, own := newMembers("a"), map[int]state.Condition{2: refusing}
	now += forgetAfter / 2
	text = talk(t, text, now, []*members{a}, []map[int]state.Condition{own})
	if got := a.agreed(now); len(got) > 0 {
		t.Errorf("before the new member knows who is alive, it has agreed on %v", got)
	}
	now += 2 * reportInterval
	talk(t, text, now, []*members{a}, []map[int]state.Condition{own})
	if got := a.agreed(now); !maps.Equal(got, own) {
		t.Errorf("the only living member has agreed on %v, want %v", got, own)
	}
}

func TestReportsAreExchangedWithOtherReleases(t *testing.T) {
	m := newMembers("a")
	m.read(`{"earlier":{"count":1,"down":{"1":"does not answer"},"conditions":{"1":{"code":"no_answer"}}},`+
		`"later":{"count":1,"down":{"2":"is new"},"conditions":{"2":{"code":"later"}}}}`, time.Hour)
	if got := m.known["earlier"].Down[1]; got != (state.Condition{Code: state.NoAnswer}) {
		t.Errorf("the earlier release reports %+v", got)
	}
	text, _ := m.write(report{Down: map[int]state.Condition{0: refusing}}, time.Hour)
	var seen map[string]struct{ Down map[int]string } // a decoder only sees the votes that have a clause
	if err := json.Unmarshal([]byte(text), &seen); err != nil {
		t.Fatal(err)
	}
	if seen["a"].Down[0] != "refuses connections" || seen["earlier"].Down[1] != "does not answer" || seen["later"].Down[2] != "is new" {
		t.Errorf("the clauses are %v", seen)
	}
}

// A store that blocks has kept the others from reporting, too.
func TestMemberDoesNotVoteAloneAfterTheStoreHasBlocked(t *testing.T) {
	a, dead := newMembers("a"), map[int]state.Condition{1: refusing}
	all, none := []*members{a, newMembers("b"), newMembers("c")}, make([]map[int]state.Condition, 3)
	text := talk(t, talk(t, "", time.Hour, all, none), time.Hour+reportInterval, all, none)
	now := time.Hour + 3*silentAfter
	talk(t, text, now, []*members{a}, []map[int]state.Condition{dead})
	if got := a.agreed(now); len(got) > 0 || len(a.live(now)) != 3 {
		t.Errorf("%v are live, and have voted %v", a.live(now), got)
	}
}
