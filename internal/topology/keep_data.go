package topology

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"ringmain/internal/state"
)

// A server in moves.keep_data leaves a durable pool with all its keys. DESIGN.md has the rules.

// KeepData is what a Controller needs for that setting. Any goroutine may call its functions.
type KeepData struct {
	// Setting returns the addresses in the setting, spelled as in a list if that has them. wanted has the servers that the pool is meant
	// to have, or is nil if they are not known.
	Setting func(list []state.Listed) (named []string, wanted []state.Listed)
	// FindClients returns a clause that names the direct clients of some servers. It is "" if there are none, or if an operator has
	// accepted them for the change to a layout. It watches the servers for some seconds, or until ctx ends.
	FindClients func(ctx context.Context, addresses []string, to state.Layout) (clause string, accepted bool)
}

// keepSetting is KeepData.Setting for the present list. Its results are nil unless the pool is durable.
func (c *Controller) keepSetting() (named []string, wanted []state.Listed) {
	if m := c.set.Moves; m != nil && m.KeepData != nil && c.isDurable() {
		return m.KeepData.Setting(c.list())
	}
	return nil, nil
}

// leavesWithData reports whether the server has given its keys away, and keeps its copies.
func (s *server) leavesWithData() bool { return s.keepsData && s.Weight == 0 }

// applyKeepData sets keepsData for the servers in the setting.
func (c *Controller) applyKeepData() {
	named, _ := c.keepSetting()
	for i := range c.servers {
		if s := &c.servers[i]; s.Weight > 0 && !s.keepsData && slices.ContainsFunc(named, s.Has) {
			c.setKeepsData(i, true)
		}
	}
}

// reviewKeepData is applyKeepData, and also clears keepsData for a server. That takes a configuration in which it stays, so the
// setting can be removed at any moment of its move.
func (c *Controller) reviewKeepData(i int) {
	s := &c.servers[i]
	named, wanted := c.keepSetting()
	switch isNamed := slices.ContainsFunc(named, s.Has); {
	case s.Weight == 0 || isNamed == s.keepsData:
	case isNamed, c.move == nil && slices.ContainsFunc(wanted, s.Overlaps):
		c.setKeepsData(i, isNamed)
	}
}

func (c *Controller) setKeepsData(i int, keeps bool) {
	c.servers[i].keepsData = keeps
	c.serve()
	c.publishStatus(i)
}

// learnKeepsData completes takeStanding with what the server's marker and the setting say.
func (c *Controller) learnKeepsData(i int, g *findings) {
	s := &c.servers[i]
	named, _ := c.keepSetting()
	isMarked := g.data && g.marker.KeepsData && g.marker.Node().Has(s.Address)
	s.keepsData = s.keepsData || isMarked || s.Weight > 0 && slices.ContainsFunc(named, s.Has)
	if s.leavesWithData() {
		s.leftovers, s.unsearched = false, false
	}
}

// hasKeptData reports whether the server has left a pool, and still has keys from that time.
func (g *findings) hasKeptData() bool { return g.data && g.record != nil && g.record.HasLeftWithData() }

// leavingWithData returns the slots of the servers with keepsData that are not in the next list.
func (r *roster) leavingWithData(next []state.Listed) (slots []int) {
	for i := range r.servers {
		if s := &r.servers[i]; s.keepsData && s.Weight > 0 && !slices.ContainsFunc(state.WithKeys(next), s.Overlaps) {
			slots = append(slots, i)
		}
	}
	return slots
}

// checkKeepData is CheckKeepData for a change of the present layout. It first applies the setting.
func (c *Controller) checkKeepData(next state.Layout) error {
	c.applyKeepData()
	if err := c.checkKeptAreGone(); err != nil {
		return err
	}
	named, _ := c.keepSetting()
	return CheckKeepData(c.layout(), next, named)
}

// checkKeptAreGone returns a Refusal while the list has a server that leaves with its data. Its keys would count as strays.
func (c *Controller) checkKeptAreGone() error {
	for i := range c.servers {
		if s := &c.servers[i]; s.leavesWithData() && !c.removeServer(i) {
			return state.Refused(fmt.Sprintf("the server at %s is still leaving the list: try again in a few seconds", s.Address))
		}
	}
	return nil
}

// CheckKeepData returns a Refusal if the change between two layouts would delete keys that an operator may want to keep. named is as
// from KeepData.Setting. The layouts need not have the same slots.
func CheckKeepData(from, to state.Layout, named []string) error {
	if len(named) == 0 {
		return nil
	}
	to = to.WithAnchorOf(from)
	unknown := slices.IndexFunc(named, func(address string) bool { return !state.HasAddress(from.WithKeys(), address) })
	for i, s := range from.Servers {
		next := slices.IndexFunc(to.Servers, func(other state.Listed) bool { return other.Weight > 0 && other.Overlaps(s) })
		switch isNamed := slices.ContainsFunc(named, s.Has); {
		case !from.HasKeys(i):
		case isNamed && next >= 0 && losesKeys(from, to, i, next):
			return state.Refused(fmt.Sprintf("the server at %s is in moves.keep_data, but would stay in the pool and lose keys to other nodes. "+
				"Remove it from nodes in the same change, or remove it from moves.keep_data", s.Address))
		case !isNamed && unknown >= 0 && (next < 0 || !to.HasKeys(next)):
			return refuseUnknownAddress(named[unknown], s, to)
		}
	}
	return nil
}

// CheckKeptReplicas returns a Refusal if a server in the setting would leave a node that stays. No keys move then, so nothing would wait
// for its direct clients. named is as from KeepData.Setting.
func CheckKeptReplicas(node, wanted state.Listed, named []string) error {
	for _, address := range named {
		if node.Has(address) && !wanted.Has(address) {
			return state.Refused(fmt.Sprintf("the server at %s is in moves.keep_data, but would leave node %q to its other servers, which does not wait "+
				"for clients that use it directly. Switch these to Ringmain, and remove it from moves.keep_data: it keeps its keys all the same", address, node.Name))
		}
	}
	return nil
}

// refuseUnknownAddress returns the Refusal of a change to a layout that empties a server, while the setting has an address that is not in use.
func refuseUnknownAddress(address string, emptied state.Listed, to state.Layout) error {
	remedy := "Correct that address, or remove it"
	if state.HasAddress(to.Servers, address) {
		remedy = "If the keys of that server have moved already, its values are outdated, and so is this file: list the present servers. " +
			"To move back, delete its keys with FLUSHALL there, and remove it from moves.keep_data"
	}
	return state.Refused(fmt.Sprintf("the server at %s would be emptied, while moves.keep_data names %s, which the pool does not use. %s",
		emptied.Address, address, remedy))
}

// losesKeys reports whether a sample has a key that leaves a server, which has the slots before and after in two layouts.
func losesKeys(from, to state.Layout, before, after int) bool {
	was, fromErr := from.Owner()
	is, toErr := to.Owner()
	if fromErr != nil || toErr != nil { // the change is refused for that
		return false
	}
	const sampleKeys = 20_000
	prefixes := slices.Concat([]string{""}, from.Spread.Prefixes(), to.Spread.Prefixes())
	var key []byte
	for i := range sampleKeys {
		key = strconv.AppendInt(append(key[:0], prefixes[i%len(prefixes)]...), int64(i), 36)
		if was(key) == before && is(key) != after {
			return true
		}
	}
	return false
}

// securesWithoutSweep reports whether a move waits for the disks and replicas of its new servers although it deletes nothing. Its end
// tells the operator that the former server may be switched off. A node that is out ends the wait, because it may need a request.
func (w *sweeper) securesWithoutSweep() bool {
	isOut := func(s server) bool { return w.awaitsReturn(&s) }
	w.followsKeptData = w.followsKeptData && !slices.ContainsFunc(w.c.servers, isOut) && !w.secure()
	return w.followsKeptData
}

// findKeptRecord looks for the record of a sole proxy on the servers in the setting, if those in its file are all new. These get no
// marker while the move waits for direct clients. isSilent is set if a server that may have the record does not answer.
func (u *startup) findKeptRecord(seen []*findings) (record *state.Marker, isSilent bool) {
	c := u.c
	isUsed := func(g *findings) bool { return g != nil && g.marked }
	if c.set.Fleet != nil || c.set.Previous != nil || u.operatorDecides || slices.ContainsFunc(seen, isUsed) {
		return nil, false
	}
	named, _ := c.keepSetting()
	for _, address := range named {
		if state.HasAddress(c.list(), address) {
			continue
		}
		g, err := c.examineAt(state.Listed{Name: address, Address: address}, nil)
		if err == nil && g.marked && g.marker.Layout != nil && g.isOriginal(address) {
			return &g.marker, false
		}
		if err != nil && !u.undecided.Load() {
			c.set.Log.Error("a server in moves.keep_data may have the pool's keys, but does not answer: bring it back, or correct the setting",
				"pool", c.set.Pool, "address", address, "cause", err)
		}
		isSilent = isSilent || err != nil
	}
	return nil, isSilent
}
