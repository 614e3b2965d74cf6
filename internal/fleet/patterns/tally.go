package patterns

import (
	"context"
	"encoding/json"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/store"
)

// tally is what the members tell the coordinator about their patterns. It has a register of its own.
type tally struct {
	// Proposed has the patterns that the plan has yet to take.
	Proposed []state.Pattern `json:"proposed,omitempty"`
	// Votes has the latest one last.
	Votes []vote `json:"votes,omitempty"`
}

// vote has a process's stance on each pattern of the plan, by its ID.
type vote struct {
	Incarnation string            `json:"incarnation"`
	Name        string            `json:"name"`
	Stances     map[string]stance `json:"stances"`
}

// stance says whether a member has a pattern, and otherwise what that proves.
type stance string

const (
	has stance = "has"
	// straggles proves nothing: the file may be older than the pattern.
	straggles stance = "straggles"
	// arrived is for a member that first started well after the pattern was added, or has dropped it while another kept it. Several of
	// them are a deployment.
	arrived stance = "arrived"
	// removed is for the last member that has had the pattern.
	removed stance = "removed"
	// obsolete says that no proxy can serve the pattern: an older one overrules it, or its quorum has got other settings, or was restored elsewhere.
	obsolete stance = "obsolete"
)

// maxFormerVotes limits the votes of processes that are not live. They tell a member what it had before its restart.
const maxFormerVotes = 64

// decodeTally parses a text from the store. An invalid text counts as empty.
func decodeTally(text string) *tally {
	b := &tally{}
	if json.Unmarshal([]byte(text), b) != nil || !isValid(b.Proposed) {
		return &tally{}
	}
	return b
}

func isValid(list []state.Pattern) bool { return (&state.Patterns{List: list}).IsValid() }

func encode(value any) string {
	text, _ := json.Marshal(value) // cannot fail: the package's types have only strings and numbers
	return string(text)
}

// update makes one attempt to edit the value in a register, and reports whether that has the result. It only writes a change.
func update[T any](ctx context.Context, r store.Register, decode func(string) *T, edit func(*T)) bool {
	text, revision, err := r.Load(ctx)
	if err != nil {
		return false
	}
	value := decode(text)
	before := encode(value)
	edit(value)
	if encode(value) == before {
		return true
	}
	_, swapped, err := r.Swap(ctx, revision, encode(value))
	return swapped && err == nil
}

// cast adds or replaces a vote. live has the incarnations of the live members.
func (b *tally) cast(v vote, live []string) {
	if i := b.index(v.Incarnation); i >= 0 {
		b.Votes[i] = v
		return
	}
	kept, former := []vote{v}, 0
	for _, other := range slices.Backward(b.Votes) {
		if !slices.Contains(live, other.Incarnation) {
			if former++; former > maxFormerVotes || other.Name == v.Name {
				continue
			}
		}
		kept = append(kept, other)
	}
	slices.Reverse(kept)
	b.Votes = kept
}

func (b *tally) index(incarnation string) int {
	return slices.IndexFunc(b.Votes, func(v vote) bool { return v.Incarnation == incarnation })
}

// latestOf returns the stances of the latest process with a name, or nil.
func (b *tally) latestOf(name string) map[string]stance {
	for _, v := range slices.Backward(b.Votes) {
		if v.Name == name {
			return v.Stances
		}
	}
	return nil
}

// isKeptBesides reports whether a member with another name has a pattern by its latest vote. It only asks those for which counts returns true.
func (b *tally) isKeptBesides(name, id string, counts func(vote) bool) bool {
	return slices.ContainsFunc(b.Votes, func(v vote) bool { return v.Name != name && counts(v) && b.latestOf(v.Name)[id] == has })
}

// count returns how many live members have each stance on a pattern. That of a member which has not voted is "".
func (b *tally) count(id string, live []string) map[stance]int {
	counts, seen := map[stance]int{}, map[string]bool{}
	for _, incarnation := range live {
		var v vote
		if i := b.index(incarnation); i >= 0 {
			v = b.Votes[i]
		}
		// After a restart, both processes of a member are live for a moment.
		if key := v.Name + " " + string(v.Stances[id]); !seen[key] {
			seen[key] = true
			counts[v.Stances[id]]++
		}
	}
	return counts
}

// isNews reports whether a proposal would change a list.
func isNews(list []state.Pattern, p state.Pattern) bool {
	i := index(list, p)
	if i < 0 {
		return true
	}
	known := list[i]
	return p.MaxTTL > known.MaxTTL || !slices.Equal(p.Quorum.Nodes, known.Quorum.Nodes) || p.Quorum.ID != "" && p.Quorum.ID != known.Quorum.ID
}

// merged returns a copy of a list with some proposals. now is for state.Pattern.Added.
func merged(list, proposed []state.Pattern, now int64) []state.Pattern {
	list = slices.Clone(list)
	for _, p := range proposed {
		switch i := index(list, p); {
		case i >= 0 && isNews(list, p):
			list[i].Quorum, list[i].MaxTTL = p.Quorum, max(list[i].MaxTTL, p.MaxTTL)
		case i < 0 && len(list) < state.MaxPatterns:
			p.Added, p.Stage, p.Leaving = now, state.StageAnnounced, false
			p.ID = digest(encode(p)) // votes on an earlier life of the pattern must not count
			list = append(list, p)
		}
	}
	return list
}
