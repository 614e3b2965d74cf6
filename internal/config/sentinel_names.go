package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// usualMasterName is the name in Sentinel's own examples, and so in most applications.
	usualMasterName = "mymaster"
	// MaxSentinelName is the maximum length of a name, and MaxSentinelNames how many all listeners together can set.
	MaxSentinelName  = 128
	MaxSentinelNames = 64
)

// IsSentinel reports whether l answers as a Sentinel, and so serves no keys.
func (l Listener) IsSentinel() bool { return l.Mode == ModeSentinel }

// KeyListeners returns the listeners that serve keys, in a new slice.
func (c *Config) KeyListeners() []Listener {
	return slices.DeleteFunc(slices.Clone(c.Listeners), Listener.IsSentinel)
}

// SentinelNames returns the index of the listener for each name that clients can ask a Sentinel listener for. It is empty without
// such a listener.
func (c *Config) SentinelNames() map[string]int {
	if !slices.ContainsFunc(c.Listeners, Listener.IsSentinel) {
		return map[string]int{}
	}
	names := c.chosenNames()
	c.addKeptNames(names)
	return names
}

// chosenNames returns the names that the file sets, and the implicit ones that no other listener competes for.
func (c *Config) chosenNames() map[string]int {
	names := map[string]int{}
	for i, l := range c.Listeners {
		for _, name := range l.SentinelNames {
			if k, taken := names[name]; !taken || l.transport() < c.Listeners[k].transport() { // of two, the one with TLS is a Variant
				names[name] = i
			}
		}
	}
	named, last := map[int]bool{}, 0
	for pool, i := range c.listenersByPool() {
		if _, taken := names[pool]; !taken && !c.setsNames(pool) {
			names[pool] = i
		}
	}
	for _, i := range names {
		named[i], last = true, i
	}
	if len(named) == 1 && len(c.Listeners[last].SentinelNames) == 0 {
		names[usualMasterName] = last
	}
	return names
}

// sentinelListeners checks the listeners with `mode: sentinel`, and the names of the others.
func (v *validator) sentinelListeners(c *Config) {
	first := slices.IndexFunc(c.Listeners, Listener.IsSentinel)
	owners := map[string][]int{}
	for i := range c.Listeners {
		l, path := &c.Listeners[i], fmt.Sprintf("listeners[%d]", i)
		switch {
		case l.IsSentinel():
			v.sentinelListener(path, l)
			if l.Agree != c.Listeners[first].Agree {
				v.problem(path+".agree", "differs from listeners[%d]: set it on all listeners with mode: sentinel, or on none", first)
			}
			continue
		case l.Agree:
			v.problem(path+".agree", "is only for a listener with mode: sentinel; move it there")
		case l.AcceptUsers:
			v.problem(path+".accept_users", "is only for a listener with mode: sentinel; all others accept the accounts in users")
		case l.Auth != Auth{}:
			v.problem(path+".auth", "is only for a listener with mode: sentinel; give the clients of this one an account in users")
		}
		switch {
		case l.IsReplica():
			v.replicaListener(path, l)
			continue
		case len(l.SentinelNames) == 0:
			continue
		case first < 0:
			v.problem(path+".sentinel_names", "no listener tells clients these names: add one with mode: sentinel, or leave this out")
		case strings.HasPrefix(l.Address, unixPrefix):
			v.problem(path+".sentinel_names", "a Sentinel cannot name a Unix socket: move the names to a listener with a port")
		}
		for _, name := range l.SentinelNames {
			if had := owners[name]; len(had) > 1 || len(had) == 1 && !c.shareNames(c.Listeners[had[0]], *l) {
				v.problem(path+".sentinel_names", "%q already stands for listeners[%d]: use each name once, "+
					"or the same names on two listeners of one pool, of which one has tls", clip(name), had[0])
			} else if name == "" || len(name) > MaxSentinelName || strings.ContainsFunc(name, notVisible) {
				v.problem(path+".sentinel_names", "each name must be 1 to %d visible ASCII characters, is %q", MaxSentinelName, clip(name))
			}
			owners[name] = append(owners[name], i)
		}
	}
	if len(owners) > MaxSentinelNames {
		v.problem("listeners", "must have at most %d sentinel_names in total, have %d", MaxSentinelNames, len(owners))
	}
	if first >= 0 && len(c.SentinelNames()) == 0 {
		v.problem(fmt.Sprintf("listeners[%d].mode", first), "a Sentinel serves no keys, and needs another listener to send clients to: add one with a port")
	}
}

// sentinelListener checks a listener with `mode: sentinel`.
func (v *validator) sentinelListener(path string, l *Listener) {
	v.auth(path+".auth", &l.Auth)
	if strings.HasPrefix(l.Address, unixPrefix) {
		v.problem(path+".address", "a Sentinel needs a port, such as 127.0.0.1:26379, is %q", clip(l.Address))
	}
	if l.Pool != "" {
		v.problem(path+".pool", "a Sentinel serves no keys, and names the listeners of all pools: leave this out")
	}
	if len(l.SentinelNames) > 0 {
		v.problem(path+".sentinel_names", "move this to the listener that the names stand for, which serves the keys")
	}
}

// sentinelWarnings warns if clients on other machines would be sent to a loopback address, or none to a replica.
func (v *validator) sentinelWarnings(c *Config) {
	v.replicaWarnings(c)
	v.guessedNameWarning(c)
	if !slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.IsSentinel() && !l.isLocal() }) {
		return
	}
	for _, i := range slices.Compact(slices.Sorted(maps.Values(c.chosenNames()))) {
		if l := c.Listeners[i]; l.isLocal() {
			v.problem(fmt.Sprintf("listeners[%d].address", i), "a Sentinel listener sends clients on other machines to %s, which they cannot reach: "+
				"use an address of this machine's network, or set announce", clip(l.Address))
		}
	}
}

// hasLogin reports whether a password is set, before or after the secrets are read.
func (a Auth) hasLogin() bool { return a.source().given() > 0 }
