// Package mutant proves that tests notice deliberate bugs. A package lists its mutants in mutants_test.go:
//
//	func TestMutantsAreCaught(t *testing.T) {
//		mutant.Catch(t, []mutant.Mutant{{
//			Promise: mutant.Locks, Name: "a minority grants a lock",
//			File: "acquire.go", Code: "if «votes >= majority» {", Wrong: "votes > 0",
//			Test: "TestLockNeedsAMajority", Says: "two holders",
//		}})
//	}
//
// One build has all mutants of a table, through Go's -overlay, and a variable of the environment switches one on. So the source needs
// no hooks, and is never changed on disk.
package mutant

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Mutant is a mistake in one expression, and the test that must notice it. If two expressions guard one rule, the second has a row
// with the same Name, and with only File, Code and Wrong.
type Mutant struct {
	Promise Promise
	Name    string

	// File is relative to the folder of the test. It contains Code once, without the « and » around the expression that Wrong replaces.
	// Both expressions are always evaluated, so Wrong must have no side effects.
	File, Code, Wrong string

	// Test is a test of the calling package, or a subtest as in "TestScenes/a power cut". It must pass without the mistake, and fail with it,
	// with Says in its output.
	Test, Says string
}

// Catch checks that the rows still match the source and the tests, which is all that `make test` does. As a [tier.Long] test, it then runs
// each mutant in a subtest of its name. The build never has the race detector. Programs that a test builds have the mutants, too.
func Catch(t *testing.T, mutants []Mutant) {
	t.Helper()
	files, err := mutate(mutants)
	if err = errors.Join(err, checkTests(mutants)); err != nil {
		t.Fatal(err)
	}
	tier.Long(t)
	dir := t.TempDir()
	// Namesakes of a test that the gate's list names in another package run no subtest, and so must build nothing.
	built := sync.OnceValues(func() (*Program, error) { return Build(dir, files) })
	isSound := map[string]bool{} // by test
	for _, m := range mutants {
		if m.Test == "" {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			p, err := built()
			if err == nil && !isSound[m.Test] {
				err = m.passes(p)
				isSound[m.Test] = err == nil
			}
			if errors.Is(err, errNotRun) && runtime.GOOS != "linux" {
				t.Skipf("%s needs Linux", m.Test)
			}
			if err == nil {
				err = m.isCaught(p)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// checkTests fails if a row is incomplete, or names a test that the package lacks.
func checkTests(mutants []Mutant) error {
	files, _ := filepath.Glob("*_test.go") // the pattern is valid
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		source.Write(text)
	}
	var faults []error
	hasTest := map[string]bool{} // by name
	for _, m := range mutants {
		function, _, _ := strings.Cut(m.Test, "/")
		switch {
		case m.Test == "" && hasTest[m.Name]:
		case m.Test == "" || m.Says == "" || m.Promise == "":
			faults = append(faults, fmt.Errorf("mutant %q needs a Promise, a Test and what that Says", m.Name))
		case hasTest[m.Name]:
			faults = append(faults, fmt.Errorf("two mutants are named %q: rename one", m.Name))
		case !strings.Contains(source.String(), "\nfunc "+function+"("):
			faults = append(faults, fmt.Errorf("mutant %q: this package has no %s: correct its row", m.Name, function))
		}
		hasTest[m.Name] = true
	}
	return errors.Join(faults...)
}

var errNotRun = errors.New("it is skipped, or does not exist")

// passes runs the test without the mistake.
func (m Mutant) passes(p *Program) error {
	out, err := m.command(p, "", "-test.v").CombinedOutput()
	if err == nil && !strings.Contains(string(out), "--- PASS: "+m.printedTest()+" ") {
		err = errNotRun
	}
	if err != nil {
		return fmt.Errorf("%s does not pass without the mistake: %w\n%s", m.Test, err, out)
	}
	return nil
}

// isCaught runs the test with the mistake. It omits -test.v, because the log of a subtest that passes could contain m.Says.
func (m Mutant) isCaught(p *Program) error {
	out, err := m.command(p, m.Name).CombinedOutput()
	var exit *exec.ExitError // a panic or a timeout has the code 2
	if !errors.As(err, &exit) || exit.ExitCode() != 1 || !strings.Contains(string(out), m.Says) {
		return fmt.Errorf("%s does not fail with %q: %v\n%s", m.Test, m.Says, err, out)
	}
	return nil
}

// printedTest returns the test's name as go test prints it.
func (m Mutant) printedTest() string { return strings.ReplaceAll(m.Test, " ", "_") }

// command returns the one that runs the test with the mistake of a name, or with none.
func (m Mutant) command(p *Program, mistake string, flags ...string) *exec.Cmd {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(m.printedTest()), "/", "$/^") + "$"
	c := p.Command(append(flags, "-test.run", pattern, "-test.timeout", "5m")...)
	// The seeds are the gate's, because others could miss the mistake by chance.
	c.Env = append(c.Env, variable+"="+mistake, "RINGMAIN_ALL=1", "RINGMAIN_TORTURE=", "RINGMAIN_SEEDS=", "RINGMAIN_SEED=", "RINGMAIN_FIRST_SEED=")
	return c
}
