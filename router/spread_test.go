package router

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// spreadPool returns a pool of the servers a, b and so on, with the prefixes cache: and session:.
func spreadPool(servers int, anchor string) Pool {
	p := Pool{Name: "main", HashTag: "{}", Spread: &Spread{Prefixes: []string{"session:", "cache:"}, Anchor: anchor}}
	for i := range servers {
		p.Servers = append(p.Servers, Server{Name: string(rune('a' + i)), Weight: 1})
	}
	return p
}

func snapshotOfPool(t *testing.T, p Pool) *Snapshot {
	t.Helper()
	s, err := New(1, []Pool{p}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestNamedKeysAreHashedAsWithoutSpreadAndOthersAreOnTheAnchor(t *testing.T) {
	for _, distribution := range Distributions() {
		p := spreadPool(5, "c")
		p.Distribution = distribution
		with := snapshotOfPool(t, p)
		p.Spread = nil
		without := snapshotOfPool(t, p)
		for i := range 200 {
			for _, form := range []string{"cache:%d", "session:%d", "job:{cache:%d}"} {
				if key := fmt.Appendf(nil, form, i); with.Pick(0, key) != without.Pick(0, key) || with.IsAnchored(0, key) {
					t.Fatalf("%s: %s is not hashed as before", distribution, key)
				}
			}
			for _, form := range []string{"%d", "cache%d", "job:%d", "cache:{%d}", "{job:%d}cache:", "x cache:%d"} {
				key := fmt.Appendf(nil, form, i)
				if with.Pick(0, key).Server != 2 || with.Home(0, key).Server != 2 || with.Explain(0, key).Choices[0] != 2 {
					t.Fatalf("%s: %s is not on the anchor", distribution, key)
				}
			}
		}
	}
}

func TestAnchoredKeysAreReroutedTogether(t *testing.T) {
	p := spreadPool(5, "")
	p.Refuge = 15
	whole := snapshotOfPool(t, p)
	choices := whole.Explain(0, []byte("job")).Choices
	if sorted := slices.Sorted(slices.Values(choices)); choices[0] != 0 || !slices.Equal(sorted, []int32{0, 1, 2, 3, 4}) {
		t.Fatalf("the choices are %v", choices)
	}
	var out []int
	for n, server := range choices[:4] {
		out = append(out, int(server))
		s := whole.WithView(0, View{Out: NewServerSet(out...), Rerouted: NewServerSet(out...), Refuge: 15})
		for i := range 100 {
			if got, want := s.Pick(0, fmt.Append(nil, "job:", i)), (Place{Server: choices[n+1], Database: 15, Rerouted: true}); got != want {
				t.Fatalf("without %v, job:%d is at %v, want %v", out, i, got, want)
			}
		}
	}
}

func TestAnchoredKeysOnlyWaitForAChangeThatConcernsThem(t *testing.T) {
	p := spreadPool(2, "")
	p.Slots, p.KeepOrder = 5, true
	s := snapshotOfPool(t, p)
	joined := []Slot{{Index: 2, Name: "new", Weight: 1}, {Index: 0, Name: "a", Weight: 1}, {Index: 1, Name: "b", Weight: 1}}
	for name, c := range map[string]struct {
		rule   Rule
		waits  bool
		anchor int32
	}{
		"a node joins":          {Rule{Spread: &Spread{p.Spread.Prefixes, "a"}}, false, 0},
		"another anchor":        {Rule{Spread: &Spread{p.Spread.Prefixes, "b"}}, true, 1},
		"the anchor is drained": {Rule{Spread: &Spread{p.Spread.Prefixes, "a"}, Vacated: NewServerSet(0)}, true, 2},
		"other prefixes":        {Rule{Spread: &Spread{nil, "a"}}, true, 0},
	} {
		c.rule.HashTag = "{}"
		l, err := s.ListBy(0, joined, c.rule)
		if err != nil {
			t.Fatal(err)
		}
		key := []byte("job")
		waits, anchor := s.WithMoves(0, l, View{}).Pick(0, key) == s.Moving(0), s.WithListing(0, l).Pick(0, key).Server
		if waits != c.waits || anchor != c.anchor {
			t.Errorf("%s: waits is %v, and the anchor %d", name, waits, anchor)
		}
	}
}

func TestAnchorAmongUnorderedServersOnlyChangesLikeAKeysOwner(t *testing.T) {
	p := spreadPool(1, "")
	p.Slots = 20
	s, key := snapshotOfPool(t, p), []byte("job")
	var slots []Slot
	anchor, changes := int32(0), 0
	for i := range p.Slots {
		slots = append(slots, Slot{Index: i, Name: fmt.Sprint("10.0.0.", 99-i), Weight: 1}) // each is the first by name
		l, err := s.List(0, slots)
		if err != nil {
			t.Fatal(err)
		}
		if now := s.WithListing(0, l).Pick(0, key).Server; now != anchor {
			if anchor, changes = now, changes+1; int(now) != i {
				t.Fatalf("server %d joins, and server %d becomes the anchor", i, now)
			}
		}
	}
	if changes > p.Slots/2 {
		t.Errorf("the anchor has changed %d times", changes)
	}
}

func TestKeysAreTogetherByTagOrOnTheAnchor(t *testing.T) {
	s := snapshotOfPool(t, spreadPool(3, ""))
	for pair, want := range map[[2]string]bool{
		{"foo", "{foo}:x"}: true, {"a", "b"}: true, {"cache:1", "{cache:1}x"}: true, {"a", "cache:{b}"}: true,
		{"cache:1", "cache:2"}: false, {"a", "cache:1"}: false,
	} {
		if got := s.Together(0, []byte(pair[0]), []byte(pair[1])); got != want {
			t.Errorf("Together(%q) = %v", pair, got)
		}
	}
	for start, want := range map[string]bool{
		"job:": true, "cachet": true, "{cache:1}": true, "cache:{job}": true, "job:{x": true,
		"": false, "cach": false, "cache:1": false, "job:{": false, "job:{se": false, "job:{cache:1": false,
	} {
		if got := s.ExtensionsTogether(0, []byte(start)); got != want {
			t.Errorf("ExtensionsTogether(%q) = %v", start, got)
		}
	}
}

func TestAnEmptyPrefixIsRefused(t *testing.T) {
	p := spreadPool(1, "")
	p.Spread.Prefixes = []string{"a", ""}
	if err := Check(p); err == nil || !strings.Contains(err.Error(), "a prefix is empty") {
		t.Errorf("got %v", err)
	}
}

func FuzzPrefixTree(f *testing.F) {
	f.Add("cache: cache:a ca session: se\xff s", "session:1")
	f.Add("app:a: app:b: app:bc", "app:b")
	f.Add("", "x")
	f.Fuzz(func(t *testing.T, list, text string) {
		prefixes := strings.FieldsFunc(list, func(r rune) bool { return r == ' ' })
		tree := newPrefixTree(MinimalPrefixes(prefixes))
		for _, text := range append(slices.Clone(prefixes), text, text[:len(text)/2]) {
			want := slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(text, p) })
			if got := tree.matches([]byte(text)); got != want {
				t.Errorf("%q in %q: %v", text, prefixes, got)
			}
		}
	})
}
