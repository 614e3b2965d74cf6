package proxy

// Reconfigure replaces the Config, and applies the current settings of the listeners and their accounts to all clients.
// When Reconfigure has returned on every loop, clients can no longer begin commands that the new settings forbid. Only
// Limits, Local, Traces, Backends, QuorumKeysEpoch, Locks and the settings of pools and keys may differ from the earlier Config.
// The comment on backend.Server.Use says which options in Backends can change.
func (c *Core) Reconfigure(cfg *Config) {
	c.reconfigure(cfg, cfg.QuorumKeysEpoch != c.QuorumKeysEpoch)
}

// reconfigure is Reconfigure. regrouped is set if other keys belong to quorums than before.
func (c *Core) reconfigure(cfg *Config, regrouped bool) {
	c.Use(c.withRefusals(cfg))
	c.hedgers.Use(c.Events, c.Hedges, c.Backends)
	c.WatchIdle()
	for _, s := range c.sessions() {
		if regrouped {
			s.regroupKeys()
		}
		s.Reconfigure()
	}
}
