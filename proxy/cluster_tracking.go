package proxy

// hashSlotMoved is called when a hash slot of a Redis Cluster gets a new owner.
func (c *Core) hashSlotMoved() {
	for _, s := range c.sessions {
		if s.tracking != nil && c.Servers.Snapshot().UsesCluster(s.scope) {
			s.dropCached()
		}
	}
}
