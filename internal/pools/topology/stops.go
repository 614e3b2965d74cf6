package topology

import (
	"time"

	"ringmain/internal/pools/state"
)

// This file lets a server announce that it is about to stop. A primary then hands its role over, and a replica is dropped. The server may
// stop once it is out. Since the Controller takes both steps in turn, the last copy of a node is never out, even if all servers announce.

const (
	aboutToStop = "is about to stop: it has " + state.StopSetting + " " + state.StopValue
	// reliefInterval is the shortest time between two attempts to relieve a primary, each of which can hold its commands.
	reliefInterval = 2 * time.Second
)

// announcesStop reports whether a server has announced its stop. Only ask one that has just answered, or the Controller may have to wait.
func (n *node) announcesStop(address string) bool {
	if heeds := n.c.set.Copies.HeedsStops; heeds == nil || !heeds() {
		return false
	}
	value, _ := n.at(address).Setting(state.StopSetting) // after an error, the next look asks again
	return value == state.StopValue
}

// relieve requests a planned failover if the primary has announced its stop. Like an operator's request, it waits for moves and for
// slow commands.
func (n *node) relieve() {
	c := n.c
	if n.awaitsRelief || c.world.Now().Before(n.reliefFrom) || len(n.record.InSync()) == 0 || !n.announcesStop(n.server().Address) {
		return
	}
	n.awaitsRelief = c.enqueue(newRequest(func(*Controller) error {
		n.awaitsRelief = false
		n.reliefFrom = c.world.Now().Add(reliefInterval)
		s := n.server()
		if s.node != n || s.state != up || s.isFailingOver() || !n.announcesStop(s.Address) {
			return nil
		}
		heir, err := n.chooseHeir(func(address string) bool {
			return n.record.Replica(address).State == state.ReplicaInSync && !n.announcesStop(address)
		})
		if err == nil {
			n.handOver(heir, nil)
		}
		return err
	}, false))
}
