package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/wording"
)

// checkPatterns finds proxies that disagree on which keys are locks and counters.
func (d *poolFindings) checkPatterns() {
	if len(d.OtherPatterns) > 0 {
		first := d.OtherPatterns[0]
		d.add(LevelWarning, KindPatternsDiffer,
			fmt.Sprintf("The proxy at %s also uses node %s of pool %s, but does not show the same locks and counters.", first.Address, first.Node, d.Name),
			patternAdvice("A lock can have two holders, and a counter two values. "+
				"Give all proxies the same quorums, locks and counters."))
	}
	p := d.Patterns
	if p == nil {
		return
	}
	if len(p.Ignorers) > 0 && len(p.Planned) > 0 {
		d.add(LevelWarning, KindPatternsIgnored,
			"Proxies at "+wording.Enumerate(p.Ignorers)+" may ignore the locks and counters of pool "+d.Name+": they follow no plan.",
			patternAdvice("Unless they have the same patterns, a lock can have two holders, and a counter two values. Locks also depend on the pool until all proxies follow the plan."))
	}
	if waiting := patternsWith(p.Unshared, func(one api.Pattern) bool { return one.Refused }); len(waiting) > 0 {
		todo := patternAdvice("That takes a few seconds, once a member has the same quorums, locks and counters. " +
			"It needs a quorum that accepts them, the store, and most servers of the pool.")
		if slices.ContainsFunc(d.reading.Quorums, func(q Quorum) bool { return q.Difference == voting.OtherPatterns }) {
			todo = patternAdvice("That lasts while the quorum has other patterns.")
		}
		d.add(LevelWarning, KindPatternsUnshared,
			"This proxy has "+describePatterns(waiting)+", but refuses these keys until all proxies of pool "+d.Name+" heed that.", todo)
	}
	if served := patternsWith(p.Unshared, func(one api.Pattern) bool { return !one.Refused }); len(served) > 0 {
		d.add(LevelWarning, KindPatternsUnshared, "This proxy keeps "+describePatterns(served)+", but the plan of pool "+d.Name+" does not.",
			patternAdvice("A lock can have two holders, and a counter two values. "+
				"The members need the same quorums, locks and counters, and a quorum that accepts them."))
	}
	if lacked := patternsWith(p.Planned, func(one api.Pattern) bool { return one.Refused && !one.Leaving }); len(lacked) > 0 {
		step := "Give it the same quorums, locks and counters, as with --quorum, --locks and --counters."
		if d.site.InChart() {
			step = getChartPatterns(d.reading)
		} else if p.Unfollowed {
			step += " Its URLs must name no database. If that fleet no longer exists, restart this proxy."
		} else if len(d.reading.Quorums) > 0 {
			step += " But if that quorum has been restored to other servers, just wait."
		}
		d.add(LevelWarning, KindPatternsLacked, "The fleet of pool "+d.Name+" keeps "+describePatterns(lacked)+". This proxy does not, so it refuses these keys.",
			patternAdvice(step+" A pattern only ends when it is removed from all proxies that have it."))
	}
	if leaving := patternsWith(p.Planned, func(one api.Pattern) bool { return one.Leaving }); len(leaving) > 0 {
		text := "The members of pool " + d.Name + " have removed " + describePatterns(leaving) + "."
		if len(p.Objectors) > 0 {
			d.add(LevelWarning, KindPatternsLeaving, text, patternAdvice("The others refuse these keys until the proxies at "+wording.Enumerate(p.Objectors)+" drop the pattern, too."))
		} else {
			d.add(LevelNotice, KindPatternsLeaving, text, patternAdvice("These keys are refused for slightly over max_ttl, and at least 30 s."))
		}
	}
}

func patternsWith(list []api.Pattern, is func(api.Pattern) bool) []api.Pattern {
	return slices.DeleteFunc(slices.Clone(list), func(p api.Pattern) bool { return !is(p) })
}

// describePatterns names each quorum after the last of its adjacent patterns.
func describePatterns(list []api.Pattern) string {
	var parts []string
	for i, p := range list {
		part := fmt.Sprintf("the %ss %s", p.Kind, cmp.Or(p.Part, strconv.Quote(p.Keys)))
		if i+1 == len(list) || !slices.Equal(list[i+1].Nodes, p.Nodes) {
			part += fmt.Sprintf(" on quorum %s (%s)", p.Quorum, strings.Join(p.Nodes, ", "))
		}
		parts = append(parts, part)
	}
	return wording.Enumerate(parts)
}

func patternAdvice(text string) action {
	return see(page("docs/locks.md#several-proxies")).between(text+" ", "")
}
