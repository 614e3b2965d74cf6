package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "ringmain"

// mayImport has the parts that the code of a part may import, besides itself. Tests may import anything. See partOf.
var mayImport = map[string][]string{
	"main": {"app", "cli", "config"},
	"app":  {"admin", "advice", "api", "backend", "command", "config", "credentials", "health", "ioloop", "metric", "pools", "preview", "proxy", "quorums", "resp", "router", "tracing", "wording", "findings", "topology", "fleet"},
	"cli":  {"admin", "api", "app", "backup", "command", "config", "demo", "even", "kube", "localserver", "health", "metric", "move", "pools", "preview", "terms", "voting", "quorums", "resp", "router", "advice", "state", "serverinfo", "wording", "servererr", "redisconn", "findings", "topology"},

	"demo":    {"api", "app", "config", "localserver", "redisconn", "quorums", "voting"},
	"backup":  {"api", "disk", "health", "localserver", "move", "resp", "serverinfo", "state", "wording", "servererr"},
	"kube":    {"api", "config", "terms", "voting", "even", "health", "serverinfo", "state", "servererr", "redisconn"},
	"preview": {"api", "config", "move", "pools", "router", "voting", "wording", "topology"},
	"tracing": {"config", "credentials", "proxy"},

	"pools": {"patterns", "dbkey", "api", "backend", "config", "credentials", "discovery", "embedded", "erase", "health", "hostname", "ioloop", "metric", "move", "pace", "proxy", "resp", "router",
		"advice", "aof", "coordination", "remote", "replio", "replset", "state", "store", "topology", "traits", "serverinfo", "wording", "servererr", "redisconn", "fleet"},
	"quorums": {"patterns", "disk", "servererr", "dbkey", "api", "backend", "command", "config", "counter", "credentials", "embedded", "health", "ioloop", "lock",
		"pace", "proxy", "voting", "resp", "store", "wording", "redisconn"},

	"proxy":    {"misfit", "dbkey", "backend", "command", "ioloop", "lock", "metric", "record", "resp", "router", "serverinfo", "servererr"},
	"backend":  {"hostname", "ioloop", "metric", "resp", "serverinfo", "servererr"},
	"api":      {"advice", "move", "state", "voting"},
	"admin":    {"misfit", "api", "dashboard", "health", "metric", "move", "voting", "router", "advice", "state", "wording", "findings"},
	"findings": {"misfit", "advice", "api", "dashboard", "metric", "move", "router", "state", "traits", "voting", "wording"},
	"lock":     {"dbkey", "voting", "resp", "wording"},
	"counter":  {"dbkey", "voting", "resp"},
	"topology": {"dbkey", "advice", "coordination", "erase", "move", "pace", "record", "remote", "replio", "replset", "resp", "router", "serverinfo", "state", "traits", "wording", "servererr", "config", "discovery", "backend", "hostname", "ioloop", "proxy", "credentials", "api"},
	"move":     {"erase", "ioloop", "pace", "resp", "serverinfo", "state", "traits", "wording", "servererr"},
	"traits":   {"resp", "serverinfo"},
	"pace":     {"backend", "ioloop"},

	"patterns":     {"dbkey", "command", "config", "coordination", "pace", "proxy", "remote", "state", "store"},
	"coordination": {"advice", "erase", "move", "pace", "remote", "resp", "router", "serverinfo", "state"},
	"replio":       {"erase", "hostname", "remote", "replset", "resp", "serverinfo", "state", "traits", "servererr"},
	"aof":          {"remote", "resp", "serverinfo", "state"},
	"replset":      {"advice", "state", "traits"},
	"remote":       {"command", "resp", "serverinfo"},
	"advice":       {"state"},
	"state":        {"router", "traits"},

	"credentials": {"config", "ioloop", "servererr"},
	"discovery":   {"health", "hostname", "serverinfo", "servererr", "redisconn"},

	"command":     {"resp"},
	"config":      {"command", "router", "terms", "wording"},
	"dashboard":   {"docs"},
	"dbkey":       nil,
	"disk":        nil,
	"docs":        nil,
	"embedded":    nil,
	"erase":       nil,
	"even":        nil,
	"health":      {"hostname", "resp", "serverinfo", "servererr"},
	"hostname":    nil,
	"ioloop":      {"hostname", "metric"},
	"localserver": nil,
	"metric":      nil,
	"misfit":      {"resp"},
	"terms":       {"command"},
	"voting":      {"resp", "serverinfo", "servererr", "terms", "wording"},
	"record":      nil,
	"redisconn":   {"health"},
	"resp":        {"servererr"},
	"router":      nil,
	"servererr":   nil,
	"serverinfo":  {"servererr"},
	"store":       {"hostname", "servererr"},
	"wording":     nil,
	"fleet":       {"config", "state", "topology", "backend", "ioloop", "pace", "remote", "coordination", "resp", "store", "health", "redisconn", "servererr", "serverinfo", "advice", "api", "move", "proxy", "router", "erase", "wording", "patterns"},

	// Test kits and measurements, which are not part of the program.
	"lab":         {"app", "cli", "config", "health", "testkit"},
	"integration": {"app", "cli", "config", "testkit"},
	"testkit": {"app", "backend", "command", "config", "counter", "embedded", "health", "ioloop", "lock",
		"metric", "pace", "proxy", "voting", "resp", "router", "state", "topology"},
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

// dataPlane are the parts that do no I/O.
var dataPlane = []string{"findings", "api", "backend", "command", "metric", "proxy", "voting", "resp", "router", "advice", "replset", "state"}

// notInDataPlane are packages for I/O.
var notInDataPlane = []string{"github.com/redis/go-redis/v9", "net/http", "os/exec"}

// source is a parsed Go file.
type source struct {
	path string // slash-separated, from the module's root
	file *ast.File
}

func (s source) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func (s source) part() string { return partOf(path.Dir(s.path)) }

// partOf returns the part of the program that a folder belongs to. A part is a folder at the top or directly in internal,
// with all that it contains, except for the folders that mayImport names as parts of their own.
func partOf(folder string) string {
	names := strings.Split(strings.TrimPrefix(folder, "internal/"), "/")
	switch {
	case folder == ".":
		return "main"
	case len(names) > 1:
		if _, isPart := mayImport[names[1]]; isPart {
			return names[1]
		}
	}
	return names[0]
}

func (s source) imports() []string {
	var all []string
	for _, i := range s.file.Imports {
		if p, err := strconv.Unquote(i.Path.Value); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// sources returns all Go files of the module.
func sources(t *testing.T) []source {
	t.Helper()
	all, err := parseSources()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 10 {
		t.Fatalf("only %d Go files found: this test looks in the wrong place", len(all))
	}
	return all
}

// parseSources parses the files once for all tests, which must not change the result.
var parseSources = sync.OnceValues(func() ([]source, error) {
	var all []source
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := entry.Name()
		if entry.IsDir() && name != "." && (base == "testdata" || base == "vendor" || base[0] == '.' || base[0] == '_') {
			return filepath.SkipDir
		}
		if entry.IsDir() || filepath.Ext(base) != ".go" {
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		all = append(all, source{filepath.ToSlash(name), file})
		return nil
	})
	return all, err
})

func TestImportsGoDownwardsOnly(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		from := s.part()
		allowed, known := mayImport[from]
		if !known {
			t.Errorf("%s: %s is not in mayImport: add it", s.path, from)
			continue
		}
		for _, p := range s.imports() {
			rest, ours := strings.CutPrefix(p, module+"/")
			if !ours {
				continue
			}
			to := partOf(rest)
			if to != from && !slices.Contains(allowed, to) {
				t.Errorf("%s: %s may not import %s", s.path, from, p)
			}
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
		if s.isTest() || !slices.Contains(dataPlane, s.part()) {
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
