package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestTestsAreSelectedByWhatTheyAndTheirHelpersDeclare(t *testing.T) {
	gate := gateList{{folder: "internal/testkit/tier/list/testdata/sample", name: "TestMethod/fleet"}, {folder: "integration", name: "TestLong"}}
	for filters, want := range map[string]string{
		"": "TestItself Race Newer Gate\nTestLong Long Release\nTestMethod Quiet Turn Listed Gate Release\nTestNamesakes Gate\n" +
			"TestTable Overload Race Release\nTestVersion Newer Gate\n",
		"+Race -Overload":              "TestItself Race Newer Gate\n",
		"+Gate +Quiet +tools -quorums": "TestMethod/fleet Quiet Turn Listed Gate Release\n",
		"+Gate +Differs -Race":         "TestMethod/fleet Quiet Turn Listed Gate Release\nTestVersion Newer Gate\n",
		"-Differs":                     "TestNamesakes Gate\n",
	} {
		want = strings.ReplaceAll(want, "\n", " "+kits+"tier/list/testdata/sample\n")
		var out strings.Builder
		if err := list(&out, gate, strings.Fields("./testdata/sample "+filters)); err != nil || out.String() != want {
			t.Errorf("with %q, it prints\n%s(%v), want\n%s", filters, &out, err, want)
		}
	}
}

func TestUnknownFiltersAreRefused(t *testing.T) {
	for _, filter := range []string{"", "Race", "+race", "+-Race"} {
		if err := list(nil, nil, []string{"./testdata/sample", filter}); err == nil || !strings.Contains(err.Error(), "is no filter") {
			t.Errorf("%q: %v", filter, err)
		}
	}
}

func TestCostlyTestJoinsTheGateOnlyByName(t *testing.T) {
	for _, c := range []struct{ folder, declared, rows, want string }{
		{"integration", "Long Race", "", "Release"},
		{"integration", "All Newer", "", "Release"},
		{"integration", "Long Race", "TestX", "Listed Gate"},
		{"integration", "Long", "TestX/a", "Listed Gate Release"},
		{"integration", "Race", "", "Gate"},
		{"proxy/simtest", "", "", "Release"},
		{"internal/consensus/lock", "Seeds", "", "Release"},
		{"internal/consensus/lock", "Long", "", "Release"},
		{"internal/store", "All Quiet", "", "Gate"},
		{"lab/deploy", "Quiet", "", "Release"},
		{"lab/bench", "All", "", "Release"},
		{"lab/deploy", "", "", "Gate"},
		{"lab/cluster", "", "", "Cluster"},
	} {
		got := placesOf(test{name: "TestX", folder: c.folder}, strings.Fields(c.declared), strings.Fields(c.rows))
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: its places are %v", c, got)
		}
	}
}

func TestMistakesInTheGatesListAreRefused(t *testing.T) {
	for rows, want := range map[string]string{
		"3 TestA":                        "gate.txt:2: invalid row",
		"TestA Locks":                    "gate.txt:2: invalid row",
		"0 TestA Locks":                  "gate.txt:2: invalid row",
		"3 TestA.* Locks":                "gate.txt:2: invalid row",
		"3 TestA Locks\n3 TestA Order":   "gate.txt:3: line 2 already names TestA",
		"3 TestA/b Locks\n3 TestA Order": "gate.txt:3: line 2 already names TestA/b",

		fmt.Sprintf("%d TestA Locks\n1 TestB Order", budget): "remove rows for 1 s",
	} {
		gate, err := parseGateList("[integration]\n" + rows)
		if err == nil {
			err = gate.checkBudget()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: the error is %v, want %q", rows, err, want)
		}
	}
}
