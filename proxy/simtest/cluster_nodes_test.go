package simtest

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// hashTags are the hash tags of all keys. Each belongs to a different hash slot.
var hashTags = []string{"a", "b", "c", "d"}

// nodes are the servers of a scene as the nodes of a Redis Cluster, whose hash slots move. Each node learns of a change at a
// different time, and the proxy gets its maps late and from any of the nodes.
type nodes struct {
	s     *scene
	start *router.Snapshot
	scope router.Scope
	slots []int // the hash slots of the keys
	// owner has the node that owns each hash slot. busy has the hash slots whose new owner some nodes do not know yet.
	owner map[int]int
	busy  map[int]bool
	// replicas are the nodes that have lost all their hash slots to another one, and are no primaries any more.
	replicas map[int]bool
	listed   []int // the primaries in the proxy's latest map
	asked    bool  // the proxy will get a new map
	stopped  bool  // nothing moves any more
	// rest is how long a hash slot stays with a new owner before it can move again.
	rest time.Duration
	// pace is the maximum time between the moves of two keys of a hash slot.
	pace time.Duration
	// anyOrder is set if other nodes may learn of a new owner before the owner itself does. This happens with tools
	// older than Redis 7.
	anyOrder bool
	// onlyMoves is set if no node takes over all hash slots of another one.
	onlyMoves bool
	// changes counts the moves and takeovers.
	changes int
}

// formCluster makes the servers the nodes of a cluster.
func (s *scene) formCluster(cfg *proxy.Config, pool router.Pool) {
	n := &nodes{s: s, owner: map[int]int{}, busy: map[int]bool{}, replicas: map[int]bool{}, rest: 50 * time.Millisecond, pace: time.Millisecond}
	s.nodes = n
	for _, host := range s.servers {
		host.JoinCluster()
	}
	for i, tag := range hashTags {
		slot := router.HashSlotOf([]byte(tag))
		n.slots = append(n.slots, slot)
		n.owner[slot] = i % len(s.servers)
		for _, host := range s.servers {
			host.SetOwner(slot, n.address(n.owner[slot]))
		}
	}
	pool.Cluster, pool.Slots = true, len(pool.Servers)
	snapshot, err := router.New(1, []router.Pool{pool}, nil)
	if err != nil {
		panic(err)
	}
	n.start, n.scope = snapshot, 0
	list, _ := n.list(0)
	cfg.Snapshot = snapshot.WithListing(n.scope, list)
	for _, b := range cfg.Backends {
		b.Name, b.Cluster, b.Redirected = b.Address, true, func(backend.RedirectCode) { n.sendMapSoon() }
	}
}

func (n *nodes) address(node int) string { return n.s.servers[node].Address() }

// later calls f after a random time. The parameter most is the longest possible time.
func (n *nodes) later(most time.Duration, f func()) { n.s.chaos.After(n.s.between(0, most), f) }

// list returns the primaries and their hash slots, as the given node knows them. This is what the proxy gets if it asks
// the node. came has the primaries that were not in the previous result.
func (n *nodes) list(node int) (list *router.Listing, came []int) {
	owns, primaries := map[int]int{}, map[int]bool{}
	for i := range n.s.servers {
		primaries[i] = !n.replicas[i]
	}
	for _, slot := range n.slots {
		owner := slices.IndexFunc(n.s.servers, func(s *server) bool { return s.Address() == n.s.servers[node].OwnerOf(slot) })
		owns[slot], primaries[owner] = owner, true
	}
	var slots []router.Slot
	var now []int
	for i := range n.s.servers {
		if !primaries[i] {
			continue
		}
		slots, now = append(slots, router.Slot{Index: i, Name: n.address(i), Address: n.address(i)}), append(now, i)
		if !slices.Contains(n.listed, i) {
			came = append(came, i)
		}
	}
	n.listed = now
	var owners [router.HashSlots]int16
	for i := range owners {
		owners[i] = int16(now[0])
	}
	for slot, owner := range owns {
		owners[slot] = int16(owner)
	}
	list, err := n.start.ListCluster(n.scope, slots, func(slot int) int { return int(owners[slot]) })
	if err != nil {
		panic(err)
	}
	return list, came
}

// sendMapSoon gives the proxy a random node's map of the hash slots, which may be outdated when it arrives. The proxy asks
// for it when a node has redirected a command.
func (n *nodes) sendMapSoon() {
	if n.asked {
		return
	}
	n.asked = true
	n.later(30*time.Millisecond, func() {
		list, came := n.list(n.s.w.Rand().IntN(len(n.s.servers)))
		waiting := len(n.s.cores)
		for i, core := range n.s.cores {
			n.s.loops[i].After(n.s.between(0, 10*time.Millisecond), func() {
				n.s.w.Logf(proxyHost, "loop %d gets a map with the primaries %v", i, n.listed)
				core.Commit(&proxy.Change{Change: servers.Change{Lists: []*servers.List{{Pool: n.scope, Listing: list, Joined: came, Left: "is no longer a primary"}}}})
				if waiting--; waiting == 0 {
					n.asked = false
				}
			})
		}
	})
}

// reshard moves random hash slots to other nodes, until stopped is set. Sometimes, a node takes over all hash slots of
// another one.
func (n *nodes) reshard() {
	if n.stopped {
		return
	}
	rng := n.s.w.Rand()
	if slot := n.slots[rng.IntN(len(n.slots))]; !n.busy[slot] {
		to := (n.owner[slot] + 1 + rng.IntN(len(n.s.servers)-1)) % len(n.s.servers)
		if rng.IntN(4) == 0 && !n.onlyMoves {
			n.takeOver(n.owner[slot], to)
		} else {
			n.move(slot, to)
		}
	}
	if rng.IntN(8) == 0 {
		n.sendMapSoon()
	}
	n.later(10*time.Millisecond, n.reshard)
}

// move moves a hash slot to another node, as redis-cli does: first its keys, one by one, and then the hash slot itself.
func (n *nodes) move(slot, to int) {
	from := n.owner[slot]
	source, target := n.s.servers[from], n.s.servers[to]
	n.changes++
	n.busy[slot], n.owner[slot] = true, to
	delete(n.replicas, to)
	n.s.w.Logf("cluster", "slot %d moves from %s to %s", slot, n.address(from), n.address(to))
	target.SetImporting(slot, n.address(from))
	var next func()
	next = func() {
		keys := source.KeysInSlot(slot)
		if len(keys) == 0 {
			n.announce([]int{slot}, n.order(to))
			return
		}
		key := keys[n.s.w.Rand().IntN(len(keys))]
		n.s.w.Logf("cluster", "%s moves to %s", key, n.address(to))
		source.Migrate(key, target.Server)
		n.later(n.pace, next)
	}
	n.later(2*time.Millisecond, func() {
		source.SetMigrating(slot, n.address(to))
		n.later(5*time.Millisecond, next)
	})
}

// order returns the order in which the nodes learn of a new owner.
func (n *nodes) order(owner int) []int {
	order := n.s.w.Rand().Perm(len(n.s.servers))
	if !n.anyOrder {
		i := slices.Index(order, owner)
		order[0], order[i] = order[i], order[0]
	}
	return order
}

// takeOver makes a node the primary for all hash slots of another one, with all their keys. The former primary stops
// executing commands when the new one begins. With anyOrder, it stops earlier.
func (n *nodes) takeOver(from, by int) {
	var slots []int
	for _, slot := range n.slots {
		if n.owner[slot] == from {
			if n.busy[slot] {
				return
			}
			slots = append(slots, slot)
		}
	}
	n.changes++
	n.s.w.Logf("cluster", "%s takes over slots %v of %s", n.address(by), slots, n.address(from))
	n.replicas[from] = true
	delete(n.replicas, by)
	for _, slot := range slots {
		n.busy[slot], n.owner[slot] = true, by
		n.s.servers[from].SetOwner(slot, n.address(by))
	}
	begin := func() {
		for _, slot := range slots {
			for _, key := range n.s.servers[from].KeysInSlot(slot) {
				n.s.servers[from].Migrate(key, n.s.servers[by].Server)
			}
			n.s.servers[by].SetOwner(slot, n.address(by))
		}
		n.announce(slots, n.order(by))
	}
	if n.anyOrder {
		n.later(3*time.Millisecond, begin)
	} else {
		begin()
	}
}

// announce tells the nodes, one after the other, who owns the hash slots. to has the nodes in the order in which they
// learn it.
func (n *nodes) announce(slots, to []int) {
	if len(to) == 0 {
		n.s.chaos.After(n.rest, func() {
			for _, slot := range slots {
				n.busy[slot] = false
			}
		})
		return
	}
	for _, slot := range slots {
		n.s.servers[to[0]].SetOwner(slot, n.address(n.owner[slot]))
	}
	n.later(5*time.Millisecond, func() { n.announce(slots, to[1:]) })
}

// stored returns the string at a key, on the node that owns it.
func (n *nodes) stored(key string) string {
	text, _ := n.s.servers[n.owner[router.HashSlotOf([]byte(key[1:2]))]].Get(0, key)
	return text
}

// keyOf returns one of a client's keys.
func keyOf(client int, tag string, number int) string {
	return fmt.Sprintf("{%s}%d.%d", tag, client, number)
}
