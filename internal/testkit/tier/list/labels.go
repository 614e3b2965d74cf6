package main

import (
	"slices"
	"strings"
)

// declarations has the names in package tier that are labels.
var declarations = []string{"Long", "All", "Seeds", "Variant", "Overload", "Torture", "Quiet", "Turn", "Race", "Newer", "Foreign", "Shipped", "Starved"}

// places has the labels that say what runs a test besides `make test`:
//
//   - Listed: the gate's list names the test, or some of its subtests.
//   - Gate: a later stage of the gate runs it.
//   - Release: the release check runs it, because the gate does not, or only in part.
//   - Cluster: it only runs on a Kubernetes that somebody names.
var places = []string{"Listed", "Gate", "Release", "Cluster"}

// differs is the label of a test whose run in the gate can differ from that in `make test`: it is listed, asks for its tier, or uses a
// real server, which has another version there. Like an area, it is not printed.
const differs = "Differs"

const (
	isRedis70   symbol = kits + "redistest.IsRedis70"
	needRedis70 symbol = kits + "redistest.NeedRedis70"
)

// isDeclaration reports whether a test declares something by naming s.
func isDeclaration(s symbol) bool {
	return strings.HasPrefix(string(s), kits+"tier.") || s == needRedis70
}

// declaredBy returns the declarations among the symbols that a test reaches.
func declaredBy(reached map[symbol]bool) (declared []string) {
	has := func(name string) bool { return reached[symbol(kits+"tier."+name)] }
	implied := map[string]bool{"Quiet": has("Turn"), "Newer": reached[isRedis70] || reached[needRedis70]}
	for _, name := range declarations {
		if has(name) || implied[name] {
			declared = append(declared, name)
		}
	}
	return declared
}

// canDiffer reports whether the symbols that a test reaches give it the label differs.
func canDiffer(reached map[symbol]bool) bool {
	for s := range reached {
		if isDeclaration(s) || strings.HasPrefix(string(s), kits+"redistest.") {
			return true
		}
	}
	return false
}

// placesOf returns at least one of the places. rows has the names under which the test is in the gate's list.
func placesOf(t test, declared, rows []string) []string {
	switch {
	case t.folder == "lab/cluster":
		return []string{"Cluster"}
	case slices.Contains(rows, t.name):
		return []string{"Listed", "Gate"}
	case len(rows) > 0:
		return []string{"Listed", "Gate", "Release"}
	case joinsUnlisted(t, declared):
		return []string{"Gate"}
	}
	return []string{"Release"}
}

// joinsUnlisted reports whether a stage of the gate after `make test` runs a test without a row in the list. No costly test does.
func joinsUnlisted(t test, declared []string) bool {
	hasAny := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(declared, name) })
	}
	if hasAny("Long", "Seeds", "Variant", "Overload", "Torture") {
		return false
	}
	switch {
	case t.folder == "proxy/simtest": // `make test` has run the scenes
		return false
	case t.folder == "integration": // `make test` has run the quick tests, but neither with the race detector nor on Redis 7.0
		return hasAny("Race", "Newer") && !hasAny("All")
	case strings.HasPrefix(t.folder, "lab/"):
		return !hasAny("All", "Quiet")
	}
	return true // a unit test, also with etcd or ZooKeeper
}
