package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const deletingCommands = `(?i:DEL|DELEX|DELIFEQ|UNLINK|GETDEL|FLUSHALL|FLUSHDB|SWAPDB|MIGRATE)`

var (
	// deletingText matches a string that is such a command, inline or in RESP, or a script that calls one.
	deletingText = regexp.MustCompile(`^` + deletingCommands + `($| \S*$)|\r\n` + deletingCommands + `\r\n|call\(\s*['"]` + deletingCommands + `['"]`)
	// deletingName matches the methods of go-redis for these commands, and the names that package erase exports for them.
	deletingName = regexp.MustCompile(`^(Del|Unlink|GetDel|FlushAll|FlushDB|FlushAllAsync|FlushDBAsync|Migrate|FlushRefuge)$`)
)

// notClientsKeys has the folders, files and declarations that name a deleting command, but do not send one for clients' keys on
// their own account.
var notClientsKeys = map[string]string{
	"lab/":                "no part of the program",
	"internal/testkit/":   "no part of the program",
	"internal/command/":   "describes clients' commands",
	"internal/consensus/": "works on the servers of quorums",

	"internal/admin/waiting.go reportProgress":             "deletes an HTTP header",
	"internal/kube/keeper_locks.go markSeen":               "deletes a key of the readiness probe",
	"internal/kube/keeper_locks.go endJoining":             "deletes a key of the readiness probe",
	"internal/replication/replset/review.go ShieldSetting": "names the value swapdb of a setting",
	"proxy/local/redact.go secret":                         "describes clients' commands",
	"proxy/scripts/search.go searchPatterns":               "describes clients' commands",
	"proxy/tenant/rules.go refusedCommands":                "describes clients' commands",
	"proxy/quorumkeys/lock_watch.go Call":                  "passes on a client's release of a lock",
	"proxy/fanout/pool_flush.go flushRequest":              "passes on a client's FLUSHALL or FLUSHDB",
	"proxy/fanout/pool_flush.go FlushDatabase":             "empties a cache's server, whose values failed writes of clients were to replace",
	"proxy/session/forgetting.go newForgetting":            "completes or forgets a client's write, which replaces the values",
	"proxy/wait/part.go markByKey":                         "deletes the key that it has just made up",

	"internal/pools/direct/needs.go features":    "tries permissions, on a key of Ringmain or with invalid arguments",
	"internal/move/survey.go tryCommands":        "tries permissions, on a key of Ringmain",
	"internal/move/erase.go expectErased":        "names the command in errors",
	"internal/state/record/record.go Begin":      "replaces a record",
	"internal/topology/scripts.go Scripts":       "lists scripts, and runs none",
	"internal/state/record/record.go Add":        "replaces a record",
	"internal/state/record/record.go Void":       "replaces a record",
	"internal/topology/marking.go replaceMarker": "replaces a marker",
	"internal/state/plan.go PutNotice":           "replaces a notice",
	"internal/state/roster.go BeginRoster":       "replaces a roster",
	"internal/state/roster.go PruneRoster":       "deletes a roster",
	"internal/topology/deletions.go FlushRefuge": "names the script for models of servers",

	"internal/topology/eviction.go fateOfMarker": "reads the statistics of a command",
	"internal/topology/eviction.go flushDigest":  "asks whether a server knows the script",
}

// deletionsIn returns the declarations of a file that name a deleting command, once for each time.
func deletionsIn(file *ast.File) (names []string) {
	labels := map[ast.Node]bool{}
	inspect := func(name string, declaration ast.Node) {
		ast.Inspect(declaration, func(node ast.Node) bool {
			if deletes(node) && !labels[node] {
				names = append(names, name)
			}
			return !recognises(node, labels)
		})
	}
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			inspect(d.Name.Name, d)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if value, ok := spec.(*ast.ValueSpec); ok {
					inspect(value.Names[0].Name, value)
				}
			}
		}
	}
	return names
}

// recognises reports whether a node only compares or looks up its strings. It adds those of a case clause to labels.
func recognises(node ast.Node, labels map[ast.Node]bool) bool {
	switch n := node.(type) {
	case *ast.CaseClause:
		for _, label := range n.List {
			labels[label] = true
		}
	case *ast.BinaryExpr:
		labels[n.Y] = n.Op == token.EQL || n.Op == token.NEQ
	case *ast.CallExpr:
		return types.ExprString(n.Fun) == "command.ByName"
	}
	return false
}

func deletes(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value) // "" for a number
		return deletingText.MatchString(text)
	case *ast.SelectorExpr:
		return deletingName.MatchString(n.Sel.Name) || types.ExprString(n) == "erase.Command"
	case *ast.CallExpr: // the script's other name in package topology
		return slices.ContainsFunc(n.Args, func(arg ast.Expr) bool { return types.ExprString(arg) == "FlushRefuge" })
	}
	return false
}

func TestOnlyPackageEraseDeletesKeysOfClients(t *testing.T) {
	used := map[string]bool{}
	for _, s := range sources(t) {
		if s.isTest() || path.Dir(s.path) == "internal/remote/erase" {
			continue
		}
	deletions:
		for _, name := range deletionsIn(s.file) {
			place := s.path + " " + name
			for exception := range notClientsKeys {
				if exception == place || strings.HasSuffix(exception, "/") && strings.HasPrefix(place, exception) {
					used[exception] = true
					continue deletions
				}
			}
			t.Errorf("%s names a command that deletes keys: use package erase, or say in notClientsKeys why it deletes no keys of clients", place)
		}
	}
	for exception := range notClientsKeys {
		if !used[exception] {
			t.Errorf("%s deletes nothing: remove it from notClientsKeys", exception)
		}
	}
}

func TestDeletionIsFoundInEachForm(t *testing.T) {
	for code, want := range map[string]bool{
		`c.call(i, 0, "UNLINK", key)`:                    true,
		`client.Do(ctx, "flushall")`:                     true,
		`conn.Write([]byte("FLUSHDB ASYNC"))`:            true,
		`conn.Write([]byte("*2\r\n$3\r\nDEL\r\n"))`:      true,
		`client.Unlink(ctx, key)`:                        true,
		`eval("redis.pcall('DEL', KEYS[1])")`:            true,
		`c.call(i, 0, "EVAL", FlushRefuge)`:              true,
		`c.call(i, 0, erase.Command, key)`:               true,
		`_ = client.Del(ctx, key).Err() == nil`:          true,
		`_ = name == "del"`:                              false,
		`eraser.Keys(erase.Leftover, key)`:               false,
		`errors.New("delete it first (FLUSHALL) there")`: false,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc f() { "+code+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(deletionsIn(file)) > 0; got != want {
			t.Errorf("%s counts as a deletion: %v", code, got)
		}
	}
}

func TestArchitectureNamesEveryReasonToDelete(t *testing.T) {
	code, page := read(t, "internal/remote/erase/erase.go"), read(t, "ARCHITECTURE.md")
	reasons := regexp.MustCompile(`(\w+) Reason = `).FindAllStringSubmatch(code, -1)
	if len(reasons) == 0 {
		t.Fatal("package erase has no reasons: this test looks in the wrong place")
	}
	for _, reason := range reasons {
		if !strings.Contains(page, "| `"+reason[1]+"` |") {
			t.Errorf("ARCHITECTURE.md lacks the reason %s", reason[1])
		}
	}
}
