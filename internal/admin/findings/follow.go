package findings

import (
	"fmt"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// checkFollowing finds proxies that use the servers of a fleet without following its plan, or those of another pool with another placement.
func (d *poolFindings) checkFollowing() {
	if len(d.Outsiders) > 0 {
		var list []state.Outsider
		for _, o := range d.Outsiders {
			list = append(list, state.Outsider(o))
		}
		d.add(LevelWarning, KindOutsiders, "In pool "+d.Name+", "+advice.DescribeOutsiders(list)+".",
			say("Clients can miss keys or read old values, and no key moves. "+wording.Sentence(advice.OutsiderAdvice)))
	}
	if len(d.Dissenters) > 0 {
		first, others := d.Dissenters[0], ""
		if len(d.Dissenters) > 1 {
			others = " So do others."
		}
		text := fmt.Sprintf("The proxy at %s also uses node %s of pool %s, but places keys differently: %s.%s",
			first.Address, first.Node, d.Name, advice.DissentHarm, others)
		d.add(LevelWarning, KindDissenters, text, say(wording.Sentence(advice.DissentAdvice)))
		d.list[len(d.list)-1].Nodes = []string{first.Node}
	}
	if d.Unfollowed != "" {
		d.add(LevelCritical, KindUnfollowed, "This proxy follows no plan, although its servers belong to a managed pool.",
			d.declared(d.Unfollowed, d.UnfollowedAsks).sentence(""))
	}
	if len(d.UnusedURLs) > 0 && (d.View == nil || d.View.PermitSeconds > 0) { // otherwise, the plan's servers may be lost
		d.add(LevelNotice, KindUnusedURLs, "The plan of pool "+d.Name+" does not list "+wording.Enumerate(d.UnusedURLs)+" of this proxy's URLs.",
			say("Give it the addresses that "+d.site.Command("servers")+" shows: its next start needs a server that leads to the pool."))
	}
}
