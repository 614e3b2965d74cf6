package arch

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// exclusions has the imports that the layers of ARCHITECTURE.md would allow, but the design does not. Paths lack "internal/". One that ends
// in "/..." includes its subpackages.
var exclusions = []struct{ from, to, but, because string }{
	{from: "admin admin/findings admin/dashboard kube/... backup/... demo", to: "pools/... fleet/... topology/...",
		because: "they know pools through package api"},
	{from: "admin admin/dashboard pools/...", to: "quorums", because: "package app connects them"},
	{from: "move remote replication/... fleet/patterns", to: "health redisconn", because: "they run in the simulation"},
	{from: "backend command metric/... resp router/...", to: "health localserver disk", because: "they do no I/O"},
	{from: "admin/findings", to: "admin config quorums health redisconn remote/...", because: "findings follow from readings alone"},
	{from: "api", to: "proxy/... config credentials remote/... store/... backend health redisconn", because: "it only has types"},
	{from: "topology topology/coordination", to: "proxy/... api config credentials discovery store/... backend ioloop/... health redisconn",
		because: "they reach the world through interfaces"},
	{from: "proxy/...", to: "config credentials move discovery replication/... consensus/... remote/... pace state/... store/... embedded health redisconn",
		but: "consensus/misfit consensus/lock/scripts state/record", because: "sessions are state machines"},
	{from: "consensus/...", to: "remote/... pace state/... store/... backend ioloop/... health redisconn", because: "the engines are state machines"},
	{from: "replication/replset", to: "replication/... consensus/... remote/... pace store/... backend ioloop/... health redisconn resp",
		because: "it is a state machine"},
	{from: "state/...", to: "store/... embedded backend ioloop/... health redisconn", because: "it only has formats"},
	{from: "remote/erase", to: "remote state/... backend health redisconn", because: "callers supply the connection, and the reason"},
}

// mayImportInProxy has the packages below proxy that each of them may import. Package proxy itself may import all of them, and none
// may import it.
var mayImportInProxy = map[string][]string{
	// Features, which execute commands for a session.
	"blocking":   {"session", "cluster", "locate"},
	"clients":    {"session", "local", "users"},
	"cluster":    {"session", "chunks", "fanout", "observe", "replica", "scripts", "servers"},
	"explain":    {"session", "locate", "near", "quorumkeys", "replica", "tenant"},
	"fanout":     {"session", "chunks", "local", "locate", "scripts", "servers", "tenant"},
	"multi":      {"session", "cluster", "fanout", "local", "locate", "quorumkeys", "scripts", "wait"},
	"pubsub":     {"session", "cluster", "fanout", "local", "locate", "servers", "tenant"},
	"quorumkeys": {"session", "local", "scripts"},
	"settings":   {"session", "local", "scripts"},
	"tracking":   {"session", "local"},
	"unlisted":   {"session"},
	"wait":       {"session", "blocking", "fanout"},

	// The core, which imports no feature.
	"session": {"chunks", "fairness", "local", "locate", "login", "monitor", "near", "observe", "pause", "replica", "scripts",
		"servers", "tenant", "tenure", "users"},

	// The clients of Sentinel listeners, which have no session.
	"sentinel": {"local", "login", "tenure", "users"},

	// What the core is built from.
	"chunks":   nil,
	"fairness": {"chunks"},
	"local":    {"tenure", "users"},
	"locate":   nil,
	"login":    {"local"},
	"monitor":  {"local"},
	"near":     nil,
	"observe":  {"local", "locate", "servers", "tenant"},
	"pause":    nil,
	"replica":  {"servers"},
	"scripts":  {"local", "locate", "servers"},
	"servers":  nil,
	"tenant":   nil,
	"tenure":   nil,
	"users":    {"tenant"},

	"simtest": nil, // has only tests
}

// dataPlane has the packages that do no I/O, as in exclusions.
const dataPlane = "admin/findings api backend command metric/... proxy/... consensus/... resp router/... replication/replset state/..."

// notInDataPlane are packages for I/O.
var notInDataPlane = []string{"github.com/redis/go-redis/v9", "net/http", "os/exec"}

// isAmong reports whether a list of packages, as in exclusions, has a folder.
func isAmong(folder, list string) bool {
	folder = strings.TrimPrefix(folder, "internal/")
	return slices.ContainsFunc(strings.Fields(list), func(pattern string) bool {
		top, withAll := strings.CutSuffix(pattern, "/...")
		return folder == top || withAll && strings.HasPrefix(folder, top+"/")
	})
}

func TestImportsGoDownwardsOnly(t *testing.T) {
	rows := rowsOfLayers(t)
	for _, s := range sources(t) {
		from := s.part()
		if s.isTest() || slices.Contains(notInProgram, from) {
			continue
		}
		for _, folder := range s.ownImports() {
			if to := partOf(folder); to != from && rows[to] <= rows[from] {
				t.Errorf("%s: imports %s, which is not below %s in the layers of ARCHITECTURE.md", s.path, folder, from)
			}
		}
	}
}

func TestPackagesDoWithoutTheirExclusions(t *testing.T) {
	folders := map[string]bool{}
	for _, s := range sources(t) {
		folders[path.Dir(s.path)] = true
		for _, x := range exclusions {
			if s.isTest() || !isAmong(path.Dir(s.path), x.from) {
				continue
			}
			for _, folder := range s.ownImports() {
				if isAmong(folder, x.to) && !isAmong(folder, x.but) {
					t.Errorf("%s: may not import %s: %s", s.path, folder, x.because)
				}
			}
		}
	}
	patterns := dataPlane
	for _, x := range exclusions {
		patterns += " " + x.from + " " + x.to + " " + x.but
	}
	for pattern := range strings.FieldsSeq(patterns) {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(folders)), func(folder string) bool { return isAmong(folder, pattern) }) {
			t.Errorf("%s matches no package: correct exclusions or dataPlane", pattern)
		}
	}
}

func TestPackagesOfTheProxyImportWhatTheirTableSays(t *testing.T) {
	imported := map[string][]string{}
	for _, s := range sources(t) {
		from, inProxy := strings.CutPrefix(path.Dir(s.path), "proxy/")
		if !inProxy || s.isTest() {
			continue
		}
		allowed, known := mayImportInProxy[from]
		if !known {
			t.Errorf("%s: %s is not in mayImportInProxy: add it", s.path, from)
			continue
		}
		for _, p := range s.imports() {
			to, below := strings.CutPrefix(p, module+"/proxy/")
			if p == module+"/proxy" || below && !slices.Contains(allowed, to) {
				t.Errorf("%s: %s may not import %s", s.path, from, p)
			}
			imported[from] = append(imported[from], to)
		}
	}
	for from, allowed := range mayImportInProxy {
		for _, to := range allowed {
			if !slices.Contains(imported[from], to) {
				t.Errorf("%s does not import %s: remove it from mayImportInProxy", from, to)
			}
		}
	}
}

func TestDataPlaneDoesNoIO(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() || !isAmong(path.Dir(s.path), dataPlane) {
			continue
		}
		for _, p := range s.imports() {
			for _, no := range notInDataPlane {
				if p == no || strings.HasPrefix(p, no+"/") {
					t.Errorf("%s: imports %s", s.path, p)
				}
			}
		}
	}
}

func TestEveryPackageHasAComment(t *testing.T) {
	commented := map[string]bool{}
	for _, s := range sources(t) {
		dir := path.Dir(s.path)
		commented[dir] = commented[dir] || s.file.Doc != nil
	}
	for dir, ok := range commented {
		if !ok {
			t.Errorf("%s: no file has a package comment", dir)
		}
	}
}

func TestNoPackageIsCalledUtil(t *testing.T) {
	for _, s := range sources(t) {
		switch strings.TrimSuffix(s.file.Name.Name, "_test") {
		case "util", "utils", "common", "helpers", "misc":
			t.Errorf("%s: the name of package %s does not tell its purpose", s.path, s.file.Name.Name)
		}
	}
}
