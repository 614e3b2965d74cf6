package scripts

import (
	"math"
	"slices"
	"strings"

	"ringmain/internal/command"
	"ringmain/internal/metric"
)

// Need says that a request has worked only because one node had all the keys that it concerns. A change of the pool can end that.
type Need struct {
	// MixedSource has no Name if it stands for further scripts or functions. For a transaction, Name is the queued command.
	MixedSource
	Reach Reach
	// Start is the literal beginning of the pattern if Reach is MatchingKeys, and otherwise "".
	Start string
}

// Reach is what a Need requires of its pool.
type Reach uint8

const (
	// OnlyNode requires a pool of one node.
	OnlyNode Reach = iota
	// Anchor is also content with a pool that has the setting spread.
	Anchor
	// MatchingKeys is also content if the keys that begin with Need.Start are together.
	MatchingKeys
	// UnknownKeys is MatchingKeys for a pattern that is not known.
	UnknownKeys
)

const (
	// maxNeeds is the limit of a Needs, see Need.Fit. A longer Start than maxNeedStart bytes counts as unknown.
	maxNeeds     = 128
	maxNeedStart = 128
)

// Fit returns the need to add to a collection with n of them and a soft limit. Beyond the limit, it has no text that a client has chosen.
func (need Need) Fit(n, limit int) Need {
	if need.Start != "" && (n >= limit || len(need.Start) > maxNeedStart) {
		need.Reach, need.Start = UnknownKeys, ""
	}
	if n >= limit && (need.Kind == metric.MixedScript || need.Kind == metric.MixedFunction) {
		need.Name = ""
	}
	return need
}

// Needs collects needs until Take is called.
type Needs struct{ takeSet[Need] }

// Add adds a need. Need.Fit limits their number.
func (n *Needs) Add(need Need) {
	if seen := n.load(); !seen[need] {
		n.addUpTo(math.MaxInt, need.Fit(len(seen), maxNeeds))
	}
}

// NoteNeed adds the Need of a command on its own, or in a transaction. It does not keep start.
func (c Checker) NoteNeed(pool string, kind metric.Mixed, cmd *command.Command, reach Reach, start []byte) {
	c.Counter.List.Needs.Add(Need{MixedSource{pool, kind, cmd.Name}, reach, string(start)})
}

// NoteSearch adds the Need of a script that searches. plan is the result of Script for the same call.
func (g *Planner) NoteSearch(s Session, plan *Plan, cmd *command.Command, args [][]byte) {
	if plan.pool == "" { // it only uses KEYS
		return
	}
	script := plan.Original
	switch {
	case script != nil:
	case ByDigest(cmd):
		script = plan.Called
	default:
		script = g.known.current().findBody(args[1])
	}
	if script != nil && script.analysed().searches {
		s.Checker().noteSearch(plan.pool, metric.MixedScript, script.Digest[:], script)
	}
}

// noteSearch adds the Need of a script or library, if it searches. Only its server sees the patterns that it computes.
func (c Checker) noteSearch(pool string, kind metric.Mixed, name []byte, script *Script) {
	if !script.analysed().searches {
		return
	}
	need := Need{MixedSource: MixedSource{pool, kind, string(loggedName(name))}, Reach: UnknownKeys}
	if slices.ContainsFunc(script.analysed().names, searchesAllKeys) {
		need.Reach = MatchingKeys
	}
	c.Counter.List.Needs.Add(need)
}

// searchesAllKeys reports whether the command with a name searches, and has no pattern.
func searchesAllKeys(name string) bool {
	pattern, searches := searchPatterns[strings.ToLower(name)]
	return searches && pattern == ""
}
