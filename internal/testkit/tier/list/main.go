// Command list prints the tests of some packages, one in each line, with their labels and their package:
//
//	go run ./internal/testkit/tier/list ./integration +Gate -Quiet
//
// The labels say what a test declares through package tier, and whether the gate and the release check run it. +NAME keeps only the
// tests with this label or in this area, and -NAME only the others. With +Gate, a test of which the gate's list names only subtests is
// replaced by these.
//
// A test declares whatever its source names, or that of the functions and variables that it uses in its own package and in the test
// kits. Calls through interfaces are not followed.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

func main() {
	gate, err := readGateList()
	if err == nil {
		err = list(os.Stdout, gate, os.Args[1:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "list:", err)
		os.Exit(1)
	}
}

// list writes the tests of the packages among the arguments that pass all filters among them, sorted by folder and name.
func list(out io.Writer, gate gateList, arguments []string) error {
	packages, wanted, err := parseArguments(arguments)
	if err != nil {
		return err
	}
	g, err := load(packages)
	if err != nil {
		return err
	}
	slices.SortFunc(g.tests, func(a, b test) int { return cmp.Or(cmp.Compare(a.folder, b.folder), cmp.Compare(a.name, b.name)) })
	for _, t := range g.tests {
		reached := g.reachedFrom(t.symbol)
		declared, rows := declaredBy(reached), gate.namesOf(t)
		labels, unprinted := slices.Concat(declared, placesOf(t, declared, rows)), areasOf(t)
		if len(rows) > 0 || canDiffer(reached) {
			unprinted = append(unprinted, differs)
		}
		if !passes(slices.Concat(labels, unprinted), wanted) {
			continue
		}
		names := []string{t.name}
		if wanted["Gate"] && len(rows) > 0 {
			names = rows
		}
		for _, name := range names {
			fmt.Fprintln(out, name, strings.Join(labels, " "), path.Join(module, t.folder))
		}
	}
	return nil
}

// parseArguments separates the packages from the filters. wanted says of a label or an area whether a test must have it, or must not.
func parseArguments(arguments []string) (packages []string, wanted map[string]bool, err error) {
	labels, areaNames := slices.Concat(declarations, places, []string{differs}), slices.Sorted(maps.Keys(areas))
	wanted = map[string]bool{}
	for _, argument := range arguments {
		if strings.HasPrefix(argument, ".") || strings.HasPrefix(argument, module) {
			packages = append(packages, argument)
			continue
		}
		name := strings.TrimLeft(argument, "+-")
		if len(name) != len(argument)-1 || !slices.Contains(labels, name) && !slices.Contains(areaNames, name) {
			return nil, nil, fmt.Errorf("%q is no filter: write + or - before a label or an area\nlabels: %s\nareas: %s",
				argument, strings.Join(labels, ", "), strings.Join(areaNames, ", "))
		}
		wanted[name] = argument[0] == '+'
	}
	if len(packages) == 0 {
		return nil, nil, errors.New("name a package, as in: list ./integration +Gate -Quiet")
	}
	return packages, wanted, nil
}

func passes(labels []string, wanted map[string]bool) bool {
	for name, want := range wanted {
		if slices.Contains(labels, name) != want {
			return false
		}
	}
	return true
}
