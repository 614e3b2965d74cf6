package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/pools/move"
	"ringmain/router"
)

// Lists has the methods that a Controller needs to change the list of servers. Its World implements them.
type Lists interface {
	// Connect puts a new server into a server slot, so that later calls for this slot go to the new server. If to.Name is
	// "", the slot is empty from now on.
	Connect(server int, to Listed)
	// Declare sets what the following calls of Announce and World.Serve pass on, besides their arguments.
	Declare(Declaration)
	// Announce tells all proxies which servers and which view will be used next, so that they stop using the places that
	// keys will leave. It returns when no proxy uses these places any more. World.Serve then completes the change, or
	// cancels it.
	Announce(servers []Use, view router.View)
	// CloseOlder closes old connections to a server: all connections for clients' commands that may have been opened before the
	// last change that gave keys to other servers.
	CloseOlder(server int) error
}

// ChangeList changes the list of servers. It returns when the new list is in use, and the keys have moved. A call of wake must make World.Wait
// return.
func (c *Controller) ChangeList(ctx context.Context, change ListChange, wake func()) error {
	return c.moveRequest(ctx, wake, func(c *Controller) error { return c.changeList(change, false) })
}

// changeList takes one step in a fleet. If byFiles is not set, an operator has asked for it, and so gives up the keys of a leaving server
// that is out.
func (c *Controller) changeList(step ListChange, byFiles bool) error {
	var intent *ListChange
	var abandoned map[string]bool
	if !byFiles {
		intent, abandoned = &step, c.serversOut()
	}
	err := c.carryOut(step.String(), intent, func() (*change, error) {
		list := c.list()
		for i, s := range list {
			if s.Weight == 0 { // it is about to leave
				list[i].Address = ""
			}
		}
		next := c.layout()
		servers, joins, leaves, err := step.Apply(list)
		if err != nil {
			return nil, err
		}
		if next.Servers = servers; step.Action == rehash {
			next.Hashing = step.hashing
		}
		next.Vacated = slices.DeleteFunc(next.Vacated, func(i int) bool { return i == leaves })
		ch := &change{next: next, replaced: -1}
		if joins >= 0 {
			ch.joins, ch.replaced = []int{joins}, leaves
		}
		if step.Action == RemoveServer {
			err = c.mayRemove(leaves)
		}
		return ch, cmp.Or(c.checkValid(next), err, c.checkInUse(next, abandoned))
	})
	if err == nil {
		c.set.Log.Info("the list of servers has changed", "pool", c.set.Pool, "change", step.Action, "node", step.Name, "servers", c.count())
	}
	return err
}

// Reach gives the pool of a sole proxy the layout in its configuration, in one move. If abandons is set, the keys of leaving servers that
// are out are given up. wake has the same meaning as in Drain.
func (c *Controller) Reach(ctx context.Context, file Layout, abandons bool, wake func()) error {
	return c.moveRequest(ctx, wake, func(c *Controller) error {
		if c.layout().Reaches(file) {
			return nil
		}
		var abandoned map[string]bool
		if abandons {
			abandoned = c.serversOut()
		}
		return c.carryOut(Differences(c.layout(), file), nil, func() (*change, error) {
			next, err := file.InSlotsOf(c.list(), c.set.Slots)
			if err != nil {
				return nil, err
			}
			ch := &change{replaced: -1}
			for i, s := range next.Servers {
				switch {
				case s.Name == "":
				case i >= len(c.servers) || c.servers[i].Name == "":
					ch.joins = append(ch.joins, i)
				case c.servers[i].vacated:
					next.Vacated = append(next.Vacated, i)
				}
			}
			ch.next = next
			return ch, cmp.Or(c.checkValid(next), c.checkInUse(next, abandoned))
		})
	})
}

func (c *Controller) checkValid(next Layout) error {
	if _, err := c.set.Owner(next); err != nil {
		return refusal("the list would be invalid: " + err.Error())
	}
	return nil
}

// attempt has up to three parts: new servers join without keys, keys move to other servers, and servers without keys leave. At most one
// server joins or leaves in each plan, so each majority before it and each majority after it have a server in common. Unless keeps is
// set, the keys that move are forgotten.
func (c *Controller) attempt(ch *change, keeps bool) error {
	lists, err := c.mayChangeList()
	if err != nil {
		return err
	}
	defer c.removeFormer()
	for _, i := range ch.joins {
		if err := c.join(lists, i, ch.next.Servers[i], ch.replaced); err != nil {
			return err
		}
	}
	heir := c.heirIn(ch)
	if err = errForgets; keeps && heir < 0 {
		err = c.keepKeys(lists, ch)
	}
	if errors.Is(err, errForgets) && !ch.drains {
		err = c.giveKeys(lists, ch, nil)
	}
	switch {
	case errors.As(err, new(Refusal)), errors.Is(err, ErrStopping):
		return err
	case err != nil:
		return fmt.Errorf("no key has moved: %w", err)
	case heir >= 0 && c.servers[heir].unknownData:
		return unfinished{fmt.Errorf("the list has changed, but node %q is not in use yet: it %s", c.servers[heir].Name, c.servers[heir].reason)}
	}
	return nil
}

// heirIn returns the slot of a server that has joined with the data of the one that it replaces, or -1.
func (c *Controller) heirIn(ch *change) int {
	if ch.replaced >= 0 && !c.known[c.member(ch.joins[0])] {
		return ch.joins[0]
	}
	return -1
}

// removeFormer removes all servers that must leave.
func (c *Controller) removeFormer() {
	for i := range c.servers {
		if c.servers[i].mustLeave() && !c.left {
			c.removeServer(i)
		}
	}
}

// isDone reports whether err is a Refusal that says that there is nothing to do.
func isDone(err error) bool {
	r := Refusal{}
	return errors.As(err, &r) && r.Done
}

// mayChangeList returns an error if the list cannot be changed now. It first removes servers without keys. They are still
// in the list if an earlier change was not completed.
func (c *Controller) mayChangeList() (Lists, error) {
	lists, ok := c.world.(Lists)
	if !ok {
		return nil, refusal("the list of servers is in the configuration of this proxy")
	}
	if c.ended != "" {
		return nil, refusal("the list cannot be changed, because " + c.whyEnded() + "; correct this, then restart Ringmain")
	}
	if c.frozen {
		return nil, refusal("the list cannot be changed, because " + frozenReason)
	}
	c.removeFormer()
	for i := range c.servers {
		if s := &c.servers[i]; s.state == up && s.leftovers {
			return nil, refusal(fmt.Sprintf("server %q still has copies of keys that an earlier change gave to other servers. Ringmain is deleting them: try again later", s.Name))
		}
	}
	return lists, nil
}

func (c *Controller) whyEnded() string {
	if c.isDurable() {
		return c.ended
	}
	return "rerouting has ended: " + c.ended
}

// mayRemove returns an error if server i cannot be removed, because too many of the other servers are out. There are
// two reasons why enough servers must remain: proxies only serve the pool while they reach a majority of its servers,
// and a Controller that starts later trusts a view only if more than MaxOut(n) of the n servers have its marker.
func (c *Controller) mayRemove(i int) error {
	n, used, elsewhere := 0, 0, 0
	for k := range c.servers {
		s := &c.servers[k]
		switch {
		case k == i || s.Weight == 0:
			continue
		case s.state == up:
			used++
		case s.state == rerouted:
			elsewhere++
		}
		n++
	}
	if elsewhere > c.set.MaxOut(n) || c.servers[i].state == up && used < majority(n) {
		step := "try again when more of them are back"
		if c.servers[i].state == up {
			step = "remove those that are out first"
		}
		return refusal(fmt.Sprintf("too few of the other servers are in use (%d of %d): %s", used, n, step))
	}
	return nil
}

// list returns all servers. The index of a server is its slot.
func (c *Controller) list() (list []Listed) {
	for i := range c.servers {
		list = append(list, c.servers[i].Listed)
	}
	return list
}

// mustLeave reports whether the server must leave the list, because it has no weight, and no leftovers that can be swept.
func (s *server) mustLeave() bool {
	return s.Name != "" && s.Weight == 0 && (s.state != up || !s.leftovers)
}

// makeSlot makes sure that a server slot exists.
func (c *Controller) makeSlot(i int) {
	c.mu.Lock()
	for i >= len(c.servers) {
		c.servers = append(c.servers, server{state: unserved})
		c.latest = append(c.latest, report{})
		c.reports = append(c.reports, report{})
	}
	c.mu.Unlock()
	if c.servers[i].Name == "" {
		c.agreement.admit(i)
	}
}

// join puts a new server into the list, without keys. replaced is the slot of the server that it replaces, or -1. The new server
// is emptied, unless it replaces a server and has a copy of the pool's data: see joinWithData.
func (c *Controller) join(lists Lists, i int, new Listed, replaced int) error {
	c.makeSlot(i)
	new.Weight = 0
	c.latest[i] = report{}
	c.servers[i] = server{state: unserved}
	lists.Connect(i, new)
	g, err := c.mayJoin(i, new, replaced)
	if err != nil {
		lists.Connect(i, Listed{})
		return err
	}
	c.servers[i] = server{Listed: new, state: unserved, reason: unused, since: c.world.Now()}
	c.announce(lists)
	if replaced >= 0 && c.joinWithData(i, g, replaced) {
		c.serve()
		return nil
	}
	c.serve()
	if c.bringBack(i) {
		return nil
	}
	reason := cmp.Or(c.servers[i].trouble, "it does not answer")
	c.removeServer(i)
	return fmt.Errorf("the server at %s cannot be used: %s. Check it with ringmain check --servers", new.Address, reason)
}

// joinWithData prepares a server that has the data of the server in the slot replaced. If it has every write, it is in use from
// now on. Otherwise, it waits for an operator. The result is false if the server is empty, or has data from an earlier time in the pool.
func (c *Controller) joinWithData(i int, g *findings, replaced int) bool {
	s, old := &c.servers[i], &c.servers[replaced]
	switch {
	case old.state == up && c.continues(s.Address, g.runID, old.Address, old.runID):
		s.state, s.reason, s.runID, s.marker = up, "is in use", g.runID, unknownMarker
		s.dirty = !c.isDurable() // it has the refuge of the replaced server
	case g.runID != old.runID && (!g.data || !g.marked || c.mayEmpty(g, s.Listed, false)):
		return false
	case old.state == up:
		_ = c.doubtValues(i, unprovenCopy) // changeList reports it
	default:
		_ = c.doubtValues(i, "replaces a server that was out of use, and clients may have written its keys elsewhere")
	}
	delete(c.known, c.member(i))
	return true
}

// mayJoin examines a new server before any proxy knows it. It returns an error if the server cannot join. replaced has the same
// meaning as in join.
func (c *Controller) mayJoin(i int, new Listed, replaced int) (*findings, error) {
	g, err := c.examine(i)
	if err != nil {
		return nil, refusal(fmt.Sprintf("the server at %s cannot be used: %v. Check that it runs and accepts Ringmain's login", new.Address, err))
	}
	for k := range c.servers {
		if s := &c.servers[k]; s.Name != "" && s.runID == g.runID {
			if k == replaced {
				return g, nil
			}
			return nil, refusal(fmt.Sprintf("the server at %s is server %q: correct the address", new.Address, s.Name))
		}
	}
	switch {
	case c.set.Ask != nil && c.set.Ask(new.Address).Replica:
		return nil, refusal(fmt.Sprintf("the server at %s is a replica: promote it first, with FAILOVER on its primary", new.Address))
	case !g.data, c.mayEmpty(g, new, c.known[memberOf(new)]), g.marked && replaced >= 0:
		return g, nil
	}
	return nil, refusal(fmt.Sprintf("the server at %s holds data that is not known to be this pool's. If nobody needs it, delete it first (FLUSHALL)", new.Address))
}

// mayEmpty reports whether the data on a joining server may be deleted. known is set if the server has been in use before.
func (c *Controller) mayEmpty(g *findings, new Listed, known bool) bool {
	if c.records() {
		// The marker of a switch that names a server of this pool is out of date, because its own server is not in the list.
		return g.marker.hasOnlyCopies() || g.marker.Phase == switching && slices.ContainsFunc(g.marker.Layout.Servers, func(s Listed) bool {
			return s.Address != new.Address && hasAddress(c.list(), s.Address)
		})
	}
	return known || g.wasAt(new.Address)
}

func hasAddress(list []Listed, address string) bool {
	return slices.ContainsFunc(list, func(s Listed) bool { return s.Address == address })
}

// giveKeys brings the next layout into force. Servers that are not in it keep their slots, but have no keys any more. If copier is nil,
// the keys that move are forgotten. After an error, the previous layout is in force again.
func (c *Controller) giveKeys(lists Lists, ch *change, copier *move.Copier) error {
	before, was, heir := slices.Clone(c.servers), c.layout(), c.heirIn(ch)
	var giving []int
	c.epoch++
	for i := range c.servers {
		s, next := &c.servers[i], ch.next.Servers[i]
		if was.hasKeys(i) && s.state == up {
			giving, s.leftovers = append(giving, i), s.leftovers || copier != nil && copier.Gives(i) || copier == nil && next.Weight > 0
		}
		s.cleaning = nil // with the new list, different keys are leftovers
		// With the new list, some rerouted keys belong in the refuge of another server. So the refuges that were used
		// until now may keep old copies of these keys.
		s.dirty = s.dirty || s.refugeUsed
		vacated := slices.Contains(ch.next.Vacated, i)
		s.Weight, s.drained, s.vacated = next.Weight, next.Weight > 0 && (s.drained || vacated && !s.vacated), vacated
		if known := c.known[c.member(i)]; s.Weight > 0 && s.Name != next.Name {
			s.Name = next.Name
			c.known[c.member(i)] = known
		}
	}
	c.hashing, c.order = ch.next.Hashing, ch.next.Order
	c.announce(lists)
	var err error
	if copier != nil {
		err = c.seal(lists, copier, giving)
	}
	marks, phase := err == nil, c.phase
	switch c.phase = switching; {
	case !marks:
	case heir >= 0:
		err = c.handOver(lists, heir, ch.replaced)
	default:
		err = c.markOthers(-1, c.epoch)
	}
	if c.phase = phase; err != nil {
		c.cancelGiveKeys(before, was, marks)
		return err
	}
	for i := range before {
		if s := &before[i]; was.hasKeys(i) && s.state != up && c.servers[i].Weight == 0 && heir < 0 {
			c.lost = fmt.Sprintf("the keys of node %q are lost, because it was out of use", s.Name)
		}
	}
	c.completeSwitch(copier)
	return nil
}

// completeSwitch serves the layout whose markers all servers have confirmed.
func (c *Controller) completeSwitch(copier *move.Copier) {
	c.secureLater(func(s *server) bool { return s.receives })
	for i := range c.servers {
		s := &c.servers[i]
		if s.receives && !copier.Gives(i) {
			s.leftovers = false // all its keys belong there now
		}
		if s.state != up && s.recordLost == "" && !c.isDurable() {
			s.record, s.recordLost = nil, otherList
		}
		s.receives, s.retry = false, c.world.Now()
	}
	c.phase, c.intent = settled, nil
	c.serve()
	if c.records() {
		_ = c.markOthers(-1, c.epoch) // inspect tries again
	}
	for i := range c.servers {
		c.publishStatus(i)
	}
	if copier != nil {
		c.set.Log.Info("keys have moved, and their new servers are in use", "pool", c.set.Pool, "epoch", c.epoch)
	}
	c.agreement.flushRefuges(c.dirtyRefuges())
}

// handOver writes the markers for a move to a server that joinWithData has prepared. No proxy uses the replaced server any more.
// This server gets no marker, because it may be a replica by now.
func (c *Controller) handOver(lists Lists, i, replaced int) error {
	s, old := &c.servers[i], &c.servers[replaced]
	if s.state != up {
		return c.markOthers(replaced, c.epoch)
	}
	if err := lists.CloseOlder(i); err != nil { // writes to the old address may still be on their way to the same process
		return err
	}
	if !c.continues(s.Address, s.runID, old.Address, old.runID) {
		return fmt.Errorf("the server at %s %s", s.Address, unprovenCopy)
	}
	if err := c.markOthers(replaced, c.epoch); err != nil {
		return err
	}
	c.known[c.member(i)] = true             // not earlier: after a failure, its marker must not show it as a former server, which is emptied
	old.leftovers, old.dirty = false, false // it can be the same process
	c.log(i).Info("server has a new address, and keeps its data")
	return nil
}

// cancelGiveKeys brings the layout was into force again. before has the servers of that time. marked is set if some of them may have the
// marker of the next layout.
func (c *Controller) cancelGiveKeys(before []server, was Layout, marked bool) {
	for i := range c.servers {
		s, old := &c.servers[i], &before[i]
		s.Listed, s.leftovers, s.dirty, s.drained, s.vacated = old.Listed, old.leftovers, old.dirty, old.drained, old.vacated
	}
	c.hashing, c.order = was.Hashing, was.Order
	if c.epoch++; marked && c.records() {
		c.revoke()
	}
	c.serve()
}

// removeServer removes a server without keys from the list.
func (c *Controller) removeServer(i int) {
	gone := c.servers[i]
	c.agreement.release(i)
	delete(c.unsecured, i)
	c.servers[i] = server{state: unserved}
	lists := c.world.(Lists)
	c.announce(lists)
	c.serve()
	lists.Connect(i, Listed{})
	if c.records() {
		_ = c.markOthers(-1, c.epoch) // inspect tries again
	}
	c.set.Log.Info("server has left the list", "pool", c.set.Pool, "node", gone.Name, "address", gone.Address)
}
