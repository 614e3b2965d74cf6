package findings

import (
	"fmt"
	"strconv"

	"ringmain/internal/wording"
)

// diagnoseHiddenCounters finds the counters that a change of the patterns has parted from their values.
func diagnoseHiddenCounters(r *Reading) (list []Finding) {
	removal := see(page("docs/locks.md#remove-a-pattern-of-counters")).between("As ordinary keys, they start again at 0, or at their values from before the pattern. "+
		"If that is a mistake, put the pattern back. The counters then go on from their values on the quorum, so run "+r.Site.Command("quorum adopt")+
		", and raise those that it finds lower than their ordinary keys. ", "")
	for _, h := range r.HiddenCounters {
		if len(h.Unadopted) > 0 {
			list = append(list, Finding{Level: LevelWarning, Kind: KindCountersUnadopted, Quorum: h.Quorum,
				Text: fmt.Sprintf("Some of the counters %s are refused: their numbers are still in ordinary keys, and not on quorum %s.", enumerateGlobs(h.Unadopted), h.Quorum),
				todo: say("When all proxies have the pattern, run " + r.Site.Command("quorum adopt") + ".")})
		}
		if len(h.Behind) > 0 {
			list = append(list, Finding{Level: LevelWarning, Kind: KindCountersBehind, Quorum: h.Quorum,
				Text: fmt.Sprintf("Some of the counters %s may give numbers twice: they are lower on quorum %s than in their ordinary keys.", enumerateGlobs(h.Behind), h.Quorum),
				todo: say("Run " + r.Site.Command("quorum adopt") + ", which names them, and raise each with INCRBY. If they are meant to be lower, run it again with --force.")})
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

// diagnoseNewcomers finds the servers that keep new counters from starting.
func diagnoseNewcomers(r *Reading) (list []Finding) {
	for _, h := range r.HiddenCounters {
		if n := h.Newcomer; n.Pool != "" {
			list = append(list, Finding{Level: LevelCritical, Kind: KindCountersUnadopted, Pool: n.Pool, Nodes: []string{n.Node},
				Text: fmt.Sprintf("New counters are refused: their numbers may be on node %s, which pool %s has not adopted yet.", n.Node, n.Pool),
				todo: say("While that node answers, first run " + r.Site.Command("quorum adopt") + ", and then " + r.Site.MemberCommand("adopt "+n.Pool) + ".")})
		}
	}
	return list
}

func enumerateGlobs(globs []string) string {
	var quoted []string
	for _, glob := range globs {
		quoted = append(quoted, strconv.Quote(glob))
	}
	return wording.Enumerate(quoted)
}
