package topology

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/resp"
)

// awaitSave lets the takers of a durable pool and their replicas in sync save their copies, see Saving.
func (a *attempt) awaitSave() error {
	c := a.c
	if !c.isDurable() {
		return nil
	}
	var disks []*Disk
	for _, i := range c.takers() {
		disks = append(disks, c.disksOf(i)...)
	}
	await := func(ready func() bool) error {
		err := a.move.await(func() bool { return a.checkStates() != nil || ready() })
		return cmp.Or(err, a.checkStates())
	}
	saving := Saving{
		Copier: a.copier, Board: c.set.Moves.Board, Disks: disks, Now: c.world.Now, Await: await, Rests: a.markRest, Waits: a.move.admitStops,
	}
	return saving.Run()
}

// takers returns the slots of the servers that get copies.
func (r *roster) takers() []int {
	return slices.DeleteFunc(r.inUse(), func(i int) bool { return !r.servers[i].receives })
}

// disksOf returns the servers of a slot that could serve its keys after the switch.
func (c *Controller) disksOf(i int) []*Disk {
	name := c.servers[i].Name
	disks := []*Disk{{
		Node: name, Log: c.log(i),
		Call:         func(args ...string) (string, error) { return c.callWords(i, args...) },
		NeedsRewrite: func() bool { return c.needsRewrite(c.servers[i].Address) },
	}}
	for _, entry := range c.servers[i].replication.InSync() {
		isListed := func(other state.Replica) bool { return other.Address == entry.Address }
		disks = append(disks, &Disk{
			Node: name, Replica: entry.Address, Log: c.log(i).With("replica", entry.Address),
			Call:         func(args ...string) (string, error) { return c.callWordsAt(entry.Address, args...) },
			HasLeft:      func() bool { return !slices.ContainsFunc(c.servers[i].replication.InSync(), isListed) },
			NeedsRewrite: func() bool { return c.needsRewrite(entry.Address) },
		})
	}
	return disks
}

// callWordsAt is callWords for any server of a node.
func (c *Controller) callWordsAt(address string, args ...string) (string, error) {
	sent := remote.Call{Args: args}
	sent.Err = c.world.try(func(ctx context.Context) (err error) {
		sent.Reply, err = c.nodes.world.CallAt(ctx, address, args...)
		return err
	})
	return wordsIn(sent.Result())
}

// wordsIn returns the strings in the result of a call, separated by spaces.
func wordsIn(reply []byte, err error) (string, error) {
	if _, elements, isArray := resp.Array(reply); isArray {
		reply = elements
	}
	var words []string
	for len(reply) > 0 && err == nil {
		var element []byte
		element, reply, err = resp.Element(reply)
		text, _ := resp.Bulk(element)
		words = append(words, string(text))
	}
	return strings.Join(words, " "), err
}

// markRest sets server.copied in the markers of the takers while the copier rests, and clears it before that writes again.
func (a *attempt) markRest(rests bool) error {
	c := a.c
	for _, i := range c.takers() {
		s := &c.servers[i]
		s.copied = ""
		if rests && a.copier.IsWhole(i) {
			s.copied = shareName(a.next.Placement(c.set.Refuge), a.next.Servers[i].Name)
		}
		err := c.writeMarker(i, c.epoch)
		if err == nil && rests { // replicas execute the later copies after the marker anyway
			err = c.awaitReplicas(i)
		}
		if err != nil {
			return c.aboutNode(i, err)
		}
	}
	return nil
}

// admitStops lets the primaries that have announced their stop hand over, although the move has not ended. It is called while the move
// waits for a disk, which can take longer than they have. A handover ends the attempt like any failover.
func (m *plannedMove) admitStops() {
	c := m.c
	for i := range c.servers {
		n := c.servers[i].node
		isDue := func(r *request) bool { return r == n.admission && c.mayBegin(r) }
		if n == nil || !c.hasRequest(isDue) || c.agreement.findsBusy() {
			continue
		}
		if r := c.nextRequest(isDue); r != nil {
			m.admitted = true
			c.execute(r)
		}
	}
}

// isHandingOver reports whether a handover that admitStops has let begin may still be in progress.
func (m *plannedMove) isHandingOver() bool {
	return m.admitted && slices.ContainsFunc(m.c.servers, func(s server) bool { return s.node != nil && s.node.machine.IsBusy() })
}
