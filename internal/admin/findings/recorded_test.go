package findings

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	// isMain is set if each condition and whole replies are recorded, too.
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

// statusReply is the part of /api/status that ringmain status reads.
type statusReply struct {
	Level    Level           `json:"level"`
	Findings []Finding       `json:"findings"`
	Pools    []api.PoolState `json:"pools"`
	Quorums  []Quorum        `json:"quorums"`
}

func (p platform) replyTo(trouble func(*Reading)) statusReply {
	r := readingAt(10, p.setUp, trouble)
	if p.isAlone {
		r.Pools[0].View, r.Pools[0].Fleet = nil, nil
	}
	r.HasServerCLI = p.hasServerCLI
	list := Diagnose(readingAt(0), r)
	return statusReply{list[0].Level, list, r.Pools, append([]Quorum{}, r.Quorums...)}
}

// recording has distinct lines of JSON, each with the labels of the cases that lead to it.
type recording struct {
	lines  []string
	labels map[string][]string // by line
}

// recordings has a recording for each path of a file.
type recordings map[string]*recording

func (files recordings) add(t *testing.T, path, label string, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	if files[path] == nil {
		files[path] = &recording{labels: map[string][]string{}}
	}
	r, line := files[path], string(text)
	if r.labels[line] == nil {
		r.lines = append(r.lines, line)
	}
	if !slices.Contains(r.labels[line], label) {
		r.labels[line] = append(r.labels[line], label)
	}
}

func (r *recording) String() string {
	var b strings.Builder
	for _, line := range r.lines {
		b.WriteString("# " + strings.Join(r.labels[line], ", ") + "\n" + line + "\n")
	}
	return b.String()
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

// testdata/kinds has each variant of each finding. testdata/replies.txt has a whole reply for each kind and main platform, from which
// package cli records what ringmain status prints.
func TestFindingsAreAsRecorded(t *testing.T) {
	files, hasReply := recordings{}, map[string]bool{}
	record := func(p platform, trouble func(*Reading)) {
		whole := p.replyTo(trouble)
		for _, f := range whole.Findings {
			path := "testdata/kinds/" + string(f.Kind) + ".txt"
			files.add(t, path, p.name, f)
			if f.PrefixesHidden {
				for _, shown := range revealed(f) {
					files.add(t, path, p.name, shown)
				}
			}
			if label := string(f.Kind) + " on " + p.name; p.isMain && !hasReply[label] {
				hasReply[label] = true
				files.add(t, "testdata/replies.txt", label, whole)
			}
		}
	}
	everywhere := slices.Concat(troublesOfKinds(), variantsOfKinds(), variantsOfMisfits())
	for i, trouble := range slices.Concat(everywhere, troublesOfConditions(), variantsOfConditions()) {
		for _, p := range platforms() {
			if p.isMain || i < len(everywhere) {
				record(p, trouble)
			}
		}
	}
	for path, r := range files {
		expectFile(t, path, r.String())
	}
	stored, _ := filepath.Glob("testdata/kinds/*")
	for _, path := range stored {
		if files[filepath.ToSlash(path)] == nil {
			t.Errorf("no trouble leads to the findings in %s", path)
		}
	}
}
