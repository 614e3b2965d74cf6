package topology

import (
	"slices"

	"ringmain/internal/state"
)

// owners remembers the latest results of Settings.Owner. Each takes time in proportion to the number of servers, and a sweep needs one
// for every server.
type owners struct {
	find   func(state.Layout) (func(key []byte) int, error)
	recent []ownerOf // the latest first
}

type ownerOf struct {
	layout state.Layout
	owner  func(key []byte) int
}

// keptOwners is enough for the layouts before and after a move.
const keptOwners = 2

// of returns the result of Settings.Owner.
func (o *owners) of(l state.Layout) (func(key []byte) int, error) {
	if i := slices.IndexFunc(o.recent, func(known ownerOf) bool { return known.layout.Equal(l) }); i >= 0 {
		return o.recent[i].owner, nil
	}
	owner, err := o.find(l)
	if err != nil {
		return nil, err
	}
	o.recent = slices.Insert(o.recent[:min(len(o.recent), keptOwners-1)], 0, ownerOf{l, owner})
	return owner, nil
}
