package findings

import (
	"cmp"
	"regexp"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/admin/dashboard"
	"ringmain/internal/pools/state"
)

// busyRunbook is the section for a server that only needs time.
const busyRunbook = "A server loads, copies or saves"

// durableRunbooks has the section for each kind of finding about a durable pool whose action names none.
var durableRunbooks = map[string]string{
	"down": "A server is down", "rerouted": "A server is down", "replica_down": "A server is down", "starting": "A server is down",
	"failed_over": "A server is down",

	"too_few_copies": "A node has one copy", "one_copy": "A node has one copy", "replica_out": "A node has one copy",
	"replica_joins": "A node has one copy", api.RiskUnproven: "A node has one copy",

	api.RiskEvictionOff: "A server is a risk", api.RiskSavedRole: "A server is a risk", api.RiskWeaker: "A server is a risk",
	api.RiskAllClients: "A server is a risk", "one_machine": "A server is a risk", "unsaved": "A disk is full",

	"first_file": busyRunbook,

	"earlier_format": "A node does not count its writes", "uncounted": "A node does not count its writes",

	"not_served": "Commands wait", "store_silent": "The store is lost", "members": "The store is lost", "no_coordinator": "The store is lost",
}

// replicaRunbooks has the section for each condition of a replica that "A node has one copy" does not cover.
var replicaRunbooks = map[state.Code]string{
	state.Loading: busyRunbook, state.StillCopying: busyRunbook,
	state.CannotSave: "A disk is full", state.DropUnstored: "A disk is full",
	state.CopyFails: "A replica keeps failing", state.EchoesMissing: "A replica keeps failing", state.TooManyClients: "A replica keeps failing",
	state.Rebuilt: "Rebuild a replica", state.Diverged: "Rebuild a replica", state.DivergedWithGap: "Rebuild a replica",
	state.HasLaterTerm:      "Rebuild a replica",
	state.UnconfirmedSilent: "Commands wait", state.UnconfirmedRestarted: "Commands wait",
}

// replicaRunbook returns the sentence that refers to the section for a replica's condition.
func (d *poolFindings) replicaRunbook(c state.Condition) string {
	return d.runbook(cmp.Or(replicaRunbooks[c.Code], "A node has one copy"))
}

// otherRunbook is the section for all other kinds.
const otherRunbook = "A change does not finish"

// namedRunbook matches the result of proxySteps.runbook.
var namedRunbook = regexp.MustCompile(`[Ss]ee "([^"]+)" in docs/runbooks\.md\.|[Ss]ee (docs/kubernetes\.md#[a-z-]+)\.`)

// linkRunbooks sets the Runbook of the findings. In a durable pool, each action then names a section.
func (d *poolFindings) linkRunbooks() {
	for i := range d.list {
		f := &d.list[i]
		if d.Setup == api.SetupDurable && !namedRunbook.MatchString(f.Action) {
			f.Action = strings.TrimSpace(f.Action + " " + d.runbook(cmp.Or(durableRunbooks[f.Kind], otherRunbook)))
		}
		f.linkRunbook()
	}
}

// linkRunbook sets Runbook if Action names a section.
func (f *Finding) linkRunbook() {
	if named := namedRunbook.FindStringSubmatch(f.Action); named != nil {
		f.Runbook = cmp.Or(named[2], "docs/runbooks.md#"+dashboard.Anchor(named[1]))
	}
}
