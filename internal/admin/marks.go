package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/move"
)

// mark is an event in the charts, as a sentence. Unlike an Event, it never names keys or clients, so it needs no token.
type mark struct {
	At    int64          `json:"at"` // Unix time in milliseconds
	Level findings.Level `json:"level"`
	Text  string         `json:"text"`
}

func newMark(at time.Time, l findings.Level, format string, args ...any) mark {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxMarkText {
		text = strings.ToValidUTF8(text[:maxMarkText-len("…")], "") + "…"
	}
	return mark{at.UnixMilli(), l, text}
}

// endings has the kinds of findings that are marked, with a sentence for their end. %s stands for the name of the pool or quorum.
var endings = map[findings.Kind]string{
	findings.KindFull:          "No node of pool %s is full any more.",
	findings.KindSlow:          "No node of pool %s is slow any more.",
	findings.KindSlowReplica:   "No replica of pool %s is slow any more.",
	findings.KindSlowProxy:     "This proxy is not slow any more.",
	findings.KindSlowStore:     "The store is not slow any more.",
	findings.KindStrays:        "Pool %s has no strays any more.",
	findings.KindQuorumLost:    "Quorum %s is back.",
	findings.KindQuorumRefuses: "Quorum %s accepts writes again.",
	findings.KindQuorumSlow:    "No server of quorum %s is slow any more.",
	findings.KindStoreSilent:   "The fleet of pool %s has its store back.",
}

// marksBetween returns what has happened between two readings, sorted by time. stood and stands are their marked findings. If before
// is the first reading, servers that come up are no news.
func marksBetween(before, r *findings.Reading, stood, stands []findings.Finding, first bool) (marks []mark) {
	for _, p := range r.Pools {
		var old api.PoolState
		if i := slices.IndexFunc(before.Pools, func(o api.PoolState) bool { return o.Name == p.Name }); i >= 0 {
			old = before.Pools[i]
		}
		marks = append(marks, serverMarks(before, r, old, p, first)...)
		if p.Retries && !p.Move.Active() { // each attempt would leave two marks
			continue
		}
		marks = append(marks, moveMarks(p.Name, old.Move, p.Move, before.At, r.At)...)
	}
	for _, f := range stands {
		if !slices.ContainsFunc(stood, f.IsLike) {
			marks = append(marks, newMark(r.At, f.Level, "%s", f.Text))
		}
	}
	for _, f := range stood {
		if !slices.ContainsFunc(stands, f.IsLike) {
			marks = append(marks, newMark(r.At, findings.LevelOK, "%s", strings.Replace(endings[f.Kind], "%s", f.Pool+f.Quorum, 1)))
		}
	}
	if r.Reloads.Applied > before.Reloads.Applied {
		marks = append(marks, newMark(r.Reloads.Since, findings.LevelNotice, "The configuration was reloaded."))
	}
	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Compare(a.At, b.At) })
	return marks
}

// serverChange is something that happens to servers. text follows "Node a of pool main", or "Nodes a and b of pool main".
type serverChange struct {
	level findings.Level
	text  string
	// ofCopies is set if the state of the node, and so its Since, need not have changed.
	ofCopies bool
}

var (
	wentDown    = serverChange{level: findings.LevelCritical, text: "went down"}
	wentOut     = serverChange{level: findings.LevelWarning, text: "went out of use, and the others stood in"}
	blinked     = serverChange{level: findings.LevelWarning, text: "went down for a moment"}
	wasDrained  = serverChange{level: findings.LevelNotice, text: "got drained"}
	wentToStop  = serverChange{level: findings.LevelNotice, text: "went out of use for a planned stop"}
	joined      = serverChange{level: findings.LevelOK, text: "joined"}
	cameBack    = serverChange{level: findings.LevelOK, text: "came back"}
	failedOver  = serverChange{level: findings.LevelWarning, text: "failed over to a replica", ofCopies: true}
	lostCopies  = serverChange{level: findings.LevelWarning, text: "went down to one copy", ofCopies: true}
	gainsCopies = serverChange{level: findings.LevelOK, text: "got a replica in sync", ofCopies: true}

	serverChanges = []serverChange{wentDown, wentOut, blinked, wasDrained, wentToStop, joined, cameBack, failedOver, lostCopies, gainsCopies}
)

// serverMarks returns one mark for all servers of a pool to which the same has happened. stood is the pool in the reading before.
func serverMarks(before, r *findings.Reading, stood, p api.PoolState, first bool) (marks []mark) {
	olds := map[string]api.ServerState{}
	for _, s := range stood.Servers {
		olds[s.Node] = s
	}
	changed := map[serverChange][]api.ServerState{}
	for _, s := range p.Servers {
		for _, c := range changesOf(olds[s.Node], s, first) {
			changed[c] = append(changed[c], s)
		}
	}
	for _, c := range serverChanges {
		list := changed[c]
		if len(list) == 0 {
			continue
		}
		at := list[0].Since
		if c.ofCopies {
			at = r.At
		}
		if at.Before(before.At) { // Since does not change with every state
			at = before.At
		}
		marks = append(marks, newMark(at, c.level, "%s of pool %s %s.", findings.SubjectOf(list), p.Name, c.text))
	}
	return marks
}

// changesOf compares two states of a server. old is the zero value if the server is new.
func changesOf(old, s api.ServerState, first bool) (changes []serverChange) {
	was, is := old.Replication, s.Replication
	replicated := was != nil && is != nil
	tookOver := !failoverTime(s).IsZero() && !failoverTime(s).Equal(failoverTime(old))
	switch word := s.Word(); {
	case tookOver:
		changes = append(changes, failedOver)
	case word == "up" && old.Word() == "up" && s.Falls > old.Falls:
		changes = append(changes, blinked)
	case word == old.Word():
	case word == "down":
		changes = append(changes, wentDown)
	case word == "rerouted" && old.Word() != "drained": // otherwise, it is getting its keys back
		changes = append(changes, wentOut)
	case word == "drained":
		changes = append(changes, wasDrained)
	case word == "stopping":
		changes = append(changes, wentToStop)
	case word != "up" || first || old.State == "starting":
	case old.State == "":
		changes = append(changes, joined)
	default:
		changes = append(changes, cameBack)
	}
	switch {
	case !replicated || s.State != "up":
	case is.Copies == 1 && (was.Copies > 1 || tookOver):
		changes = append(changes, lostCopies)
	case is.Copies > 1 && was.Copies <= 1 && old.State == "up" && !first:
		changes = append(changes, gainsCopies)
	}
	return changes
}

// failoverTime returns when the node last failed over, or zero. A pool that is starting states no replication yet.
func failoverTime(s api.ServerState) time.Time {
	if s.Replication == nil {
		return time.Time{}
	}
	return s.Replication.FailedOverAt
}

// moveEndings has the level and the words for each way in which a move ends.
var moveEndings = map[move.Phase]struct {
	level findings.Level
	text  string
}{move.Done: {findings.LevelOK, "finished"}, move.Cancelled: {findings.LevelNotice, "was cancelled"}, move.Failed: {findings.LevelWarning, "failed"}}

// moveMarks compares the moves of a pool at the times from and to. Each can be nil.
func moveMarks(pool string, old, s *move.Status, from, to time.Time) (marks []mark) {
	if s == nil { // a follower does not learn the outcome
		if old.Active() {
			marks = append(marks, newMark(to, findings.LevelNotice, "The move in pool %s ended.", pool))
		}
		return marks
	}
	if s.OnlyCounts() {
		return nil
	}
	begun := old == nil || !old.Since.Equal(s.Since)
	if begun && !s.Active() && s.Since.Before(from) { // a fleet remembers a move from before this process
		return nil
	}
	if begun {
		change := ""
		if s.Change != "" { // a follower knows no details
			change = ": " + s.Change
		}
		marks = append(marks, newMark(cmp.Or(s.Since, to), findings.LevelNotice, "A move began in pool %s%s.", pool, change))
	}
	if !s.Active() && (begun || old.Active()) {
		ending := moveEndings[s.Phase]
		marks = append(marks, newMark(to, ending.level, "The move in pool %s %s.", pool, ending.text))
	}
	return marks
}
