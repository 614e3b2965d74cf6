// Package arch has the tests that hold all code to the rules of ARCHITECTURE.md, and that keep this page and the design pages true.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "ringmain"

// root is the repository.
var root = os.DirFS("../..")

// notInProgram has the parts that only tests and measurements use. They may import anything, and the program none of them.
var notInProgram = []string{"integration", "lab", "testkit", "chartfiles", "arch", "docs"}

// read returns the text of a file, by its path from the root.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(root, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// source is a parsed Go file.
type source struct {
	path string // slash-separated, from the module's root
	file *ast.File
}

func (s source) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func (s source) part() string { return partOf(path.Dir(s.path)) }

// partOf returns the part of the program that a folder belongs to: a folder at the top or directly in internal, or main.go.
func partOf(folder string) string {
	if folder == "." {
		return "main.go"
	}
	part, _, _ := strings.Cut(strings.TrimPrefix(folder, "internal/"), "/")
	return part
}

// ownImports returns the folders of this module that a file imports.
func (s source) ownImports() (folders []string) {
	for _, p := range s.imports() {
		if folder, ours := strings.CutPrefix(p, module+"/"); ours {
			folders = append(folders, folder)
		}
	}
	return folders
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
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := entry.Name()
		if entry.IsDir() && name != "." && (base == "testdata" || base == "vendor" || base[0] == '.' || base[0] == '_') {
			return fs.SkipDir
		}
		if entry.IsDir() || path.Ext(base) != ".go" {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		all = append(all, source{name, file})
		return nil
	})
	return all, err
})
