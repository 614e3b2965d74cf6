package fleet

import (
	"context"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

// textRegister is a store.Register for one goroutine.
type textRegister struct {
	text     string
	revision uint64
}

func (r *textRegister) Load(context.Context) (string, uint64, error) { return r.text, r.revision, nil }

func (r *textRegister) Swap(_ context.Context, revision uint64, text string) (uint64, bool, error) {
	if revision != r.revision {
		return 0, false, nil
	}
	r.text, r.revision = text, revision+1
	return r.revision, true, nil
}

// poolFile is a rerouting.Pool that has only its configuration.
type poolFile struct {
	rerouting.Pool
	cfg *config.Pool
}

func (p poolFile) Config() *config.Pool { return p.cfg }

// poolNamed returns a pool with a server for each letter.
func poolNamed(letters string) *config.Pool {
	p := &config.Pool{}
	for _, letter := range letters {
		p.Nodes = append(p.Nodes, config.Node{Name: string(letter), Address: string(letter) + ":1", Weight: 1})
	}
	return p
}

// memberWith returns a member that has just started with the pool of poolNamed.
func memberWith(letters string, files, reports *textRegister) *Fleet {
	f := &Fleet{incarnation: "own", world: pace.Real{}, host: poolFile{cfg: poolNamed(letters)}}
	f.files.free = make(chan struct{}, 1)
	f.files.free <- struct{}{}
	f.files.register, f.files.began, f.reports = files, rerouting.LayoutOf(f.file()), reports
	return f
}

func TestMemberRestoresTheFilesThatTheStoreHasLost(t *testing.T) {
	register, reports := &textRegister{}, &textRegister{text: `{"own": {"count": 1}, "x": {"count": 7}, "y": {"count": 9}}`}
	f := memberWith("abc", register, reports)
	share := func() *coordination.Files {
		t.Helper()
		if _, err := f.changeFiles(t.Context(), func(*coordination.Files, state.Layout) {}); err != nil {
			t.Fatal(err)
		}
		return decodeFiles(register.text)
	}
	if record := share(); record.Expected != 2 || share().Version != record.Version {
		t.Fatalf("after two calls with the same file: %s", register.text)
	}
	backup := register.text
	f.host = poolFile{cfg: poolNamed("abd")}
	share()
	for _, lost := range []string{"", backup, "{"} {
		register.text = lost
		if record := share(); len(record.Members) != 1 || !record.Members[0].Edited || len(record.Standing) != 1 {
			t.Errorf("after the store had %q: %s", lost, register.text)
		}
	}
}

func TestReloadBeforeTheStoreAnswersIsAnEdit(t *testing.T) {
	f := memberWith("abc", &textRegister{}, &textRegister{})
	f.host = poolFile{cfg: poolNamed("abd")}
	record, err := f.changeFiles(t.Context(), func(*coordination.Files, state.Layout) {})
	if err != nil || !record.Members[0].Edited {
		t.Errorf("%+v, %v", record, err)
	}
}

func TestMemberThatWithdrawsAnUnconfirmedChangeIsNotAdvisedToForceIt(t *testing.T) {
	used, wanted := rerouting.LayoutOf(poolNamed("abc")), rerouting.LayoutOf(poolNamed("abd"))
	record := &coordination.Files{}
	for _, file := range []state.Layout{used, wanted} {
		record.Enter("A", "host-a", file)
		record.Enter("B", "host-b", file)
	}
	record.Complete, record.Standing = true, []string{state.Fingerprint(wanted)}
	record.Goal = &state.Goal{To: wanted.Servers, Hashing: wanted.Hashing, Trouble: "run ringmain reload --force", Paused: true, Unconfirmed: true}
	record.Enter("A", "host-a", used)
	text := outlook("main", record, used, used, []string{"A", "B"}, naming{}).Text
	if strings.Contains(text, "--force") || !strings.Contains(text, "the list stays as it is when these members have the same nodes, too: host-b") {
		t.Errorf("the outlook is %q", text)
	}
}

func TestOutlookDeclaresItsStepsAndQuotesOnlyTheTrouble(t *testing.T) {
	list := func(letters string) state.Layout { return rerouting.LayoutOf(poolNamed(letters)) }
	record := &coordination.Files{}
	record.Enter("A", "host-a", list("abc"))
	record.Enter("B", "host-b", list("abc"))
	record.Complete = true
	record.Goal = &state.Goal{To: list("abd").Servers, Hashing: list("abd").Hashing, Trouble: `the key "k" is too large`, Paused: true}
	record.Enter("A", "host-a", list("abe"))
	record.Enter("B", "host-b", list("abd"))
	got := outlook("main", record, list("abe"), list("abc"), []string{"A", "B"}, naming{}).Public()
	if want := advice.RunCommand | advice.EditNodes | advice.NamesNodes | advice.NamesFile; got.Asks.Steps != want {
		t.Errorf("steps %b, want %b for %q", got.Asks.Steps, want, got.Text)
	}
	if quotes := got.Asks.Quotes; len(quotes) != 1 || quotes[0].Text != "a key (see the log) is too large" {
		t.Errorf("the quotes are %+v", quotes)
	}
}

func TestOutlookNamesTheStepsAndWhatTheyWaitFor(t *testing.T) {
	list := func(letters string) state.Layout { return rerouting.LayoutOf(poolNamed(letters)) }
	for _, test := range []struct {
		own, other, live string // the files of two members that began with abc, and the live members
		goal             *state.Goal
		want             string
	}{
		{"abc", "abd", "A B", nil, ""},
		{"abd", "abc", "A B", nil, "the list will change (add d d:1, remove c) when these members have the same nodes, too: host-b. Edit their files"},
		{"abd", "abd", "A B released", nil, "told their nodes: it waits for 1 member"},
		{"abd", "abd", "A B", nil, "the list will change (add d d:1, remove c) in a moment"},
		{"abd", "abd", "A B", &state.Goal{To: list("abd").Servers, Hashing: list("abd").Hashing}, "the list is changing (add d d:1, remove c)"},
		{"abd", "abd", "A B", &state.Goal{To: list("abd").Servers, Hashing: list("abd").Hashing, Trouble: "d is down"}, "the change of the list has stopped: d is down. Ringmain keeps trying"},
		{"abe", "abd", "A B", &state.Goal{To: list("abd").Servers, Hashing: list("abd").Hashing, Trouble: "d is down"}, "keeps trying. Then the list will change (add e e:1, remove c) when"},
	} {
		record := &coordination.Files{}
		record.Enter("A", "host-a", list("abc"))
		record.Enter("B", "host-b", list("abc"))
		record.Complete, record.Goal = true, test.goal
		record.Enter("A", "host-a", list(test.own))
		record.Enter("B", "host-b", list(test.other))
		got := outlook("main", record, list(test.own), list("abc"), strings.Fields(test.live), naming{})
		if !strings.Contains(got.Text, test.want) || test.want == "" && got.Text != "" {
			t.Errorf("got  %q\nwant %q", got.Text, test.want)
		}
	}
}

func TestListChangeIsAgreedOnlyIfItGoesOnByItself(t *testing.T) {
	list := func(letters string) state.Layout { return rerouting.LayoutOf(poolNamed(letters)) }
	goal := func(trouble string) *state.Goal {
		return &state.Goal{To: list("abd").Servers, Hashing: list("abd").Hashing, Trouble: trouble}
	}
	for name, test := range map[string]struct {
		own, other, live string // the files of two members that began with abc, and the live members
		goal             *state.Goal
		want             string
	}{
		"no change":            {"abc", "abc", "A B", nil, ""},
		"only the other's":     {"abc", "abd", "A B", nil, ""},
		"only its own":         {"abd", "abc", "A B", nil, api.ListAwaitsFiles},
		"the other is missing": {"abd", "abc", "A", nil, api.ListAgreed},
		"about to begin":       {"abd", "abd", "A B", nil, api.ListAgreed},
		"under way":            {"abd", "abd", "A B", goal(""), api.ListAgreed},
		"refused":              {"abd", "abd", "A B", goal("d is down"), ""},
		"the next deployment":  {"abe", "abd", "A B", goal(""), api.ListAwaitsFiles},
	} {
		record := &coordination.Files{}
		record.Enter("A", "host-a", list("abc"))
		record.Enter("B", "host-b", list("abc"))
		record.Complete, record.Goal = true, test.goal
		record.Enter("A", "host-a", list(test.own))
		record.Enter("B", "host-b", list(test.other))
		if got := listChange(record, list(test.own), list("abc"), strings.Fields(test.live)); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
