package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// module is the path in go.mod.
const module = "ringmain"

// kits begins the import paths of the test kits.
const kits = module + "/internal/testkit/"

// symbol is the full name of a function or method, or of a package's variable or constant.
type symbol string

// graph says which symbols the source of each symbol names.
type graph struct {
	uses  map[symbol][]symbol
	tests []test
}

// testName includes fuzz targets, because go test runs their seeds.
var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// test is a function that go test runs.
type test struct {
	name   string // as go test prints it
	folder string // from the root of the repository
	file   string // within the folder
	symbol symbol
}

// goPackage is a package in the output of go list.
type goPackage struct {
	ImportPath, Dir, Export, ForTest string
	GoFiles                          []string
	ImportMap                        map[string]string
}

// load reads the tests of some packages, and the test kits that they import. It compiles what is not yet in Go's cache.
func load(patterns []string) (*graph, error) {
	out, err := goList(append([]string{"-json", "-test", "-deps", "-export"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	packages := map[string]goPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list %s: %w", patterns, err)
		}
		packages[p.ImportPath] = p
	}
	g := &graph{uses: map[symbol][]symbol{}}
	for path, p := range packages {
		isKit := strings.HasPrefix(path, kits) && !strings.HasSuffix(path, ".test")
		if isKit || slices.ContainsFunc(p.GoFiles, isTestFile) {
			if err := g.add(p, packages); err != nil {
				return nil, err
			}
		}
	}
	return g, nil
}

// goList returns the output of go list. Its complaints go to standard error.
func goList(arguments ...string) ([]byte, error) {
	command := exec.Command(cmp.Or(os.Getenv("GO"), "go"), append([]string{"list"}, arguments...)...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list %s: %w", strings.Join(arguments, " "), err)
	}
	return out, nil
}

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }

// add reads the source of p. Its imports come from the compiled packages.
func (g *graph) add(p goPackage, packages map[string]goPackage) error {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(packages[cmp.Or(p.ImportMap[path], path)].Export)
	})}
	info := &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	path, _, _ := strings.Cut(p.ImportPath, " ") // a package that is built for tests has a suffix
	if _, err := config.Check(path, positions, files, info); err != nil {
		return err
	}
	_, folder, _ := strings.Cut(p.ForTest, module+"/")
	for i, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				name := n.Name.Name
				g.addUses(info, n.Name, n)
				if isTestFile(p.GoFiles[i]) && n.Recv == nil && testName.MatchString(name) && name != "TestMain" {
					g.tests = append(g.tests, test{name, folder, p.GoFiles[i], symbolOf(info.Defs[n.Name])})
				}
				return false
			case *ast.ValueSpec:
				for _, name := range n.Names {
					g.addUses(info, name, n)
				}
				return false
			}
			return true
		})
	}
	return nil
}

// addUses records the symbols in source, which defines name.
func (g *graph) addUses(info *types.Info, name *ast.Ident, source ast.Node) {
	from := symbolOf(info.Defs[name])
	for n := range ast.Preorder(source) {
		if id, ok := n.(*ast.Ident); ok {
			if to := symbolOf(info.Uses[id]); to != "" {
				g.uses[from] = append(g.uses[from], to)
			}
		}
	}
}

// symbolOf returns "" for what is no symbol, such as a local variable or a field.
func symbolOf(o types.Object) symbol {
	if f, ok := o.(*types.Func); ok {
		return symbol(f.Origin().FullName())
	}
	if o == nil || o.Pkg() == nil || o.Parent() != o.Pkg().Scope() {
		return ""
	}
	return symbol(o.Pkg().Path() + "." + o.Name())
}

// reachedFrom returns start, and all that it uses directly or indirectly.
func (g *graph) reachedFrom(start symbol) map[symbol]bool {
	reached := map[symbol]bool{}
	var visit func(symbol)
	visit = func(s symbol) {
		if reached[s] {
			return
		}
		reached[s] = true
		if isDeclaration(s) { // one declaration calls another, which is not the test's
			return
		}
		for _, next := range g.uses[s] {
			visit(next)
		}
	}
	visit(start)
	return reached
}
