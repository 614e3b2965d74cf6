package topology

import (
	"math/rand/v2"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// A sole proxy does not start while another one, or a fleet, uses its servers. Until it has found none, its connections have a name that
// nobody counts. Then it shows its own, and looks once more. So of two that start together, at least one sees the other, and steps back.

// rivalry is the state of that check.
type rivalry struct {
	rivals  peers.Rivals
	isShown bool // see Settings.Show
}

// claimServers reports whether the start may change anything on the servers. peeked is the result of peek.
func (u *startup) claimServers(peeked []*findings) bool {
	c := u.c
	if c.set.Show == nil {
		return true
	}
	verdict := u.rivalry.rivals.Judge(u.lookForRivals(peeked))
	if verdict == peers.NoRival && !u.rivalry.isShown {
		u.show(true)
		verdict = u.rivalry.rivals.Judge(u.lookForRivals(peeked))
	}
	switch last := u.rivalry.rivals.Last; verdict {
	case peers.NoRival:
		if c.Obstacle().IsOfRival() {
			u.setObstacle(nil)
		}
		return true
	case peers.ActiveRival, peers.SilentRival:
		u.setObstacle(new(state.RivalOf(verdict == peers.ActiveRival, last.Node, last.Address)))
	}
	u.show(false)
	c.mon.Sleep(c.context(), c.set.Pace.Clock()+peers.RivalPause(rand.New(c.set.Pace)))
	return false
}

func (u *startup) show(on bool) {
	if u.rivalry.isShown != on {
		u.rivalry.isShown = on
		u.c.mon.Unlocked(func() { u.c.set.Show(on) })
	}
}

// lookForRivals asks the servers that have answered peek, and all servers of nodes with replicas. It leaves out those of other pools.
func (u *startup) lookForRivals(peeked []*findings) peers.Look {
	c := u.c
	look := peers.Look{Began: c.set.Pace.Clock()}
	add := func(i int, list string, err error) {
		look.Partial = look.Partial || err != nil && !remote.IsRefusal(err)
		conns, before := peers.ConnsIn(list), len(look.Seen)
		look.Add(c.servers[i].Name, conns, peers.Managers(conns, state.ProcessOf(c.set.Incarnation)))
		if len(look.Seen) > before && peeked[i] != nil {
			if isOwn, err := u.isOwnServer(i, peeked[i]); err == nil && !isOwn {
				look.Seen = look.Seen[:before]
			}
		}
	}
	var slots []int
	for i := range c.servers {
		switch s := &c.servers[i]; {
		case s.Name == "":
		case s.node != nil:
			for _, address := range s.Servers() {
				list, err := c.callWordsAt(address, "CLIENT", "LIST")
				add(i, list, err)
			}
		case peeked[i] != nil:
			slots = append(slots, i)
		default:
			look.Partial = true
		}
	}
	for _, k := range c.listClients(slots) {
		list, err := k.Text()
		add(k.Server, list, err)
	}
	look.Ended = c.set.Pace.Clock()
	return look
}
