package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/internal/state/advice"
)

// criticalWait is the wait from which the finding is critical: most clients have given up by then, and a failover is over.
const criticalWait = 5 * time.Second

// checkWaits reports the nodes for which commands wait, the longest wait first.
func (d *poolFindings) checkWaits() {
	type nodeWait struct {
		api.Wait
		server api.ServerState
	}
	var waits []nodeWait
	var nodes []string
	for _, s := range d.Servers {
		if len(s.Waits) > 0 && !slices.Contains(nodes, s.Node) { // while a node moves to other servers, two entries have its name
			nodes = append(nodes, s.Node)
			for _, w := range s.Waits {
				waits = append(waits, nodeWait{w, s})
			}
		}
	}
	if len(waits) == 0 {
		return
	}
	slices.SortStableFunc(waits, func(a, b nodeWait) int { return cmp.Compare(b.Seconds, a.Seconds) })
	const maxShown = 6
	var sentences []string
	for _, w := range waits[:min(len(waits), maxShown)] {
		count := "1 command has waited for"
		if w.Commands > 1 {
			count = fmt.Sprintf("%d commands have waited for up to", w.Commands)
		}
		cause, _ := d.explainWait(w.server, w.Wait)
		sentences = append(sentences, fmt.Sprintf("At node %s, %s %d s, because %s.", w.server.Node, count, int(w.Seconds), cause))
	}
	if len(waits) > maxShown {
		sentences = append(sentences, d.site.Command("status --json")+" lists the rest.")
	}
	_, step := d.explainWait(waits[0].server, waits[0].Wait)
	l := LevelWarning
	if waits[0].Seconds >= criticalWait.Seconds() {
		l = LevelCritical
	}
	d.add(l, KindCommandsWait, fmt.Sprintf("Commands wait for %s of pool %s.", counted("node", nodes), d.Name),
		join(say(strings.Join(sentences, " ")), step))
	d.list[len(d.list)-1].Nodes = nodes
}

// explainWait returns a clause with the cause of a wait, and a sentence with the next step.
func (d *poolFindings) explainWait(s api.ServerState, w api.Wait) (cause string, step action) {
	waited := Seconds(w.Seconds)
	isForAnswer := slices.Contains([]metric.WaitCause{metric.WaitReply, metric.WaitReplica, metric.WaitPermit}, metric.WaitCause(w.Cause))
	if isForAnswer && d.reading.Stalls.Explains(waited, waited+FiguresAge) {
		return "this proxy has stood still", say("Check its CPU limit, and its machine's load and swap.")
	}
	switch metric.WaitCause(w.Cause) {
	case metric.WaitDown:
		if s.State == "down" {
			return "it is down", say("They go on when the node is back.")
		}
		return "this proxy cannot use " + serverName(s), say("Check the server, and this proxy's connection to it.")
	case metric.WaitHeld:
		if d.Move.Active() {
			return "a move holds its commands", say(d.command("move %s", d.Name) + " says what the move waits for.")
		}
		return "a switchover or another change holds its commands", say("If this lasts, the log says what the change waits for.").with(advice.ReadLog)
	case metric.WaitPermit:
		return "this proxy has no permit", say("Check that it reaches most of the pool's servers, and that the fleet has a coordinator.")
	case metric.WaitReplica:
		if s.Replication != nil && s.Replication.IsStalled() {
			return "replica " + w.Replica + " does not confirm them", say("They go on when it is back, or can be dropped.")
		}
		return "replica " + w.Replica + " does not confirm them",
			say("Check that " + w.Replica + " follows its primary, and accepts connections from this proxy (network, `maxclients`, account).").
				with(advice.ConfigureServer)
	case metric.WaitQueue:
		return "its queue is full, or no dedicated connection is free", say("Check the server's load and network, and how many clients block or watch keys.")
	}
	return serverName(s) + " has not answered them",
		say("Look for a long script or command in its `SLOWLOG GET`, and check its machine and network.").with(advice.SendCommand | advice.UseServerCLI)
}
