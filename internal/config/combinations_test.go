package config

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const combinationsPath = "../../docs/reference/combinations.md"

const combinationsHead = `<!-- Generated from the checks in package config: go generate ./... -->
# Features that do not combine

The features of a pool, such as [rerouting](../caches.md), [discovery](../move-in.md#use-servers-that-someone-else-runs),
[reads from replicas](../move-in.md#read-from-the-owners-replicas) and the [near cache](../caches.md#cache-hot-keys-in-the-proxy), work together in any combination
that is not in this table. ` + "`ringmain check`" + ` refuses the pairs below, or warns if one of the two merely has no effect.

| feature | with | result | reason | instead |
|---|---|---|---|---|
`

// draft is a configuration file: its values by their paths. The path "nodes" stands for each of the pool's nodes.
type draft map[string]any

// feature is a setting that users may want to combine with others.
type feature struct {
	name string // for the page, with ~ for backticks
	set  draft
	// excludes lists prefixes of paths. Features that set them contradict this one, or would repeat a row.
	excludes string
}

// features has all settings that change what a pool, a quorum or a listener can do. Add each new one.
var features = []feature{
	{"~embedded~", draft{"pool.embedded": 3, "pool.nodes": nil}, "nodes.name nodes.weight nodes.address nodes.replicas pools.other"},
	{"~on_node_down: reroute~", draft{"pool.on_node_down": "reroute", "topology.store": "follow"}, "topology."},
	{"~managed~", draft{"pool.managed": true, "topology.store": "follow"}, "topology. pool.on_node_down"},
	{"~discovery: sentinel~", draft{"pool.discovery": "sentinel", "pool.sentinel.addresses": []string{"s:1"}, "nodes.address": nil, "nodes.master": "m#"}, "pool.discovery pools.other"},
	{"~discovery: dns~", draft{"pool.discovery": "dns"}, "pool.discovery"},
	{"~discovery: cluster~", draft{"pool.discovery": "cluster"}, "pool.discovery"},
	{"~database~", draft{"pool.database": 1}, ""},
	{"~distribution: jump~", draft{"pool.distribution": "jump"}, ""},
	{"~hash~ or ~hash_tag~", draft{"pool.hash_tag": "[]"}, ""},
	{"~spread~", draft{"pool.spread": []string{"cache:"}}, ""},
	{"~strict_keys~", draft{"pool.strict_keys": true}, ""},
	{"~split_transactions~", draft{"pool.split_transactions": true}, ""},
	{"names of nodes", draft{"nodes.name": "n#"}, ""},
	{"weights of nodes", draft{"nodes.weight": 2}, ""},
	{"nodes on Unix sockets", draft{"nodes.address": "unix:/#"}, ""},
	{"~replicas~ of nodes", draft{"nodes.replicas": []string{"r:#"}}, ""},
	{"~reads: replica~ or ~any~", draft{"pool.reads": "any"}, ""},
	{"~hedge~", draft{"pool.hedge": true, "pool.reads": "any"}, "pool.reads pool.near_cache"},
	{"~near_cache~", draft{"pool.near_cache.keys": []string{"near:*"}}, ""},
	{"~near_cache.max_ttl~", draft{"pool.near_cache.keys": []string{"near:*"}, "pool.near_cache.max_ttl": "1h"}, "pool.reads locks"},
	{"~auth~", draft{"pool.auth.password_env": "PASSWORD"}, ""},
	{"~tls~", draft{"pool.tls.server_name": "h"}, ""},
	{"servers that another pool uses", draft{"pools.other.nodes": []string{"h:1"}, "pools.other.database": 2, "routes": []draft{{"pool": "main"}, {"pool": "other", "prefix": "o"}}}, ""},
	{"locks or counters on the same keys", draft{"locks": []draft{{"keys": "near:*", "quorum": "q"}}}, "quorum."},
	{"an ~embedded~ quorum", draft{"quorum.embedded": 3, "quorum.nodes": nil}, ""},
	{"a quorum with ~persistence: none~", draft{"quorum.persistence": "none"}, ""},
	{"~auth~ of the quorum", draft{"quorum.auth.password_env": "PASSWORD"}, ""},
	{"~tls~ of the quorum", draft{"quorum.tls": true}, ""},
	{"~counters~", draft{"counters": []draft{{"keys": "counter:*", "quorum": "q"}}}, ""},
	{"fencing numbers of locks", draft{"locks": []draft{{"keys": "lock:*", "quorum": "q"}}}, ""},
	{"~topology.store: quorum~", draft{"topology.store": "quorum", "topology.quorum": "q"}, "topology.sole_proxy"},
	{"any ~topology.store~ but ~local~", draft{"topology.store": "follow"}, "topology.store"},
	{"~topology.sole_proxy~", draft{"topology.sole_proxy": true}, ""},
	{"a listener on a Unix socket", draft{"listener.address": "unix:/ringmain"}, ""},
	{"~tls~ of the listener", draft{"listener.tls.cert_file": "c", "listener.tls.key_file": "k"}, ""},
}

// clashes reports whether f excludes other.
func (f feature) clashes(other feature) bool {
	for path, value := range other.set {
		for prefix := range strings.FieldsSeq(f.excludes) {
			if value != nil && strings.HasPrefix(path, prefix) {
				return true
			}
		}
	}
	return false
}

// put sets a value below d, or removes it if it is nil.
func (d draft) put(path string, value any) {
	key, rest, nested := strings.Cut(path, ".")
	switch {
	case nested:
		if d[key] == nil {
			d[key] = draft{}
		}
		d[key].(draft).put(rest, value)
	case value == nil:
		delete(d, key)
	default:
		d[key] = value
	}
}

// fileWith returns a file with a pool of three nodes, a quorum, and these features. # in a node stands for its number.
func fileWith(t *testing.T, list ...feature) []byte {
	t.Helper()
	node := draft{"address": "h:#"}
	d := draft{"nodes": node, "pool": draft{"nodes": "NODES"}, "quorum": draft{"nodes": []string{"q:1", "q:2", "q:3"}}, "listener": draft{"address": "127.0.0.1:1"}}
	for _, f := range list {
		for path, value := range f.set {
			d.put(path, value)
		}
	}
	d.put("pools.main", d["pool"])
	d["quorums"], d["listeners"] = draft{"q": d["quorum"]}, []any{d["listener"]}
	for _, key := range []string{"nodes", "pool", "quorum", "listener"} {
		delete(d, key)
	}
	encode := func(d draft) string {
		text, err := json.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	var nodes []string
	for _, number := range []string{"1", "2", "3"} {
		nodes = append(nodes, strings.ReplaceAll(encode(node), "#", number))
	}
	return []byte(strings.Replace(encode(d), `"NODES"`, "["+strings.Join(nodes, ",")+"]", 1))
}

// complaints returns the errors of a file with these features, or else its warnings.
func complaints(t *testing.T, list ...feature) (all []Problem, refused bool) {
	t.Helper()
	text := fileWith(t, list...)
	c, d := decodeFile(text)
	if len(d.problems) > 0 {
		t.Fatalf("%s: %v", text, d.problems)
	}
	if errs := c.check(); len(errs) > 0 {
		return errs, true
	}
	return c.warnings(d), false
}

// conflictText is the form of a complaint about two features: it ends with the reason and an alternative.
var conflictText = regexp.MustCompile(`^(?:.*: )?([^:;]+ [^:;]+); ([^;]+)$`)

// Each pair of features is checked. A complaint that neither causes alone becomes a row.
func TestReferenceOfCombinationsIsCurrentAndNamesAlternatives(t *testing.T) {
	page, alone := combinationsHead, make([][]Problem, len(features))
	for i, f := range features {
		alone[i], _ = complaints(t, f)
	}
	for i, a := range features {
		for k, b := range features[i+1:] {
			if a.clashes(b) || b.clashes(a) {
				continue
			}
			all, refused := complaints(t, a, b)
			at := slices.IndexFunc(all, func(p Problem) bool { return !slices.Contains(alone[i], p) && !slices.Contains(alone[i+1+k], p) })
			if at < 0 {
				continue
			}
			parts := conflictText.FindStringSubmatch(all[at].Message)
			if parts == nil {
				t.Errorf("%s with %s: %q must end in \": reason; alternative\"", a.name, b.name, all[at].Error())
				continue
			}
			result := "no effect"
			if refused {
				result = "refused"
			}
			page += strings.ReplaceAll(fmt.Sprintf("| %s | %s | %s | %s | %s |\n", a.name, b.name, result, parts[1], parts[2]), "~", "`")
		}
	}
	if *update {
		if err := os.WriteFile(combinationsPath, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(combinationsPath); err != nil || string(have) != page {
		t.Errorf("docs/reference/combinations.md is out of date: run go generate ./... (%v)", err)
	}
}
