package cost

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/internal/state/traits"
	"ringmain/proxy/scripts"
)

// side spreads keys evenly over servers.
func side(servers ...Server) Side {
	return Side{Servers: servers, Owner: func(key []byte) int { return int(crc32.ChecksumIEEE(key) % uint32(len(servers))) }}
}

func server(name string, keys int64, edits ...func(*Server)) Server {
	s := Server{Name: name, Address: name + ":1", Keys: keys}
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

func TestEachChangeHasItsCosts(t *testing.T) {
	a, b := server("a", 1000), server("b", 0)
	down := func(s *Server) { s.Down = true }
	saves := func(how traits.Saving) func(*Server) { return func(s *Server) { s.Traits.Saving = how } }
	evicts := func(policy string) func(*Server) {
		return func(s *Server) { s.Traits.Memory = traits.Memory{Limit: 1 << 30, Policy: policy} }
	}
	announces := func(classes string) func(*Server) { return func(s *Server) { s.Traits.Events = &classes } }
	history := func(ids ...string) func(*Server) { return func(s *Server) { s.Histories = ids } }
	replace := func(before, after func(*Server)) Change {
		return Change{Before: side(server("a", 1, before)), After: side(server("b", 0, after)), Copies: true}
	}
	otherDatabase, tagged := side(a), side(a)
	otherDatabase.Database = 1
	tagged.HashTag = "{}"
	unknown := []Use{{By: "script 1"}}
	for name, c := range map[string]struct {
		change Change
		want   string // the kinds, with ! if one waits
	}{
		"a copied move":          {Change{Before: side(a), After: side(a, b), Copies: true}, ""},
		"no copy":                {Change{Before: side(a), After: side(a, b)}, "missing!"},
		"no copy of no keys":     {Change{Before: side(b), After: side(a, b)}, ""},
		"no copy of unknown":     {Change{Before: side(server("a", Unknown)), After: side(b)}, "missing!"},
		"another database":       {Change{Before: side(a), After: otherDatabase}, "missing!"},
		"a promoted replica":     {Change{Before: side(server("a", 9, history("1"))), After: side(server("b", 9, history("2", "1")))}, ""},
		"a dead server leaves":   {Change{Before: side(server("a", 9, down), b), After: side(b), Copies: true}, "lost"},
		"a dead server stays":    {Change{Before: side(server("a", 9, down)), After: side(a, b), Copies: true}, ""},
		"a split":                {Change{Before: side(a), After: side(a, b), Copies: true, Together: unknown}, "parted!"},
		"a merge":                {Change{Before: side(a, b), After: side(b), Copies: true, Together: unknown}, ""},
		"a split on the way":     {Change{Before: side(a), Via: []Owner{side(a, b).Owner}, After: side(b), Copies: true, Together: unknown}, "parted!"},
		"hash tags end":          {Change{Before: tagged, After: side(a, b), Copies: true}, "parted"},
		"a route":                {Change{Departures: []Departure{{To: "other", Keys: 1}}}, "missing!"},
		"a route, not searched":  {Change{Departures: []Departure{{To: "other", Partial: true}}}, "missing"},
		"a route without keys":   {Change{Departures: []Departure{{To: "other"}}}, ""},
		"no more snapshots":      {replace(saves(traits.SavesSnapshots), saves(traits.SavesNothing)), "weaker_server"},
		"fewer syncs":            {replace(saves(traits.SavesLogAlways), saves(traits.SavesLog)), "weaker_server"},
		"more saving":            {replace(saves(traits.SavesSnapshots), saves(traits.SavesLog)), ""},
		"unknown snapshots":      {replace(saves(traits.SavesSnapshots), saves(traits.SavesNoLog)), ""},
		"evicts keys with a TTL": {replace(evicts("noeviction"), evicts("volatile-lru")), "weaker_server"},
		"evicts as much":         {replace(evicts("allkeys-lfu"), evicts("allkeys-lru")), ""},
		"fewer events":           {replace(announces("AE"), announces("xE")), "weaker_server"},
		"no events before":       {replace(announces("x"), announces("")), ""},
	} {
		c.change.Confirm = "confirm"
		var got []string
		for _, one := range Of(c.change) {
			got = append(got, one.Kind+strings.Repeat("!", min(1, len(one.Confirm))))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMemoryIsBoundedAndForgetsOldUses(t *testing.T) {
	var m Memory
	now := time.Unix(1e9, 0)
	pairs := map[scripts.Pair]scripts.MixedSource{}
	for i := range 2 * maxUses {
		pairs[scripts.Pair{Pool: "main", First: "k", Other: fmt.Sprint(i)}] = scripts.MixedSource{Kind: metric.MixedCommand, Name: "rename"}
	}
	m.Add(pairs, now)
	m.Add(nil, now.Add(Recent))
	if uses := m.Uses("main"); len(uses) != maxUses+1 || uses[0].HasKeys() || !m.Latest("main").Equal(now) {
		t.Errorf("%d uses, beginning with %v", len(uses), uses[:min(1, len(uses))])
	}
	m.Add(nil, now.Add(Recent+time.Second))
	if uses := m.Uses("main"); len(uses) > 0 {
		t.Errorf("%d uses are left", len(uses))
	}
}
