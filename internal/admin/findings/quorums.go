package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/state/advice"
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
	// Initialised and FirstQuarantine are as in voting.Status. Epochs and MaxKeys are as in api.CounterStats.
	Initialised     bool  `json:"initialised,omitempty"`
	FirstQuarantine bool  `json:"first_quarantine,omitempty"`
	Epochs          int   `json:"epochs,omitempty"`
	MaxKeys         int64 `json:"max_keys,omitempty"`
	// HasNumbers is as in api.CounterStats.
	HasNumbers bool `json:"has_numbers,omitempty"`
	// These are as in voting.Status.
	Difference voting.Difference `json:"difference,omitempty"`
	Lagging    []string          `json:"lagging,omitempty"`
	Dissenter  string            `json:"dissenter,omitempty"`
	Restoring  bool              `json:"restoring,omitempty"`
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
	// These are as in voting.ServerStatus and voting.Usage.
	Obstacle   voting.Obstacle `json:"obstacle,omitempty"`
	LagSeconds float64         `json:"lag_seconds,omitempty"`
	TimesOut   bool            `json:"times_out,omitempty"`
	Memory     int64           `json:"memory_bytes,omitempty"`
	MaxMemory  int64           `json:"memory_limit_bytes,omitempty"`
	Clients    int64           `json:"clients,omitempty"`
	MaxClients int64           `json:"max_clients,omitempty"`
	Keys       int64           `json:"keys,omitempty"`
	Unsaved    bool            `json:"unsaved,omitempty"`
	// ClockAheadSeconds is as in api.WrongClock, or 0.
	ClockAheadSeconds int64 `json:"clock_ahead_seconds,omitempty"`
}

// lacksIdentity reports whether all servers are new, or have lost their data.
func (q Quorum) lacksIdentity() bool {
	return !slices.ContainsFunc(q.Servers, func(s QuorumServer) bool { return s.Cause != voting.NoIdentity })
}

// isNew reports whether most servers are empty, and nothing says that they have been in use.
func (q Quorum) isNew(r *Reading) bool {
	empty := q.serversThat(func(s QuorumServer) bool { return s.Cause == voting.NoIdentity })
	return len(empty) >= q.Majority && !wasInitialised(r, q)
}

// awaitsNewQuorum reports whether the fleet's store is on a quorum that is not initialised yet.
func (d *poolFindings) awaitsNewQuorum() bool {
	return d.Fleet != nil && d.Fleet.Store == "quorum" && !d.Fleet.StoreAnswers &&
		slices.ContainsFunc(d.reading.Quorums, func(q Quorum) bool { return q.isNew(d.reading) })
}

// wasInitialised reports whether this proxy or its fleet has ever seen an identity on one of the servers.
func wasInitialised(r *Reading, q Quorum) bool {
	isOnIt := func(p api.Pattern) bool {
		return p.Initialised && slices.EqualFunc(p.Nodes, q.Servers, func(node string, s QuorumServer) bool { return strings.EqualFold(node, s.Node) })
	}
	return q.Initialised || slices.ContainsFunc(r.Pools, func(p api.PoolState) bool {
		return p.Patterns != nil && slices.ContainsFunc(p.Patterns.Planned, isOnIt)
	})
}

// diagnoseVotes returns the finding about the servers that do not vote, if there are any.
func diagnoseVotes(r *Reading, q Quorum) []Finding {
	out := q.serversThat(func(s QuorumServer) bool { return s.State != voting.StateVotes })
	if len(out) == 0 {
		return nil
	}
	refusing := q.serversThat(func(s QuorumServer) bool { return s.Cause == voting.RefusesWrites })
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
	if len(refusing) > 0 && q.Voting+waiting+len(refusing) >= q.Majority { // that is the quickest to mend
		shown = refusing[0]
	} else if i := slices.IndexFunc(out, func(s QuorumServer) bool { return s.Cause == voting.NoConfig }); i >= 0 && q.Voting+waiting < q.Majority {
		shown = out[i] // its reason explains the advice
	}
	f.todo = say(fmt.Sprintf("%d of %d servers may vote, and %d must agree. %s", q.Voting, len(q.Servers), q.Majority,
		wording.Sentence("server "+shown.Node+" "+shown.Reason)))
	if shown.Reason == voting.OtherQuorum {
		f.todo.steps |= advice.RestartProxies
	}
	switch {
	case q.FirstQuarantine:
		f.Level, f.Kind, f.Text = LevelNotice, KindQuorumQuarantine, "Quorum "+q.Name+" is new, and grants no locks until a quarantine ends."
		f.todo = say(fmt.Sprintf("That takes another %d s. Counters do not wait.", shown.QuarantineSeconds))
		return []Finding{f}
	case q.Restoring:
		f.Level, f.Kind, f.Text = LevelCritical, KindQuorumNew, "Quorum "+q.Name+" has an unfinished restore, so it has no locks or counters yet."
		f.todo = say("Unless its command still runs, it was interrupted: run `ringmain restore --only-counters` again, with the same backup and flags.")
		return []Finding{f}
	case q.isNew(r):
		f.Level, f.Kind, f.Text = LevelCritical, KindQuorumNew, "Quorum "+q.Name+" is not initialised yet, so it has no locks or counters."
		f.todo = initialiseQuorum(r, q)
		return []Finding{f}
	case q.Voting >= q.Majority:
		f.Level, f.Kind, f.Text = LevelWarning, KindQuorumDegraded, "Quorum "+q.Name+" works, but not with all its servers."
	case q.Voting+waiting >= q.Majority:
		f.Level, f.Kind, f.Text = LevelWarning, KindQuorumQuarantine, "Quorum "+q.Name+" grants no locks until a quarantine ends."
	case q.Voting+waiting+len(refusing) >= q.Majority:
		f.Level, f.Kind, f.Text = LevelCritical, KindQuorumRefuses, "Quorum "+q.Name+" refuses writes: its locks and counters fail."
	default:
		f.Level, f.Kind, f.Text = LevelCritical, KindQuorumLost, "Quorum "+q.Name+" is lost: its locks and counters fail."
	}
	switch {
	case broken < 0 && shown.QuarantineSeconds > 0:
		f.todo.text += fmt.Sprintf(" It may have missed locks, so it votes on them again in %d s. Counters do not wait.", shown.QuarantineSeconds)
	case broken < 0:
		f.todo.text += " This ends by itself if the servers stay up. If it lasts, read the log."
		f.todo.steps |= advice.ReadLog
	case f.Kind == KindQuorumLost:
		f.todo = join(f.todo, regainQuorum(r, q, out))
	case shown.Cause == voting.NoConfig:
		f.todo = join(f.todo, say(wording.Sentence(voting.NoConfigAdvice)))
	case shown.Cause == voting.RefusesWrites:
		f.todo = join(f.todo, removeObstacle(r, shown))
	case shown.Cause == voting.NoIdentity && (len(q.Lagging) > 0 || q.Difference != ""):
		f.todo.text += " A repair needs a proxy that has the same settings as most of the other servers."
	case shown.Cause == voting.NoIdentity:
		f.todo.text += " A proxy repairs it within seconds, unless `repair` is `off`. If that lasts, read the log."
		f.todo.steps |= advice.ReadLog
	case q.Difference == voting.OtherList:
		f.todo = join(f.todo, shareSettings(r))
	case shown.Cause == voting.OtherConfig:
		f.todo = join(f.todo, completeChange(r, q))
	default:
		f.todo.text += " Bring it back before another one fails."
	}
	return []Finding{f}
}

// initialiseQuorum returns what to do about a quorum whose servers are empty, and which may be new.
func initialiseQuorum(r *Reading, q Quorum) (todo action) {
	if unfit := q.serversThat(func(s QuorumServer) bool { return s.Cause != voting.NoIdentity }); len(unfit) > 0 {
		todo = say(wording.Sentence("the initialisation needs all servers, but " + unfit[0].Node + " " + unfit[0].Reason))
		if unfit[0].Cause == voting.NoConfig {
			todo = join(todo, say(wording.Sentence(voting.NoConfigAdvice)))
		}
	}
	if r.Site.InChart() {
		return join(todo, say(askKeeper(r.Site)))
	}
	settings := "file"
	if r.FromFlags {
		settings = "flags or variables"
	}
	return join(todo, say(fmt.Sprintf("If the quorum is new, run %s with this proxy's %s; `--at-once` skips the wait for locks. "+
		"If it has been used, that would repeat numbers: see", r.Site.Command("quorum init "+q.Name), settings)),
		page("docs/quorums.md#when-servers-fail").between("", "."))
}

// regainQuorum returns what to do about a quorum that is lost. out has its servers that do not vote.
func regainQuorum(r *Reading, q Quorum, out []QuorumServer) action {
	causes := map[voting.Cause]int{}
	for _, s := range out {
		causes[s.Cause]++
	}
	switch spare := len(q.Servers) - q.Majority; {
	case causes[voting.NoIdentity] >= q.Majority:
		todo := say("It has been in use, and most of its servers are empty now. Check their volumes and addresses first: " +
			"a new initialisation would repeat numbers.")
		if usesFlags(r) {
			todo.text += " If the data is lost, restore the counters from a backup (docs/locks.md#back-up-the-counters)."
		}
		return todo
	case causes[voting.OtherConfig] > spare:
		return shareSettings(r)
	case causes[voting.NoConfig] > 0:
		return say(wording.Sentence(voting.NoConfigAdvice))
	case causes[voting.Unsuitable] > spare:
		return say("Correct the servers' redis.conf as in docs/quorums.md#set-up-the-servers, and restart them.")
	}
	todo := say(fmt.Sprintf("Bring back at least %d of the %d that are out.", q.Majority-q.Voting, len(out)))
	if q.Voting == 0 {
		todo = join(todo, say("If they run, check this proxy's addresses, login and TLS for them."), r.inURLs("--quorum", "RINGMAIN_QUORUM"))
	}
	return todo
}
