package voting

import (
	"maps"
	"testing"
	"time"
)

// The connections stay with a process that is not the seat's server, while the name leads to the right one again.
func TestBarredServerIsDialledAnew(t *testing.T) {
	for name, mislead := range map[string]func(f *fixture, m *model){
		"another seat":   func(f *fixture, m *model) { m.keys = maps.Clone(f.models[2].keys) },
		"another quorum": func(f *fixture, _ *model) { f.identify(0, "set-b") },
		"a cache":        func(_ *fixture, m *model) { m.config["appendonly"], m.info = "no", "second_repl_offset:7\r\n" },
		"no rights":      func(_ *fixture, m *model) { m.refuses["INFO"] = "NOPERM no" },
	} {
		t.Run(name, func(t *testing.T) {
			var dials [3]int
			f := newFixture(t, 3, FsyncAlways, func(s *Settings) { s.Redial = func(server int) { dials[server]++ } }).initialised()
			f.set.Start()
			right, wrong := f.models[0], *f.models[0]
			wrong.runID, wrong.keys, wrong.refuses, wrong.config = "stranger", map[string]string{}, map[string]string{}, maps.Clone(right.config)
			f.models[0] = &wrong
			mislead(f, &wrong)
			f.set.Changed(0)
			if f.clock.pass(11 * time.Second); dials != [3]int{2, 0, 0} {
				t.Fatalf("in 11 s, the servers are dialled %v times", dials)
			}
			f.models[0] = right
			f.set.Changed(0)
			f.expectAll(Vote, "")
			if f.clock.pass(time.Minute); dials != [3]int{2, 0, 0} {
				t.Errorf("while they vote, the servers are dialled %v times", dials)
			}
		})
	}
}

func TestServerUnderRepairKeepsItsConnections(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways, func(s *Settings) {
		s.Redial = func(int) { t.Error("the server is dialled anew") }
		s.Refill = func(int, string, func(error)) RefillTask { return endlessRefill{} }
	}).initialised()
	clear(f.models[0].keys)
	f.set.Start()
	f.clock.pass(time.Minute)
	f.expectBarred(0, Register, underRepair)
}

type endlessRefill struct{}

func (endlessRefill) Copied() int { return 0 }
func (endlessRefill) Stop()       {}
