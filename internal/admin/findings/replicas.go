package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
	"ringmain/internal/wording"
)

// checkStalls reports the nodes whose commands wait for a replica that cannot be dropped, also while no client sends any.
func (d *poolFindings) checkStalls() {
	var nodes []string
	var todo action
	for _, s := range d.Servers {
		if s.Replication == nil || s.State != "up" {
			continue
		}
		if i := slices.IndexFunc(s.Replication.Replicas, func(r api.Replica) bool { return r.Stalls }); i >= 0 {
			nodes = append(nodes, s.Node)
			todo = cmp.Or(todo, d.aboutReplica(s, s.Replication.Replicas[i]))
		}
	}
	if len(nodes) > 0 {
		d.addAbout(nodes, LevelCritical, KindReplicaStalls, "a failed replica that cannot be dropped: commands wait", todo)
	}
}

// checkCopies reports the nodes that lack copies. One that is down or stalled has a graver finding.
func (d *poolFindings) checkCopies() {
	d.addForNodes(LevelCritical, KindTooFewCopies, "fewer copies than `min_copies`: writes are refused", func(r *api.Replication) bool {
		return r.Copies < r.MinCopies
	})
	d.addForNodes(LevelWarning, KindOneCopy, "only one copy: no replica can take over", func(r *api.Replication) bool {
		return r.Copies == 1 && r.MinCopies <= 1
	})
	d.addForNodes(LevelWarning, KindReplicaOut, "a replica that is out", func(r *api.Replication) bool {
		return r.Shortage() == "" && slices.ContainsFunc(r.Replicas, isOut)
	})
	d.addForNodes(d.joinLevel(), KindReplicaJoins, "a replica that is catching up", func(r *api.Replication) bool {
		return r.Shortage() == "" && !slices.ContainsFunc(r.Replicas, isOut) && r.Copies <= len(r.Replicas)
	})
}

// checkFirstFiles reports the nodes with a server that has yet to write its full copy to disk. That is a warning if the attempt fails,
// or if no other disk has the node's writes.
func (d *poolFindings) checkFirstFiles() {
	var nodes []string
	var sentences []action
	l := LevelNotice
	for _, s := range d.Servers {
		for _, u := range s.Unsaved() {
			if u.Condition.AwaitsRewrite() {
				continue
			}
			nodes = append(nodes, s.Node)
			sentences = append(sentences, clause(d.about(s.Node, u.Address), u.Reason, u.Condition).sentence("server "+u.Address+" "))
			hasSavedCopy := !s.Replication.Unsaved || slices.ContainsFunc(s.Replication.Replicas, func(r api.Replica) bool {
				return r.State == api.ReplicaInSync && !r.Unsaved
			})
			if u.Condition.Code == state.FirstFileFails || !hasSavedCopy {
				l = LevelWarning
			}
		}
	}
	if len(nodes) > 0 {
		d.addAbout(slices.Compact(nodes), l, KindFirstFile, "a copy that is not on disk yet", join(sentences[:min(len(sentences), maxUnsavedShown)]...).between("",
			" A restart would lose that copy, so wait before you stop any server of the node: "+d.site.Command("status --wait 1h")+" does."))
	}
}

// joinLevel returns the level for replicas that are catching up: a warning once one keeps failing, or has needed longJoin.
func (d *poolFindings) joinLevel() Level {
	for _, s := range d.Servers {
		for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
			if !isOut(r) && (r.KeepsFailing() || cannotConnect(r) || d.unsyncedFor(s, r) >= longJoin) {
				return LevelWarning
			}
		}
	}
	return LevelNotice
}

// riskFindings has the text for each kind of risk, as for addForNodes.
var riskFindings = []struct {
	kind Kind
	text string
}{
	{KindEvictionOff, "a server whose eviction is switched off"},
	{KindUnprovenReplica, "a replica that cannot take over"},
	{KindAllClients, "a replica that takes no more connections"},
	{KindSavedRole, "a server that restarts as a replica"},
	{KindWeakerServer, "a server that is weaker than another"},
}

// riskSteps returns the steps in the Text of a risk, besides those in its kind's row.
func riskSteps(risk api.Risk) (steps advice.Steps) {
	if risk.Role == state.RoleInFile {
		steps |= advice.RunCommand
	}
	switch aspect := traits.Aspect(risk.Aspect); {
	case aspect == traits.SaveStatus:
		steps |= advice.ReadLog
	case risk.Kind == api.RiskWeaker && aspect != traits.Modules:
		steps |= advice.ConfigureServer
	}
	return steps
}

// checkRisks reports the risks of all nodes. Those that are down count, too: their servers are about to be restarted.
func (d *poolFindings) checkRisks() {
	const maxShown = 6
	for _, f := range riskFindings {
		var nodes []string
		var sentences []action
		for _, s := range d.Servers {
			for _, risk := range cmp.Or(s.Replication, &api.Replication{}).Risks {
				if Kind(risk.Kind) == f.kind {
					nodes = append(nodes, s.Node)
					sentences = append(sentences, say(risk.Address+" "+risk.Text).with(riskSteps(risk)))
				}
			}
		}
		if len(sentences) > maxShown {
			sentences = append(sentences[:maxShown], say("`/api/pools` lists the rest."))
		}
		if len(nodes) > 0 {
			d.addAbout(slices.Compact(nodes), LevelWarning, f.kind, f.text, join(sentences...))
		}
	}
}

// checkMachines reports the nodes that have all their copies on one machine. That can be meant, so it is only a notice, which leaves the
// exit status of `ringmain status` at 0.
func (d *poolFindings) checkMachines() {
	var nodes []string
	var todo action
	for _, s := range d.Servers {
		if r := s.Replication; r != nil && r.OneMachine != "" {
			nodes = append(nodes, s.Node)
			danger := fmt.Sprintf("If %s fails, no replica of node %s can take over. ", r.OneMachine, s.Node)
			todo = cmp.Or(todo, d.servers.addReplica(s).between(danger+"Give it one on another machine: ", "."))
		}
	}
	if len(nodes) > 0 {
		d.addAbout(nodes, LevelNotice, KindOneMachine, "all copies on one machine", todo)
	}
}

// failoverSpan is how long a failover stays a finding.
const failoverSpan = 5 * time.Minute

// checkFailovers reports the nodes that have just got another primary. now is the time of the reading.
func (d *poolFindings) checkFailovers(now time.Time) {
	nodes := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool {
		return s.Replication == nil || s.State != "up" || now.Sub(s.Replication.FailedOverAt) >= failoverSpan
	})
	if len(nodes) == 0 {
		return
	}
	text := fmt.Sprintf("Node %s of pool %s has just failed over.", nodes[0].Node, d.Name)
	if len(nodes) > 1 {
		text = fmt.Sprintf("Nodes %s of pool %s have just failed over.", wording.Enumerate(nodesOf(nodes)), d.Name)
	}
	latest := slices.MaxFunc(nodes, func(a, b api.ServerState) int { return a.Replication.FailedOverAt.Compare(b.Replication.FailedOverAt) })
	at := latest.Replication.FailedOverAt.UTC().Format(time.TimeOnly)
	d.add(LevelNotice, KindFailedOver, text, say(fmt.Sprintf("Since %s UTC, the primary of node %s is %s. The configuration need not change. "+
		"If nobody has asked for this, the log has the cause.", at, latest.Node, latest.Address)))
	d.list[len(d.list)-1].Nodes = nodesOf(nodes)
}

func isOut(r api.Replica) bool { return r.State == api.ReplicaOut }

func cannotConnect(r api.Replica) bool { return r.Condition.Code == state.CannotConnect }

// addForNodes adds a finding if there are nodes in use for which has returns true. text follows their names and "has" or "have".
func (d *poolFindings) addForNodes(l Level, kind Kind, text string, has func(*api.Replication) bool) {
	nodes := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool {
		return s.Replication == nil || s.State != "up" || s.Replication.IsStalled() || !has(s.Replication)
	})
	if len(nodes) > 0 {
		d.addAbout(nodesOf(nodes), l, kind, text, d.restoreCopies(nodes))
	}
}

// addAbout adds a finding about the nodes with these names. text is as for addForNodes.
func (d *poolFindings) addAbout(nodes []string, l Level, kind Kind, text string, todo action) {
	subject := fmt.Sprintf("Node %s of pool %s has ", nodes[0], d.Name)
	if len(nodes) > 1 {
		subject = fmt.Sprintf("Nodes %s of pool %s have ", wording.Enumerate(nodes), d.Name)
	}
	d.add(l, kind, subject+text+".", todo)
	d.list[len(d.list)-1].Nodes = nodes
}

// restoreCopies returns the action for the first of these nodes that needs one.
func (d *poolFindings) restoreCopies(nodes []api.ServerState) action {
	for _, s := range nodes {
		r := s.Replication
		if i := slices.IndexFunc(r.Replicas, isOut); i >= 0 {
			return d.aboutReplica(s, r.Replicas[i])
		}
		if i := slices.IndexFunc(r.Replicas, cannotConnect); i >= 0 {
			return d.aboutReplica(s, r.Replicas[i])
		}
		if 1+len(r.Replicas) < max(2, r.MinCopies) {
			return d.servers.addReplica(s).between("Give node "+s.Node+" a replica: ", ".")
		}
	}
	return d.catchingUp(nodes)
}

// aboutReplica returns the action for a replica of the node s that is out, stalls or cannot connect.
func (d *poolFindings) aboutReplica(s api.ServerState, r api.Replica) action {
	about := d.about(s.Node, r.Address)
	reason := clause(about, r.Reason, r.Condition)
	cause := cmp.Or(reason, say("is out")).sentence(fmt.Sprintf("replica %s of node %s ", r.Address, s.Node))
	var step action
	switch remedy := advice.RemedyOf(r.Condition); {
	case r.Condition.Trouble != "":
		step = revival(about, advice.TroubleOf(r.Condition))
	case remedy == advice.Command:
		step = d.onMember()
	case remedy != advice.NoRemedy:
	case r.Condition.Code == state.TooManyClients:
		step = say("Raise its `maxclients`, or close connections there: Ringmain then attaches it again by itself.").with(advice.ConfigureServer)
	case r.Condition.ShowsLife():
		step = revival(about, r.Condition)
	case r.Condition.Code == state.Rebuilt:
		step = say("It gets a full copy of the primary's data next.")
	case s.Replication.CannotSave:
		step = say("It cannot rejoin before the primary saves again.")
	default:
		step = d.servers.startReplica(s, r.Address)
	}
	return join(cause, d.history(s.Node, r), step, d.replicaRunbook(r.Condition))
}

// catchingUp returns the action for a replica of these nodes that is joining or awaited: one that keeps failing, or else the one that
// has not been in sync for longest. A first attempt can fail, too, so it promises no end.
func (d *poolFindings) catchingUp(nodes []api.ServerState) action {
	var worst api.Replica
	node, longest := "", time.Duration(-1)
	for _, s := range nodes {
		for _, r := range s.Replication.Replicas {
			age := d.unsyncedFor(s, r)
			isWorse := age > longest
			if r.KeepsFailing() != worst.KeepsFailing() {
				isWorse = r.KeepsFailing()
			}
			if r.State != api.ReplicaInSync && isWorse {
				worst, node, longest = r, s.Node, age
			}
		}
	}
	text := fmt.Sprintf("Replica %s of node %s is %s", worst.Address, node, worst.State)
	if longest >= time.Minute {
		text += fmt.Sprintf(", and has not been in sync for %d min", int(longest.Minutes()))
	}
	history := d.history(node, worst)
	if worst.KeepsFailing() {
		return join(say(text+"."), history, d.replicaRunbook(worst.Setbacks.Condition))
	}
	if worst.Condition.Progress != "" {
		progress := d.quote(node, worst.Reason, worst.Condition).sentence("it ")
		return join(say(text+"."), progress, history, say("Wait, and do not restart it."), d.runbook(busyRunbook))
	}
	step := say("If it does not catch up, look in its log, and then in the primary's.").with(advice.ReadLog)
	if worst.Setbacks != nil && worst.Setbacks.Condition.Code == state.CopyFails {
		step = join(step, say("Its copies have broken off, as when `client-output-buffer-limit replica` is too low.").with(advice.ConfigureServer))
	}
	return join(say(text+"."), history, step)
}
