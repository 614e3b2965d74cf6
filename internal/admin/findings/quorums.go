package findings

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pools/advice"
	"ringmain/internal/quorums/voting"
	"ringmain/internal/wording"
)

// Quorum is the state of a quorum.
type Quorum struct {
	Name string `json:"name"`
	// Majority is the number of servers that must agree. Voting is the number of servers that vote
	// on locks and counters now.
	Majority int `json:"majority"`
	Voting   int `json:"voting"`
	// Repaired is how many servers this process has repaired.
	Repaired uint64         `json:"repaired"`
	Servers  []QuorumServer `json:"servers"`
}

// QuorumServer is the state of a server of a quorum. State is one of the states in package voting,
// such as voting.StateVotes.
type QuorumServer struct {
	Node   string       `json:"node"`
	State  string       `json:"state"`
	Since  time.Time    `json:"since"`
	Reason string       `json:"reason,omitempty"`
	Cause  voting.Cause `json:"cause,omitempty"`
	// Copied is the number of counters that were already copied to the server in the current
	// repair.
	Copied int `json:"copied,omitempty"`
	// QuarantineSeconds is how long a server in quarantine still does not vote on locks, rounded up.
	QuarantineSeconds int `json:"quarantine_seconds,omitempty"`
}

// lacksIdentity reports whether all servers are new, or have lost their data.
func (q Quorum) lacksIdentity() bool {
	return !slices.ContainsFunc(q.Servers, func(s QuorumServer) bool { return s.Cause != voting.NoIdentity })
}

func diagnoseQuorum(r *Reading, q Quorum) []Finding {
	out := slices.DeleteFunc(slices.Clone(q.Servers), func(s QuorumServer) bool { return s.State == voting.StateVotes })
	if len(out) == 0 {
		return nil
	}
	f := Finding{Quorum: q.Name}
	broken, waiting := -1, 0 // broken is the first server that needs an operator
	for i, s := range out {
		f.Nodes = append(f.Nodes, s.Node)
		if s.State == voting.StateQuarantine {
			waiting++
		} else if broken < 0 && s.State != voting.StateRepair {
			broken = i
		}
	}
	shown := out[max(0, broken)]
	f.todo = say(fmt.Sprintf("%d of %d servers may vote, and %d must agree. %s", q.Voting, len(q.Servers), q.Majority,
		wording.Sentence("server "+shown.Node+" "+shown.Reason)))
	if shown.Reason == voting.OtherQuorum {
		f.todo.steps |= advice.RestartProxies
	}
	switch {
	case q.Voting >= q.Majority:
		f.Level, f.Kind, f.Text = LevelWarning, KindQuorumDegraded, "Quorum "+q.Name+" works, but not with all its servers."
	case q.Voting+waiting >= q.Majority:
		f.Level, f.Kind, f.Text = LevelWarning, KindQuorumQuarantine, "Quorum "+q.Name+" grants no locks until a quarantine ends."
	default:
		f.Level, f.Kind, f.Text = LevelCritical, KindQuorumLost, "Quorum "+q.Name+" is lost: its locks and counters fail."
	}
	switch {
	case broken < 0 && shown.QuarantineSeconds > 0:
		f.todo.text += fmt.Sprintf(" It may have missed locks, so it votes on them again in %d s. Counters do not wait.", shown.QuarantineSeconds)
	case broken < 0:
		f.todo.text += " This ends by itself if the servers stay up. If it lasts, read the log."
		f.todo.steps |= advice.ReadLog
	case shown.Cause == voting.RefusesWrites:
		f.todo.text += " If it is full, raise its `maxmemory`, or make room on its disk. Do not empty it: its counters must stay."
	case f.Kind == KindQuorumLost:
		f.todo = join(f.todo, regainQuorum(r, q, out))
	default:
		f.todo.text += " Bring it back before another one fails."
	}
	return []Finding{f}
}

// regainQuorum returns what to do about a quorum that is lost. out has its servers that do not vote.
func regainQuorum(r *Reading, q Quorum, out []QuorumServer) action {
	causes := map[voting.Cause]int{}
	for _, s := range out {
		causes[s.Cause]++
	}
	switch spare := len(q.Servers) - q.Majority; {
	case r.Site.InChart() && causes[voting.OtherConfig] > spare:
		return say(awaitChartPatterns + " " + askKeeper(r.Site))
	case r.Site.InChart() && causes[voting.NoIdentity] >= q.Majority:
		return say(askKeeper(r.Site))
	case causes[voting.NoIdentity] >= q.Majority:
		settings := "file"
		if r.FromFlags {
			settings = "flags or variables"
		}
		return say(fmt.Sprintf("If the quorum is new, run %s with this proxy's %s; `--at-once` skips the wait for locks. "+
			"If it has been used, its counters would repeat numbers: see docs/quorums.md#start-over.", r.Site.Command("quorum init "+q.Name), settings))
	case causes[voting.OtherConfig] > spare:
		step, page := "Give this proxy the same `quorums`, `locks` and `counters` as the others", "docs/quorums.md#change-servers-or-settings"
		if r.FromFlags {
			step = "Restart this proxy with the same `--quorum`, `--locks`, `--counters` and `--max-ttl` as the others, or with their file"
			page = "docs/sidecar.md#go-to-production"
		}
		return say(step + ". The order of the servers counts. To change them for all proxies, see " + page + ".")
	case causes[voting.Unsuitable] > spare:
		return say("Correct the servers' redis.conf as in docs/quorums.md#set-up-the-servers, and restart them.")
	}
	todo := say(fmt.Sprintf("Bring back at least %d of the %d that are out.", q.Majority-q.Voting, len(out)))
	if q.Voting == 0 {
		todo = join(todo, say("If they run, check this proxy's addresses, login and TLS for them."), r.inURLs("--quorum", "RINGMAIN_QUORUM"))
	}
	return todo
}
