package findings

import (
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// clause returns the reason that the pool has given for a condition, for the subject's site: pools share their texts, and so word them
// for a machine. A reason in other words than this release's stays as it is, because it may say more, or be more cautious.
func clause(about advice.Subject, given string, c state.Condition) action {
	if c.Text != "" || given != advice.Clause(advice.Subject{Pool: about.Pool, Node: about.Node}, c) {
		return uncoded(given)
	}
	return say(advice.Clause(about, c)).with(advice.StepsOf(about, c)).withDetail(c)
}

// quote is clause for a reason that is the same at every site.
func (d *poolFindings) quote(node, given string, c state.Condition) action {
	return clause(advice.Subject{Pool: d.Name, Node: node}, given, c)
}

// declared returns a text of the pool with the steps that its writer has declared, and those in the parts that it quotes.
func (d *poolFindings) declared(text string, asks advice.Asks) action {
	a := say(text).with(asks.Steps)
	for _, q := range asks.Quotes {
		a = a.with(d.quote(q.Node, q.Text, q.Condition).steps)
	}
	return a
}

// obstacle is clause for the Trouble of a pool, which has a condition if the pool does not start.
func (d *poolFindings) obstacle(site advice.Site) action {
	about, c := advice.Subject{Pool: d.Name, Site: site}, d.Condition
	switch {
	case d.Trouble != advice.PoolWaits(advice.Subject{Pool: d.Name}, c):
		return d.declared(d.Trouble, d.TroubleAsks)
	case c.Text != "":
		return uncoded(advice.PoolWaits(about, c))
	}
	return say(advice.PoolWaits(about, c)).with(advice.PoolSteps(about, c)).withDetail(c)
}

// noteOf returns the Note of a move as a sentence. A later error can have replaced the words for its condition.
func noteOf(s *move.Status) action {
	c := s.Condition
	own := []string{advice.MoveWaits(c), advice.SwitchWaits(c), advice.ArrivalWaits(c), advice.RehomeWaits(c), advice.RestoreWaits(c)}
	if c.Text != "" || !slices.Contains(own, s.Note) {
		return uncoded(wording.Sentence(s.Note))
	}
	return say(s.Note).with(advice.MoveSteps(c)).withDetail(c).sentence("")
}

// revival returns advice.Revival as an action.
func revival(about advice.Subject, c state.Condition) action {
	steps, page := advice.RevivalSteps(about, c)
	return action{text: advice.Revival(about, c), steps: steps, link: page}
}

// history returns the History of a node's replica as an action.
func (d *poolFindings) history(node string, r api.Replica) action {
	a := say(r.History())
	if a.text != "" && r.Setbacks.Condition.Code != r.Condition.Code { // it names the last cause
		a.steps = d.quote(node, r.Setbacks.Reason, r.Setbacks.Condition).steps
	}
	return a
}
