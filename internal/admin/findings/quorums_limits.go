package findings

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// This file has the findings about the limits and the speed of a quorum's servers.

// connsPerProxy is the number of connections that a proxy has to each server.
const connsPerProxy = 3

// reaches reports whether at least a part of a limit is used. A limit of 0 is none.
func reaches(used, limit int64, part float64) bool {
	return limit > 0 && float64(used) >= part*float64(limit)
}

// diagnoseQuorumLimits warns before a limit refuses commands. diagnoseVotes reports the servers that already refuse writes.
func diagnoseQuorumLimits(r *Reading, q Quorum) (list []Finding) {
	warn := func(kind Kind, text string, is func(QuorumServer) bool, todo func(first QuorumServer) action) {
		servers := q.serversThat(is)
		if len(servers) == 0 {
			return
		}
		f := Finding{Level: LevelWarning, Kind: kind, Quorum: q.Name, Text: "Quorum " + q.Name + " " + text, todo: todo(servers[0])}
		for _, s := range servers {
			f.Nodes = append(f.Nodes, s.Node)
		}
		list = append(list, f)
	}
	// escalate makes a warning critical if a majority is affected.
	escalate := func(kind Kind, text string, is func(QuorumServer) bool) {
		if i := slices.IndexFunc(list, func(f Finding) bool { return f.Kind == kind }); i >= 0 && len(q.serversThat(is)) >= q.Majority {
			list[i].Level, list[i].Text = LevelCritical, "Quorum "+q.Name+" "+text
		}
	}
	warn(KindQuorumNearlyFull, "is nearly full: at maxmemory, its locks and counters fail.",
		func(s QuorumServer) bool {
			return s.Obstacle != voting.OutOfMemory && reaches(s.Memory, s.MaxMemory, nearlyFull)
		},
		func(s QuorumServer) action {
			return join(say(fmt.Sprintf("Server %s uses %d %% of it.", s.Node, int(100*float64(s.Memory)/float64(s.MaxMemory)))), raiseQuorumMemory(r))
		})
	warn(KindQuorumMaxKeys, "is close to max_keys, at which it refuses new counters.",
		func(s QuorumServer) bool { return reaches(s.Keys, q.MaxKeys, nearlyFull) },
		func(s QuorumServer) action {
			usage := fmt.Sprintf("Server %s has %d keys, and the limit is %d. Deleted counters still count.", s.Node, s.Keys, q.MaxKeys)
			return join(say(usage), raiseMaxKeys(r))
		})
	escalate(KindQuorumMaxKeys, "has reached max_keys: it refuses new counters.", func(s QuorumServer) bool { return reaches(s.Keys, q.MaxKeys, 1) })
	warn(KindQuorumMaxClients, "is close to maxclients, at which its servers refuse further proxies.",
		func(s QuorumServer) bool {
			return reaches(s.Clients, s.MaxClients, nearlyFull) || s.MaxClients > 0 && s.MaxClients-s.Clients < connsPerProxy
		},
		func(s QuorumServer) action {
			return join(say(fmt.Sprintf("Server %s has %d of %d connections.", s.Node, s.Clients, s.MaxClients)), allowQuorumClients(r))
		})
	warn(KindQuorumUnsaved, "has a server that cannot write to its disk.",
		func(s QuorumServer) bool { return s.Unsaved && s.Obstacle != voting.CannotSave },
		func(s QuorumServer) action {
			return join(say("Server "+s.Node+" has failed to write or rewrite its append-only file, and stops once its disk is full."),
				freeQuorumDisk(r, s, "Then send it `BGREWRITEAOF`."))
		})
	warn(KindQuorumSlow, "has a slow server, or one with a slow disk.",
		func(s QuorumServer) bool { return s.LagSeconds > 0 && !r.Stalls.Slow }, // the proxy's stalls delay all replies
		func(s QuorumServer) action {
			lag := time.Duration(s.LagSeconds * float64(time.Second)).Round(time.Millisecond)
			return say(fmt.Sprintf("Replies of server %s take %v, and count as failed after `node_timeout`. "+
				"Each write waits for its disk, so look there first, and then at its CPU and network.", s.Node, lag))
		})
	escalate(KindQuorumSlow, "is too slow: its locks and counters time out.", func(s QuorumServer) bool { return s.TimesOut })
	if reaches(int64(q.Epochs), voting.MaxEpochs, nearlyFull) {
		list = append(list, Finding{Level: LevelWarning, Kind: KindQuorumEpochs, Quorum: q.Name,
			Text: fmt.Sprintf("Quorum %s can repair a server only %s more.", q.Name, wording.Count(max(0, voting.MaxEpochs-q.Epochs), "time")),
			todo: say("Find the server that keeps losing its data. Then restore a backup of the counters into a new quorum.")})
	}
	return list
}

func (q Quorum) serversThat(is func(QuorumServer) bool) []QuorumServer {
	return slices.DeleteFunc(slices.Clone(q.Servers), func(s QuorumServer) bool { return !is(s) })
}

// removeObstacle returns what to do about a server that refuses writes.
func removeObstacle(r *Reading, s QuorumServer) (todo action) {
	switch {
	case s.Obstacle == voting.OutOfMemory:
		todo = raiseQuorumMemory(r)
	case s.Obstacle == voting.TooManyClients:
		todo = allowQuorumClients(r)
	case s.Obstacle == voting.CannotSave && s.Unsaved:
		todo = freeQuorumDisk(r, s, "")
	case r.Site.InChart():
		todo = say(renewQuorumPod(r.Site, s) + " restores the chart's settings, and keeps the data.")
	case s.Obstacle == voting.CannotSave:
		todo = join(setOnQuorum(r, "`save \"\"`", "the quorum needs no snapshots"), freeQuorumDisk(r, s, ""))
	case s.Obstacle == voting.NoReplicas:
		todo = setOnQuorum(r, "`min-replicas-to-write 0`", "the quorum has no replicas")
	case s.Obstacle == voting.Busy:
		todo = say("Send it `SCRIPT KILL`, or restart it. Use the quorum's servers for nothing else.").with(advice.UseServerCLI)
	default:
		todo = say("Give the account the rights in docs/quorums.md#set-up-the-servers.")
	}
	return join(todo, see(section(quorumLimitRunbook)))
}

// setOnQuorum returns the step that changes a setting of all servers, outside the chart.
func setOnQuorum(r *Reading, setting, reason string) action {
	if r.HasServerCLI {
		return say("Put " + setting + " into each machine's `quorum.conf`, and run `apply.sh`: " + reason + ".")
	}
	return say("Give all its servers " + setting + ", with `CONFIG SET` and in their files: " + reason + ".")
}

func raiseQuorumMemory(r *Reading) action {
	const keep = " Neither empty a server nor let it evict: its counters must stay."
	if r.Site.InChart() {
		return say("Run " + r.Site.Upgrade("quorum.maxmemory=SIZE,quorum.resources.limits.memory=LIMIT") + ", with a LIMIT of at least twice the SIZE." + keep)
	}
	return setOnQuorum(r, "a higher `maxmemory`", "they have much the same data").between("", keep)
}

func raiseMaxKeys(r *Reading) action {
	const memory = " Each counter takes about 300 bytes on a server."
	switch {
	case r.Site.InChart():
		return say("Raise `max_keys` in the entries of the value `quorum.counters`, with `helm upgrade`." + memory)
	case r.FromFlags:
		return say("No flag sets it: save this proxy's configuration with `ringmain config`, raise `max_keys` under `counters`, " +
			"and start all proxies with that file." + memory).with(advice.ShowsConfigCommand)
	}
	return say("Raise `max_keys` under `counters` for all proxies, and reload them." + memory)
}

func allowQuorumClients(r *Reading) action {
	const reason = "each proxy needs three connections"
	if r.Site.InChart() {
		return say("Run fewer sidecars, and let the other applications use the Service: " + reason + ".")
	}
	return setOnQuorum(r, "a higher `maxclients`", reason)
}

// freeQuorumDisk returns the step for a disk that cannot be written. then follows it outside the chart, and may be "".
func freeQuorumDisk(r *Reading, s QuorumServer, then string) action {
	if r.Site.InChart() {
		pod := quorumPod(s)
		return say("See " + r.Site.Kubectl("logs "+pod) + ". If its volume is full, enlarge it with " + r.Site.Kubectl("edit pvc data-"+pod) +
			". Then run " + renewQuorumPod(r.Site, s) + ".")
	}
	todo := say("Free its disk, or mend what its log names.")
	if then != "" {
		todo = join(todo, say(then).with(advice.UseServerCLI))
	}
	return todo
}
