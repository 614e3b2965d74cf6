package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// ExaminePlans returns a sentence for each cache whose sidecar would refuse the plan in its store. onQuorum returns a text from the quorum
// that is the store, or "".
func ExaminePlans(ctx context.Context, cfg *config.Config, onQuorum func(name string) string) (problems []string) {
	if cfg.Topology.MaxMembers == 0 || cfg.Accepts(config.OtherLists) {
		return nil
	}
	load := onQuorum
	if cfg.Topology.InEtcd() || cfg.Topology.InZooKeeper() {
		s, err := offline().openStore(&Settings{Config: cfg})
		if err != nil { // ExamineStore reports all errors
			return nil
		}
		defer func() { _ = s.Close() }()
		load = func(name string) string {
			text, _, _ := s.Register(name).Load(ctx)
			return text
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		p := cfg.Pools[name]
		a, err := direct.Of(cfg, name)
		if err != nil || !p.Reroutes() { // Examine reports the error
			continue
		}
		stored, err := state.DecodePlan(load(fleet.PlanRegister(name)))
		if err != nil {
			continue
		}
		runID := func(address string) string { return a.Process(ctx, address).RunID }
		if isOwn, answers := fleet.ComparePlan(a.World, stored, fleet.ReadPlan(ctx, p, a.Target), p, runID); !isOwn && answers {
			problems = append(problems, fmt.Sprintf("pools.%s: %s", name, fleet.OtherApplication(name, stored)))
		}
	}
	return problems
}
