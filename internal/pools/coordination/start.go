package coordination

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/pools/state"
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

// StartWaits returns the reasons that Explain has put into a plan which is not in use yet, or "".
func StartWaits(p *state.Plan) string {
	var reasons []string
	for _, s := range p.Servers {
		if s.RunID != "" {
			return ""
		}
		if s.Replicas != "" && s.Condition.Code != state.NotInUseYet {
			reasons = append(reasons, fmt.Sprintf("node %q %s", s.Name, s.Down))
		}
	}
	return strings.Join(reasons, "; ")
}

// StartWaitsIn is StartWaits for a text from the store. It is "" if the text is not a plan.
func StartWaitsIn(text string) string {
	p, err := state.DecodePlan(text)
	if err != nil {
		return ""
	}
	return StartWaits(p)
}
