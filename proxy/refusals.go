package proxy

import "slices"

// Refusals has patterns with a QuorumKeys.Refusal. It is immutable.
type Refusals []QuorumKeys

// Refuse replaces the keys that other proxies keep on a quorum, and this one must not serve. They take precedence over
// Config.QuorumKeys, also after Reconfigure. r may be nil.
func (c *Core) Refuse(r *Refusals) {
	if r == c.refusals {
		return
	}
	cfg := *c.Config
	if c.refusals != nil {
		cfg.QuorumKeys = slices.Concat(cfg.QuorumKeys[len(*c.refusals):]) // nil if it is empty, which the fast path checks
	}
	c.refusals = r
	c.reconfigure(&cfg, true)
}

// withRefusals returns a Config in which the refusals are the first patterns.
func (c *Core) withRefusals(cfg *Config) *Config {
	if c.refusals == nil {
		return cfg
	}
	combined := *cfg
	combined.QuorumKeys = slices.Concat(*c.refusals, cfg.QuorumKeys)
	return &combined
}
