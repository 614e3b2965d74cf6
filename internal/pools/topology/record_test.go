package topology

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/pools/record"
)

// outage is a recordWalk in which only what the test asks for goes wrong. It is about the owner of the key "a", which also has
// the key cold, which nobody writes.
type outage struct {
	*recordWalk
	t     *testing.T
	owner int          // slot
	down  map[int]bool // what the health checks say, by slot
}

const cold = "cold"

// newOutage starts a fleet with n servers, and gives the key "a" a value.
func newOutage(t *testing.T, mutant string, n int) *outage {
	o := &outage{recordWalk: newRecordWalk(4, mutant), t: t, down: map[int]bool{}}
	o.calm = true
	o.elect(o.proxies[0])
	o.awaitAllInUse()
	for i := walkServers; i < n; i++ {
		o.relist(ListChange{Action: AddServer, Name: fleetName(i), Address: fleetName(i), Weight: 1})
	}
	o.owner = int(o.proxies[0].snapshot.Home(0, []byte("a")).Server)
	for o.servers[o.owner].data.home["a"] == 0 { // some writes delete
		o.command(true)
	}
	o.servers[o.owner].data.home[cold] = 1
	return o
}

// await lets the fleet work until a condition holds.
func (o *outage) await(what string, holds func() bool) {
	o.t.Helper()
	for limit := o.now + 100*fleetPermit; !holds(); o.now++ {
		if o.now > limit {
			o.t.Fatalf("waited in vain until %s:\n%s", what, strings.Join(o.lines, ""))
		}
		p := o.proxies[o.rng.IntN(len(o.proxies))]
		for slot := range fleetServers {
			if p.controller != nil {
				p.controller.HealthChanged(slot, map[bool]string{true: "does not answer"}[o.down[slot]])
			}
		}
		switch d := dice(o.rng.IntN(32_000)); {
		case o.progress(&d), p.asleep:
		case d.is(2000):
			p.poll(p.asks(o.rng))
		default:
			p.apply()
		}
	}
}

func (o *outage) elect(p *fleetProxy) {
	o.await("a proxy coordinates", func() bool {
		p.wanted = p.controller == nil
		return !p.wanted
	})
}

func (o *outage) controller() *Controller {
	return o.proxies[slices.IndexFunc(o.proxies, func(p *fleetProxy) bool { return p.controller != nil })].controller
}

// request has the coordinator execute do, and waits for this.
func (o *outage) request(do func(*Controller) error) {
	o.t.Helper()
	done := false
	o.controller().post(func(c *Controller) error {
		if err := do(c); err != nil {
			o.t.Error(err)
		}
		done = true
		return nil
	})
	o.await("a request is done", func() bool { return done })
}

func (o *outage) relist(change ListChange) {
	o.request(func(c *Controller) error { return c.changeList(change, false) })
	o.awaitPlan("leftovers are deleted", func(p *Plan) bool {
		return !slices.ContainsFunc(p.Servers, func(s Planned) bool { return s.Leftovers || s.Dirty })
	})
}

// awaitPlan waits until all proxies use a plan without a change, for which holds is true.
func (o *outage) awaitPlan(what string, holds func(*Plan) bool) {
	o.t.Helper()
	o.await(what, func() bool {
		return !slices.ContainsFunc(o.proxies, func(p *fleetProxy) bool {
			plan := p.follower.Plan()
			return plan == nil || plan.Epoch != p.applied || plan.Epoch != o.stored().Epoch || plan.Change != nil || !holds(plan)
		})
	})
}

func (o *outage) awaitAllInUse() {
	o.t.Helper()
	o.awaitPlan("all servers are in use", func(p *Plan) bool {
		return !slices.ContainsFunc(p.Servers, func(s Planned) bool { return s.Down != "" || s.Dirty })
	})
}

func (o *outage) fail(slot int) {
	o.t.Helper()
	o.down[slot] = true
	o.awaitPlan("keys are rerouted", func(p *Plan) bool { return p.Servers[slot].Rerouted })
}

func (o *outage) recover(slot int) {
	o.t.Helper()
	o.down[slot] = false
	o.awaitPlan("a server is back", func(p *Plan) bool {
		return p.Servers[slot].Down == "" && !slices.ContainsFunc(p.Servers, func(s Planned) bool { return s.Dirty && s.Down == "" })
	})
}

// begin sends a command on the key "a" through the last proxy.
func (o *outage) begin(write bool) *walkOp {
	o.t.Helper()
	before := len(o.open)
	o.await("a command is accepted", func() bool {
		o.proxies[fleetProxies-1].client("a", write)
		return len(o.open) > before
	})
	return o.open[before]
}

// command reads or writes the key "a".
func (o *outage) command(write bool) {
	o.t.Helper()
	for reads := o.reads; ; {
		op := o.begin(write)
		if o.await("a command ends", func() bool { return op.done }); op.end != 0 || o.reads > reads {
			return
		}
	}
}

// writeNeighbour writes another key with the owner and the refuge of "a".
func (o *outage) writeNeighbour() {
	p, key := o.proxies[fleetProxies-1], []byte("k")
	for int(p.snapshot.Home(0, key).Server) != o.owner || int(p.snapshot.Pick(0, key).Server) != o.holder() {
		key = append(key, 'k')
	}
	o.await("another key is written", func() bool {
		p.client(string(key), true)
		return slices.ContainsFunc(o.writes[string(key)], func(op *walkOp) bool { return op.end != 0 })
	})
}

// beginFlush sends a FLUSHALL through the last proxy, and returns its parts.
func (o *outage) beginFlush() []*walkOp {
	before := len(o.open)
	o.await("a flush is accepted", func() bool {
		o.proxies[fleetProxies-1].flush()
		return len(o.open) > before
	})
	return o.open[before:]
}

func (o *outage) awaitDone(ops ...*walkOp) {
	o.t.Helper()
	o.await("commands end", func() bool { return !slices.ContainsFunc(ops, func(op *walkOp) bool { return !op.done }) })
}

// holder returns the slot of the server whose refuge has the key "a".
func (o *outage) holder() int {
	return int(o.proxies[fleetProxies-1].snapshot.Pick(0, []byte("a")).Server)
}

// returnUntil lets the owner's return proceed until a condition holds.
func (o *outage) returnUntil(holds func() bool) {
	o.t.Helper()
	o.down[o.owner] = false
	o.await("the return has reached a step", func() bool {
		return o.stored().Held() == o.owner && holds()
	})
}

// returnUntilMarked lets the owner's return proceed until only the last plan is missing.
func (o *outage) returnUntilMarked() {
	before := o.servers[o.owner].data.marker
	o.returnUntil(func() bool { return o.servers[o.owner].data.marker != before })
}

// overtake delays commands until the coordinator has read the record, and lets them arrive before it continues.
func (o *outage) overtake(ops ...*walkOp) {
	for _, op := range ops {
		op.conn.stalled = true
	}
	o.returnUntilMarked()
	o.proxies[0].asleep = true
	for _, op := range ops {
		op.conn.stalled = false
	}
	o.awaitDone(ops...)
	o.proxies[0].asleep = false
}

// outageScenes happen while the owner is out. Afterwards it returns, and a client reads "a".
var outageScenes = []struct {
	name    string
	servers int
	events  func(*outage)
	emptied string // a part of the reason; "" if the owner keeps the key cold
	mutant  string // makes the client read an old value
}{
	{"nothing is written", 3, func(*outage) {}, "", ""},
	{"a key is written", 3, func(o *outage) { o.command(true) }, "", "writes not recorded"},
	{"a second outage begins", 3, func(o *outage) {
		o.command(true)
		o.recover(o.owner)
		o.fail(o.owner)
	}, "", ""},
	{"another server leaves and returns", 5, func(o *outage) {
		o.command(true)
		holder := o.holder()
		o.fail(holder)
		o.recover(holder)
	}, "", ""},
	{"the server with the record is drained", 5, func(o *outage) {
		o.command(true)
		o.request(func(c *Controller) error { return c.drain(o.holder()) })
	}, "", ""},
	{"the server with the record fails", 5, func(o *outage) {
		o.command(true)
		o.fail(o.holder())
	}, "is not available on node", ""},
	{"a write arrives after the record was read", 3, func(o *outage) {
		o.command(false) // connects
		o.overtake(o.begin(true))
	}, "", "no connections closed"},
	{"a flush arrives after the record was read", 3, func(o *outage) { o.overtake(o.beginFlush()...) }, "", "flushes not fenced"},
	{"a client flushes", 3, func(o *outage) { o.awaitDone(o.beginFlush()...) }, record.Flushed, ""},
	{"the record is evicted", 3, func(o *outage) {
		o.command(true)
		clear(o.servers[o.holder()].data.parts)
	}, "has evicted or lost the record", "evictions not noticed"},
	{"the record is evicted between two writes", 3, func(o *outage) {
		o.proxies[0].asleep = true // the coordinator must not see the gap
		o.command(true)
		clear(o.servers[o.holder()].data.parts)
		o.writeNeighbour()
		o.proxies[0].asleep = false
	}, "has evicted or lost the record", "writes create records"},
	{"a server refuses a name", 3, func(o *outage) {
		o.command(false) // connects
		o.refuses = true
		o.awaitDone(o.begin(true))
	}, "", "refused records ignored"},
	{"a proxy of an earlier release comes and goes unnoticed", 3, func(o *outage) {
		o.proxies[0].asleep = true
		o.kill(o.proxies[fleetProxies-1])
		p, until := o.proxies[fleetProxies-1], o.now+2*fleetPermit
		p.earlier = true
		o.await("it has tried to write", func() bool {
			if o.now%100 == 0 {
				p.client("a", true)
			}
			return o.now > until
		})
		o.kill(p)
		for _, c := range p.conns {
			o.drop(c)
		}
		o.proxies[0].asleep = false
	}, "", "earlier releases reroute recorded keys"},
	{"the server with the record restarts with an older one", 3, func(o *outage) {
		holder := o.servers[o.holder()]
		dump := holder.data.clone()
		o.command(true)
		o.returnUntil(func() bool { return true })
		o.crash(holder)
		o.restart(holder)
		holder.data = dump
	}, "has been restarted", "restarts not noticed"},
	{"the list changes", 3, func(o *outage) {
		o.relist(ListChange{Action: AddServer, Name: fleetName(3), Address: fleetName(3), Weight: 1})
	}, otherList, ""},
	{"the coordinator changes", 3, func(o *outage) {
		o.command(true)
		o.kill(o.proxies[0])
		o.elect(o.proxies[1])
	}, otherCoordinator, ""},
	{"the coordinator dies in the return, and the store is lost", 3, func(o *outage) {
		o.returnUntilMarked()
		o.kill(o.proxies[0])
		o.down[o.owner] = true
		o.elect(o.proxies[1])
		o.await("keys are rerouted again", func() bool {
			p := o.proxies[1].coordinator
			return p.plan.Change == nil && p.plan.Servers[o.owner].Rerouted && slices.Min(p.noticed[:walkServers]) == p.plan.Epoch
		})
		o.kill(o.proxies[1])
		o.command(true)
		o.value, o.revision, o.down[o.owner] = "", 0, false
		o.elect(o.proxies[0])
		o.await("a new fleet has begun", func() bool { return o.stored().Servers[0].RunID != "" })
	}, "out of use", "interrupted returns rerouted at once"},
	{"a proxy of an earlier release connects", 3, func(o *outage) {
		o.kill(o.proxies[fleetProxies-1])
		o.proxies[fleetProxies-1].earlier = true
		o.command(true)
	}, earlierRelease, ""},
	{"a proxy of an earlier release becomes the coordinator", 3, func(o *outage) {
		o.command(true)
		o.kill(o.proxies[0])
		o.proxies[0].earlier = true
		o.elect(o.proxies[0])
		o.command(true)
	}, flushOnReturn, ""}, // which is how the model's earlier release empties every server
}

// playOutage plays a scene, and returns its end.
func playOutage(t *testing.T, servers int, events func(*outage), mutant string) *outage {
	o := newOutage(t, "", servers)
	defer o.end()
	o.mutant, o.lines = mutant, nil
	o.fail(o.owner)
	events(o)
	o.recover(o.owner)
	o.command(false)
	return o
}

func TestReturningServerOfAFleetKeepsUnwrittenKeysUnlessTheRecordIsInDoubt(t *testing.T) {
	for _, scene := range outageScenes {
		t.Run(scene.name, func(t *testing.T) {
			o := playOutage(t, scene.servers, scene.events, "")
			if o.lie != "" {
				t.Error(o.lie)
			}
			logged := slices.ContainsFunc(o.lines, func(line string) bool {
				return strings.Contains(line, "server is emptied") && strings.Contains(line, "node="+fleetName(o.owner)) && strings.Contains(line, scene.emptied)
			})
			if kept := o.servers[o.owner].data.home[cold] != 0; kept != (scene.emptied == "") || kept == logged {
				t.Errorf("kept: %v, want the reason %q:\n%s", kept, scene.emptied, strings.Join(o.lines, ""))
			}
			if scene.mutant != "" && playOutage(t, scene.servers, scene.events, scene.mutant).lie == "" {
				t.Errorf("the mutant %q reads no old value", scene.mutant)
			}
		})
	}
}
