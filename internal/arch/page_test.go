package arch

import (
	"go/ast"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests keep ARCHITECTURE.md and the design pages true.

var quoted = regexp.MustCompile("`([^`]+)`")

// sectionOf returns the text below a heading of ARCHITECTURE.md.
func sectionOf(t *testing.T, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(read(t, "ARCHITECTURE.md"), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("ARCHITECTURE.md lacks the section %q", heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// namesInTable returns the names in backticks of a table's second column, for each row that has some.
func namesInTable(section string) (rows [][]string) {
	for line := range strings.Lines(section) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 {
			continue
		}
		var names []string
		for _, m := range quoted.FindAllStringSubmatch(cells[2], -1) {
			names = append(names, m[1])
		}
		if names != nil {
			rows = append(rows, names)
		}
	}
	return rows
}

// rowsOfLayers returns the row of each part of the program, from 1 at the top.
func rowsOfLayers(t *testing.T) map[string]int {
	t.Helper()
	rows := map[string]int{}
	for i, folders := range namesInTable(sectionOf(t, "Layers")) {
		for _, folder := range folders {
			if _, err := fs.Stat(root, folder); err != nil || rows[partOf(folder)] != 0 {
				t.Fatalf("ARCHITECTURE.md: %s does not exist, or is in the layers twice", folder)
			}
			rows[partOf(folder)] = i + 1
		}
	}
	return rows
}

func TestEachPackageIsInTheLayersOrInItsFoldersDesignPage(t *testing.T) {
	rows, layers, seen := rowsOfLayers(t), sectionOf(t, "Layers"), map[string]bool{}
	for _, s := range sources(t) {
		folder, top := path.Dir(s.path), s.part()
		if seen[folder] || top == "lab" {
			continue
		}
		seen[folder] = true
		if strings.HasPrefix(folder, "internal/") {
			top = "internal/" + top
		}
		isListed := rows[s.part()] != 0 || slices.Contains(notInProgram, s.part())
		if !isListed || !strings.Contains(layers, "`"+top+"`") {
			t.Errorf("ARCHITECTURE.md: add %s to the layers", top)
		}
		design := top + "/DESIGN.md"
		text, err := fs.ReadFile(root, design)
		if err == nil && !strings.Contains(layers, "("+design+")") {
			t.Errorf("ARCHITECTURE.md: link to %s in the layers", design)
		}
		names := strings.ReplaceAll(string(text), "`"+top+"/", "`")
		if below, isBelow := strings.CutPrefix(folder, top+"/"); isBelow && !strings.Contains(names, "`"+below+"`") {
			t.Errorf("%s: name the subpackage `%s`, and say what it does", design, below)
		}
	}
}

// declaredIn returns the types, values and functions of a file. A method is Type.Method.
func declaredIn(file *ast.File) (names []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
		case *ast.ValueSpec:
			names = append(names, n.Names[0].Name)
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "." + name
			}
			names = append(names, name)
		}
		return true
	})
	return names
}

func TestWaysOfArchitectureLeadThroughCodeThatExists(t *testing.T) {
	step := regexp.MustCompile("`([\\w.]+)`\\s+\\(`([\\w/]+\\.go)`\\)")
	for _, way := range []string{"One GET", "One lock", "One reroute"} {
		section := sectionOf(t, way)
		steps := step.FindAllStringSubmatch(section, -1)
		if len(steps) == 0 || len(steps) != strings.Count(section, ".go`") {
			t.Errorf("ARCHITECTURE.md, %s: write each step as `Name` (`file.go`)", way)
		}
		for _, m := range steps {
			if !slices.ContainsFunc(sources(t), func(s source) bool { return s.path == m[2] && slices.Contains(declaredIn(s.file), m[1]) }) {
				t.Errorf("ARCHITECTURE.md, %s: %s does not declare %s", way, m[2], m[1])
			}
		}
	}
}

// tellsNothing has the names with which no proxy tells another anything.
var tellsNothing = map[string]string{
	"absent":       "never exists",
	"creates":      "a consumer group that the copier deletes at once",
	"echo":         "a proxy waits for its own barriers",
	"end-of-batch": "ends the copier's own pipeline",
	"mark":         "a proxy waits for its own WAIT",
	"room":         "a field of a record",
	"staged":       "a key that the copier is still writing",
	"uses":         "a guard's reply to its own proxy",

	"peers.Foreign":  "not of a proxy",
	"peers.Sentinel": "not of a proxy",
	"peers.Unknown":  "of a later release",
}

var (
	// reservedName matches the first word of a name, in Go and in Lua.
	reservedName = regexp.MustCompile(`__ringmain:([a-z-]+)`)
	// reservedPrefix matches the constants that are "__ringmain:".
	reservedPrefix = regexp.MustCompile(`(^|\.)([Rr]eserved|OwnPrefix)$`)
	firstWord      = regexp.MustCompile(`^[a-z-]+`)
	// note matches a script that is only a note.
	note = regexp.MustCompile(`^(-- |return ')[Rr]ingmain`)
)

// toldIn returns the first words of the reserved names in a file, its kinds of connection names, and its path if it has the text of a note.
func toldIn(s source) (names []string) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			for _, m := range reservedName.FindAllStringSubmatch(n.Value, -1) {
				names = append(names, m[1])
			}
			if note.MatchString(stringIn(n)) {
				names = append(names, s.path)
			}
		case *ast.GenDecl:
			if first, ok := firstValueOf(n); ok && s.part() == "peers" && first.Type != nil && types.ExprString(first.Type) == "Kind" {
				for _, spec := range n.Specs {
					names = append(names, "peers."+spec.(*ast.ValueSpec).Names[0].Name)
				}
			}
		case *ast.BinaryExpr:
			if word := firstWord.FindString(stringIn(n.Y)); word != "" && reservedPrefix.MatchString(types.ExprString(n.X)) {
				names = append(names, word)
			}
		}
		return true
	})
	return names
}

func firstValueOf(d *ast.GenDecl) (first *ast.ValueSpec, ok bool) {
	if len(d.Specs) > 0 {
		first, ok = d.Specs[0].(*ast.ValueSpec)
	}
	return first, ok
}

func TestArchitectureHasAllThatProxiesTellEachOther(t *testing.T) {
	inCode := map[string]string{}
	for _, s := range sources(t) {
		if !s.isTest() && !slices.Contains(notInProgram, s.part()) {
			for _, name := range toldIn(s) {
				inCode[name] = s.path
			}
		}
	}
	listed := slices.Collect(maps.Keys(tellsNothing))
	for _, name := range slices.Concat(namesInTable(sectionOf(t, "What proxies tell each other"))...) {
		if !strings.Contains(name, ".") {
			name = firstWord.FindString(name)
		}
		listed = append(listed, name)
	}
	for name, file := range inCode {
		if !slices.Contains(listed, name) {
			t.Errorf("%s: add %s to what proxies tell each other in ARCHITECTURE.md, or to tellsNothing", file, name)
		}
	}
	for _, name := range listed {
		if inCode[name] == "" {
			t.Errorf("no code uses %s: remove it from ARCHITECTURE.md or tellsNothing", name)
		}
	}
}
