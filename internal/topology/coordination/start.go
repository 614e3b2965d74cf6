package coordination

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Explain is Settings.StatusChanged for a fleet. While the start waits for a node with replicas, no plan is served that would tell operators
// why, and which command decides. So it puts the reason into the unused plan.
func (c *Coordinator) Explain(server int, status state.Status) {
	c.mon.Lock()
	defer c.mon.Unlock()
	if status.InUse || server >= len(c.plan.Servers) || hasBeenUsed(c.plan) {
		return
	}
	if s := c.plan.Servers[server]; s.Replicas == "" || s.Condition == status.Condition.Bounded() {
		return
	}
	c.storePlan(func(p *state.Plan) {
		if server < len(p.Servers) && !hasBeenUsed(p) { // another plan may have come first
			p.Servers = slices.Clone(p.Servers)
			p.Servers[server].Down, p.Servers[server].Condition = status.Reason, status.Condition.Bounded()
		}
	})
}

// StartWaits returns the reasons that Explain has put into a plan which is not in use yet, if any.
func StartWaits(p *state.Plan) advice.Message {
	if slices.ContainsFunc(p.Servers, func(s state.Planned) bool { return s.RunID != "" }) {
		return advice.Message{}
	}
	return nodesWait(p)
}

// UnseenWaits returns what the nodes wait for by a text from the store, if the plan that a proxy has cannot show that. known may be nil.
// After a loss of the store, it can be the former fleet's, because a node that waits does not confirm the new one.
func UnseenWaits(text string, known *state.Plan) advice.Message {
	switch p, err := state.DecodePlan(text); {
	case err != nil:
		return advice.Message{}
	case known != nil && known.Fleet != p.Fleet:
		return nodesWait(p)
	default:
		return StartWaits(p)
	}
}

// nodesWait says why the nodes with replicas in a plan are out.
func nodesWait(p *state.Plan) advice.Message {
	var reasons []string
	var asks advice.Asks
	for _, s := range p.Servers {
		if s.Replicas != "" && s.Down != "" && s.Condition.Code != state.NotInUseYet {
			reasons = append(reasons, fmt.Sprintf("node %q %s", s.Name, s.Down))
			asks.Quotes = append(asks.Quotes, advice.Quote{Text: s.Down, Node: s.Name, Condition: s.Condition})
		}
	}
	return advice.Message{Text: strings.Join(reasons, "; "), Asks: asks}
}
