package findings

import (
	"fmt"
	"strconv"

	"ringmain/internal/wording"
)

// diagnoseHiddenCounters finds the counters that a change of the patterns has parted from their values.
func diagnoseHiddenCounters(r *Reading) (list []Finding) {
	removal := see(page("docs/locks.md#remove-a-pattern-of-counters")).between("As ordinary keys, they start again at 0, or at their values from before the pattern. "+
		"If that is a mistake, put the pattern back: the quorum has kept the values. ", "")
	for _, h := range r.HiddenCounters {
		if len(h.Unadopted) > 0 {
			var globs []string
			for _, glob := range h.Unadopted {
				globs = append(globs, strconv.Quote(glob))
			}
			list = append(list, Finding{Level: LevelWarning, Kind: KindCountersUnadopted, Quorum: h.Quorum,
				Text: fmt.Sprintf("Some of the counters %s are refused: their numbers are still in ordinary keys, and not on quorum %s.", wording.Enumerate(globs), h.Quorum),
				todo: say("When all proxies have the pattern, run " + r.Site.Command("quorum adopt") + ".")})
		}
		if h.Left > 0 {
			list = append(list, Finding{Level: LevelNotice, Kind: KindCountersRemoved, Quorum: h.Quorum, todo: removal,
				Text: fmt.Sprintf("A pattern was removed: quorum %s has %s that this proxy no longer uses.", h.Quorum, wording.Count(h.Left, "counter"))})
		}
		if h.Pool != "" {
			list = append(list, Finding{Level: LevelNotice, Kind: KindCountersRemoved, Pool: h.Pool, todo: removal,
				Text: "A pattern was removed: proxies of pool " + h.Pool + " have lately kept counters on a quorum, but this one has none."})
		}
	}
	return list
}
