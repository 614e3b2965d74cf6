package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"ringmain/internal/admin/api"
	"ringmain/internal/quorums/voting"
)

// status is the reply to /api/status.
type status struct {
	// Level is that of the first finding.
	Level level `json:"level"`
	// Findings has the most urgent one first. If all is well, it has one of levelOK.
	Findings []finding `json:"findings"`
	// Now and Servers cover the last 6 to 16 seconds.
	Now     point         `json:"now"`
	Servers []serverPoint `json:"servers"`
	// Pools and Quorums are the states that the findings are about. A server that this proxy cannot use is down in them.
	Pools   []api.PoolState `json:"pools"`
	Quorums []quorumState   `json:"quorums"`
}

// finding says what is wrong, and what to do.
type finding struct {
	Level level `json:"level"`
	// Kind is a fixed word for programs. It occurs at most once for each pool or quorum.
	Kind   string   `json:"kind"`
	Pool   string   `json:"pool,omitempty"`
	Quorum string   `json:"quorum,omitempty"`
	Nodes  []string `json:"nodes,omitempty"`
	// Addresses has the replicas or members that the finding is about, if Nodes does not tell them.
	Addresses []string `json:"addresses,omitempty"`
	Text      string   `json:"text"`
	// Action has commands and settings in backticks.
	Action string `json:"action,omitempty"`
	// Runbook is the section that Action names, such as docs/runbooks.md#commands-wait.
	Runbook string `json:"runbook,omitempty"`
	// PrefixesHidden is set if Action would name prefixes of keys to a reader who may see them. shortage then has what it needs.
	PrefixesHidden bool `json:"prefixes_hidden,omitempty"`
	shortage       *shortage
}

func (f finding) isLike(o finding) bool {
	return f.Kind == o.Kind && f.Pool == o.Pool && f.Quorum == o.Quorum
}

// level says how urgent a finding is.
type level uint8

const (
	levelOK       level = iota
	levelNotice         // planned work
	levelWarning        // clients are served, but somebody should look
	levelCritical       // commands fail, or wait for long
)

// MarshalText implements encoding.TextMarshaler.
func (l level) MarshalText() ([]byte, error) {
	return []byte([]string{"ok", "notice", "warning", "critical"}[l]), nil
}

const (
	// nearlyFull is the part of a limit on memory from which there is a warning.
	nearlyFull = 0.9
	// Errors are a finding if there are minErrors, and they are manyErrors of all commands. Some are routine, such as NOSCRIPT.
	minErrors, manyErrors = 10, 0.05
)

// lastStatus keeps the latest status for figuresAge.
type lastStatus struct {
	mu sync.Mutex
	at time.Time
	status
}

// expire makes the next status a new one.
func (s *lastStatus) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = time.Time{}
}

// status returns the current status. Callers must not change it.
func (a *Admin) status() status {
	last := &a.lastStatus
	last.mu.Lock()
	defer last.mu.Unlock()
	if time.Since(last.at) >= figuresAge {
		r := a.read()
		r.slowDisks, _ = a.opt.slowDisks()
		if a.opt.OutdatedClients != nil && !r.blocked {
			r.outdated = a.opt.OutdatedClients()
		}
		r.certificates = a.opt.certificates()
		if a.opt.StaleCredentials != nil {
			r.staleCredentials = a.opt.StaleCredentials()
		}
		before := a.history.before(r)
		r.carryOver(before)
		findings := diagnose(before, r)
		nameServerCLI(findings)
		last.at = time.Now()
		last.status = status{
			Level: findings[0].Level, Findings: findings, Now: pointBetween(before, r), Servers: serverPoints(before, r),
			Pools: r.pools, Quorums: r.quorums,
		}
	}
	return last.status
}

// diagnose returns status.Findings for the reading r. Errors count since the reading before.
func diagnose(before, r *reading) (list []finding) {
	steps := stepsAt(r.site)
	if r.blocked {
		list = append(list, finding{Level: levelCritical, Kind: "blocked", Text: "An event loop is blocked: its clients get no replies.", Action: steps.unblock()})
	}
	list = append(list, diagnoseStalls(r.stalls, steps)...) // first among equals, because it can be the cause of the others
	list = append(list, diagnoseStore(r)...)
	for i := range list {
		list[i].linkRunbook()
	}
	for _, p := range r.pools {
		list = append(list, diagnosePool(before, r, p)...)
	}
	for _, q := range r.quorums {
		list = append(list, diagnoseQuorum(q)...)
	}
	if r.bufferLimit > 0 && float64(r.buffers) >= nearlyFull*float64(r.bufferLimit) {
		list = append(list, finding{Level: levelWarning, Kind: "buffers", Text: "Ringmain's buffers are nearly full.",
			Action: "Look for clients that do not read their replies, or " + steps.raiseBuffers() + "."})
	}
	errors, commands := growth(before.errors, r.errors), growth(before.commands, r.commands)
	explained := slices.ContainsFunc(list, func(f finding) bool { return f.Level == levelCritical })
	if errors >= minErrors && errors >= manyErrors*commands && !explained {
		f := finding{Level: levelWarning, Kind: "errors", Text: fmt.Sprintf("%.0f %% of the commands have failed in the last seconds.", 100*errors/commands),
			Action: r.site.Command("top") + " shows which servers have errors. If none has, see what the clients log. If that is CROSSSLOT, run " +
				r.site.Command("plan") + "."}
		if 2*errors >= commands {
			f.Level = levelCritical
		}
		list = append(list, f)
	}
	list = append(list, diagnoseCertificates(r.certificates, r.at, steps)...)
	list = append(list, diagnoseStaleCredentials(r.staleCredentials, steps)...)
	if r.reloads.LastFailed {
		list = append(list, finding{Level: levelWarning, Kind: "reload_refused", Text: "The latest reload was refused: the earlier configuration is still in force.",
			Action: steps.retryReload()})
	}
	if r.stopping {
		list = append(list, finding{Level: levelNotice, Kind: "stopping", Text: "Ringmain is stopping."})
	}
	list = append(list, diagnoseClients(r.outdated, steps)...)
	if len(list) == 0 {
		return []finding{allWell(r)}
	}
	if r.site.InChart() {
		addChartNotes(list, r.site, r.pools)
	}
	slices.SortStableFunc(list, func(a, b finding) int { return cmp.Compare(b.Level, a.Level) })
	return list
}

func allWell(r *reading) finding {
	nodes, servers := 0, 0
	for _, p := range r.pools {
		nodes += countNodes(p.Servers)
		servers += len(p.Servers)
		for _, s := range p.Servers {
			if s.Replication != nil {
				servers += len(s.Replication.Replicas)
			}
		}
	}
	text := "All is well: the node is up"
	if nodes != 1 {
		text = fmt.Sprintf("All is well: all %d nodes are up", nodes)
	}
	if servers > nodes {
		text += fmt.Sprintf(", with %d servers", servers)
	}
	if len(r.quorums) > 0 {
		text += ", and every quorum is complete"
	}
	return finding{Kind: "ok", Text: text + "."}
}

func diagnoseQuorum(q quorumState) []finding {
	out := slices.DeleteFunc(slices.Clone(q.Servers), func(s quorumServer) bool { return s.State == voting.StateVotes })
	if len(out) == 0 {
		return nil
	}
	f := finding{Quorum: q.Name}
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
	f.Action = fmt.Sprintf("%d of %d servers may vote, and %d must agree. %s", q.Voting, len(q.Servers), q.Majority, sentence("server "+shown.Node+" "+shown.Reason))
	switch {
	case q.Voting >= q.Majority:
		f.Level, f.Kind, f.Text = levelWarning, "quorum_degraded", "Quorum "+q.Name+" works, but not with all its servers."
	case q.Voting+waiting >= q.Majority:
		f.Level, f.Kind, f.Text = levelWarning, "quorum_quarantine", "Quorum "+q.Name+" grants no locks until a quarantine ends."
	default:
		f.Level, f.Kind, f.Text = levelCritical, "quorum_lost", "Quorum "+q.Name+" is lost: its locks and counters fail."
	}
	switch {
	case broken < 0:
		f.Action += " This ends by itself if the servers stay up. If it lasts, read the log."
	case f.Kind == "quorum_lost":
		f.Action += fmt.Sprintf(" Bring back at least %d of the %d that are out.", q.Majority-q.Voting, len(out))
	default:
		f.Action += " Bring it back before another one fails."
	}
	return []finding{f}
}

// sentence gives a clause a capital letter and a full stop. It must not begin with a name.
func sentence(clause string) string {
	if clause == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(clause)
	return string(unicode.ToUpper(first)) + strings.TrimRight(clause[size:], ".: ") + "."
}
