package findings

import (
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// This file has the findings about servers that are short of memory.

// checkMemory leaves out servers that evict keys, because a cache is meant to be full.
func (d *poolFindings) checkMemory(before, r *Reading) {
	uses := func(s api.ServerState, part float64) bool {
		return r.Servers[api.Server{Pool: d.Name, Node: s.Node}].Reaches(part)
	}
	full := func(s api.ServerState) bool {
		name := api.Server{Pool: d.Name, Node: s.Node}
		return !s.Replica && (r.Servers[name].OOM > before.Servers[name].OOM || uses(s, 1))
	}
	d.addShortage(LevelCritical, KindFull, "full: writes fail with OOM.", full)
	d.addShortage(LevelWarning, KindNearlyFull, "nearly full, with no evictions to make room.", func(s api.ServerState) bool { return !s.Replica && !full(s) && uses(s, nearlyFull) })
}

// addShortage is addFor for servers that are short of memory.
func (d *poolFindings) addShortage(l Level, kind Kind, text string, is func(api.ServerState) bool) {
	var short *shortage
	d.addFor(l, kind, text, func(s api.ServerState) action {
		short = &shortage{pool: d.PoolState, server: s, proxies: d.proxies, servers: d.servers,
			hasNoFile: usesFlags(d.reading), usage: d.reading.Servers[api.Server{Pool: d.Name, Node: s.Node}].Usage}
		return action{}
	}, is)
	if short == nil {
		return
	}
	f := &d.list[len(d.list)-1]
	if short.hasAnchor = d.Spread != nil && slices.Contains(f.Nodes, d.Spread.Anchor); short.hasAnchor {
		short.onlyAnchor, f.PrefixesHidden, f.shortage = len(f.Nodes) == 1, true, short
	}
	f.todo = short.makeRoom(d.site.Command("status --prefixes") + " names them.")
}

// shortage describes the servers of a finding that are short of memory. It is immutable once the finding is complete.
type shortage struct {
	pool    api.PoolState
	server  api.ServerState // the first one
	usage   api.Usage
	proxies proxySteps
	// hasNoFile is the result of usesFlags.
	hasNoFile bool
	servers   serverSteps
	// hasAnchor is set if one of them has the keys that are not spread, and onlyAnchor if there is no other.
	hasAnchor, onlyAnchor bool
}

// makeRoom returns the action. prefixes is the sentence about the largest prefixes of the keys that are not spread.
func (s shortage) makeRoom(prefixes string) action {
	if !s.hasAnchor {
		return join(s.servers.raiseMemory(s), s.servers.memoryPages())
	}
	cure := "add their largest prefixes to " + s.proxies.poolSetting("spread")
	if countNodes(s.pool.Servers) == 1 {
		cure += ", together with a second node"
	}
	anchor := fmt.Sprintf("Node %s has the keys that are not spread, and they would stay there if the pool grew: %s. %s %s",
		s.pool.Spread.Anchor, cure, prefixes, s.proxies.previewSpread())
	return join(s.servers.raiseMemory(s), say(anchor), s.servers.memoryPages())
}

// raise is raiseMemory for machineServers.
func (s shortage) raise() action {
	switch durable := s.pool.Setup == api.SetupDurable; {
	case durable && hasReplicas(s.server) && s.onlyAnchor:
		return say("Raise `maxmemory` on all servers of the node, replicas first. Evictions would delete data.")
	case durable && hasReplicas(s.server):
		return say("Raise `maxmemory` on all servers of the node, replicas first. Then add a node. Evictions would delete data.")
	case durable && s.onlyAnchor:
		return say("Raise `maxmemory`. Evictions would delete the only copy of keys.")
	case durable:
		return say("Raise `maxmemory`, then add a node. Evictions would delete the only copy of keys.")
	case s.usage.EvictsAnyKey():
		return say("Raise `maxmemory`: it is too low even with evictions.")
	case s.pool.Setup == api.SetupCache:
		return say("Let it evict keys with `CONFIG SET maxmemory-policy allkeys-lru`, also in its configuration file. Or raise `maxmemory`.").
			with(advice.UseServerCLI)
	}
	return say("Raise `maxmemory`, or have its owner do so. If it only holds a cache, set `maxmemory-policy allkeys-lru`.")
}

const (
	// If the keys that are not spread have less than minAnchored of their node's memory, another node helps more than their prefixes.
	minAnchored = 0.25
	// shownPrefixes is how many prefixes an action names.
	shownPrefixes = 3
)

// makeRoomFor is makeRoom for a reader who may see the names of keys.
func (s shortage) makeRoomFor(keys api.Anchored, isKnown bool) action {
	switch {
	case !isKnown:
		return s.makeRoom("Its server has given no sample with `SCAN` and `MEMORY USAGE`, so they are not known.")
	case keys.Share < minAnchored:
		s.hasAnchor, s.onlyAnchor = false, false
		return s.makeRoom("")
	case len(keys.Prefixes) == 0:
		anchor := fmt.Sprintf("Node %s has the keys that are not spread, and they would stay there if the pool grew. They are used together, or have no "+
			"common prefix for `spread`: give the node more memory, or an application its own pool.",
			s.pool.Spread.Anchor)
		return join(s.servers.raiseMemory(s), say(anchor), s.servers.memoryPages())
	}
	var named []string
	for _, p := range keys.Prefixes[:min(len(keys.Prefixes), shownPrefixes)] {
		named = append(named, fmt.Sprintf("%q (%.0f %%)", p.Text, 100*p.Share))
	}
	return s.makeRoom("By their share of the node's memory, those that are not used together are " + wording.Enumerate(named) + ".")
}

// ShowPrefixes rewrites the Action of a finding with PrefixesHidden for a reader who may see the names of keys. sample is only called
// for a shortage of memory, and returns false if the server has given none.
func (f *Finding) ShowPrefixes(sample func() (api.Anchored, bool)) {
	todo := f.withKeys
	if f.shortage != nil {
		if todo = f.shortage.makeRoomFor(sample()); f.shortage.hasNoFile {
			todo = join(todo, say(withoutFile(todo.text, todo.steps)))
		}
	}
	f.Action, f.PrefixesHidden = todo.text, false
}
