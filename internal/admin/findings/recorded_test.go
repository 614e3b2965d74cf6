package findings

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
)

var update = flag.Bool("update", false, "write the files that the tests compare with")

// platform is a site with a kind of pool.
type platform struct {
	name string
	// setUp comes before the trouble. Its pool has a fleet, which isAlone takes away afterwards.
	setUp                 func(*Reading)
	isAlone, hasServerCLI bool
	// isMain is set if the scenarios for each condition run, too.
	isMain bool
}

func platforms() []platform {
	existing := inChart("ringmain-1", "existing")
	replicated := all(existing, inPool(func(p *api.PoolState) {
		p.Servers[0].Replication = &api.Replication{Copies: 2, Replicas: []api.Replica{{Address: "r:6379", State: api.ReplicaInSync}}}
	}))
	onMachine := func(r *Reading) { r.Site = advice.Site{} }
	as := func(setup string) func(*Reading) {
		return inPool(func(p *api.PoolState) { p.Setup, p.Managed = setup, setup != api.SetupPassThrough })
	}
	return []platform{
		{name: "machine", setUp: all(replicated, onMachine), isMain: true},
		{name: "generated", setUp: all(replicated, onMachine), isMain: true, hasServerCLI: true},
		{name: "pod", setUp: all(replicated, func(r *Reading) { r.Site = advice.Site{InPod: true} }), isMain: true},
		{name: "chart", setUp: inChart("ringmain-1", "durable"), isMain: true},
		{name: "chart/existing", setUp: replicated, isMain: true},
		{name: "chart/cache", setUp: inChart("ringmain-1", "cache")},
		{name: "chart/follower", setUp: inChart("ringmain-followers-x", "cache")},
		{name: "chart/sidecar", setUp: inChart("web-x", "durable")},
		{name: "chart/alone", setUp: replicated, isAlone: true},
		{name: "chart/pass-through", setUp: all(existing, as(api.SetupPassThrough)), isAlone: true},
		{name: "machine/follower", setUp: all(inChart("web-x", "existing"), onMachine)},
		{name: "machine/alone", setUp: all(replicated, onMachine), isAlone: true},
		{name: "machine/pass-through", setUp: all(existing, onMachine, as(api.SetupPassThrough)), isAlone: true},
		{name: "generated/cache", setUp: all(existing, onMachine, as(api.SetupCache)), hasServerCLI: true},
	}
}

// outcome has the findings of a scenario on a platform.
type outcome struct {
	scenario, platform string
	reading            *Reading
	findings           []Finding
}

func (p platform) outcomeOf(s scenario) outcome {
	r := readingAt(10, p.setUp, s.edit)
	if p.isAlone {
		r.Pools[0].View, r.Pools[0].Fleet = nil, nil
	}
	r.HasServerCLI = p.hasServerCLI
	return outcome{s.name, p.name, r, Diagnose(readingAt(0), r)}
}

// outcomes returns all combinations of scenarios and platforms. Tests share the result, and must not change it.
var outcomes = sync.OnceValue(func() (list []outcome) {
	everywhere := slices.Concat(troublesOfKinds(), variantsOfKinds(), variantsOfMisfits())
	known := map[[2]string][]Finding{} // by scenario and platform
	for i, s := range slices.Concat(everywhere, troublesOfConditions(), variantsOfConditions()) {
		for _, p := range platforms() {
			if !p.isMain && i >= len(everywhere) {
				continue
			}
			o := p.outcomeOf(s)
			known[[2]string{s.name, p.name}] = o.findings
			// Most conditions ignore their Choice, and would double the lists of scenarios.
			if base, found := strings.CutSuffix(s.name, "+choice"); !found || !reflect.DeepEqual(o.findings, known[[2]string{base, p.name}]) {
				list = append(list, o)
			}
		}
	}
	return list
})

// sighting is one finding of an outcome. Its scenario has a suffix for the second finding of a kind, and for revealed prefixes.
type sighting struct {
	Finding
	outcome
	// follows is the kind of the finding before it, or "".
	follows Kind
}

func (s sighting) String() string {
	return fmt.Sprintf("%s in %s on %s: %s %s", s.Kind, s.scenario, s.platform, s.Text, s.Action)
}

func sightings() (list []sighting) {
	for _, o := range outcomes() {
		var previous Kind
		counts := map[Kind]int{}
		for _, f := range o.findings {
			s := sighting{f, o, previous}
			if counts[f.Kind]++; counts[f.Kind] > 1 {
				s.scenario += fmt.Sprint("#", counts[f.Kind])
			}
			list, previous = append(list, s), f.Kind
			if f.PrefixesHidden {
				for i, shown := range revealed(f) {
					variant := s
					variant.Finding, variant.scenario = shown, fmt.Sprint(s.scenario, "+revealed", i+1)
					list = append(list, variant)
				}
			}
		}
	}
	return list
}

func asJSON(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expectFile compares a file with a text, or with -update writes it.
func expectFile(t *testing.T, path, text string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(path)
	got, want := strings.Split(text+"\n(end)", "\n"), strings.Split(string(stored)+"\n(end)", "\n")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("%s:%d differs (%v). If that is meant, run the test with -update.\n got %s\nwant %s", path, i+1, err, got[i], want[i])
			return
		}
	}
}

// revealed returns a finding that hides prefixes as privileged readers get it, for each kind of sample.
func revealed(f Finding) (list []Finding) {
	prefixes := []api.AnchoredPrefix{{Text: "session:", Share: 0.6}}
	for _, keys := range []api.Anchored{{}, {Share: 0.1}, {Share: 0.9}, {Share: 0.9, Prefixes: prefixes}} {
		f.ShowPrefixes(func() (api.Anchored, bool) { return keys, keys.Share > 0 })
		list = append(list, f)
	}
	return list
}

// testdata/README.md explains the files.
func TestFindingsAreAsRecorded(t *testing.T) {
	all := newRecording()
	for _, s := range sightings() {
		all.add(t, s)
	}
	files := all.files()
	for path, text := range files {
		expectFile(t, path, text)
	}
	stored, _ := filepath.Glob("testdata/kinds/*")
	for _, path := range stored {
		if files[filepath.ToSlash(path)] == "" {
			t.Errorf("no scenario leads to the findings in %s", path)
		}
	}
}

// statusReply is the part of /api/status that ringmain status reads.
type statusReply struct {
	Level    Level           `json:"level"`
	Findings []Finding       `json:"findings"`
	Pools    []api.PoolState `json:"pools"`
	Quorums  []Quorum        `json:"quorums"`
}

// Package cli records what ringmain status prints for these replies. It needs the healthy one first.
func TestRepliesAreAsRecorded(t *testing.T) {
	examples := []string{"healthy on machine", "dead on chart", "quorum_down on machine", "cached_locks on machine"}
	phrase := regexp.MustCompile(`"(\w+)":"(?:[^"\\ ]|\\.)* (?:[^"\\]|\\.)*"`)
	whole, hasReply := make([]string, len(examples)), map[Kind]bool{}
	var wordless string
	for _, o := range outcomes() {
		label := o.scenario + " on " + o.platform
		entry := func() string {
			return "# " + label + "\n" + asJSON(t, statusReply{o.findings[0].Level, o.findings, o.reading.Pools, append([]Quorum{}, o.reading.Quorums...)}) + "\n"
		}
		if i := slices.Index(examples, label); i >= 0 {
			whole[i] = entry()
		}
		if slices.ContainsFunc(o.findings, func(f Finding) bool { return !hasReply[f.Kind] }) {
			wordless += phrase.ReplaceAllString(entry(), `"$1":"($1)"`)
		}
		for _, f := range o.findings {
			hasReply[f.Kind] = true
		}
	}
	if i := slices.Index(whole, ""); i >= 0 {
		t.Fatalf("there is no scenario %s", examples[i])
	}
	expectFile(t, "testdata/replies.txt", strings.Join(whole, ""))
	expectFile(t, "testdata/wordless_replies.txt", wordless)
}

// A changed line counts twice in a diff. With the source and other tests, rewording must still change fewer than 50.
func TestNoPhraseIsRecordedOnManyLines(t *testing.T) {
	const phraseWords, maxLines = 5, 20
	paths, _ := filepath.Glob("testdata/kinds/*")
	others, _ := filepath.Glob("testdata/*.txt")
	word := regexp.MustCompile("`[^`]*`|[Nn]ode a\\b|pool main\\b|[^\\s`]+") // a command or a name counts as one
	label := regexp.MustCompile(`^[a-z]+[:+] `)
	places := map[string][]string{} // by phrase
	for _, path := range slices.Concat(paths, others, []string{"../../cli/testdata/status.txt", "../../../docs/reference/findings.md"}) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if strings.HasPrefix(line, "\t") { // scenarios, or rows of a table
				continue
			}
			words, place := word.FindAllString(label.ReplaceAllString(line, ""), -1), fmt.Sprint(path, ":", i+1)
			for ; len(words) >= phraseWords; words = words[1:] {
				if phrase := strings.Join(words[:phraseWords], " "); !slices.Contains(places[phrase], place) {
					places[phrase] = append(places[phrase], place)
				}
			}
		}
	}
	for phrase, list := range places {
		if len(list) > maxLines {
			t.Errorf("%q is on %d lines, such as %s: let clausesOf return the part that varies", phrase, len(list), list[len(list)-1])
		}
	}
}
