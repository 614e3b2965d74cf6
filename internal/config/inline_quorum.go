package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file gives an Inline the set-up of setups/sidecar.yaml: rerouting, locks and counters.

// InlineQuorum is the name of the quorum of an Inline.
const InlineQuorum = "safe"

// The defaults of an Inline with a quorum. The patterns and the TTL are in the hash that its servers store, so they must never change.
const (
	inlineLocks    = "lock:*"
	inlineCounters = "counter:*"
	inlineMaxTTL   = 2 * Minute
	inlineMembers  = 3
)

func inlineDatabases() []int { return []int{0, 1} }

// noPatterns turns Inline.Locks or Inline.Counters off.
const noPatterns = "none"

// quorumPasswordVariable takes the place of the quorum's password in the text of an Inline.
const quorumPasswordVariable = "QUORUM_PASSWORD"

// checkQuorum is the part of check about Reroute and Quorum.
func (in Inline) checkQuorum(v *validator) {
	const reroutePath = "pools.main.on_node_down"
	switch {
	case !in.Reroute:
	case len(in.Nodes) == 0:
		v.problem(reroutePath, "needs servers: give their URLs with --node or RINGMAIN_NODES")
	case in.Cluster:
		v.problem(reroutePath, "is only for separate servers, but these are a Redis Cluster, which fails over itself: leave it out")
	case slices.ContainsFunc(in.Nodes, func(node string) bool { return len(serversOf(node)) > 1 }):
		v.problem(reroutePath, "is for a cache, which has no replicas: remove the servers after a plus")
	case len(in.Quorum) == 0 && in.Data == "":
		v.problem(reroutePath, "needs a quorum, on which the sidecars agree which servers are in use: give three more servers with --quorum or "+
			"RINGMAIN_QUORUM, or give one proxy a folder with --data")
	}
	checkTypedServers(v, "quorums.safe.nodes", in.Quorum, isServer)
	for _, setting := range []struct {
		path  string
		isSet bool
	}{
		{"locks[0].keys", len(in.Locks) > 0}, {"counters[0].keys", len(in.Counters) > 0}, {"locks[0].max_ttl", in.MaxTTL != 0},
		{"locks[0].default_ttl", in.DefaultTTL != 0}, {"locks[0].allow_del", in.AllowDel},
	} {
		if setting.isSet && len(in.Quorum) == 0 {
			v.problem(setting.path, "needs a quorum: give its three servers with --quorum or RINGMAIN_QUORUM")
		}
	}
	checkTypedPatterns(v, "locks", in.Locks)
	checkTypedPatterns(v, "counters", in.Counters)
}

// checkTypedPatterns reports the result of CheckTypedPatterns for the list at a path.
func checkTypedPatterns(v *validator, path string, patterns []string) {
	if err := CheckTypedPatterns(patterns); err != nil {
		v.problem(path+"[0].keys", "%v", err)
	}
}

// CheckTypedPatterns refuses results of TypedPatterns that are pasted wrongly. They would match nothing, and so leave the keys in the pool
// without a sign. The error continues a sentence about the setting.
func CheckTypedPatterns(patterns []string) error {
	for _, pattern := range patterns {
		switch {
		case pattern == noPatterns && len(patterns) > 1:
			return fmt.Errorf("has both %s and patterns: remove one of them", noPatterns)
		case !utf8.ValidString(pattern):
			return fmt.Errorf("%+q is not UTF-8: type it again", clip(pattern))
		case isInBrackets(pattern):
			return fmt.Errorf("%+q only matches keys of one character: write the list without brackets", clip(pattern))
		case strings.ContainsAny(pattern, quotes+";，；、") || strings.ContainsFunc(pattern, isPadding) || strings.Contains(pattern, "${") ||
			strings.Contains(pattern, "$("):
			return fmt.Errorf("%+q has a space, a semicolon, a quotation mark or a variable: separate patterns with commas, "+
				"and write ? for such a character in a key", clip(pattern))
		}
	}
	return nil
}

// isInBrackets reports whether a pattern is a single class of characters, as is the first entry of "[a:*, b:*]".
func isInBrackets(pattern string) bool {
	_, rest, _ := strings.Cut(pattern, "]")
	return strings.HasPrefix(pattern, "[") && rest == ""
}

// addQuorum puts the quorum, its patterns and the rerouting into c.
func (in Inline) addQuorum(c *Config) {
	if in.Databases != nil {
		c.Databases = slices.Clone(in.Databases)
	} else if in.Reroute || len(in.Quorum) > 0 {
		c.Databases = inlineDatabases()
	}
	if in.Reroute {
		c.Pools[InlinePool].OnNodeDown = reroute
	}
	if len(in.Quorum) == 0 {
		return
	}
	q := DefaultQuorum()
	q.Nodes, q.NodeTimeout = slices.Clone(in.Quorum), maxNodeTimeout
	c.Quorums = map[string]*Quorum{InlineQuorum: q}
	if in.Reroute && in.Data == "" {
		c.Topology.Store, c.Topology.Quorum, c.Topology.MaxMembers = quorumStore, InlineQuorum, inlineMembers
	}
	for _, keys := range patternsOr(in.Locks, inlineLocks) {
		l := DefaultLock()
		l.Keys, l.Quorum, l.MaxTTL = keys, InlineQuorum, inlineMaxTTL
		l.DefaultTTL, l.AllowDel = in.DefaultTTL, in.AllowDel
		if in.MaxTTL != 0 {
			l.MaxTTL = in.MaxTTL
		}
		c.Locks = append(c.Locks, l)
	}
	for _, keys := range patternsOr(in.Counters, inlineCounters) {
		n := DefaultCounter()
		n.Keys, n.Quorum = keys, InlineQuorum
		c.Counters = append(c.Counters, n)
	}
}

// patternsOr returns the patterns that a flag means.
func patternsOr(given []string, usual string) []string {
	switch {
	case len(given) == 0:
		return []string{usual}
	case given[0] == noPatterns:
		return nil
	}
	return given
}

// writeQuorum is the part of InlineText about databases, the quorum and its patterns.
func writeQuorum(b *strings.Builder, c *Config) {
	if slices.ContainsFunc(c.Databases, func(database int) bool { return database != 0 }) {
		var numbers []string
		for _, database := range c.Databases {
			numbers = append(numbers, strconv.Itoa(database))
		}
		fmt.Fprintf(b, "databases: [%s]\n", strings.Join(numbers, ", "))
	}
	if c.Quorums["trial"] != nil {
		b.WriteString(trialQuorum[1:] + "\n")
	}
	q := c.Quorums[InlineQuorum]
	if q == nil {
		return
	}
	fmt.Fprintf(b, "quorums:\n  %s:\n    nodes: %s\n    node_timeout: %v\n    tls: %s\n", InlineQuorum, listText(q.Nodes), q.NodeTimeout, tlsText(&q.Secure))
	writeAuth(b, &q.Auth, quorumPasswordVariable)
	if len(c.Locks) > 0 {
		b.WriteString("locks:\n")
	}
	for _, l := range c.Locks {
		fmt.Fprintf(b, "  - {keys: %s, quorum: %s, max_ttl: %v", quoteYAML(l.Keys), l.Quorum, l.MaxTTL)
		if l.DefaultTTL != 0 {
			fmt.Fprintf(b, ", default_ttl: %v", l.DefaultTTL)
		}
		if l.AllowDel {
			b.WriteString(", allow_del: true")
		}
		b.WriteString("}\n")
	}
	if len(c.Counters) > 0 {
		b.WriteString("counters:\n")
	}
	for _, n := range c.Counters {
		fmt.Fprintf(b, "  - {keys: %s, quorum: %s}\n", quoteYAML(n.Keys), n.Quorum)
	}
}
