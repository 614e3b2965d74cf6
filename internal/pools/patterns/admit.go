package patterns

import (
	"slices"

	"ringmain/internal/pools/state"
)

// admit decides which patterns of its own files a proxy may serve, and returns the refusals for the others. Until a pattern is binding,
// other proxies may serve its keys from the pool. So no time limit ends the wait, but a pattern that is in use already is not interrupted.
func (k *known) admit(files []File) (refusals []refusal) {
	if !k.hasPlan {
		return nil
	}
	binding := filter(k.planned, func(p state.Pattern) bool { return p.Stage >= state.StageBinding })
	served := slices.Concat(binding, k.unbound)
	var waiting, unbound []state.Pattern
	for _, file := range files {
		for _, own := range file.MissingIn(binding) {
			cause, mustWait := k.causeToWait(file, own)
			if !mustWait || isCovered(own, served) {
				unbound = append(unbound, own)
				continue
			}
			waiting = append(waiting, own)
			refusals = append(refusals, refusal{pattern: own, exempt: slices.Clone(served), cause: cause})
		}
	}
	if len(waiting) > 0 { // a wider pattern may have replaced one that is in use
		unbound = slices.Concat(k.unbound, missingIn(k.unbound, unbound))
	}
	k.waiting, k.unbound = waiting, unbound
	return refusals
}

// causeToWait returns false if a pattern that is not binding may never be, and has worked like this in 0.6.0.
func (k *known) causeToWait(file File, own state.Pattern) (cause, bool) {
	switch {
	case !k.canBind:
		return 0, false
	case file.hasStore, isCovered(own, k.planned):
		return isPending, true
	}
	// A quorum accepts only one list of patterns, so a follower can only differ for good on a quorum that the members do not use.
	return isAhead, slices.ContainsFunc(k.planned, func(p state.Pattern) bool { return p.Quorum.IsSame(own.Quorum) })
}
