package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"ringmain/internal/consensus/terms"
	"ringmain/internal/wording"
)

// warnings returns warnings about valid values that are probably mistakes. d knows which of the
// values come from environment variables.
func (c *Config) warnings(d *decoder) []Problem {
	w := &validator{}
	for i, l := range c.Listeners {
		a, err := splitAddress(l.Address)
		switch {
		case err != nil || a.local():
		case l.IsSentinel() && !c.RequiresLogin(l): // it has neither keys nor passwords
		case !c.isProtected(l):
			w.problem(fmt.Sprintf("listeners[%d].address", i), "every machine that can reach %s can run all commands, without a login",
				clip(l.Address))
		case !l.Secure.On:
			w.problem(fmt.Sprintf("listeners[%d].address", i), "connections to %s are not encrypted, so others on the network can read passwords and data: set tls", clip(l.Address))
		case l.Secure.Optional:
			w.problem(fmt.Sprintf("listeners[%d].tls.optional", i), "%s also accepts connections that are not encrypted: once all clients use TLS, "+
				"remove this (in a generated set-up, --continue does)", clip(l.Address))
		}
	}
	w.sentinelWarnings(c)
	w.tracingWarnings(&c.Tracing)
	w.userWarnings(c, d)
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		w.poolWarnings(join("pools", name), c.Pools[name], d)
		w.rerouteWarnings(join("pools", name), c.Pools[name], &c.Topology)
		w.zoneWarnings(join("pools", name), c.Pools[name], &c.Topology)
		w.machineWarnings(join("pools", name), c.Pools[name])
		w.sharedWarnings(join("pools", name), c.Pools[name])
		w.spreadWarnings(join("pools", name), c.Pools[name])
	}
	c.eachServerTLS(func(path string, t *PoolTLS) {
		if t.Optional {
			w.problem(path+".optional", "is meant for a transition, because others on the network can pose as a server without TLS, and read passwords and data: "+
				"once all servers have switched, remove it (in a generated set-up, --continue does)")
		}
		if t.Verify == VerifyNone {
			w.problem(path+".verify", "is none, so others on the network can pose as the server, and read passwords and data: put its certificate into ca_file, and set verify: ca")
		}
	})
	w.raftWarnings(c)
	w.sharedDatabases(c)
	w.quorumWarnings(c, d)
	w.patternWarnings(c, d)
	for i, r := range c.Routes {
		if r.Prefix == "" && len(c.Routes) > 1 {
			w.problem(fmt.Sprintf("routes[%d]", i), "commands on all keys, such as SCAN, KEYS, DBSIZE and FLUSHALL, only go to the servers of this pool (%s), not to those of other routes", clip(r.Pool))
		}
	}
	return w.problems
}

// poolWarnings adds warnings about a pool.
func (v *validator) poolWarnings(path string, p *Pool, d *decoder) {
	if p.Embedded > 0 {
		v.problem(path+".embedded", "embedded servers are for trying Ringmain out: their data is lost when it stops")
	}
	nameless := 0
	for _, n := range p.Nodes {
		if n.Name == "" && n.Address != "" {
			nameless++
		}
	}
	if nameless > 0 && len(p.Nodes) > 1 && p.Distribution != "jump" && !p.ByDNS() && !p.ByCluster() {
		v.problem(path+".nodes", "%s without a name: the address of such a node decides which keys it gets, "+
			"so it loses its keys if it moves to another address", wording.Count(nameless, "node"))
	}
	if p.hashTooSmall() {
		v.problem(path+".hash", "with ketama, %s puts nearly all keys on one server, as in twemproxy", p.Hash)
	}
	switch n := p.replicas(); {
	case p.Reads != "primary" && p.ByDNS():
		v.problem(path+".reads", "%s has no effect with discovery: dns: %s", p.Reads, dnsHasNoReplicas)
	case p.Reads != "primary" && p.Embedded > 0:
		v.problem(path+".reads", "%s has no effect: %s", p.Reads, embeddedHasNoReplicas)
	case n > 0 && p.Reads == "primary" && !p.Replicates():
		v.problem(path+".nodes", "replicas are not used unless reads is replica or any; only a durable pool (managed: true) fails over to them")
	case n == 0 && p.Reads != "primary" && !p.ByCluster() && !p.BySentinel():
		v.problem(path+".reads", "%s has no effect: no node has replicas", p.Reads)
	}
	v.accessWarnings(path, p, d)
	v.nearWarnings(path+".near_cache", p)
	v.authWarnings(path+".auth", &p.Auth, d)
	v.authWarnings(path+".sentinel.auth", &p.Sentinel.Auth, d)
}

// passwordWarning warns about a password that is written in the configuration file itself.
func (v *validator) passwordWarning(path string, password Secret, d *decoder) {
	if _, variable := d.replaced[path]; !variable && password.Reveal() != "" {
		v.problem(path, "is in the file itself, where everyone who can read the file sees it: use password_file or password_env")
	}
}

// regularExpression matches text that has a special meaning only in regular expressions.
var regularExpression = regexp.MustCompile(`^\^|(^|[^A-Za-z0-9\]])\.[*+]`)

// alternatives matches a choice such as {a,b}, which only shells understand.
var alternatives = regexp.MustCompile(`\{[^{}]*,[^{}]*\}`)

// unreplaced matches a variable that nothing has replaced, such as $APP, ${app}, %APP% or {{app}}, but not the class Outer$Inner.
var unreplaced = regexp.MustCompile(`\$[{(]|(^|[^A-Za-z0-9\\])\$[A-Za-z_]|[^\\]\$[A-Z_]{2}|%[A-Z_]{2,}%|\{\{[^{}]+\}\}`)

// choice matches (a|b), {a|b}, a|b:* and a:*|b:*, but not the pattern of keys whose parts are separated by bars, such as app|*|lock.
var choice = regexp.MustCompile(`[({][^(){}]*\|[^(){}]*[)}]|^\w+(\|\w+)+:\*$|[^|*]\*\|[^|]*[^|*]\*|^\*[^|*][^|]*\|\*[^|*]`)

// enumeration matches several patterns or prefixes in one text, such as "lock:*, mutex:*".
var enumeration = regexp.MustCompile(`[^\s,;][,;\s]+[^\s,;]`)

// patternWarnings adds warnings about three mistakes: a prefix that is written like a pattern, a
// pattern that is written like a prefix, and several prefixes or patterns in a single text.
func (v *validator) patternWarnings(c *Config, d *decoder) {
	prefix := func(path, text string) {
		switch plain := strings.TrimLeft(text, "/^"); {
		case strings.ContainsRune(text, '*') || strings.HasPrefix(text, "^") || strings.HasPrefix(text, "/^") || strings.HasSuffix(text, "?"):
			plain, _, _ = strings.Cut(plain, "*")
			v.problem(path, "%q is not a pattern: it only matches keys that begin with exactly these characters; for all keys that begin with %q, write just that",
				clip(text), clip(strings.TrimRight(plain, ".?/")))
		case enumeration.MatchString(text):
			v.problem(path, "%q is a single prefix, including the space or comma in it: write one entry for each prefix", clip(text))
		}
	}
	for i, r := range c.Routes {
		prefix(fmt.Sprintf("routes[%d].prefix", i), r.Prefix)
	}
	for i := range c.Users {
		prefix(fmt.Sprintf("users[%d].key_prefix", i), c.Users[i].KeyPrefix)
	}
	patterns := c.Patterns()
	for i, p := range patterns {
		switch mistake := mistakeAt(patterns, i); {
		case strings.Trim(p.Keys, "*") == "" && !p.Owner():
			v.problem(p.Path+".keys", "%q matches all keys, so clients can store nothing else: begin the pattern with a prefix, as in %s:*", clip(p.Keys), p.Kind)
		case strings.TrimSuffix(p.Keys, "s") == p.Kind:
			v.problem(p.Path+".keys", "%s", singleKey(p.Keys))
		case unreplaced.MatchString(p.Keys) && slices.ContainsFunc(d.hints, func(h Problem) bool { return h.Path == p.Path+".keys" }):
			// The hint says how a file names a variable.
		case mistake != "":
			v.problem(p.Path+".keys", "%s", mistake)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		for i, keys := range c.Pools[name].NearCache.Keys {
			if mistake := mistakeIn(keys, "config"); mistake != "" {
				v.problem(fmt.Sprintf("%s.near_cache.keys[%d]", join("pools", name), i), "%s", mistake)
			}
		}
	}
}

// PatternMistakes describes the patterns of locks and counters that cannot be meant, as Warnings does. Each text begins with the
// pattern in quotes, and ends with the cure.
func (c *Config) PatternMistakes() (locks, counters []string) {
	patterns := c.Patterns()
	for i, p := range patterns {
		switch mistake := mistakeAt(patterns, i); {
		case mistake == "":
		case p.Kind == "lock":
			locks = append(locks, mistake)
		default:
			counters = append(counters, mistake)
		}
	}
	return locks, counters
}

// mistakeAt is mistakeIn for an element of Config.Patterns. It also finds a choice such as {a,b}:* that a flag has split at its commas.
func mistakeAt(patterns []Pattern, i int) string {
	first := patterns[i]
	if whole := first.Keys; strings.Count(whole, "{") > strings.Count(whole, "}") {
		for _, next := range patterns[i+1:] {
			inside, _, closes := strings.Cut(next.Keys, "}")
			if next.Kind != first.Kind || inside == "*" || strings.Contains(inside, "{") {
				break
			}
			if whole += "," + next.Keys; closes {
				return mistakeIn(whole, first.Kind)
			}
		}
	}
	return mistakeIn(first.Keys, first.Kind)
}

// mistakeIn says why a pattern cannot be meant, or returns "". kind is a typical prefix of the keys, for an example.
func mistakeIn(keys, kind string) string {
	text, rest := terms.Literal(keys)
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case alternatives.MatchString(keys):
		return fmt.Sprintf("%q: braces and commas only match themselves; write one pattern for each alternative", clip(keys))
	case enumeration.MatchString(keys):
		return fmt.Sprintf("%q is a single pattern, including the space or comma in it: write one entry for each pattern", clip(keys))
	case regularExpression.MatchString(keys):
		return fmt.Sprintf("%q is not a regular expression: * matches any text, while . ^ and + only match themselves, as in %s:*", clip(keys), kind)
	case unreplaced.MatchString(keys):
		return fmt.Sprintf("%q has a variable that nothing has replaced: write its value, or ? for such a character in a key", clip(keys))
	case choice.MatchString(keys):
		return fmt.Sprintf("%q: a | only matches itself; write one pattern for each alternative, or ? for a | in a key", clip(keys))
	case strings.HasSuffix(keys, "*$"):
		return fmt.Sprintf("%q only matches keys that end with $: leave that out", clip(keys))
	case rest == "" && text != "" && !unicode.IsLetter(last) && !unicode.IsDigit(last) && last != '}':
		return singleKey(keys)
	}
	return ""
}

// singleKey returns the warning about a pattern without *, which is probably meant as a prefix.
func singleKey(keys string) string {
	return fmt.Sprintf("%q only matches the key with this name: for all keys that begin with it, write %q", clip(keys), clip(keys+"*"))
}

// sharedDatabases adds a warning if two pools store their keys in the same database of a server. Each
// pool gets at most one warning.
func (v *validator) sharedDatabases(c *Config) {
	first := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		p, reported := c.Pools[name], false
		for i, n := range p.Nodes {
			a, err := splitAddress(n.Address)
			if err != nil && n.Master == "" {
				continue
			}
			place := fmt.Sprintf("%v %s %s %d", a, n.Master, p.Sentinel.Addresses, p.Database)
			other, taken := first[place]
			switch {
			case !taken:
				first[place] = name
			case other != name && !reported:
				reported = true
				v.problem(fmt.Sprintf("%s.nodes[%d]", join("pools", name), i), "is also a server of pool %q, with the same database: commands on all keys, such as SCAN and FLUSHALL, reach the keys of both", other)
			}
		}
	}
}
