package main

import (
	"strings"
	"testing"
)

func TestTestsAreSelectedByWhatTheyAndTheirHelpersDeclare(t *testing.T) {
	for filters, want := range map[string]string{
		"":                "TestItself Race Newer\nTestMethod Quiet Turn\nTestNamesakes\nTestTable Overload Race\nTestVersion Newer\n",
		"+Race -Overload": "TestItself Race Newer\n",
	} {
		var out strings.Builder
		if err := list(&out, "./testdata/sample", strings.Fields(filters)); err != nil || out.String() != want {
			t.Errorf("with %q, it prints\n%s(%v), want\n%s", filters, &out, err, want)
		}
	}
}

func TestUnknownFiltersAreRefused(t *testing.T) {
	for _, filter := range []string{"", "Race", "+race", "+-Race"} {
		if err := list(nil, "./testdata/sample", []string{filter}); err == nil || !strings.Contains(err.Error(), "is no filter") {
			t.Errorf("%q: %v", filter, err)
		}
	}
}
