package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// This file has the advice for a server that is down. newAddress stands for the operator's choice in its commands.
const newAddress = "NEW_ADDRESS"

// repair returns the action for a server that is down or rerouted: its cause, the way back, and what to do if there is none.
func (d *poolFindings) repair(s api.ServerState) action {
	about := d.about(s.Node, s.Address)
	reason := clause(about, s.Reason, s.Condition)
	subject := "node "
	if s.Replica {
		subject = "server "
	}
	if !isAtFault(s) { // there is nothing to bring back
		return reason.sentence(subject + s.Node + " ")
	}
	zeroBytes := d.aboutZeroBytes(s)
	if advice.RemedyOf(s.Condition) == advice.Command { // which may accept a loss
		return join(zeroBytes, reason.sentence(subject+s.Node+" "), d.onMember())
	}
	name := serverName(s)
	if strings.Contains(reason.text, s.Address) && s.Address != "" {
		name = s.Node
	}
	reason.text = cmp.Or(reason.text, "is down")
	if s.Condition.Code == state.Loading { // with its progress
		reason = say(advice.Clause(advice.Subject{}, s.Condition))
	}
	cause := reason.sentence(subject + name + " ")
	life, replica := signOfLife(s)
	var aboutReplica action
	if replica != nil {
		aboutReplica = d.quote(s.Node, replica.Reason, replica.Condition).sentence("its server " + replica.Address + " ")
	}
	switch {
	case life.Code == state.Loading || life.Code == state.StillCopying:
		return join(cause, aboutReplica, revival(about, life), d.runbook(busyRunbook))
	case life.Code == state.KeepsRestarting:
		return join(cause, aboutReplica, revival(about, life), d.runbook(damagedRunbook))
	case life.Code == state.NeedsPassword || life.Code == state.WrongPassword || life.Code == state.TLSFails:
		return join(cause, aboutReplica, revival(about, life), d.reading.inURLs("--node", "RINGMAIN_NODES"))
	case s.Condition.Code == state.CannotSave && (s.Replication == nil || s.Replication.Heir == ""): // it has all its data, and the store may share its disk
		return join(cause, d.runbook("A disk is full"))
	case d.awaitsReset(), s.Condition.IsOfRival():
		return cause
	case d.awaitsNewQuorum():
		return join(cause, say("The fleet begins once its quorum is initialised."))
	case d.Fleet != nil && !d.Fleet.StoreAnswers:
		return join(cause, say("The fleet cannot react without its store, even if the server is back: restore the store first."))
	case s.Replication != nil && s.Replication.Heir != "":
		return join(cause, say("Its replica "+s.Replication.Heir+" is taking over. "+
			"If that takes more than a few seconds, check that server, and read the log.").with(advice.ReadLog))
	case s.Unusable != nil && s.Condition.Code == state.Restarted:
		return join(cause, say("It may have old data, so the coordinator must take it back."), d.findCoordinator())
	case s.Condition.Code == state.NotInUseYet && d.View != nil && d.View.Epoch == 0 && d.View.PermitSeconds <= 0:
		return join(cause, say("It needs a plan from the coordinator."), d.findCoordinator())
	case s.Unusable != nil && d.View != nil && d.View.PermitSeconds <= 0: // the plan may not be able to change
		return join(cause, say("If it runs, check this proxy's connection to it."), d.servers.comeback(s))
	case s.Unusable != nil && d.isFollower():
		return join(cause, say("The fleet still uses it: check the server, and this proxy's connection to it. "+
			"If it is down for all proxies, the coordinator must take it out."), d.findCoordinator())
	case s.Unusable != nil && d.View != nil:
		return join(cause, say("The fleet still uses it: check the server, and this proxy's connection to it."))
	case !life.IsZero() && d.Setup == api.SetupDurable:
		return join(cause, aboutReplica, revival(about, life))
	case zeroBytes.text != "":
		return join(cause, zeroBytes, d.servers.comeback(s))
	case s.Replica:
		return join(cause, say("Bring it back as a replica: Ringmain then reads from it again by itself."))
	case d.isFollower() && d.Setup == api.SetupCache:
		return join(cause, say("It only returns while a member of the fleet runs."), d.servers.comeback(s))
	}
	return join(cause, d.servers.comeback(s))
}

// aboutZeroBytes returns the advice if the server that a node waits for had failed to write its append-only file, and otherwise zero.
func (d *poolFindings) aboutZeroBytes(s api.ServerState) action {
	address, file := s.Address, s.AppendOnlyFile
	for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
		if s.Condition.Code == state.AwaitsServer && s.Condition.Address == r.Address {
			address, file = r.Address, r.AppendOnlyFile
		}
	}
	if file.IsZero() || d.Setup != api.SetupDurable {
		return action{}
	}
	return join(say("Server "+address+" had failed to write its append-only file. If it does not start, do not cut that file."), d.runbook(zeroBytesRunbook))
}

// signOfLife returns the condition of a server of a node that is down if that server runs, and otherwise zero. replica is that server,
// or nil if the node's reason names it.
func signOfLife(s api.ServerState) (life state.Condition, replica *api.Replica) {
	if trouble := advice.TroubleOf(s.Condition); s.Condition.Code == state.AwaitsServer && trouble.ShowsLife() {
		return trouble, nil
	}
	if s.Condition.ShowsLife() {
		return s.Condition, nil
	}
	for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
		if r.Condition.ShowsLife() {
			return r.Condition, &r
		}
	}
	return state.Condition{}, nil
}

// mayReturn reports whether it is too early to give up the keys of a node that is down.
func mayReturn(s api.ServerState) bool {
	life, _ := signOfLife(s)
	return s.Condition.MayReturn || !life.IsZero()
}

// anyMayReturn reports whether it is too early for a replacement, which gives up all nodes that are down.
func (d *poolFindings) anyMayReturn() bool {
	return slices.ContainsFunc(d.Servers, func(s api.ServerState) bool { return isDead(s) && mayReturn(s) })
}

// comeback returns what to do about a dead server, by the kind of its pool.
func (d *poolFindings) comeback(s api.ServerState) action {
	const byItself = "Ringmain then uses it again by itself. "
	orReplace := func(first string) action {
		return join(d.replacement(s).between(first, "."), d.runbook("A server stays dead"))
	}
	switch {
	case d.Discovery == "sentinel":
		return say("Ringmain follows Sentinel, which promotes a replica if most sentinels agree. " +
			"If it does not, see their logs, or bring the server back.").with(advice.ReadLog)
	case d.Discovery == "cluster":
		return say("Ringmain follows the cluster, which promotes a replica if there is one and most primaries run. Otherwise, bring the server back.")
	case d.Discovery == "dns":
		return say("Bring it back: " + byItself + "If it stays dead, take its address out of the DNS name. Other servers then get its keys, empty.")
	case d.Setup == api.SetupCache:
		return orReplace("Bring it back: " + byItself + "If it stays dead, ")
	case d.Setup == api.SetupDurable && d.anyMayReturn():
		return say("Bring it back with its data: " + byItself + "If it does not start, read its log. If it runs, try " +
			d.site.Command("check --servers") + ".").with(advice.ReadLog)
	case d.Setup == api.SetupDurable && hasReplicas(s):
		return orReplace("Bring back one of its servers with its data. If all stay dead, make sure that they are stopped. Then give up the node's keys: ")
	case d.Setup == api.SetupDurable:
		return orReplace("Bring it back with its data: " + byItself + "If it stays dead, make sure that it is stopped. Then give up its keys: ")
	}
	return say("Bring it back, or have its owner do so: " + byItself + "If it stays dead, put its successor's address in the configuration, " +
		"and run `ringmain reload`, with --force if that server has the current data. Without a file, restart Ringmain instead.").
		with(advice.RunCommand | advice.RestartProxies)
}

// replacement returns a clause on how another server takes the place of a dead one in a managed pool. The list of a pool only changes
// while enough of its servers are in use. Otherwise, the successor needs the same address.
func (d *poolFindings) replacement(s api.ServerState) action {
	dead := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool { return !isDead(s) })
	force := ""
	if d.Setup == api.SetupDurable {
		force = " --force"
	}
	place := "start an empty server, put its address in the file for node " + s.Node
	if len(dead) > 1 || hasReplicas(s) {
		place = "start empty servers, put their addresses in the file for " + counted("node", nodesOf(dead))
	}
	switch {
	case d.View == nil && len(dead) == len(d.Servers):
		return say(place + ", and restart Ringmain").with(advice.RestartProxies | advice.NamesFile)
	case d.Setup == api.SetupCache && slices.ContainsFunc(dead, func(s api.ServerState) bool { return s.State == "down" }),
		d.View != nil && len(dead) > 1:
		return say("start an empty server at the same address, because the list cannot change while so many are down")
	case d.Setup == api.SetupCache && usesFlags(d.reading) && d.Fleet != nil: // a move would outdate the variable
		return say("list an empty server in its place in `RINGMAIN_NODES`, and restart the proxies")
	case d.View != nil:
		command := d.command("servers %s move %s %s --yes%s", d.Name, s.Node, newAddress, force)
		if hasReplicas(s) {
			return say("start empty servers, and run " + command + ", with `--replica ADDRESS` for each replica")
		}
		return say("start an empty server, and run " + command)
	}
	return say(place + ", and run `ringmain reload" + force + "`").with(advice.RunCommand | advice.NamesFile)
}

func isDead(s api.ServerState) bool {
	return (s.Word() == "down" || s.Word() == "rerouted") && isAtFault(s)
}

// counted returns "node a" or "nodes a and b".
func counted(noun string, names []string) string {
	if len(names) > 1 {
		noun += "s"
	}
	return noun + " " + wording.Enumerate(names)
}

// replicaReplacement returns a clause on how an empty server becomes a replica of a node, in place of dead unless that is "".
func (d *poolFindings) replicaReplacement(s api.ServerState, dead string) action {
	switch {
	case d.View != nil:
		var list []string
		for _, r := range s.Replication.Replicas {
			list = append(list, r.Address)
		}
		list = append(slices.DeleteFunc(list, func(address string) bool { return address == dead }), newAddress)
		return say("start an empty server, and run " + d.command("servers %s replicas %s %s --yes", d.Name, s.Node, strings.Join(list, " ")))
	case dead == "":
		return say(fmt.Sprintf("start an empty server, add it to the `replicas` of node %s in the file, and run `ringmain reload`", s.Node)).
			with(advice.RunCommand | advice.NamesFile)
	}
	return say("start an empty server, put its address in place of that one in the file, and run `ringmain reload`").with(advice.RunCommand | advice.NamesFile)
}

func hasReplicas(s api.ServerState) bool {
	return s.Replication != nil && len(s.Replication.Replicas) > 0
}
