package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
	"ringmain/internal/wording"
)

// This file has the advice for a server that is down. newAddress stands for the operator's choice in its commands.
const newAddress = "NEW_ADDRESS"

// repair returns the action for a server that is down or rerouted: its cause, the way back, and what to do if there is none.
func (d *poolFindings) repair(s api.ServerState) string {
	about := d.about(s.Node, s.Address)
	s.Reason = reword(advice.Clause, about, s.Reason, s.Condition)
	subject := "node "
	if s.Replica {
		subject = "server "
	}
	if !isAtFault(s) { // there is nothing to bring back
		return Sentence(subject + s.Node + " " + s.Reason)
	}
	if advice.RemedyOf(s.Condition) == advice.Command {
		return Sentence(subject+s.Node+" "+s.Reason) + d.onMember()
	}
	name := serverName(s)
	if strings.Contains(s.Reason, s.Address) && s.Address != "" {
		name = s.Node
	}
	reason := cmp.Or(s.Reason, "is down")
	if s.Condition.Code == state.Loading { // with its progress
		reason = advice.Clause(advice.Subject{}, s.Condition)
	}
	cause := Sentence(subject+name+" "+reason) + " "
	life, aboutReplica := signOfLife(s)
	switch {
	case life.Code == state.Loading || life.Code == state.StillCopying:
		return joinSentences(strings.TrimSpace(cause), aboutReplica, advice.Revival(about, life), d.runbook(busyRunbook))
	case life.Code == state.NeedsPassword || life.Code == state.WrongPassword || life.Code == state.TLSFails:
		return joinSentences(strings.TrimSpace(cause), aboutReplica, advice.Revival(about, life))
	case d.Fleet != nil && !d.Fleet.StoreAnswers:
		return cause + "The fleet cannot react without its store, even if the server is back: restore the store first."
	case s.Replication != nil && s.Replication.Heir != "":
		return cause + "Its replica " + s.Replication.Heir + " is taking over. If that takes more than a few seconds, check that server, and read the log."
	case s.Unusable != nil && d.View != nil && d.View.PermitSeconds <= 0: // the plan may not be able to change
		return cause + "If it runs, check this proxy's connection to it. " + d.servers.comeback(s)
	case s.Unusable != nil:
		return cause + "The fleet still uses it: check the server, and this proxy's connection to it."
	case s.Condition.Code == state.CannotSave: // it has all its data
		return cause + d.runbook("A disk is full")
	case !life.IsZero() && d.Setup == api.SetupDurable:
		return joinSentences(strings.TrimSpace(cause), aboutReplica, advice.Revival(about, life))
	case s.Replica:
		return cause + "Bring it back as a replica: Ringmain then reads from it again by itself."
	}
	return cause + d.servers.comeback(s)
}

// signOfLife returns the condition of a server of a node that is down if that server runs, and otherwise zero. aboutReplica is a sentence
// that names the server, unless the node's reason does.
func signOfLife(s api.ServerState) (life state.Condition, aboutReplica string) {
	if trouble := advice.TroubleOf(s.Condition); s.Condition.Code == state.AwaitsServer && trouble.ShowsLife() {
		return trouble, ""
	}
	if s.Condition.ShowsLife() {
		return s.Condition, ""
	}
	for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
		if r.Condition.ShowsLife() {
			return r.Condition, Sentence("its server " + r.Address + " " + r.Reason)
		}
	}
	return state.Condition{}, ""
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
func (d *poolFindings) comeback(s api.ServerState) string {
	const byItself = "Ringmain then uses it again by itself. "
	staysDead := d.runbook("A server stays dead")
	switch {
	case d.Discovery == "sentinel":
		return "Ringmain follows Sentinel, which promotes a replica if most sentinels agree. " +
			"If it does not, see their logs, or bring the server back."
	case d.Discovery == "cluster":
		return "Ringmain follows the cluster, which promotes a replica if there is one and most primaries run. Otherwise, bring the server back."
	case d.Discovery == "dns":
		return "Bring it back: " + byItself + "If it stays dead, take its address out of the DNS name. Other servers then get its keys, empty."
	case d.Setup == api.SetupCache:
		return "Bring it back: " + byItself + "If it stays dead, " + d.replacement(s) + ". " + staysDead
	case d.Setup == api.SetupDurable && d.anyMayReturn():
		return "Bring it back with its data: " + byItself + "If it does not start, read its log. If it runs, try " + d.site.Command("check --servers") + "."
	case d.Setup == api.SetupDurable && hasReplicas(s):
		return "Bring back one of its servers with its data. If all stay dead, make sure that they are stopped. Then give up the node's keys: " +
			d.replacement(s) + ". " + staysDead
	case d.Setup == api.SetupDurable:
		return "Bring it back with its data: " + byItself + "If it stays dead, make sure that it is stopped. Then give up its keys: " +
			d.replacement(s) + ". " + staysDead
	}
	return "Bring it back, or have its owner do so: " + byItself + "If it stays dead, put its successor's address in the configuration, " +
		"and run `ringmain reload`, with --force if that server has the current data. Without a file, restart Ringmain instead."
}

// replacement returns a clause on how another server takes the place of a dead one in a managed pool. The list of a pool only changes
// while enough of its servers are in use. Otherwise, the successor needs the same address.
func (d *poolFindings) replacement(s api.ServerState) string {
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
		return place + ", and restart Ringmain"
	case d.Setup == api.SetupCache && slices.ContainsFunc(dead, func(s api.ServerState) bool { return s.State == "down" }),
		d.View != nil && len(dead) > 1:
		return "start an empty server at the same address, because the list cannot change while so many are down"
	case d.View != nil:
		command := d.command("servers %s move %s %s --yes%s", d.Name, s.Node, newAddress, force)
		if hasReplicas(s) {
			return "start empty servers, and run " + command + ", with `--replica ADDRESS` for each replica"
		}
		return "start an empty server, and run " + command
	}
	return place + ", and run `ringmain reload" + force + "`"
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
func (d *poolFindings) replicaReplacement(s api.ServerState, dead string) string {
	switch {
	case d.View != nil:
		var list []string
		for _, r := range s.Replication.Replicas {
			list = append(list, r.Address)
		}
		list = append(slices.DeleteFunc(list, func(address string) bool { return address == dead }), newAddress)
		return "start an empty server, and run " + d.command("servers %s replicas %s %s --yes", d.Name, s.Node, strings.Join(list, " "))
	case dead == "":
		return fmt.Sprintf("start an empty server, add it to the `replicas` of node %s in the file, and run `ringmain reload`", s.Node)
	}
	return "start an empty server, put its address in place of that one in the file, and run `ringmain reload`"
}

func hasReplicas(s api.ServerState) bool {
	return s.Replication != nil && len(s.Replication.Replicas) > 0
}
