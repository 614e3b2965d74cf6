package findings

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/internal/admin/dashboard"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// busyRunbook is the section for a server that only needs time.
const busyRunbook = "A server loads, copies or saves"

// The sections for a server that does not get through its start.
const (
	damagedRunbook   = "An append-only file is damaged"
	zeroBytesRunbook = "A full disk has left zero bytes"
)

// replicaRunbooks has the section for each condition of a replica that "A node has one copy" does not cover.
var replicaRunbooks = map[state.Code]string{
	state.Loading: busyRunbook, state.StillCopying: busyRunbook, state.KeepsRestarting: damagedRunbook,
	state.CannotSave: "A disk is full", state.DropUnstored: "A disk is full",
	state.CopyFails: "A replica keeps failing", state.EchoesMissing: "A replica keeps failing", state.TooManyClients: "A replica keeps failing",
	state.CannotConnect: "A replica cannot connect",
	state.Rebuilt:       "Rebuild a replica", state.Diverged: "Rebuild a replica", state.DivergedWithGap: "Rebuild a replica",
	state.HasLaterTerm:      "Rebuild a replica",
	state.UnconfirmedSilent: "Commands wait", state.UnconfirmedRestarted: "Commands wait",
}

// replicaRunbook returns the sentence that refers to the section for a replica's condition.
func (d *poolFindings) replicaRunbook(c state.Condition) action {
	return d.runbook(cmp.Or(replicaRunbooks[c.Code], "A node has one copy"))
}

// changeRunbook is also the section for a finding about a durable pool whose kind has none.
const changeRunbook = "A change does not finish"

// The sections of the runbooks for quorums.
const (
	quorumServerRunbook   = "A server of a quorum is down"
	quorumMajorityRunbook = "A quorum has no majority"
	quorumLimitRunbook    = "A quorum is at a limit"
)

// The sections of the runbooks for the chart.
const (
	podsRunbook      = "In the Pods of the chart"
	serverPodRunbook = "The Pod of a server is down"
	memberPodRunbook = "The Pod of a member is down"
)

// shellRunbooks has the sections with commands for machines. podsRunbook translates these.
var shellRunbooks = []string{
	"A server is down", "A server stays dead", "A server is slow", "A replica is slow", "This proxy is slow", "A server is full",
	"A node has one copy", "Rebuild a replica", "Strays", "The store is slow", "A certificate ends soon", quorumServerRunbook,
	damagedRunbook, zeroBytesRunbook,
}

// chartReferences has what replaces a section of the runbooks in the chart.
var chartReferences = map[string]action{
	"Backups have stopped":                  page(advice.ChartBackups),
	"Restore a backup":                      page(advice.ChartBackups),
	"The store is lost":                     section(memberPodRunbook),
	"Clients use an old password or no TLS": say(advice.ChartPasswords + " or " + advice.ChartTLS),
}

// chartServerReferences is chartReferences for the servers that the chart runs.
var chartServerReferences = map[string]action{
	"A server is down": section(serverPodRunbook),
	"A server is full": page(advice.ChartSizes),
}

// section returns the reference to a heading of the runbooks. The dashboard shows this notation as a link.
func section(heading string) action {
	return action{text: fmt.Sprintf("%q in docs/runbooks.md", heading), link: "docs/runbooks.md#" + dashboard.Anchor(heading)}
}

// page returns the reference to another part of the manual.
func page(link string) action { return action{text: link, link: link} }

// see makes a reference a sentence.
func see(reference action) action { return reference.between("See ", ".") }

// runbookAt returns the reference to a heading of the runbooks, or to what replaces it at a site. runsServers is the result of
// chartRunsServers.
func runbookAt(site advice.Site, runsServers bool, heading string) action {
	if !site.InChart() {
		return section(heading)
	}
	if reference, found := chartServerReferences[heading]; found && runsServers {
		return reference
	}
	if reference, found := chartReferences[heading]; found {
		return reference
	}
	if slices.Contains(shellRunbooks, heading) {
		return section(heading).between("", ". For its commands, see "+section(podsRunbook).text)
	}
	return section(heading)
}

// runbook returns the sentence that refers to a heading of the runbooks. It takes the place of the runbook in the kind's row.
func (d *poolFindings) runbook(heading string) action {
	return see(runbookAt(d.site, chartRunsServers(d.site, d.PoolState), heading))
}
