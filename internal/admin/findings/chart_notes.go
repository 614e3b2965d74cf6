package findings

import (
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
)

// chartNote says how to take a kind of step in the chart's Pods. It is for words that hold anywhere, such as "see its log", and for
// sentences that arrive finished, perhaps from another proxy or release.
type chartNote struct {
	// step matches an action that needs the note, unless that contains known.
	step  *regexp.Regexp
	known string
	// forServers limits the note to pools whose servers the chart runs.
	forServers bool
	text       func(advice.Site) string
}

var chartNotes = []chartNote{
	{step: regexp.MustCompile("(^|[ `(])[Rr]ingmain (adopt|check|clean|drain|failover|format|move|plan|rebuild|rehome|reload|servers|status|top|undrain)\\b"),
		text: func(s advice.Site) string { return "Run `ringmain COMMAND` as " + s.MemberCommand("COMMAND") + "." }},
	{step: regexp.MustCompile(`[Rr]estart (Ringmain|this member)|this member[^.]*, and restart it`),
		text: func(s advice.Site) string {
			return s.Kubectl("rollout restart statefulset/"+s.Name()) + " restarts the members."
		}},
	{step: regexp.MustCompile(`their files, then|files of all members|(configured|present) (nodes|servers)|nodes in this file|[Cc]orrect (the|its) address|[Ll]ist all servers`),
		text: func(advice.Site) string {
			return "The chart writes the nodes from `servers.count` or `existingServers.urls`, and proxies get them about a minute after `helm upgrade`."
		}},
	{step: regexp.MustCompile(`\b(its|[Tt]he|their|primary's|Ringmain's) logs?\b`), known: " logs ",
		text: func(s advice.Site) string { return s.Kubectl("logs POD") + " shows the log of a Pod." }},
	{step: regexp.MustCompile(`SLOWLOG GET|SCRIPT KILL|BGSAVE|BGREWRITEAOF|FLUSHALL|REPLICAOF NO ONE|delete the key`), known: "redis-cli", forServers: true,
		text: func(s advice.Site) string {
			return "To send a server a command, run " + s.Send("POD", "COMMAND") + ", where POD is the first part of its address."
		}},
	{step: regexp.MustCompile(`maxclients|client-output-buffer-limit|\bmaxmemory[ ,:-]|\bset it\b|as there|replicaof|upgrade it|that version|one product|with databases`),
		known: "servers.maxmemory", forServers: true,
		text: func(advice.Site) string {
			return "Change the servers with `helm upgrade` (`servers.args`, `servers.maxmemory`, `servers.replicaBuffer`, `servers.image`), " +
				"because a new Pod forgets anything else."
		}},
}

// addChartNotes appends the notes that the findings need in a Pod of the chart. pools has the pools that they are about.
func addChartNotes(list []Finding, site advice.Site, pools []api.PoolState) {
	runsServers := map[string]bool{}
	for _, p := range pools {
		runsServers[p.Name] = chartRunsServers(site, p)
	}
	for i := range list {
		f := &list[i]
		action := f.Action
		for _, n := range chartNotes {
			if n.step.MatchString(action) && (n.known == "" || !strings.Contains(action, n.known)) && (!n.forServers || runsServers[f.Pool]) {
				f.Action += " " + n.text(site)
			}
		}
	}
}

// chartRunsServers is false outside the chart, and with existingServers.
func chartRunsServers(site advice.Site, p api.PoolState) bool {
	return slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return site.ServerPod(s.Address) != "" })
}
