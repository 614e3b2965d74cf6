// Command list prints the tests of the packages that match a pattern, one in each line, with what they declare through package tier:
//
//	go run ./internal/testkit/tier/list ./integration +Race -Quiet
//
// +NAME keeps only the tests with this declaration, and -NAME only those without it. A test declares whatever its source names, or
// that of the functions and variables that it uses in its own package and in the test kits. Calls through interfaces are not followed.
package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

// declarations has the names in package tier that are listed.
var declarations = []string{"Variant", "Overload", "Quiet", "Turn", "Race", "Newer", "Foreign", "Shipped", "Starved"}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: list PACKAGE [+NAME|-NAME]...")
		os.Exit(2)
	}
	if err := list(os.Stdout, os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "list:", err)
		os.Exit(1)
	}
}

// list writes the tests of a package that pass all filters, sorted by name.
func list(out io.Writer, pkg string, filters []string) error {
	wanted := map[string]bool{}
	for _, filter := range filters {
		name := strings.TrimLeft(filter, "+-")
		if len(name) != len(filter)-1 || !slices.Contains(declarations, name) {
			return fmt.Errorf("%q is no filter: write + or - before one of %s", filter, strings.Join(declarations, ", "))
		}
		wanted[name] = filter[0] == '+'
	}
	g, err := load(pkg)
	if err != nil {
		return err
	}
	for _, test := range slices.Sorted(maps.Keys(g.tests)) {
		declared := declaredBy(g.reachedFrom(g.tests[test]))
		if passes(declared, wanted) {
			fmt.Fprintln(out, strings.Join(append([]string{test}, declared...), " "))
		}
	}
	return nil
}

// declaredBy returns the declarations among the symbols that a test reaches.
func declaredBy(reached map[symbol]bool) (declared []string) {
	has := func(name string) bool { return reached[symbol(kits+"tier."+name)] }
	implied := map[string]bool{"Quiet": has("Turn"), "Newer": reached[kits+"redistest.IsRedis70"]}
	for _, name := range declarations {
		if has(name) || implied[name] {
			declared = append(declared, name)
		}
	}
	return declared
}

func passes(declared []string, wanted map[string]bool) bool {
	for name, want := range wanted {
		if slices.Contains(declared, name) != want {
			return false
		}
	}
	return true
}
