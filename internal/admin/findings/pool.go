package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
	"ringmain/router"
)

// poolFindings collects the findings about a pool.
type poolFindings struct {
	api.PoolState
	reading *Reading
	site    advice.Site
	proxies proxySteps
	servers serverSteps
	list    []Finding
}

// diagnosePool is the part of diagnose for the pool p of the reading r.
func diagnosePool(before, r *Reading, p api.PoolState) []Finding {
	d := &poolFindings{PoolState: p, reading: r, site: r.Site, proxies: stepsAt(r.Site)}
	d.servers = machineServers{d}
	if chartRunsServers(r.Site, p) {
		d.servers = chartServers{r.Site, d}
	}
	if p.View != nil && p.View.RefusesPlan { // all else follows from that, or is about the other application
		d.checkService()
		return d.list
	}
	d.checkEviction()
	d.checkDurableEviction()
	d.checkStates()
	if d.awaitsReset() { // all else follows from that, and its advice would lead elsewhere
		d.checkService()
		return d.list
	}
	d.checkStalls()
	d.checkCopies()
	d.checkFirstFiles()
	d.checkFailovers(r.At)
	d.checkMemory(before, r)
	d.checkSaving(r)
	d.checkRewrites()
	d.checkRisks()
	d.checkSpeed(r)
	d.checkReplicaSpeed(r)
	d.checkData(r.At)
	d.checkRestarts(r)
	d.checkBackups(r.At)
	d.checkService()
	d.checkStuckPlan()
	d.checkMembers()
	d.checkFollowing()
	d.checkPatterns()
	d.checkScripts()
	d.checkMove(r)
	d.checkServerLimits()
	d.checkWaits()
	d.checkWriteCounters()
	d.checkMachines()
	d.checkSharedMachines()
	if len(p.Recorded) > 0 {
		text := fmt.Sprintf("Pool %s is not managed, but has the record of a managed pool on %s.", p.Name, wording.Enumerate(p.Recorded))
		d.add(LevelWarning, KindRecorded, text, say(wording.Sentence(api.RecordAdvice)).with(advice.NamesFile))
		d.list[len(d.list)-1].Nodes = p.Recorded
	}
	if p.Leftovers != "" {
		d.add(LevelWarning, KindLeftovers, "In pool "+p.Name+", "+p.Leftovers+" are leftovers, which will stop the next cold start.",
			say("Once all proxies have the same list, count them with "+d.command("clean %s --leftovers", p.Name)+", and add --yes to delete them."))
	}
	if c := p.Cluster; c != nil && c.HashSlots < router.HashSlots {
		d.add(LevelCritical, KindHashSlots, fmt.Sprintf("%d hash slots of pool %s have no primary.", router.HashSlots-c.HashSlots, p.Name),
			say("Run `redis-cli --cluster check` with the address of one of its nodes."))
	}
	return d.list
}

func (d *poolFindings) add(l Level, kind Kind, text string, todo action) {
	d.list = append(d.list, Finding{Level: l, Kind: kind, Pool: d.Name, Text: text, todo: todo})
}

// addFor adds a finding if there are servers for which is returns true. text follows their names and "is" or "are". In it,
// {it|them} and {its|their} follow their number. todo gets the first of the servers that has a problem of its own, if any.
func (d *poolFindings) addFor(l Level, kind Kind, text string, todo func(api.ServerState) action, is func(api.ServerState) bool) {
	servers := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool { return !is(s) })
	if len(servers) == 0 {
		return
	}
	subject, words := fmt.Sprintf("%s of pool %s is ", SubjectOf(servers), d.Name), singular
	switch n := len(servers); {
	case n > 1 && n == countNodes(servers) && n == countNodes(d.Servers):
		subject, words = fmt.Sprintf("All %d nodes of pool %s are ", n, d.Name), plural
	case n > 1:
		subject, words = fmt.Sprintf("%s of pool %s are ", SubjectOf(servers), d.Name), plural
	}
	d.add(l, kind, subject+words.Replace(text), todo(servers[max(0, slices.IndexFunc(servers, isAtFault))]))
	d.list[len(d.list)-1].Nodes = nodesOf(servers)
}

var (
	singular = strings.NewReplacer("{it|them}", "it", "{its|their}", "its")
	plural   = strings.NewReplacer("{it|them}", "them", "{its|their}", "their")
)

// isAtFault is false if a server is refused because of its fleet, as for lack of a permit.
func isAtFault(s api.ServerState) bool { return !s.Condition.IsOfFleet() }

// countNodes counts the nodes in a pool's list. The list of a pass-through pool also has the replicas that answer reads.
func countNodes(servers []api.ServerState) (n int) {
	for _, s := range servers {
		if !s.Replica {
			n++
		}
	}
	return n
}

// countServers counts the servers of a pool, including all replicas.
func countServers(p api.PoolState) int {
	servers := len(p.Servers)
	for _, s := range p.Servers {
		if s.Replication != nil {
			servers += len(s.Replication.Replicas)
		}
	}
	return servers
}

// SubjectOf returns "Node a" or "Nodes a and b". It calls them servers if one is a replica.
func SubjectOf(servers []api.ServerState) string {
	if countNodes(servers) < len(servers) {
		return counted("Server", nodesOf(servers))
	}
	return counted("Node", nodesOf(servers))
}

func nodesOf(servers []api.ServerState) (nodes []string) {
	for _, s := range servers {
		nodes = append(nodes, s.Node)
	}
	return nodes
}

func (d *poolFindings) checkStates() {
	down := "down: commands on {its|their} keys fail."
	if d.OnNodeDown == "wait" {
		down = "down: commands on {its|their} keys wait for {it|them}, up to `timeouts.wait`."
	}
	// If dead servers have cost the permit, checkService speaks for those that run.
	isExplained := d.View != nil && d.View.PermitSeconds <= 0 && slices.ContainsFunc(d.Servers, isDead) || d.evictsPlan()
	d.addFor(LevelCritical, KindDown, down, d.repair, func(s api.ServerState) bool {
		return s.State == "down" && !s.Replica && (!isExplained || s.Condition.Code != state.NoPermit)
	})
	d.addFor(LevelWarning, KindRerouted, "out: the other nodes stand in for {it|them}.", d.repair, func(s api.ServerState) bool {
		return s.Word() == "rerouted" && s.Condition.Code != state.Undrained && s.Condition.Code != state.Refilling
	})
	d.addFor(LevelWarning, KindReplicaDown, "down: {its|their} reads go to other servers.", d.repair, func(s api.ServerState) bool { return s.State == "down" && s.Replica })
	d.addFor(LevelNotice, KindDrained, "drained.",
		func(s api.ServerState) action {
			return say("After the maintenance, run " + d.command("undrain %s", d.nodeArgument(s)) + ".")
		},
		func(s api.ServerState) bool { return s.Word() == "drained" })
	d.addFor(LevelNotice, KindPlannedStop, "out for a planned stop: the other nodes stand in for {it|them}.",
		func(api.ServerState) action {
			return say("A server returns after its restart, or once its `" + state.StopSetting + "` is no longer " + state.StopValue + ".")
		},
		func(s api.ServerState) bool { return s.Word() == "stopping" })
	d.addFor(LevelNotice, KindStarting, "not in use yet.", func(api.ServerState) action { return action{} }, func(s api.ServerState) bool { return s.State == "starting" })
	if len(d.Servers) == 0 {
		d.add(LevelCritical, KindNoServers, "Pool "+d.Name+" has no servers.", say("Run "+d.site.Command("check --servers")+"."))
	}
}

// awaitsReset reports whether checkService names the reset of a cache, and nothing must be mended before that.
func (d *poolFindings) awaitsReset() bool {
	return d.View != nil && d.View.AwaitsReset && d.View.PermitSeconds <= 0 && (d.Fleet == nil || d.Fleet.StoreAnswers)
}

// checkService reports what keeps the whole pool from serving, or from changing.
func (d *poolFindings) checkService() {
	switch {
	case d.evictsPlan(): // see checkEviction
	case d.View != nil && d.View.PermitSeconds <= 0:
		d.add(LevelCritical, KindNotServed, "This proxy does not serve pool "+d.Name+".",
			cmp.Or(d.obstacle(advice.Site{}), say("check that it reaches the servers, and that a member of its fleet reaches the `topology.store`")).sentence(""))
	case d.Condition.Code == state.LayoutUndecided && slices.ContainsFunc(d.Servers, mayReturn):
		early := state.Condition{Code: state.LayoutUndecided, MayReturn: true}
		d.add(LevelCritical, KindWaits, "Pool "+d.Name+" waits for its servers.", say(wording.Sentence(advice.PoolWaits(advice.Subject{}, early))))
	case !d.Condition.IsZero():
		d.add(LevelCritical, KindWaits, "Pool "+d.Name+" waits for you.", d.obstacle(d.site).sentence(""))
	case d.Trouble != "" && d.Setup == api.SetupDurable:
		d.add(LevelWarning, KindTrouble, "Pool "+d.Name+" can neither move keys nor fail over.", d.declared(d.Trouble, d.TroubleAsks).sentence(""))
	case d.Trouble != "":
		d.add(LevelWarning, KindTrouble, "Pool "+d.Name+" does not reroute.", d.declared(d.Trouble, d.TroubleAsks).sentence(""))
	}
}

// failedMoveSpan is how long a failed move stays a finding if no change is pending.
const failedMoveSpan = time.Hour

func (d *poolFindings) checkMove(r *Reading) {
	steer := d.command("move %s", d.Name) + " shows the progress and what it waits for, and has --rate and --cancel."
	outlook := d.declared(d.Outlook, d.OutlookAsks).sentence("")
	switch s := d.Move; {
	case s.Active() && (s.Change == move.CheckFiles || s.Change == move.RestoreFiles):
		d.add(LevelNotice, KindMove, "A restore into pool "+d.Name+" is running.", say(steer))
	case s.Active() && s.Phase == move.Searching:
		d.add(LevelNotice, KindMove, "Pool "+d.Name+" is being searched for strays.", say(steer))
	case s.Active():
		text, todo := "Keys of pool "+d.Name+" are moving.", cmp.Or(noteOf(s), say(steer))
		if s.Change != "" { // a follower knows no details
			text, todo = fmt.Sprintf("Keys of pool %s are moving: %.0f %% done.", d.Name, 100*s.Progress()), todo.between("Change: "+s.Change+". ", "")
		}
		d.add(LevelNotice, KindMove, text, todo)
	case d.Unconfirmed:
		d.add(LevelWarning, KindUnconfirmed, "A change of pool "+d.Name+" waits for your confirmation.", outlook)
	case d.Retries:
		d.add(LevelNotice, KindMoveWaits, "A change of the servers of pool "+d.Name+" is waiting.", outlook)
	case s != nil && s.Phase == move.Failed && (d.Outlook != "" || r.At.Sub(s.Since) < failedMoveSpan):
		d.add(LevelWarning, KindMoveFailed, fmt.Sprintf("The latest move in pool %s (%s) has failed.", d.Name, s.Change), cmp.Or(uncoded(wording.Sentence(s.Note)), outlook))
	case d.Outlook != "" || d.Differs != "":
		todo := outlook
		if d.Differs != "" { // it can begin with a name
			todo = join(say(d.Differs).sentence("the difference: "), todo)
		}
		if r.FromFlags {
			todo = join(todo, say("Without a file, that is `RINGMAIN_NODES` and `RINGMAIN_DATABASES`, or their flags."))
			todo.steps &^= advice.NamesNodes | advice.NamesDatabases // or the note would repeat that
		}
		d.add(LevelNotice, KindList, "Pool "+d.Name+" does not use the servers in this proxy's configuration.", todo)
	}
}
