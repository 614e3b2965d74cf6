package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

const (
	// gateFile is the path of the gate's list in the repository. Its head explains the format.
	gateFile = ".ci/gate.txt"
	// budget limits the sum of the list's costs, in seconds on the slow machine that the list names. The whole gate should take 20 minutes
	// on two fast cores.
	budget = 1100
)

// row admits a costly test to the gate.
type row struct {
	line   int
	folder string // of the test, from the root of the repository
	name   string // of a test, or of one of its direct subtests, as go test prints it
	cost   int    // seconds that it adds to the gate
	guards string // a promise, a feature or a stored format
}

// function returns the name of the test without that of a subtest.
func (r row) function() string {
	function, _, _ := strings.Cut(r.name, "/")
	return function
}

// gateList has the rows of gateFile.
type gateList []row

var (
	folderLine = regexp.MustCompile(`^\[([\w/]*)\]$`)
	rowLine    = regexp.MustCompile(`^([1-9]\d{0,5})\s+(Test\w+(?:/[\w.,-]+)?)\s+(\S.*)$`)
)

// repository returns the root folder, also from within the lab.
func repository() (string, error) {
	out, err := goList("-m", "-f", "{{.Dir}}", module)
	return strings.TrimSpace(string(out)), err
}

func readGateList() (gateList, error) {
	root, err := repository()
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(filepath.Join(root, gateFile))
	if err != nil {
		return nil, err
	}
	return parseGateList(string(text))
}

// parseGateList refuses a test that has two rows. Scripts know tests only by name, so that also applies to namesakes in two folders.
func parseGateList(text string) (gate gateList, err error) {
	var folder string
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if m := folderLine.FindStringSubmatch(line); m != nil {
			folder = m[1]
			continue
		}
		m := rowLine.FindStringSubmatch(line)
		if m == nil {
			return nil, fmt.Errorf("%s:%d: invalid row: write a cost of at least 1, a test or subtest, and what it guards", gateFile, i+1)
		}
		cost, _ := strconv.Atoi(m[1]) // rowLine has checked it
		r := row{line: i + 1, folder: folder, name: m[2], cost: cost, guards: m[3]}
		for _, earlier := range gate {
			if earlier.name == r.name || earlier.name == r.function() || earlier.function() == r.name {
				return nil, fmt.Errorf("%s:%d: line %d already names %s: remove one of them", gateFile, r.line, earlier.line, earlier.name)
			}
		}
		gate = append(gate, r)
	}
	return gate, nil
}

// checkBudget fails if the recorded costs exceed the budget.
func (gate gateList) checkBudget() error {
	sum := 0
	for _, r := range gate {
		sum += r.cost
	}
	if sum > budget {
		return fmt.Errorf("%s: its tests cost %d s, but the budget is %d s: remove rows for %d s, which `make release-check` then runs",
			gateFile, sum, budget, sum-budget)
	}
	return nil
}

// namesOf returns the names in the rows of a test and of its subtests.
func (gate gateList) namesOf(t test) (names []string) {
	for _, r := range gate {
		if r.folder == t.folder && r.function() == t.name {
			names = append(names, r.name)
		}
	}
	return names
}
