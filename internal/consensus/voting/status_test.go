package voting

import (
	"strings"
	"testing"
	"time"
)

func TestStatusAndLogAgree(t *testing.T) {
	f := newRepairFixture(t, 3)
	expect := func(server int, state string, inState time.Duration) { // inState is exact to a beat
		t.Helper()
		s := f.set.Status().Servers[server]
		if s.State != state || s.InState > inState || s.InState < inState-beat {
			t.Errorf("server %d is %+v, want %s for %v", server, s, state, inState)
		}
		if hasReason := s.Reason != ""; hasReason == (state == StateVotes) {
			t.Errorf("server %d is %s, with the reason %q", server, s.State, s.Reason)
		}
	}
	expect(0, StateVotes, 0)
	f.clock.pass(time.Minute)
	expect(0, StateVotes, time.Minute)
	voting := f.log.String()
	f.models[0].down = "is unreachable"
	f.models[1].keys = map[string]string{}
	f.models[2].clockAhead = time.Hour
	f.clock.pass(time.Second)
	if said := f.log.String()[len(voting):]; strings.Contains(said, "unreachable") || !strings.Contains(said, "no identity") {
		t.Errorf("a short interruption is logged, or a lost identity is not:\n%s", said)
	}
	f.clock.pass(time.Second)
	expect(0, StateDown, 2*time.Second)
	expect(1, StateBarred, 2*time.Second)
	expect(2, StateQuarantine, 2*time.Second)
	if s := f.set.Status().Servers[2]; s.Jumps != 1 || s.Calls[Done] == 0 || s.Calls[Unknown] == 0 {
		t.Errorf("after a clock jump, the counts are %+v", s)
	}
	f.models[0].down = ""
	f.clock.pass(2 * beat)
	if len(f.copies) != 1 {
		t.Fatalf("%d refills", len(f.copies))
	}
	if s := f.set.Status().Servers[1]; s.State != StateRepair || s.Copied != 7 {
		t.Errorf("the server under repair is %+v", s)
	}
	f.copies[0].done(nil)
	f.clock.pass(time.Minute)
	expect(1, StateVotes, time.Minute-f.set.quarantineTime())
	// There is one warning for server 0, because it is down. There are three for server 1: it has no identity, is being
	// repaired, and is in quarantine. And there is one for server 2, because it is in quarantine.
	if n := strings.Count(f.log.String(), "level=WARN msg=\"server of a quorum"); n != 5 {
		t.Errorf("the log has %d warnings:\n%s", n, f.log.String())
	}
}
