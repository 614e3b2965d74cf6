// Package findings turns readings of a proxy into findings, which say what is wrong and what to do. It does no I/O.
package findings

import (
	"cmp"
	"fmt"
	"slices"
)

// Finding says what is wrong, and what to do.
type Finding struct {
	Level Level `json:"level"`
	// Kind is a fixed word for programs. It occurs at most once for each pool or quorum.
	Kind   Kind     `json:"kind"`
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
	// PrefixesHidden is set if Action would name prefixes of keys to a reader who may see them. shortage or withKeys then has what it needs.
	PrefixesHidden bool `json:"prefixes_hidden,omitempty"`
	shortage       *shortage
	// todo is what the check advises. complete makes Action and Runbook of it.
	todo action
	// withKeys is todo for a reader who may see the names of keys, or zero.
	withKeys action
}

// IsLike reports whether both findings have the same kind, and the same pool or quorum.
func (f Finding) IsLike(o Finding) bool {
	return f.Kind == o.Kind && f.Pool == o.Pool && f.Quorum == o.Quorum
}

// Level says how urgent a finding is.
type Level uint8

// The levels, from the least to the most urgent.
const (
	LevelOK       Level = iota
	LevelNotice         // planned work
	LevelWarning        // clients are served, but somebody should look
	LevelCritical       // commands fail, or wait for long
)

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) {
	return []byte([]string{"ok", "notice", "warning", "critical"}[l]), nil
}

const (
	// nearlyFull is the part of a limit on memory from which there is a warning.
	nearlyFull = 0.9
	// Errors are a finding if there are minErrors, and they are manyErrors of all commands. Some are routine, such as NOSCRIPT.
	minErrors, manyErrors = 10, 0.05
)

// Diagnose returns the findings for the reading r, the most urgent first, or one of LevelOK. Errors count since the reading before.
func Diagnose(before, r *Reading) (list []Finding) {
	steps := stepsAt(r.Site)
	if r.Blocked {
		list = append(list, Finding{Level: LevelCritical, Kind: KindBlocked, Text: "An event loop is blocked: its clients get no replies.", todo: say(steps.unblock())})
	}
	list = append(list, diagnoseStalls(r.Stalls, steps)...) // first among equals, because it can be the cause of the others
	list = append(list, diagnoseStore(r)...)
	list = append(list, diagnoseNewcomers(r)...) // before the pools, whose advice is refused until then
	for _, p := range r.Pools {
		list = append(list, diagnosePool(before, r, p)...)
	}
	for _, q := range r.Quorums {
		at := len(list)
		if q.lacksIdentity() {
			at = 0 // a pool with its store there fails, too, and has no remedy of its own
		}
		list = slices.Insert(list, at, diagnoseVotes(r, q)...)
		list = append(list, diagnoseQuorumLimits(r, q)...)
		list = append(list, diagnoseQuorumSettings(r, q)...)
	}
	list = append(list, diagnoseHiddenCounters(r)...)
	list = append(list, diagnoseRefusals(r)...)
	list = append(list, diagnosePatternMistakes(r)...) // before the locks in a cache, which it can cause
	list = append(list, diagnoseCachedLocks(r)...)
	list = append(list, diagnoseCachedQueues(r)...)
	list = append(list, diagnoseTransactions(r)...)
	list = append(list, diagnoseClocks(r)...)
	if r.BufferLimit > 0 && float64(r.Buffers) >= nearlyFull*float64(r.BufferLimit) {
		list = append(list, Finding{Level: LevelWarning, Kind: KindBuffers, Text: "Ringmain's buffers are nearly full.",
			todo: say("Look for clients that do not read their replies, or " + steps.raiseBuffers() + ".")})
	}
	errors, commands := Growth(before.Errors, r.Errors), Growth(before.Commands, r.Commands)
	explained := slices.ContainsFunc(list, func(f Finding) bool { return f.Level == LevelCritical })
	if errors >= minErrors && errors >= manyErrors*commands && !explained {
		f := Finding{Level: LevelWarning, Kind: KindErrors, Text: fmt.Sprintf("%.0f %% of the commands have failed in the last seconds.", 100*errors/commands),
			todo: say(r.Site.Command("top") + " shows which servers have errors. If none has, see what the clients log.")}
		if !slices.ContainsFunc(list, func(f Finding) bool { return f.Quorum != "" }) { // which makes LOCKSET or NOQUORUM likelier
			f.todo.text += " If that is CROSSSLOT, run " + r.Site.Command("plan") + "."
		}
		if 2*errors >= commands {
			f.Level = LevelCritical
		}
		list = append(list, f)
	}
	at := len(list)
	if slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.Urgency > 1 && r.At.After(c.End) }) {
		at = 0 // it can be the cause of all others
	}
	list = slices.Insert(list, at, diagnoseCertificates(r.Certificates, r.At, steps)...)
	list = append(list, diagnoseStaleCredentials(r.StaleCredentials, steps)...)
	if r.Reloads.LastFailed {
		list = append(list, Finding{Level: LevelWarning, Kind: KindReloadRefused, Text: "The latest reload was refused: the earlier configuration is still in force.",
			todo: say(steps.retryReload())})
	}
	if r.Stopping {
		list = append(list, Finding{Level: LevelNotice, Kind: KindStopping, Text: "Ringmain is stopping."})
	}
	list = append(list, diagnoseClients(r.Outdated)...)
	if len(list) == 0 {
		return []Finding{allWell(r)}
	}
	for i := range list {
		list[i].complete(r)
	}
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) })
	return list
}

// AllIsWell begins the text of KindOK.
const AllIsWell = "All is well"

func allWell(r *Reading) Finding {
	nodes, servers := 0, 0
	for _, p := range r.Pools {
		nodes += countNodes(p.Servers)
		servers += countServers(p)
	}
	text := AllIsWell + ": the node is up"
	if nodes != 1 {
		text = fmt.Sprintf(AllIsWell+": all %d nodes are up", nodes)
	}
	if servers > nodes {
		text += fmt.Sprintf(", with %d servers", servers)
	}
	if len(r.Quorums) > 0 {
		text += ", and every quorum is complete"
	}
	return Finding{Kind: KindOK, Text: text + "."}
}
