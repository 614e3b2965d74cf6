package voting

import (
	"testing"
	"time"
)

func (f *fixture) expectPast(when string, initialised, firstQuarantine bool) {
	f.t.Helper()
	if s := f.set.Status(); s.Initialised != initialised || s.FirstQuarantine != firstQuarantine {
		f.t.Errorf("%s: the status is %+v", when, s)
	}
}

func TestWipedQuorumIsNotNew(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways)
	quarantine := func(value string) {
		for _, m := range f.models {
			m.quarantine, m.quarantineValue = f.clock.now+10*time.Second, value
		}
		f.clock.pass(examinationTime)
	}
	f.set.Start()
	f.expectPast("at first", false, false)
	f.initialised()
	quarantine(firstQuarantine)
	f.expectPast("after the initialisation", true, true)
	f.models[0].down = "is unreachable"
	f.expectPast("with a dead server", true, false)
	f.models[0].down = ""
	f.clock.pass(10 * time.Second)
	f.expectPast("after the quarantine", true, false)
	quarantine("1")
	f.expectPast("after a change", true, false)
	for i := range f.models {
		f.restart(i, map[string]string{})
	}
	f.clock.pass(time.Minute)
	f.expectPast("after the loss", true, false)
}

func TestRestartWithoutPersistenceIsNoFirstQuarantine(t *testing.T) {
	f := newFixture(t, 3, None)
	f.set.Start()
	f.clock.pass(time.Second)
	f.expectPast("at first", true, true)
	for i := range f.models {
		f.restart(i, map[string]string{})
	}
	f.clock.pass(time.Second)
	if got := f.models[0].quarantineValue; got == firstQuarantine {
		t.Errorf("other proxies are told %q", got)
	}
	for _, m := range f.models {
		m.quarantineValue = firstQuarantine // from a proxy that has just started
	}
	f.clock.pass(examinationTime)
	f.expectPast("after the restart", true, false)
}
