package topology

import (
	"slices"
	"testing"
)

func TestStraysGoHomeByTheAgeOfTheirRecordsAndLeftoversLast(t *testing.T) {
	c := &Controller{}
	c.owners.find = func(Layout) (func([]byte) int, error) { return func([]byte) int { return 0 }, nil }
	// By its record, the key belongs to the server with the index 0.
	with := func(name string, m marker) source {
		m.Layout = &Layout{}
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
