package state

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryCodeIsKnown(t *testing.T) {
	files, _ := filepath.Glob("condition*.go") // the pattern is valid
	var declared []Code
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(`(?m)^\t\w+ +Code = "(\w+)"`).FindAllSubmatch(source, -1) {
			declared = append(declared, Code(match[1]))
		}
	}
	for k, code := range declared {
		if slices.Index(declared, code) != k {
			t.Errorf("%s is declared twice", code)
		}
		if !slices.Contains(codes, code) {
			t.Errorf("%s is missing in codes", code)
		}
	}
	if len(declared) != len(codes) {
		t.Errorf("%d codes are declared, and %d are known", len(declared), len(codes))
	}
}

func TestStoredClausesWithoutCodesKeepTheirMeaning(t *testing.T) {
	const empty = "ringmain adopt main --empty (to delete its 7 keys, and the data of any other server that waits)"
	const other = `belongs to another pool, which is called "x" and has the servers h:1`
	for clause, want := range map[string]Condition{
		"":                    {},
		"is not attached yet": {Code: NotAttached},
		"is not in use yet":   {Code: NotInUseYet},
		"is drained":          {Code: Drained},
	} {
		if got := (Condition{}).Decoded(clause); got != want {
			t.Errorf("%q: %+v, want %+v", clause, got, want)
		}
	}
	for clause, awaits := range map[string]bool{
		"does not answer": false,
		other:             false,
		other + ". Correct the address. If that pool is gone, run: ringmain adopt main":                       true,
		"has lost its marker. Its values may be old. Run: ringmain adopt main, or: " + empty:                  true,
		"has another record of the pool's servers than this proxy, so other servers may have":                 true,
		"is not in use, because the pool waits: its nodes have been retired, and … with: ringmain adopt main": false,
	} {
		if got, want := (Condition{}).Decoded(clause), (Condition{Code: Unclassified, Text: clause, Unadopted: awaits}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

func TestPlansOfOtherReleasesHaveConditions(t *testing.T) {
	for fields, want := range map[string]Condition{
		`"down":"is not in use yet"`:                                          {Code: NotInUseYet},
		`"down":"reworded","condition":{"code":"loading"}`:                    {Code: Loading},
		`"down":"is new","condition":{"code":"later","awaits_adoption":true}`: {Code: "later", Unadopted: true, Text: "is new"},
		`"down":"is new","condition":{"code":"node_waits","cause":"later"}`:   {Code: NodeWaits, Cause: "later", Text: "is new"},
	} {
		p, err := DecodePlan(`[{"servers":[{"name":"a","address":"a","weight":1,` + fields + `,"replication":{"replicas":[` +
			`{"address":"r","state":"out",` + strings.Replace(fields, "down", "reason", 1) + `}]}}]}]`)
		if err != nil {
			t.Fatal(err)
		}
		if s := p.Servers[0]; s.Condition != want || s.Replication.Replicas[0].Condition != want {
			t.Errorf("%s: %+v with %+v, want %+v", fields, s.Condition, s.Replication.Replicas[0].Condition, want)
		}
		if back, err := DecodePlan(p.Encode()); err != nil || !reflect.DeepEqual(back.Servers, p.Servers) {
			t.Errorf("%s: the next coordinator passes on %s: %v", fields, p.Encode(), err)
		}
	}
}

func TestMarkerHasTheConditionsOfReplicasOnlyInItsAnnex(t *testing.T) {
	marker := func(why Condition) *Marker {
		return &Marker{
			Pool: "main", Epoch: 1, Incarnation: "i", Layout: &Layout{Servers: []Listed{{Name: "a", Address: "a", Weight: 1}}},
			Replication: &Replication{Replicas: []Replica{{Address: "r", State: ReplicaOut, Condition: why, Reason: "lags more than 1s behind"}}},
		}
	}
	why := Condition{Code: Lagging, Detail: "1s"}
	text, earlier := marker(why).Encode(), marker(Condition{}).Encode()
	if got := regexp.MustCompile(` node=[\w-]+`).ReplaceAllString(text, ""); got != earlier {
		t.Errorf("without its word in the annex, it is\n%s, want\n%s", got, earlier)
	}
	for text, want := range map[string]Condition{text: why, earlier: {Code: Unclassified, Text: "lags more than 1s behind"}} {
		if m, ok := ParseMarker(text); !ok || m.Replication.Replicas[0].Condition != want {
			t.Errorf("%s is parsed as %+v, want %+v", text, m.Replication, want)
		}
	}
}

func TestMarkerHasAFailureToConnectOnlyInItsAnnex(t *testing.T) {
	joining := Replica{Address: "r", State: ReplicaJoining, Unconnected: Condition{Code: CannotConnect, Address: "a"}}
	text := (&Marker{
		Pool: "main", Epoch: 1, Incarnation: "i", Layout: &Layout{Servers: []Listed{{Name: "a", Address: "a", Weight: 1}}},
		Replication: &Replication{Replicas: []Replica{joining}},
	}).Encode()
	if m, ok := ParseMarker(text); !ok || m.Replication.Replicas[0] != joining || strings.Contains(text, string(CannotConnect)) {
		t.Errorf("%s is parsed as %+v", text, m.Replication)
	}
}

func TestRecordCutsTheTextsOfServers(t *testing.T) {
	long := strings.Repeat("ü", 5000)
	r := &Replication{Replicas: []Replica{{Address: "r"}}}
	r.Set(Replica{Address: "r", Reason: long, Condition: Condition{Code: AttachFailed, Detail: long}})
	if text, _ := json.Marshal(r); len(text) > 2500 {
		t.Errorf("the record has %d bytes", len(text))
	}
}

func TestGoalOfAnEarlierReleaseTellsWhetherItIsUnconfirmed(t *testing.T) {
	for text, want := range map[string]bool{
		`{"paused":true,"trouble":"keys are parted: run ringmain reload --force"}`: true,
		`{"trouble":"give them up with ringmain reload --force"}`:                  false,
		`{"paused":true,"trouble":"it was cancelled"}`:                             false,
		`{"paused":true,"unconfirmed":true,"trouble":"reworded"}`:                  true,
	} {
		var g Goal
		if err := json.Unmarshal([]byte(text), &g); err != nil || g.Unconfirmed != want {
			t.Errorf("%s: %+v, %v", text, g, err)
		}
	}
}
