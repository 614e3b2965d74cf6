package config

import (
	"fmt"
	"slices"
)

const openListenerCure = "add users, use a Unix socket, or set allow_open: true"

// refusals returns Config.Refusals for a valid configuration whose secrets have been read.
func (c *Config) refusals() Problems {
	v := &validator{}
	for i, l := range c.Listeners {
		if !isUnix(l.Address) && !l.IsSentinel() && !l.AllowOpen && !c.isProtected(l) && c.reachesPassword(l) {
			v.problem(fmt.Sprintf("listeners[%d].address", i), "the servers need a password, but every user of this machine could use them through %s: %s",
				clip(l.Address), openListenerCure)
		}
	}
	if path, address, isExposed := c.Topology.exposedRaft(); isExposed && !c.Accepts(PlainRaft) {
		v.problem(path, "whoever can connect to %s could change where keys are served: set tls, or let only the members connect and %s",
			clip(address), HowToAccept(PlainRaft))
	}
	return v.problems
}

// reachesPassword reports whether the clients of a listener can use servers for which Ringmain has a password.
func (c *Config) reachesPassword(l Listener) bool {
	for name, p := range c.Pools {
		isRouted := len(c.Routes) == 0 || slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Pool == name })
		has := p.Auth.Password.Reveal() != ""
		for _, s := range p.Addresses {
			has = has || s.OwnAuth && s.Auth.Password.Reveal() != ""
		}
		if has && (l.Pool == name || l.Pool == "" && isRouted) {
			return true
		}
	}
	return slices.ContainsFunc(c.Patterns(), func(p Pattern) bool {
		q := c.Quorums[p.Quorum]
		return q != nil && q.Auth.Password.Reveal() != ""
	})
}
