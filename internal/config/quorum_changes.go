package config

import (
	"slices"
	"strings"

	"ringmain/internal/consensus/terms"
)

// SameQuorum reports whether the quorum with the given name can continue to run when Ringmain replaces the
// configuration c by next. All settings of the quorum must be the same, except the password. The settings of its
// locks and counters must have the same SettingsHash.
func (c *Config) SameQuorum(next *Config, name string) bool {
	if c.Quorums[name] == nil || next.Quorums[name] == nil || c.SettingsHash(name) != next.SettingsHash(name) {
		return false
	}
	before, after := &Config{Quorums: map[string]*Quorum{name: c.Quorums[name]}}, &Config{Quorums: map[string]*Quorum{name: next.Quorums[name]}}
	for _, change := range before.Changes(after) {
		if change.reload.mode != reloadLive {
			return false
		}
	}
	return true
}

// FreesQuorumKeys reports whether the change from c to the configuration next may turn locks or counters on a quorum
// into ordinary keys.
func (c *Config) FreesQuorumKeys(next *Config) bool {
	index := func(list []Pattern, p Pattern) int {
		return slices.IndexFunc(list, func(other Pattern) bool { return other.Keys == p.Keys && other.Owner() == p.Owner() })
	}
	before, after := c.Patterns(), next.Patterns()
	for _, p := range before {
		if !p.Owner() && index(after, p) < 0 {
			return true
		}
	}
	for i, p := range after {
		if !p.Owner() {
			continue
		}
		was := index(before, p)
		if was < 0 {
			return true
		}
		// The first pattern that matches a key applies. So p takes keys from all quorum patterns that it has overtaken.
		if slices.ContainsFunc(after[i+1:], func(later Pattern) bool {
			k := index(before, later)
			return !later.Owner() && k >= 0 && k < was && terms.MayOverlap(p.Keys, later.Keys)
		}) {
			return true
		}
	}
	return false
}

// changesTopologyQuorum reports whether a change concerns the servers of the quorum on which the proxies store their
// decisions about rerouting (topology.quorum). A reload must not make such a change: while some proxies use the old
// servers and others the new ones, their decisions could contradict each other.
func (c *Config) changesTopologyQuorum(change Change) bool {
	return change.reload.mode == reloadQuorumServers && strings.HasPrefix(change.Path, "quorums."+c.Topology.Quorum+".")
}
