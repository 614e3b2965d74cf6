package cli

import (
	"strings"
	"testing"

	"ringmain/internal/api"
)

func TestServersArePrintedAsATable(t *testing.T) {
	startAPI(t, &fakeOperator{}, token, token)
	code, stdout, stderr := callHere(t, "servers", "main")
	want := `NAME       ADDRESS        WEIGHT  STATE     KEYS
a          10.0.0.1:6379  1       up        25.0%
long-name  10.0.0.2:6379  3       rerouted  75.0%

Ringmain is deleting old copies of keys that have moved. The list cannot change until that is done.

The configuration of this proxy has other nodes: c is not in the list
`
	if code != ExitOK || stdout != want || stderr != "" {
		t.Errorf("exit code %d, %s, %s", code, stdout, stderr)
	}
}

// Each command line leads to one request: the action, the pool, the name, the address, the weight, and whether it is only
// a preview. Invalid command lines, whose request is "", lead to none.
func TestChangesOfTheListAreOnlyPreviewedWithoutYes(t *testing.T) {
	for line, want := range map[string]string{
		"servers main add c h:1":              "add main c h:1 1 true",
		"servers main add c h:1 --weight 2":   "add main c h:1 2 true",
		"servers main add c h:1 --yes":        "add main c h:1 1 false",
		"servers main remove ../c --yes":      "remove main ../c  0 false",
		"servers main weight c 3 --yes":       "weight main c  3 false",
		"servers main move c unix:/x --yes":   "move main c unix:/x 0 false",
		"servers main remove c --json":        "remove main c  0 true",
		"servers main remove c --json --yes":  "remove main c  0 false",
		"servers --yes main weight -- c 3":    "weight main c  3 false",
		"servers a/b move x 10.0.0.1:6379":    "move a/b x 10.0.0.1:6379 0 true",
		"servers main add c [::1]:1 --weight": "",
		"servers main add c":                  "",
		"servers main weight c many":          "",
		"servers main weight c 0":             "",
		"servers main remove c d":             "",
		"servers main reset c --yes":          "",
		"servers main reset --yes --force":    "",
		"servers main drop c":                 "",
		"servers main --yes":                  "",
		"servers main remove c --weight 2":    "",
		"servers --json":                      "",
	} {
		t.Run(line, func(t *testing.T) {
			f := &fakeOperator{}
			startAPI(t, f, token, token)
			code, stdout, stderr := callHere(t, strings.Fields(line)...)
			wantCode := ExitOK
			if want == "" {
				wantCode = ExitUsage
			}
			if got := strings.Join(f.requests, ","); got != want || code != wantCode {
				t.Errorf("exit code %d, want %d; request %q, want %q: %s", code, wantCode, got, want, stderr)
			}
			if want == "" || strings.Contains(line, "json") {
				return
			}
			preview := strings.HasSuffix(want, "true")
			if strings.Contains(stdout, "Nothing has changed") != preview {
				t.Errorf("preview %v, but it printed %s", preview, stdout)
			}
			if !strings.Contains(stdout, "37.5% of the keys") { // the sum of fakeOperator's moves
				t.Errorf("the share of the keys that move is missing in %s", stdout)
			}
		})
	}
}

func TestRefusedChangeOfTheListFails(t *testing.T) {
	startAPI(t, &fakeOperator{err: api.Refused("no server is called %q", "c")}, token, token)
	expectFailure(t, `no server is called "c"`, "servers", "main", "remove", "c", "--yes")
}

func TestResetIsOnlyPreviewedWithoutYes(t *testing.T) {
	operator := &fakeOperator{}
	startAPI(t, operator, token, token)
	for _, test := range []struct{ line, says string }{{"servers main reset", "Nothing has changed"}, {"servers main reset --yes", "has begun empty"}} {
		if code, stdout, stderr := callHere(t, strings.Fields(test.line)...); code != ExitOK || !strings.Contains(stdout, test.says) {
			t.Errorf("%s: exit code %d, %s, %s", test.line, code, stdout, stderr)
		}
	}
	if got, want := strings.Join(operator.requests, "; "), "reset main   0 true; reset main   0 false"; got != want {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}
