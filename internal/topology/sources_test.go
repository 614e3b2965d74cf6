package topology

import (
	"slices"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

func TestStraysGoHomeByTheAgeOfTheirRecordsAndLeftoversLast(t *testing.T) {
	c := &Controller{}
	c.owners.find = func(state.Layout) (func([]byte) int, error) { return func([]byte) int { return 0 }, nil }
	// By its record, the key belongs to the server with the index 0.
	with := func(name string, m state.Marker) source {
		m.Layout = &state.Layout{Servers: make([]state.Listed, 2)}
		return source{outside: move.Server{Name: name}, origin: originOf(&findings{record: &m})}
	}
	sources := []source{
		{outside: move.Server{Name: "no record"}},
		with("a leftover", state.Marker{Epoch: 9, Leftovers: true, Self: 1}),
		with("a stray from 5", state.Marker{Epoch: 8, Self: 1, Annex: state.Annex{Strays: true, Origin: 5}}),
		with("in place at 3", state.Marker{Epoch: 3}),
		with("in place at 5", state.Marker{Epoch: 5}),
		with("in place at 6, beside leftovers", state.Marker{Epoch: 6, Leftovers: true}),
		with("in place at 7, beside strays from 1", state.Marker{Epoch: 7, Annex: state.Annex{Strays: true, Origin: 1}}),
	}
	var order []string
	for _, pass := range c.passes(sources) {
		if pass.Has == nil || pass.Has([]byte("key")) {
			order = append(order, sources[pass.Source].outside.Name)
		}
	}
	want := []string{
		"in place at 7, beside strays from 1", "in place at 6, beside leftovers", "in place at 5", "a stray from 5", "in place at 3",
		"no record", "a leftover",
	}
	if !slices.Equal(order, want) {
		t.Errorf("the order is %q, want %q", order, want)
	}
}

func TestProvenLeftoversInADumpStayAwayIfTheirServerHasADumpToo(t *testing.T) {
	c := &Controller{}
	c.servers = []server{{Listed: state.Listed{Address: "elsewhere"}}, {Listed: state.Listed{Address: "taker"}}}
	c.owners.find = func(state.Layout) (func([]byte) int, error) { return func([]byte) int { return 0 }, nil }
	layout := &state.Layout{Servers: []state.Listed{{Address: "taker"}, {Address: "giver"}}}
	outside := move.Source{Outside: true}
	for _, tc := range []struct {
		name     string
		edit     func(giver, taker *state.Marker)
		taker    move.Source
		goesHome bool
	}{
		{"both are outside", func(_, _ *state.Marker) {}, outside, false},
		{"the pool has adopted the taker's dump", func(_, _ *state.Marker) {}, move.Source{Server: 0}, false},
		{"the taker itself is in the pool", func(_, _ *state.Marker) {}, move.Source{Server: 1}, true},
		{"the taker has lost keys", func(_, taker *state.Marker) { taker.Lacks = true }, outside, true},
		{"the taker's dump is from the copy", func(_, taker *state.Marker) { taker.Phase = state.Copying }, outside, true},
		{"the taker's dump is older", func(_, taker *state.Marker) { taker.Epoch-- }, outside, true},
		{"it is from another move", func(_, taker *state.Marker) { taker.Moves = state.MoveNames{"other"} }, outside, true},
		{"it is from another pool", func(_, taker *state.Marker) { taker.ID = "other" }, outside, true},
		{"the giver also has strays", func(giver, _ *state.Marker) { giver.Strays = true }, outside, true},
	} {
		giver := state.Marker{Epoch: 4, Layout: layout, Self: 1, Leftovers: true}
		taker := state.Marker{Epoch: 4, Layout: layout}
		tc.edit(&giver, &taker)
		sources := []source{
			{Source: outside, outside: move.Server{Name: "giver"}, origin: originOf(&findings{record: &giver})},
			{Source: tc.taker, origin: originOf(&findings{record: &taker})},
		}
		goesHome := false
		for _, pass := range c.passes(sources) {
			goesHome = goesHome || sources[pass.Source].outside.Name == "giver" && pass.Has([]byte("key"))
		}
		if goesHome != tc.goesHome {
			t.Errorf("%s: the leftover goes home: %v", tc.name, goesHome)
		}
	}
}
