package proxy

// Reconfigure replaces the Config, and applies the current settings of the listeners and their accounts to all clients.
// When Reconfigure has returned on every loop, clients can no longer begin commands that the new settings forbid. Only
// Limits, Local, Traces, Backends, Hedges, StrictKeys, SplitTransactions, Waits, QuorumKeys, QuorumKeysEpoch, Databases and Locks of cfg
// may differ from the earlier Config. The comment on backend.Server.Use says which options in Backends can change.
func (c *Core) Reconfigure(cfg *Config) {
	regrouped := cfg.QuorumKeysEpoch != c.QuorumKeysEpoch
	c.Use(cfg)
	c.hedgers.Use(c.Events, c.Hedges, c.Backends)
	c.WatchIdle()
	for _, s := range c.sessions() {
		if regrouped {
			s.regroupKeys()
		}
		s.Reconfigure()
	}
}
