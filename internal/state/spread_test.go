package state

import (
	"encoding/json"
	"strings"
	"testing"
)

// spreadLayout returns a layout of nodes that are written as name@address.
func spreadLayout(anchor string, nodes ...string) Layout {
	l := Layout{Hashing: Hashing{Distribution: "ring", Hash: "xxh64", Spread: NewSpread([]string{"a b:"})}, Anchor: anchor}
	for _, n := range nodes {
		name, address, _ := strings.Cut(n, "@")
		l.Servers = append(l.Servers, Listed{Name: name, Address: address, Weight: 1})
	}
	return l
}

func TestAnchorOnlyChangesWhenItsNodeHasNoKeys(t *testing.T) {
	before := spreadLayout("b", "a@1", "b@2")
	drained, unspread := spreadLayout("", "a@1", "b@2"), spreadLayout("b", "a@1", "b@2")
	drained.Vacated, unspread.Spread = []int{1}, ""
	for name, c := range map[string]struct {
		next Layout
		want string
	}{
		"a node joins in front": {spreadLayout("", "c@3", "a@1", "b@2"), "b"},
		"it is renamed":         {spreadLayout("", "a@1", "x@2"), "x"},
		"it gets a new server":  {spreadLayout("", "a@1", "b@3"), "b"},
		"names are exchanged":   {spreadLayout("", "b@1", "a@2"), "a"},
		"it is removed":         {spreadLayout("", "c@3", "a@1"), "c"},
		"it is drained":         {drained, "a"},
		"all keys are hashed":   {unspread, ""},
	} {
		if got := c.next.WithAnchorOf(before).Anchor; got != c.want {
			t.Errorf("%s: the anchor is %q, want %q", name, got, c.want)
		}
	}
	if got := spreadLayout("", "c@3", "a@1").WithAnchorOf(unspread.WithAnchorOf(before)).Anchor; got != "a" {
		t.Errorf("a node that joins when the spread begins: the anchor is %q", got)
	}
}

func TestAFleetRenamesTheAnchorByRemovingIt(t *testing.T) {
	if got := spreadLayout("", "a@1", "z@2").WithAnchorAfterSteps(spreadLayout("b", "a@1", "b@2")).Anchor; got != "a" {
		t.Errorf("the anchor is %q", got)
	}
}

func TestSpreadAndAnchorArePartOfThePlacement(t *testing.T) {
	l := spreadLayout("", "a@1", "b@2")
	placements := map[string]bool{spreadLayout("b", "a@1", "b@2").Placement(0): true}
	for _, prefixes := range [][]string{nil, {}, {"a b:"}, {"a"}} {
		l.Spread = NewSpread(prefixes)
		placements[l.Placement(0)] = true
	}
	if len(placements) != 5 {
		t.Errorf("5 layouts have %d placements", len(placements))
	}
	if NewSpread([]string{"b", "a:1", "a", "b"}) != NewSpread([]string{"a", "b"}) {
		t.Error("lists that name the same keys differ")
	}
}

func TestMarkerAndPlanKeepTheSpreadFromEarlierReleases(t *testing.T) {
	for _, prefixes := range [][]string{{}, {"a b:", "<\"é>"}} {
		l := spreadLayout("b", "a@1", "b@2")
		l.Spread = NewSpread(prefixes)
		written := Marker{Pool: "main", Epoch: 1, Incarnation: "i", Layout: &l, Annex: Annex{ID: "id", Lacks: true}}
		read, ok := ParseMarker(written.Encode())
		if !ok || !read.Layout.Equal(l) || read.ID != "id" || !read.Lacks {
			t.Errorf("%s is read as %+v", written.Encode(), read)
		}
		var cover Marker
		if err := json.Unmarshal([]byte(written.Encode()), &cover); err != nil || cover.Layout != nil || strings.Contains(cover.Incarnation, " ") {
			t.Errorf("%s has more than a cover", written.Encode())
		}

		served := &Plan{Servers: UnusedServers(l)}
		served.Declare(Declaration{Layout: l}, 0)
		announcing := &Plan{Servers: served.Servers, Hashing: &Hashing{}}
		announcing.Change = &Change{Server: AllServers, Next: served.Servers, Hashing: &l.Hashing, Anchor: "b"}
		for _, p := range []*Plan{served, announcing} {
			decoded, err := DecodePlan(p.Encode())
			if err != nil {
				t.Fatal(err)
			}
			got := decoded.Layout(Hashing{})
			if decoded.Moves() {
				got, _ = decoded.Next(Hashing{}, 0)
			}
			if !got.Equal(l) {
				t.Errorf("%s is read as %+v", p.Encode(), got)
			}
		}
	}
}
