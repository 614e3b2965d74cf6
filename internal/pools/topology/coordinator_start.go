package topology

import "slices"

// Explain is Settings.StatusChanged for a fleet. While the start waits for a node with replicas, no plan is served that would tell operators
// why, and which command decides. So it puts the reason into the unused plan.
func (c *Coordinator) Explain(server int, status Status) {
	if status.InUse || server >= len(c.plan.Servers) || c.Resume() != nil {
		return
	}
	if s := c.plan.Servers[server]; s.Replicas == "" || s.Down == status.Reason {
		return
	}
	p := *c.plan
	p.Servers = slices.Clone(p.Servers)
	p.Servers[server].Down = status.Reason
	c.storePlan(p)
}
