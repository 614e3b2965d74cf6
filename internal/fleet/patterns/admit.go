package patterns

import (
	"slices"

	"ringmain/internal/state"
)

// admit decides which patterns of its own files a proxy may serve, and returns the refusals for the others. Until a pattern is binding,
// other proxies may serve its keys from the pool. So no time limit ends the wait, but a pattern that is in use already is not interrupted.
func (k *known) admit(pool string, files []File) (refusals []refusal) {
	planned, canBind := k.planned, k.canBind
	if !k.hasPlan {
		if planned, canBind = k.unfollowed.Patterns, k.unfollowed.CanBind; !canBind {
			k.waiting = nil
			return nil
		}
	}
	served := slices.Concat(filter(planned, isBinding), k.unbound)
	var waiting, unbound []state.Pattern
	for _, file := range files {
		for _, own := range file.unboundIn(pool, planned) {
			cause, mustWait := causeToWait(file, own, planned)
			if !canBind || !mustWait || isCovered(own, served) {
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

// causeToWait returns false for a pattern on a quorum that only followers use.
func causeToWait(file File, own state.Pattern, planned []state.Pattern) (cause, bool) {
	if file.hasStore || isCovered(own, planned) {
		return isPending, true
	}
	// A quorum accepts only one list of patterns, so a follower can only differ for good on a quorum that the members do not use.
	return isAhead, slices.ContainsFunc(planned, func(p state.Pattern) bool { return p.Quorum.IsSame(own.Quorum) })
}
