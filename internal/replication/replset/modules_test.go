package replset

import "testing"

func TestNoFullCopyTakesDataOfAModuleToAServerWithoutIt(t *testing.T) {
	for name, found := range map[string]Result{
		"the primary has such data": {UsesModules: true},
		"the search goes on":        {Search: KeySearch{Cursor: "7"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t)
			a, b := w.server("a"), w.server("b")
			a.traits.Modules, a.moduleData = []string{"m"}, found
			w.happen("b restarts empty")
			b.traits.Release = "Redis 7.0"
			w.expect(name, "b: out (incompatible_copy)")
			if b.IsReplica {
				t.Error("it is attached")
			}
			a.moduleData = Result{}
			w.expect("without such data", "b: in_sync")
		})
	}
}

func TestRefusedCommandOfAModuleIsOnlyExcusedBetweenEqualServers(t *testing.T) {
	for version, want := range map[string]bool{"m 1": true, "m 2": false} {
		w := servingWorld(t)
		for address, versions := range map[string]string{"a": "m 1", "b": version} {
			known := &w.node.profileOf(address).traits
			known.Release, known.ModuleVersions = "Redis 7.0", versions
		}
		w.node.watchOf("b").tally = tally{own: Failures{}, spent: Failures{}}
		found := w.server("b").poll()
		found.Counters.Errors, found.Failures = 1, Failures{"m.add": 1}
		w.node.excuse(&found, found.Failures, 0)
		if got := w.node.record.Replica("b").Audit.Errors == 1; got != want {
			t.Errorf("with the module %s, the error is excused: %v", version, got)
		}
	}
}
