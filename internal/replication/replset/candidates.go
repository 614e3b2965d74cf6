package replset

import (
	"cmp"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// defaultPriority is the replica-priority of a server that does not tell its own.
const defaultPriority = 100

// bestCandidates returns the addresses of the replicas that would make the best primary, in their given order. Each candidate must have
// all acknowledged writes. Of the primary, it needs what traits.HarmOf needs. needRewrite is as in View.
func bestCandidates(r *state.Replication, candidates []traits.Server, primary traits.Traits, needRewrite []string) (best []string) {
	penalty := func(applies bool) int {
		if applies {
			return 1
		}
		return 0
	}
	var lowest []int
	for _, s := range candidates {
		priority := *cmp.Or(s.Priority, new(defaultPriority))
		rank := []int{ // the first difference decides
			penalty(priority == 0),
			int(traits.HarmOf(s.Traits, primary)),
			priority,
			penalty(r.IsUnsaved(s.Address) || slices.Contains(needRewrite, s.Address)),
			penalty(r.Setup(s.Address).Role.Danger() != ""),
			len(traits.Compare(s, candidates...)),
		}
		switch order := slices.Compare(rank, lowest); {
		case lowest == nil || order < 0:
			lowest = rank
			best = []string{s.Address}
		case order == 0:
			best = append(best, s.Address)
		}
	}
	return best
}
