package main

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// mutantsTest is the name of the test that runs a package's mutants of the source.
const mutantsTest = "TestMutantsAreCaught"

// promiseOf returns the promise that a row's mutant names in its table, or "" if there is no such mutant.
func promiseOf(t *testing.T, r row) string {
	t.Helper()
	_, subtest, _ := strings.Cut(r.name, "/")
	name := strings.ReplaceAll(regexp.QuoteMeta(subtest), "_", "[ _]")
	for _, constant := range matchesIn(t, path.Join(r.folder, "mutants_test.go"), `\.(\w+), (?:Name: )?"`+name+`"`) {
		for _, promise := range matchesIn(t, "internal/testkit/mutant/promise.go", `\b`+constant+` +Promise = "([^"]+)"`) {
			return promise
		}
	}
	return ""
}

// The gate fails if a listed mutant is not caught, or is skipped.
func TestGateCatchesAMutantOfEachPromise(t *testing.T) {
	isGuarded := map[string]bool{} // by promise
	for _, r := range mustGateList(t) {
		if r.function() != mutantsTest {
			continue
		}
		promise := promiseOf(t, r)
		if promise == "" || !strings.Contains(r.guards, promise) {
			t.Errorf("%s:%d: %s/mutants_test.go has no such mutant for %q: correct the row", gateFile, r.line, r.folder, r.guards)
		}
		isGuarded[promise] = true
	}
	promises := matchesIn(t, "ARCHITECTURE.md", `\n\| \*\*([^*]+)\.\*\* `)
	if len(promises) == 0 {
		t.Fatal("ARCHITECTURE.md has no table of promises")
	}
	for _, promise := range promises {
		if !isGuarded[promise] {
			t.Errorf("%s: no mutant guards %q: add a row for a subtest of %s", gateFile, promise, mutantsTest)
		}
	}
}
