package findings

import (
	"fmt"
	"strconv"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/wording"
)

// diagnoseQuorumSettings finds proxies and servers that go on with different files. diagnoseVotes reports those that cannot.
func diagnoseQuorumSettings(r *Reading, q Quorum) []Finding {
	f := Finding{Level: LevelWarning, Kind: KindQuorumSettings, Quorum: q.Name}
	switch {
	case q.Difference == voting.OtherList:
		f.Text = "Quorum " + q.Name + " has another list of servers than this proxy, which only uses those in both lists."
		f.todo = shareSettings(r)
	case q.Difference == voting.OtherPatterns:
		f.Text = "Quorum " + q.Name + " has other patterns or TTLs than this proxy, which refuses the keys that differ."
		f.todo = shareSettings(r)
	case q.Difference == voting.LongerTTL:
		f.Text = "Quorum " + q.Name + " has a longer max_ttl than this proxy, which goes on with its own limit, but repairs no server."
		f.todo = shareSettings(r)
	case len(q.Lagging) > 0:
		f.Text = fmt.Sprintf("The servers of quorum %s have different settings: not all keys can use %s.", q.Name, wording.Enumerate(q.Lagging))
		f.Nodes, f.todo = q.Lagging, completeChange(r, q)
	case q.Dissenter != "":
		f.Text = "Another proxy has other settings or servers than quorum " + q.Name + "."
		f.todo = say("That is normal during a deployment. If it lasts, give all proxies the same `quorums`, `locks` and `counters`. " +
			"The host and the connections of one that differs are named " + strconv.Quote(q.Dissenter) + ".")
	default:
		return nil
	}
	return []Finding{f}
}

// shareSettings returns what to do about a proxy that differs from most servers of its quorum.
func shareSettings(r *Reading) action {
	if r.Site.InChart() {
		return say(awaitChartPatterns + " " + askKeeper(r.Site))
	}
	if r.FromFlags {
		return page(sidecarPatternsPage).between("Restart this proxy with the `--quorum`, `--locks`, `--counters` and `--max-ttl` that the servers store. "+
			"The order of the servers counts. If its settings are the new ones, the servers need `ringmain quorum change`: see ", ".")
	}
	return say("Give this proxy the same `quorums`, `locks` and `counters` as the others. The order of the servers counts. " +
		"To change them for all proxies, see docs/quorums.md#change-servers-or-settings.")
}

// completeChange returns what to do about a server that differs from the others.
func completeChange(r *Reading, q Quorum) action {
	if r.Site.InChart() {
		return say(askKeeper(r.Site))
	}
	return say("If a server has missed a change, complete it as you began it, for example with `ringmain quorum change " + q.Name + "`.")
}
