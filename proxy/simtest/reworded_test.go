package simtest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	source "ringmain/internal/testkit/mutant"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/rerouting"
)

// No decision may depend on the words of a message. The test builds this package again, with an overlay in which the messages of
// rewordedFolders have gone through ROT13, and compares the traces. ROT13 keeps all lengths, and so the timing in the network.

// originalWords has the original of each replaced word. It is empty except in the reworded build.
var originalWords map[string]string

var (
	// word also matches a verb of package fmt, whose letter must stay.
	word = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]|[a-z]{3,}`)
	// sentence also matches the beginning of a command that is put together.
	sentence = regexp.MustCompile(`[a-z]{2,} [a-z]{2,}|^"ringmain "$`)
)

// plain returns a message in its original words. Simulated operators read messages like people, so they must use it.
func plain(message string) string {
	if originalWords == nil {
		return message
	}
	return word.ReplaceAllStringFunc(message, func(w string) string {
		if original, found := originalWords[w]; found {
			return original
		}
		return w
	})
}

func rot13(r rune) rune {
	if r < 'a' || r > 'z' {
		return r
	}
	return 'a' + (r-'a'+13)%26
}

// rewordedFolders has the folders in internal that run pools.
var rewordedFolders = []string{"pools", "state", "remote", "pace", "replication", "move", "discovery", "topology", "fleet"}

// keptWords has the paths in internal whose sentences are no messages of this release.
var keptWords = []string{
	"state/condition_earlier.go",          // the words of 0.4.0
	"state/record", "pools/cost/notes.go", // values in the servers
}

// reword returns a Go file with other words in its messages, which it adds to originals. It keeps the texts that the code compares
// with or searches for. These still match the errors of servers, but no message of Ringmain.
func reword(source string, originals map[string]string) (string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	text, searched := []byte(source), map[ast.Expr]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		for _, e := range searchedBy(n) {
			searched[e] = true
		}
		literal, ok := n.(*ast.BasicLit)
		if !ok || searched[literal] || literal.Value[0] != '"' || !sentence.MatchString(literal.Value) {
			return true
		}
		message, _ := strconv.Unquote(literal.Value) // the parser has accepted it
		replaced := strconv.Quote(word.ReplaceAllStringFunc(message, func(w string) string {
			if w[0] == '%' {
				return w
			}
			originals[strings.Map(rot13, w)] = w
			return strings.Map(rot13, w)
		}))
		if len(replaced) != len(literal.Value) {
			err = fmt.Errorf("%s has an unusual escape", literal.Value)
		}
		copy(text[literal.Pos()-file.FileStart:], replaced)
		return true
	})
	return string(text), err
}

// searchedBy returns the operands that a node compares with, or searches for.
func searchedBy(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.EQL || n.Op == token.NEQ {
			return []ast.Expr{n.X, n.Y}
		}
	case *ast.CaseClause:
		return n.List
	case *ast.CallExpr:
		if f, ok := n.Fun.(*ast.SelectorExpr); ok {
			if pkg, ok := f.X.(*ast.Ident); ok && slices.Contains([]string{"strings", "bytes", "regexp"}, pkg.Name) {
				return n.Args
			}
		}
	}
	return nil
}

// The mutant finds the servers that wait for adoption by their message. With the original words, it would miss only few.
const (
	mutatedFile = "topology/server.go"
	soundLine   = "c.Unadopted = s.unknownData\n"
	mutatedLine = "c.Unadopted = s.unknownData && (!decidesByWords || suggestsAdopt(c))\n"
	mutantFile  = `package topology

import (
	"os"
	"strings"

	"ringmain/internal/state/advice"
	"ringmain/internal/state"
)

var decidesByWords = os.Getenv("RINGMAIN_MISTAKE") != ""

func suggestsAdopt(c state.Condition) bool { return strings.Contains(advice.Clause(advice.Subject{}, c), "ringmain adopt") }
`
)

// rewordedFiles returns the texts for the overlay, by absolute path.
func rewordedFiles(t *testing.T) map[string]string {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(here, "../../internal")
	files, originals := map[string]string{}, map[string]string{}
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
		contains := func(path string) bool { return name == path || strings.HasPrefix(name, path+"/") }
		isKept := slices.ContainsFunc(keptWords, contains) || !slices.ContainsFunc(rewordedFolders, contains)
		if err != nil || isKept || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		path := filepath.Join(root, name)
		source, err := os.ReadFile(path)
		if err == nil {
			files[path], err = reword(string(source), originals)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	mutated := filepath.Join(root, mutatedFile)
	if strings.Count(files[mutated], soundLine) != 1 {
		t.Fatalf("%s must contain %q once", mutatedFile, soundLine)
	}
	files[mutated] = strings.Replace(files[mutated], soundLine, mutatedLine, 1)
	files[filepath.Join(filepath.Dir(mutated), "mistake.go")] = mutantFile
	files[filepath.Join(here, "original_words_test.go")] = fmt.Sprintf("package simtest\n\nfunc init() { originalWords = %#v }\n", originals)
	return files
}

// rewordedRuns has the simulations to compare.
var rewordedRuns = []struct {
	name string
	run  func(seed uint64, trace io.Writer) error
}{
	{"sole cache", func(seed uint64, w io.Writer) error { return errorOf(runPool(seed, w, false, poolMutant{})) }},
	{"fleet's cache", func(seed uint64, w io.Writer) error { return errorOf(runPool(seed, w, true, poolMutant{})) }},
	{"sole failover", func(seed uint64, w io.Writer) error {
		return errorOf(runFailover(seed, w, failoverCaseOf(seed, false)))
	}},
	{"fleet's failover", func(seed uint64, w io.Writer) error { return errorOf(runFailover(seed, w, failoverCaseOf(seed, true))) }},
	{"moves", func(seed uint64, w io.Writer) error { return errorOf(runMoves(seed, w, caseOf(seed))) }},
	{"careless operator", func(seed uint64, w io.Writer) error { return errorOf(runCareless(seed, w, carelessCaseOf(seed))) }},
	{"reloads", func(seed uint64, w io.Writer) error { return errorOf(reloadUnderFaults(seed, w, reloadMutant{})) }},
	{"adoption", adoptServerWithData},
}

// adoptServerWithData starts a fleet's cache on a server that has a key, and lets the operator give that up.
func adoptServerWithData(seed uint64, trace io.Writer) error {
	r := newPoolServers(seed, trace, true, poolMutant{})
	r.settings = func() string { return orderSettings }
	r.servers[1].Set(0, serverTags()[0], "given up")
	r.startProcesses(r.servers[:3])
	for _, p := range r.processes {
		defer p.kill()
	}
	p := r.processes[len(r.processes)-1]
	if !r.await(func() bool { return strings.Contains(plain(p.statuses[1].Reason), "adopt") }) {
		return fmt.Errorf("the server needs no adoption: %s", r.describe())
	}
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, true) })
	if !r.await(r.healthy) {
		return errors.New("the server is not adopted")
	}
	return nil
}

func errorOf[Run any](_ Run, err error) error { return err }

// traceDigest hashes a trace in a way that does not tell a letter from its ROT13. Of a server's commands, only the names count, beside
// the sizes in other lines: arguments can be random passwords, encoded messages, or keys in the order of a map.
type traceDigest struct{ hash.Hash }

var commandArguments = regexp.MustCompile(`( \["\w+") ".*\]`)

func (d traceDigest) Write(line []byte) (int, error) {
	text := commandArguments.ReplaceAllString(string(line), "$1")
	_, err := io.WriteString(d.Hash, strings.Map(func(r rune) rune { return min(r, rot13(r)) }, text))
	return len(line), err
}

// digestsOfRuns returns a line for each run, with the digest of its trace.
func digestsOfRuns(only string) (lines []string) {
	for _, r := range rewordedRuns {
		for seed := uint64(1); seed <= uint64(tier.Seeds(10, 300)) && strings.Contains(r.name, only); seed++ {
			digest := traceDigest{sha256.New()}
			err := guarded(r.run, seed, digest)
			lines = append(lines, fmt.Sprintf("%s, seed %d: passes %v, trace %.8x", r.name, seed, err == nil, digest.Sum(nil)))
		}
	}
	return lines
}

func TestSimulationsDecideTheSameWithOtherWords(t *testing.T) {
	if originalWords != nil {
		fmt.Println(strings.Join(digestsOfRuns(os.Getenv("RINGMAIN_MISTAKE")), "\n"))
		return
	}
	tier.Long(t)
	if err := adoptServerWithData(1, nil); err != nil {
		t.Fatal(err)
	}
	program, err := source.Build(t.TempDir(), rewordedFiles(t))
	if err != nil {
		t.Fatal(err)
	}
	want := digestsOfRuns("")
	// differing returns the runs with another outcome. Unless mistakeIn is "", the mutant only does the runs with that in their name.
	differing := func(mistakeIn string) []string {
		run := program.Command("-test.run", "^"+t.Name()+"$")
		run.Env = append(run.Env, "RINGMAIN_MISTAKE="+mistakeIn)
		out, err := run.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		got := strings.Split(string(out), "\n")
		return slices.DeleteFunc(slices.Clone(want), func(line string) bool {
			return !strings.Contains(line, mistakeIn) || slices.Contains(got, line)
		})
	}
	for _, line := range differing("") {
		t.Errorf("other words change the run: %s", line)
	}
	if len(differing("adoption")) == 0 {
		t.Error("a decision by words changes no run")
	}
}
