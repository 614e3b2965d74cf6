package pools

import (
	"strings"

	"ringmain/internal/backend"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state/advice"
)

// blameEviction is backend.Options.Explain for a cache. It names allkeys-random if any server has that policy.
func (h host) blameEviction(reason string) string {
	listed, answering, isRandom := 0, 0, false
	for slot := range h.checks.probers {
		if h.checks.probers[slot].Load() == nil {
			continue
		}
		policy := h.EvictionPolicy(slot)
		if listed++; policy != "" && !h.checks.unanswered[slot].Load() {
			answering++
		}
		isRandom = isRandom || policy == serverinfo.AllKeysRandom
	}
	switch head, lacksPermit := strings.CutSuffix(reason, backend.ReasonNoPermit); {
	case !isRandom:
		return reason
	case lacksPermit && 2*answering > listed: // the network is not to blame
		return head + "cannot be used: the pool has servers with " + advice.RandomEviction
	}
	return reason + "; the pool has servers with " + advice.RandomEviction
}
