package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/move"
)

// mark is an event in the charts. Unlike an Event, it never names keys or clients, so it needs no token.
type mark struct {
	At    int64  `json:"at"` // Unix time in milliseconds
	Level level  `json:"level"`
	Text  string `json:"text"`
}

func newMark(at time.Time, l level, format string, args ...any) mark {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxMarkText {
		text = strings.ToValidUTF8(text[:maxMarkText-len("…")], "") + "…"
	}
	return mark{at.UnixMilli(), l, text}
}

// marked has the texts for the beginning and the end of a finding, by its kind. They take the name of the pool or quorum.
var marked = map[string][2]string{
	"full":         {"%s: servers full", "%s: room again"},
	"quorum_lost":  {"%s: quorum lost", "%s: quorum back"},
	"store_silent": {"%s: store lost", "%s: store back"},
}

// marksBetween returns what has happened between two readings, sorted by time. stood and stands are their marked findings. If before
// is the first reading, servers that come up are no news.
func marksBetween(before, r *reading, stood, stands []finding, first bool) (marks []mark) {
	for _, p := range r.pools {
		marks = append(marks, serverMarks(before, p, first)...)
		if p.Retries && !p.Move.Active() { // each attempt would leave two marks
			continue
		}
		var old *move.Status
		if i := slices.IndexFunc(before.pools, func(o api.PoolState) bool { return o.Name == p.Name }); i >= 0 {
			old = before.pools[i].Move
		}
		marks = append(marks, moveMarks(p.Name, old, p.Move, before.at, r.at)...)
	}
	for _, f := range stands {
		if !slices.ContainsFunc(stood, f.isLike) {
			marks = append(marks, newMark(r.at, f.Level, marked[f.Kind][0], f.Pool+f.Quorum))
		}
	}
	for _, f := range stood {
		if !slices.ContainsFunc(stands, f.isLike) {
			marks = append(marks, newMark(r.at, levelOK, marked[f.Kind][1], f.Pool+f.Quorum))
		}
	}
	if r.reloads.Applied > before.reloads.Applied {
		marks = append(marks, newMark(r.reloads.Since, levelNotice, "configuration reloaded"))
	}
	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Compare(a.At, b.At) })
	return marks
}

// serverMarks returns one mark for all servers of a pool to which the same has happened.
func serverMarks(before *reading, p api.PoolState, first bool) (marks []mark) {
	changed := map[string][]api.ServerState{}
	for _, s := range p.Servers {
		switch old, word := before.servers[api.Server{Pool: p.Name, Node: s.Node}], s.Word(); {
		case word == "up" && old.word == "up" && s.Falls > old.falls:
			changed["briefly down"] = append(changed["briefly down"], s)
		case word != old.word && (word != "up" || !first && old.word != "starting"):
			changed[word] = append(changed[word], s)
		}
	}
	for _, kind := range []struct {
		word  string
		level level
	}{{"down", levelCritical}, {"rerouted", levelWarning}, {"briefly down", levelWarning}, {"drained", levelNotice}, {"up", levelOK}} {
		if list := changed[kind.word]; len(list) > 0 {
			at := list[0].Since
			if at.Before(before.at) { // Since does not change with every state
				at = before.at
			}
			marks = append(marks, newMark(at, kind.level, "%s: %s %s", p.Name, enumerate(nodesOf(list)), kind.word))
		}
	}
	return marks
}

// moveMarks compares the moves of a pool at the times from and to. Each can be nil.
func moveMarks(pool string, old, s *move.Status, from, to time.Time) (marks []mark) {
	if s == nil { // a follower does not learn the outcome
		if old.Active() {
			marks = append(marks, newMark(to, levelNotice, "%s: move ended", pool))
		}
		return marks
	}
	if s.Change == move.CountStrays {
		return nil
	}
	begun := old == nil || !old.Since.Equal(s.Since)
	if begun && !s.Active() && s.Since.Before(from) { // a fleet remembers a move from before this process
		return nil
	}
	if begun {
		marks = append(marks, newMark(cmp.Or(s.Since, to), levelNotice, "%s: move began", pool))
	}
	if !s.Active() && (begun || old.Active()) {
		l := map[move.Phase]level{move.Done: levelOK, move.Cancelled: levelNotice, move.Failed: levelWarning}[s.Phase]
		marks = append(marks, newMark(to, l, "%s: move %s", pool, s.Phase))
	}
	return marks
}
