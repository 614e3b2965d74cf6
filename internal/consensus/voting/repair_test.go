package voting

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// testCopy is a copy to a server that the test ends.
type testCopy struct {
	server  int
	mark    string
	done    func(error)
	stopped bool
}

func (c *testCopy) Copied() int { return 7 }
func (c *testCopy) Stop()       { c.stopped = true }

// repairFixture is a fixture whose Set repairs its servers.
type repairFixture struct {
	*fixture
	copies []*testCopy // all that the Set has started
}

// newRepairFixture returns a repairFixture with running servers that have their identities.
func newRepairFixture(t *testing.T, servers int) *repairFixture {
	f := &repairFixture{}
	f.fixture = newFixture(t, servers, FsyncAlways, func(s *Settings) {
		s.Refill = func(server int, mark string, done func(error)) RefillTask {
			c := &testCopy{server: server, mark: mark, done: done}
			f.copies = append(f.copies, c)
			return c
		}
	}).initialised()
	f.set.Start()
	return f
}

func TestEmptiedServerVotesAfterRepair(t *testing.T) {
	f := newRepairFixture(t, 3)
	f.restart(1, map[string]string{})
	f.clock.pass(beat)
	if len(f.copies) != 1 || f.copies[0].server != 1 || f.models[1].keys[RepairKey] != f.copies[0].mark {
		t.Fatalf("refills %+v, the server has %q", f.copies, f.models[1].keys)
	}
	f.expectBarred(1, Vote, underRepair)
	f.expectBarred(1, Register, underRepair)
	f.expectBarred(1, Refill, "")
	f.clock.pass(time.Minute)
	if len(f.copies) != 1 {
		t.Errorf("%d refills at once", len(f.copies))
	}
	f.expectBarred(1, Register, underRepair)
	f.copies[0].done(nil)
	f.expectBarred(1, Register, "")
	f.expectBarred(1, Vote, "does not vote on locks for another 12 s: it has a new identity")
	if left := f.models[1].quarantine - f.clock.now; left != f.set.quarantineTime() {
		t.Errorf("the quarantine for other proxies is %v", left)
	}
	if id, ok := ParseIdentity(f.models[1].keys[IdentityKey]); !ok || id.Set != "set-a" || id.Index != 1 {
		t.Errorf("its identity is %q", f.models[1].keys[IdentityKey])
	}
	f.clock.pass(12 * time.Second)
	f.expectBarred(1, Vote, "")
	if !strings.Contains(f.log.String(), "server of a quorum is repaired") || f.set.Repaired != 1 {
		t.Errorf("%d repairs are counted, and the log has\n%s", f.set.Repaired, f.log.String())
	}
}

// A server loses its data during its first repair, and is restarted during the second one. The third repair fails. The
// fourth must succeed.
func TestServerEmptiedDuringRepairIsRepairedAgain(t *testing.T) {
	f := newRepairFixture(t, 3)
	f.models[1].keys = map[string]string{}
	f.clock.pass(time.Second)
	f.models[1].keys = map[string]string{} // the mark is gone too
	f.copies[0].done(nil)
	if len(f.models[1].keys) != 0 {
		t.Errorf("without the mark, the server got %q", f.models[1].keys)
	}
	f.expectBarred(1, Register, noIdentity)
	f.clock.pass(minRepairPause + beat)
	if len(f.copies) != 2 {
		t.Fatalf("%d refills", len(f.copies))
	}
	f.restart(1, map[string]string{})
	if !f.copies[1].stopped {
		t.Error("the copy continues although the process has changed")
	}
	f.clock.pass(minRepairPause + beat)
	f.copies[1].done(nil) // this copy ends too late
	f.expectBarred(1, Register, underRepair)
	f.copies[2].done(errors.New("too few of the other servers can vote"))
	f.expectBarred(1, Register, noIdentity)
	delete(f.models[1].keys, RepairKey) // the mark has expired
	f.clock.pass(minRepairPause + beat)
	f.copies[3].done(nil)
	f.expectBarred(1, Register, "")
}

func TestRepairLeavesOtherServersAlone(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(f *fixture)
		want   string // reason for the second server
	}{
		{"without an intact majority", func(f *fixture) { f.models[1].keys, f.models[2].keys = map[string]string{}, map[string]string{} }, noIdentity},
		{"while another server is down", func(f *fixture) { f.models[1].keys, f.models[2].down = map[string]string{}, "is unreachable" }, noIdentity},
		{"repaired by another proxy", func(f *fixture) {
			f.models[1].keys = map[string]string{RepairKey: "other", SettingsKey: "h1", unfinishedRepairKey: "set-a"}
		}, noIdentity},
		{"foreign data", func(f *fixture) { f.models[1].keys = map[string]string{"session:1": "x"} }, hasData},
		{"settings alone", func(f *fixture) { f.models[1].keys = map[string]string{SettingsKey: "h1"} }, hasData},
		{"half of another set's repair", func(f *fixture) {
			f.models[1].keys = map[string]string{SettingsKey: "h1", unfinishedRepairKey: "set-b"}
		}, hasData},
		{"half of another set's init", func(f *fixture) {
			f.models[1].keys = map[string]string{SettingsKey: "h1", initKey: "set-b"}
		}, hasData},
		{"only the identity lost", func(f *fixture) { delete(f.models[1].keys, IdentityKey) }, hasData},
		{"without fsync", func(f *fixture) {
			f.models[1].keys = map[string]string{}
			f.models[1].config["appendfsync"] = "no"
		}, `may lose acknowledged writes: appendfsync is "no", not "always"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newRepairFixture(t, 3)
			test.change(f.fixture)
			f.clock.pass(time.Minute)
			if len(f.copies) != 0 {
				t.Errorf("%d refills", len(f.copies))
			}
			f.expectBarred(1, Register, test.want)
			if n := strings.Count(f.log.String(), "\n"); n > 9 {
				t.Errorf("the log repeats itself:\n%s", f.log.String())
			}
		})
	}
}

func TestServerIsNotRepairedIfRepairIsOff(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.models[1].keys = map[string]string{}
	f.clock.pass(time.Minute)
	f.expectBarred(1, Register, noIdentity)
}

func TestRepairEndsIfItIsTurnedOffBeforeItCopies(t *testing.T) {
	f := newRepairFixture(t, 3)
	f.restart(1, map[string]string{})
	f.models[1].silent = true
	f.set.startRepair()
	f.set.Refill = nil
	f.models[1].answer()
	if f.models[1].keys[RepairKey] == "" || f.set.repair != nil {
		t.Errorf("the server has %q, and the repair is %+v", f.models[1].keys, f.set.repair)
	}
}

// Two of five servers have lost their data. One of them cannot be repaired, but the other one must be.
func TestFailingRepairDoesNotBlockOthers(t *testing.T) {
	for _, test := range []struct {
		name string
		fail func(f *fixture, m *model) // makes every repair of the server fail
	}{
		{"foreign data", func(_ *fixture, m *model) { m.keys = map[string]string{"session:1": "x"} }},
		{"no room", func(_ *fixture, m *model) { m.keys, m.refuses["EVAL"] = map[string]string{}, "OOM no room" }},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newRepairFixture(t, 5)
			f.models[1].keys = map[string]string{}
			test.fail(f.fixture, f.models[4])
			f.clock.pass(10 * time.Second)
			if len(f.copies) != 1 || f.copies[0].server != 1 {
				t.Fatalf("%d refills", len(f.copies))
			}
			f.copies[0].done(nil)
			f.expectBarred(1, Register, "")
		})
	}
}

func TestFailedRepairsBackOff(t *testing.T) {
	f := newRepairFixture(t, 3)
	f.models[1].keys = map[string]string{}
	failed := 0
	failFor := func(d time.Duration) { // lets the time d pass, in which every repair fails
		for range d / beat {
			f.clock.pass(beat)
			for ; failed < len(f.copies); failed++ {
				delete(f.models[1].keys, RepairKey) // the mark has expired
				f.copies[failed].done(errors.New("refuses the script counter copy: OOM"))
			}
		}
	}
	failFor(minRepairPause + 2*beat)
	if failed != 2 {
		t.Errorf("%d attempts in the first seconds", failed)
	}
	failFor(time.Hour)
	if failed < 50 || failed > 75 {
		t.Errorf("%d attempts in an hour", failed)
	}
	f.clock.pass(maxRepairPause + beat)
	f.copies[failed].done(nil)
	f.expectBarred(1, Register, "")
	f.models[1].keys = map[string]string{}
	f.clock.pass(minRepairPause + beat)
	if len(f.copies) != failed+2 {
		t.Error("after a successful repair, the next one is still delayed")
	}
}

func TestRepairCompletesInterruptedRepairOrInit(t *testing.T) {
	for _, key := range []string{unfinishedRepairKey, initKey} {
		f := newRepairFixture(t, 3)
		f.models[1].keys = map[string]string{SettingsKey: "h0", key: "set-a"}
		f.clock.pass(minRepairPause + beat)
		if len(f.copies) != 1 {
			t.Fatalf("%s: %d refills", key, len(f.copies))
		}
		if _, ok := f.models[1].keys[initKey]; ok {
			t.Error("an initialisation that continues would disturb the repair")
		}
		f.copies[0].done(nil)
		f.expectBarred(1, Register, "")
		if n := len(f.models[1].keys); n != 2 { // the identity and the settings
			t.Errorf("%s: the server has %q", key, f.models[1].keys)
		}
	}
}
