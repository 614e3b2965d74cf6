package topology

import (
	"slices"
	"testing"

	"ringmain/internal/pools/move"
)

func TestStraysGoHomeByTheAgeOfTheirRecordsAndLeftoversLast(t *testing.T) {
	c := &Controller{}
	c.owners.find = func(Layout) (func([]byte) int, error) { return func([]byte) int { return 0 }, nil }
	// By its record, the key belongs to the server with the index 0.
	with := func(name string, m marker) source {
		m.Layout = &Layout{Servers: make([]Listed, 2)}
		return source{address: name, origin: originOf(&findings{record: &m})}
	}
	sources := []source{
		{address: "no record"},
		with("a leftover", marker{Epoch: 9, Leftovers: true, Self: 1}),
		with("a stray from 5", marker{Epoch: 8, Self: 1, annex: annex{strays: true, origin: 5}}),
		with("in place at 3", marker{Epoch: 3}),
		with("in place at 5", marker{Epoch: 5}),
		with("in place at 6, beside leftovers", marker{Epoch: 6, Leftovers: true}),
		with("in place at 7, beside strays from 1", marker{Epoch: 7, annex: annex{strays: true, origin: 1}}),
	}
	var order []string
	for _, pass := range c.passes(sources) {
		if pass.Has == nil || pass.Has([]byte("key")) {
			order = append(order, sources[pass.Source].address)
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
	c.servers = []server{{Listed: Listed{Address: "elsewhere"}}, {Listed: Listed{Address: "taker"}}}
	c.owners.find = func(Layout) (func([]byte) int, error) { return func([]byte) int { return 0 }, nil }
	layout := &Layout{Servers: []Listed{{Address: "taker"}, {Address: "giver"}}}
	outside := move.Source{Outside: true}
	for _, tc := range []struct {
		name     string
		edit     func(giver, taker *marker)
		taker    move.Source
		goesHome bool
	}{
		{"both are outside", func(_, _ *marker) {}, outside, false},
		{"the pool has adopted the taker's dump", func(_, _ *marker) {}, move.Source{Server: 0}, false},
		{"the taker itself is in the pool", func(_, _ *marker) {}, move.Source{Server: 1}, true},
		{"the taker has lost keys", func(_, taker *marker) { taker.lacks = true }, outside, true},
		{"the taker's dump is from the copy", func(_, taker *marker) { taker.Phase = copying }, outside, true},
		{"the taker's dump is older", func(_, taker *marker) { taker.Epoch-- }, outside, true},
		{"it is from another move", func(_, taker *marker) { taker.moves = moveNames{"other"} }, outside, true},
		{"it is from another pool", func(_, taker *marker) { taker.id = "other" }, outside, true},
		{"the giver also has strays", func(giver, _ *marker) { giver.strays = true }, outside, true},
	} {
		giver := marker{Epoch: 4, Layout: layout, Self: 1, Leftovers: true}
		taker := marker{Epoch: 4, Layout: layout}
		tc.edit(&giver, &taker)
		sources := []source{
			{Source: outside, address: "giver", origin: originOf(&findings{record: &giver})},
			{Source: tc.taker, origin: originOf(&findings{record: &taker})},
		}
		goesHome := false
		for _, pass := range c.passes(sources) {
			goesHome = goesHome || sources[pass.Source].address == "giver" && pass.Has([]byte("key"))
		}
		if goesHome != tc.goesHome {
			t.Errorf("%s: the leftover goes home: %v", tc.name, goesHome)
		}
	}
}
