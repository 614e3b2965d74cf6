package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"ringmain/internal/api"
)

func TestCleanSaysWhatToDoWithTheKeysThatItFinds(t *testing.T) {
	old, unsure := api.Copies{Node: "a", Keys: 2, Examples: []string{"k1"}}, api.Copies{Node: "b", Unsure: 78, UnsureExamples: []string{"k2", "k3"}}
	const warning, done, nothing, left = "Do not delete these keys, but use ringmain reload --force", "They are deleted.", "There is nothing to delete.", "Other keys may be old copies, too: 78 on b (such as k2 k3)."
	for _, c := range []struct {
		servers []api.Copies
		removed bool
		want    []string
	}{
		{[]api.Copies{old}, false, []string{warning}},
		{[]api.Copies{old}, true, []string{done}},
		{[]api.Copies{old, unsure}, false, []string{warning, left}},
		{[]api.Copies{old, unsure}, true, []string{done, left}},
		{[]api.Copies{unsure}, true, []string{left}},
		{[]api.Copies{{Node: "c"}}, false, []string{nothing}},
	} {
		var out bytes.Buffer
		if err := printCopies(&out, c.servers, c.removed); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, text := range []string{warning, done, nothing, left} {
			if strings.Contains(out.String(), text) {
				got = append(got, text)
			}
		}
		if strings.Join(got, "|") != strings.Join(c.want, "|") {
			t.Errorf("%+v, removed: %v: got\n%s", c.servers, c.removed, out.String())
		}
	}
}

// reloadedFile is the configuration of a running Ringmain. Each reload changes one setting.
type reloadedFile struct {
	api.Configuration
	warnings []string
}

func (*reloadedFile) Reload(context.Context, bool) ([]api.ConfigChange, error) {
	return []api.ConfigChange{{Key: "limits.clients", Before: "1", After: "2"}}, nil
}

func (f *reloadedFile) Config() api.ConfigState { return api.ConfigState{Warnings: f.warnings} }

func TestReloadPrintsWarningsOfTheNewConfiguration(t *testing.T) {
	const changes = "KEY             BEFORE  AFTER\nlimits.clients  1       2\n\nreloaded: 1 change\n"
	const inJSON = `{"done":true,"changes":[{"key":"limits.clients","before":"1","after":"2"}],"warnings":[`
	for _, c := range []struct {
		warnings         []string
		text, jsonOutput string
	}{
		{nil, changes, inJSON + "]}\n"},
		{[]string{"f:4: x\x1b[31m", "f:5: y"}, changes + "warning: f:4: x?[31m\nwarning: f:5: y\n", inJSON + `"f:4: x\u001b[31m","f:5: y"]}` + "\n"},
	} {
		startAPI(t, &fakeOperator{configuration: &reloadedFile{warnings: c.warnings}}, token, token)
		if code, stdout, stderr := callHere(t, "reload"); code != ExitOK || stdout != c.text || stderr != "" {
			t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
		}
		if code, stdout, stderr := callHere(t, "reload", "--json"); code != ExitOK || stdout != c.jsonOutput || stderr != "" {
			t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
		}
	}
}
