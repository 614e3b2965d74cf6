package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"ringmain/internal/admin/preview"
	"ringmain/internal/api"
)

// callPlan runs the command plan for the change between two configurations.
func callPlan(t *testing.T, running, next string, args ...string) string {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"config.yaml": running, "new.yaml": next} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	code, stdout, stderr := callHere(t, append([]string{"plan", "new.yaml"}, args...)...)
	if code != ExitOK || stderr != "" {
		t.Fatalf("exit code %d, errors %s", code, stderr)
	}
	return stdout
}

// abc returns a configuration whose pool main has the servers a, b and c, and more settings.
func abc(nodes, settings string) string {
	return "pools:\n  main:\n    nodes: [{name: a, address: 'localhost:1'}, {name: b, address: 'h:2'}, {name: c, address: 'h:3'}" + nodes + "]\n    " + settings + "\n"
}

func TestPlanNamesAServerWithItsAddressIfThatChanges(t *testing.T) {
	got := callPlan(t, abc("", ""), strings.Replace(abc("", ""), "'h:3'", "'h:9'", 1))
	if !strings.Contains(got, "%  c at h:3 -> c at h:9\n") {
		t.Error(got)
	}
}

func TestPlanOfManyServersIsShort(t *testing.T) {
	pool := func(distribution string, first, last int) string {
		var nodes []string
		for i := first; i < last; i++ {
			nodes = append(nodes, fmt.Sprintf("'redis-%d.example:6379'", i))
		}
		return "pools: {main: {distribution: " + distribution + ", nodes: [" + strings.Join(nodes, ", ") + "]}}"
	}
	got := callPlan(t, pool("ring", 0, 200), pool("ring", 1, 201))
	for _, want := range []string{"%      0%    0.5%      0%  redis-0.example:6379\n", "      0%    0.5%      0%    0.5%  redis-200.example:6379\n", "  and 199 nodes that lose and gain less\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
	got = callPlan(t, pool("ring", 0, 200), pool("modula", 0, 150))
	for _, want := range []string{"51 changes:\n", "  pools.main.nodes: 50 removed: redis-150.example:6379, ", " and 42 more\n", "  pools.main.distribution: ring -> modula\n", "  and 180 nodes that lose"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
	if lines := strings.Count(got, "\n"); lines > 40 {
		t.Errorf("%d lines:\n%s", lines, got)
	}
}

func TestPlanOfEqualConfigurations(t *testing.T) {
	if got := callPlan(t, abc("", ""), "# a comment\n"+abc("", "")); got != "Both configurations have the same values.\n" {
		t.Error(got)
	}
}

// changedFile is the configuration of a running Ringmain whose file has changed.
type changedFile struct {
	api.Configuration
	preview *preview.Preview
	err     error
}

func (c *changedFile) Preview() (any, error) { return c.preview, c.err }

func TestPlanWithoutAFileAsksTheRunningProgram(t *testing.T) {
	c := &changedFile{preview: &preview.Preview{
		Changes: []api.ConfigChange{{Key: "users[ann].access", Before: "read", After: "write"}}, Effects: []string{"Ann writes\x1b[31m."},
	}}
	startAPI(t, &fakeOperator{configuration: c}, token, "")
	for _, args := range [][]string{{"plan"}, {"plan", "config.yaml"}} {
		code, stdout, stderr := callHere(t, args...)
		want := "1 change:\n  users[ann].access: read -> write\n\nEffects of the new configuration:\n  - Ann writes?[31m.\n"
		if code != ExitOK || stdout != want || stderr != "" {
			t.Errorf("%v: exit code %d, %q, %s", args, code, stdout, stderr)
		}
	}
	c.err = errors.New("config.yaml:1: x\nconfig.yaml:2: y")
	if code, _, stderr := callHere(t, "plan"); code != ExitError || stderr != "ringmain plan: config.yaml:1: x\nconfig.yaml:2: y\n" {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

func TestPlanListsMixedKeysEvenIfNothingChanges(t *testing.T) {
	startAPI(t, &fakeOperator{configuration: &changedFile{preview: &preview.Preview{
		MixedKeys: []preview.KeyUse{{Pool: "main", Kind: "command", Name: "rename", Detail: `uses "a" with "b"`, Count: 7}},
		Unchecked: []preview.KeyUse{{Pool: "main", Kind: "function", Name: "f", Detail: "why"}},
	}}}, token, "")
	_, stdout, _ := callHere(t, "plan")
	for _, want := range []string{"same values.\n\n", ` 7  pool main: command rename uses "a" with "b"`, "pool main: function f: why"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("%q is not in\n%s", want, stdout)
		}
	}
}

func TestPlanReportsInvalidFilesLikeCheck(t *testing.T) {
	_, _, want := call(t, "x: 1\ny: 2\n", "check")
	if err := os.WriteFile("good.yaml", []byte(abc("", "")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"plan", "config.yaml", "--config", "good.yaml"}, {"plan", "good.yaml"}} {
		if code, stdout, stderr := callHere(t, args...); code != ExitError || stdout != "" || stderr != want {
			t.Errorf("%v: exit code %d, output %q, errors\n%s\nwant\n%s", args, code, stdout, stderr, want)
		}
	}
}

func TestPlanTakesOneFile(t *testing.T) {
	if code, _, stderr := callHere(t, "plan", "good.yaml", "config.yaml"); code != ExitUsage || !strings.Contains(stderr, "usage: ringmain plan [FILE]") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}
