package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// emptiedSpan is how long the loss of a server's keys stays a finding.
const emptiedSpan = 24 * time.Hour

// checkData reports the servers of a durable pool that have lost their keys, or have strays. now is the time of the reading.
func (d *poolFindings) checkData(now time.Time) {
	restore := func(s api.ServerState) action {
		event := fmt.Sprintf("Node %s came back empty at %s UTC. If it has started without its volume, save the writes since with %s, "+
			"restart all its servers with their volumes, and then restore the node's file in %s. ",
			s.Node, s.EmptiedAt.UTC().Format(time.DateTime), d.proxies.backup(d.command("backup DIR --pool %s", d.Name)), d.proxies.backupPlace())
		if address := replicaWithLostWrites(s); address != "" { // a backup would put older values in their way
			return join(say(event+"Restore no backup yet: its server "+address+" may still have the keys."), d.runbook("Rebuild a replica"))
		}
		return say(event + fmt.Sprintf("Otherwise, %sif you have a backup, run %s with the node's file. "+
			"This warning ends after a day.", d.servers.keepData(), d.proxies.restore(d.command("restore FILE --pool %s --yes", d.Name))))
	}
	d.addFor(LevelWarning, KindEmptied, "back without {its|their} data: {its|their} earlier keys are lost.", restore, func(s api.ServerState) bool {
		return !s.EmptiedAt.IsZero() && now.Sub(s.EmptiedAt) < emptiedSpan
	})

	strays := 0
	for _, s := range d.Servers {
		strays += s.Strays
	}
	rehome := func(api.ServerState) action {
		return say(fmt.Sprintf("They may be the only copies. %s brings them to their servers, and without --yes only counts them. "+
			"No key moves until then.", d.command("rehome %s --yes", d.Name)))
	}
	text := fmt.Sprintf("holding %d strays: keys of other nodes, which clients cannot see.", strays)
	if strays == 1 {
		text = "holding a stray: a key of another node, which clients cannot see."
	}
	d.addFor(LevelWarning, KindStrays, text, rehome, func(s api.ServerState) bool { return s.Strays > 0 })
}

// replicaWithLostWrites returns the address of a replica that is kept out with writes that its primary may lack, or "".
func replicaWithLostWrites(s api.ServerState) string {
	for _, r := range cmp.Or(s.Replication, &api.Replication{}).Replicas {
		if code := r.Condition.Code; code == state.Diverged || code == state.DivergedWithGap || code == state.HasLaterTerm {
			return r.Address
		}
	}
	return ""
}

// checkRestarts reports the servers of a durable pool that have come back with a dump. Nothing tells whether that was saved at a
// clean shutdown, or long before. An append-only file is written before each reply.
func (d *poolFindings) checkRestarts(r *Reading) {
	todo := func(s api.ServerState) action {
		return say(fmt.Sprintf("Node %s came back with a dump at %s UTC. Unless it saved that as it stopped, the later writes are lost. "+
			"%s This warning ends then, or after a day.",
			s.Node, s.RestartedAt.UTC().Format(time.DateTime), d.servers.useAppendOnlyFile()))
	}
	d.addFor(LevelWarning, KindFromDump, "back from a dump: acknowledged writes may be lost.", todo, func(s api.ServerState) bool {
		usage := r.Servers[api.Server{Pool: d.Name, Node: s.Node}].Usage
		hasOnlyDumps := !usage.ReportedAt.IsZero() && !usage.HasAppendOnlyFile()
		return r.At.Sub(s.RestartedAt) < emptiedSpan && !s.EmptiedAt.After(s.RestartedAt) && hasOnlyDumps
	})
}

// checkSaving reports the servers whose latest attempt to save has failed. By default, Redis then refuses writes.
func (d *poolFindings) checkSaving(r *Reading) {
	todo := d.servers.mendSaving
	refusesWrites := func(s api.ServerState) bool {
		return s.State == "up" && s.Replication != nil && s.Replication.CannotSave
	}
	orFailOver := func(s api.ServerState) action {
		if s.Replication.Copies < 2 {
			return todo(s)
		}
		return join(todo(s), say("A replica takes over by itself only if it can save, and has not lately failed to. Otherwise, "+
			d.command("failover %s %s", d.Name, s.Node)+" lets it."))
	}
	d.addFor(LevelCritical, KindUnsaved, "unable to save {its|their} data: writes fail with MISCONF.", orFailOver, refusesWrites)
	text := "unable to save {its|their} data: writes may fail with MISCONF."
	d.addFor(LevelWarning, KindUnsaved, text, todo, func(s api.ServerState) bool {
		return s.State == "up" && !s.Replica && r.Servers[api.Server{Pool: d.Name, Node: s.Node}].SaveFailed && !refusesWrites(s)
	})
}

// maxUnsavedShown limits the unsaved servers that an action describes.
const maxUnsavedShown = 6

// checkRewrites reports the nodes with a server that has failed to write its append-only file, and has not rewritten it since.
func (d *poolFindings) checkRewrites() {
	var nodes []string
	var sentences []action
	previous := ""
	for _, s := range d.Servers {
		for _, u := range s.Unsaved() {
			if !u.Condition.AwaitsRewrite() {
				continue
			}
			cause := clause(d.about(s.Node, u.Address), u.Reason, u.Condition)
			sentence := cause.sentence("server " + u.Address + " ")
			if cause.text == previous {
				sentence = say("The same goes for " + u.Address + ".")
			}
			nodes, sentences, previous = append(nodes, s.Node), append(sentences, sentence), cause.text
		}
	}
	if len(nodes) > 0 {
		causes := join(sentences[:min(len(sentences), maxUnsavedShown)]...)
		d.addAbout(slices.Compact(nodes), LevelWarning, KindNeedsRewrite, "an append-only file that may not load",
			join(causes, say("Do not restart such a server before its rewrite is complete: "+d.site.Command("status --wait 1h")+" waits for that.")))
	}
}
