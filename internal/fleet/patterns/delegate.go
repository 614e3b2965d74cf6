package patterns

import (
	"context"
	"maps"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
)

const (
	// voteAgain is how often a member that lacks a pattern checks that the store still has its vote.
	voteAgain = 5 * time.Second
	// startedTogether is how long after the addition of a pattern a new member still belongs to the same deployment.
	startedTogether = 10 * time.Second
	// maxProposalPause limits the growing pause between proposals that no coordinator takes.
	maxProposalPause = 30 * time.Second
)

// Delegate tells the coordinator about the file of a proxy with a store. While that file has the patterns of the plan, it uses the store
// once if the proxy is a member, and otherwise never. Only one goroutine may use it.
type Delegate struct {
	World    pace.World
	Register store.Register
	// Name stays the same when the member restarts in the same place.
	Incarnation, Name string
	Started           time.Time

	// own has what this process knows, and cast what it has stored at the time castAt.
	own, cast map[string]stance
	castAt    time.Duration
	// proposed has the text of the latest proposals, which are not repeated before proposeAt.
	proposed         string
	proposeAt, pause time.Duration
}

// Step is called regularly. live has the incarnations of the live members, and is nil unless this proxy is one.
func (v *Delegate) Step(ctx context.Context, file File, planned []state.Pattern, live []string) {
	v.propose(ctx, filter(file.Patterns, func(p state.Pattern) bool { return file.isAcceptedBy(p.Quorum) && isNews(planned, p) }))
	before := v.own
	v.own = v.stances(file, planned, before)
	if live == nil || !maps.Equal(before, v.own) {
		v.castAt = 0
	}
	lacks := slices.ContainsFunc(planned, func(p state.Pattern) bool { return !file.has(p) })
	isDue := v.castAt == 0 || lacks && v.World.Clock() >= v.castAt+voteAgain
	if live == nil || len(planned) == 0 || !isDue {
		return
	}
	var stances map[string]stance
	if update(ctx, v.Register, decodeTally, func(b *tally) {
		stances = v.withHistory(file, planned, b, func(id string) bool {
			// A reload is an operator's act. A restart may have brought an old file while the others are down.
			return b.isKeptBesides(v.Name, id, func(other vote) bool { return before[id] != has || slices.Contains(live, other.Incarnation) })
		})
		b.cast(vote{v.Incarnation, v.Name, stances}, live)
	}) {
		v.own, v.cast, v.castAt = stances, stances, v.World.Clock()
	}
}

// withHistory returns v.own, corrected by the latest vote under this member's name. A new removal only counts as an arrival if another
// member keeps the pattern, so that it does not prevail by outliving that member.
func (v *Delegate) withHistory(file File, planned []state.Pattern, b *tally, isKept func(id string) bool) map[string]stance {
	earlier := v.cast
	if earlier == nil {
		earlier = b.latestOf(v.Name)
	}
	stances := v.stances(file, planned, earlier)
	for id, s := range v.own {
		if s == removed {
			stances[id] = removed
		}
		if stances[id] == removed && earlier[id] != removed && isKept(id) {
			stances[id] = arrived
		}
	}
	return v.stances(file, planned, stances) // an arrival may find the pattern obsolete
}

// stances returns those of a file. earlier has the previous ones, if any.
func (v *Delegate) stances(file File, planned []state.Pattern, earlier map[string]stance) map[string]stance {
	all := map[string]stance{}
	for i, p := range planned {
		switch {
		case file.has(p):
			all[p.ID] = has
		case earlier[p.ID] == has, earlier[p.ID] == removed:
			all[p.ID] = removed
		case file.isAcceptedBy(p.Quorum), slices.ContainsFunc(file.Accepting, p.Quorum.HasOriginOf), isOverruled(planned, i):
			all[p.ID] = obsolete
		case earlier[p.ID] == straggles, earlier[p.ID] == arrived:
			all[p.ID] = earlier[p.ID]
		case v.Started.After(time.Unix(p.Added, 0).Add(startedTogether)):
			all[p.ID] = arrived
		default:
			all[p.ID] = straggles
		}
	}
	return all
}

func (v *Delegate) propose(ctx context.Context, news []state.Pattern) {
	if text := encode(news); text != v.proposed {
		v.proposed, v.proposeAt, v.pause = text, 0, time.Second
	}
	if len(news) == 0 || v.World.Clock() < v.proposeAt {
		return
	}
	if update(ctx, v.Register, decodeTally, func(b *tally) { b.Proposed = merged(b.Proposed, news, 0) }) {
		v.pause = min(2*v.pause, maxProposalPause)
		v.proposeAt = v.World.Clock() + v.pause
	}
}
