package simtest

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	"ringmain/proxy/servers"
	"ringmain/resp"
)

const (
	sharedPermit = time.Second
	askInterval  = sharedPermit / 4
)

// follower is one of several proxies. It passes the plans of a real topology.Follower to its event loops.
type follower struct {
	f      *sharedPool
	host   string
	loops  []*sim.Loop
	cores  []*proxy.Core
	asking *sim.Loop // asks for the plan; it can stand still while the other loops serve clients
	conns  []*backend.Server

	plans   *topology.Follower
	applied *topology.Plan
	since   time.Duration // when the loops began to use it
	permit  backend.Permit
	expiry  ioloop.Timer
}

func (f *sharedPool) startFollower(number int, cached bool) *follower {
	p := &follower{f: f, host: fmt.Sprint("proxy", number), plans: topology.NewFollower("", sharedPermit)}
	loops := 1 + f.w.Rand().IntN(2)
	cfg := anotherProcess(f.cfg, loops)
	if cached {
		cfg.Near = f.cacheAll(cfg)
	}
	for _, opt := range cfg.Backends {
		opt.Permit = &p.permit
	}
	for i := range loops {
		loop := f.w.NewLoop(fmt.Sprint(p.host, "/", i))
		core := proxy.NewCore(loop, cfg)
		p.loops, p.cores = append(p.loops, loop), append(p.cores, core)
		f.w.Listen(p.address(i), loop, func() ioloop.Handler {
			f.ids++
			return core.NewSession(f.ids, 0)
		})
	}
	p.asking = f.w.NewLoop(p.host + "/asking")
	p.conns = f.connect(p.asking, topology.FollowerName)
	p.asking.After(f.between(0, askInterval), p.ask)
	return p
}

func (p *follower) address(loop int) string {
	return fmt.Sprintf("%s:%d", p.host, 6380+loop%len(p.loops))
}

// ask reads the notices, applies the latest plan, and asks again later.
func (p *follower) ask() {
	asked, left := p.f.w.Now(), len(p.conns)
	for _, server := range p.conns {
		conn, a := server.Conn(2, refuge), &answer{}
		a.then = func() {
			notice, _ := resp.Bulk(a.reply)
			p.plans.Observe(server.Address(), asked, conn.RunID(), string(notice))
			if left--; left == 0 {
				p.apply(func() { p.asking.After(askInterval, p.ask) })
			}
		}
		conn.Send(a, 0, resp.AppendCommand(nil, "GET", topology.NoticeKey), false, false)
	}
}

// apply extends the permit when all loops use the latest plan. If a change takes long, it refuses the server that is held.
func (p *follower) apply(done func()) {
	plan := p.plans.Plan()
	if plan == nil {
		done()
		return
	}
	step := func(c *proxy.Core) {}
	if plan != p.applied {
		p.applied, p.since = plan, p.f.w.Now()
		view, uses, held := plan.Apply(refuge)
		made := &servers.Plan{View: view, Held: held, ConnName: topology.NamePrefix + topology.DataName(p.host, plan.Moved)}
		for _, u := range uses {
			made.Uses = append(made.Uses, servers.Use{Down: u.Down, RunID: u.RunID, Address: u.Address})
		}
		step = func(c *proxy.Core) {
			for i, use := range made.Uses {
				if use.Down == "" && i != held {
					c.Servers.SetDown(i, "")
				}
			}
			c.Servers.Follow(0, made)
		}
	} else if held := plan.Held(); held >= 0 && p.f.w.Now()-p.since > p.f.maxHold {
		step = func(c *proxy.Core) { c.Servers.Refuse(held, "is held for too long") }
	}
	left := len(p.cores)
	for i, core := range p.cores {
		p.loops[i].Post(func() {
			step(core)
			if left--; left == 0 {
				p.asking.Post(func() {
					p.permitUntil(p.plans.Until())
					done()
				})
			}
		})
	}
}

// permitUntil sets the permit, which reads the real clock, to expire at a simulated time.
func (p *follower) permitUntil(until time.Duration) {
	if left := until - p.f.w.Now(); left > 0 {
		if p.expiry != nil {
			p.expiry.Stop()
		}
		p.permit.Set(math.MaxInt64)
		p.expiry = p.f.chaos.After(left, func() { p.permit.Set(0) })
	}
}

// coordinator runs a real topology.Coordinator and its Controller as a coroutine. Its store never fails. It implements
// topology.FleetWorld.
type coordinator struct {
	f          *sharedPool
	loop       *sim.Loop
	conns      []*backend.Server
	controller *topology.Controller // nil until the role is taken
	value      string
	revision   uint64
	woken      bool
	resume     func() (struct{}, bool)
	yield      func(struct{}) bool
	halt       func()
	// stored, if set, is called with each plan before its notices are written.
	stored func(plan string)
}

func (f *sharedPool) startCoordinator() *coordinator {
	c := &coordinator{f: f, loop: f.w.NewLoop(coordinatorHost)}
	c.conns = f.connect(c.loop, topology.ControlName(1))
	var list []topology.Listed
	for _, opt := range f.cfg.Backends {
		list = append(list, topology.Listed{Name: opt.Name, Address: opt.Address, Weight: 1})
	}
	c.resume, c.halt = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		role := topology.TakeRole(topology.CoordinatorSettings{Last: topology.FirstPlan(list), Refuge: refuge, Permit: sharedPermit, Margin: sharedPermit / 10, Retry: watchInterval}, c, "fleet")
		if role == nil {
			return
		}
		c.controller = topology.New(topology.Settings{
			Pool: "main", Servers: list, Refuge: refuge, Flush: true, MaxOut: func(int) int { return 1 }, Incarnation: topology.ControlName(1), Interval: 5 * watchInterval,
			Shared: true, Lost: role.Lost, Log: f.cfg.Log, StatusChanged: func(int, topology.Status) {},
			Owner: func([]topology.Listed) (func(key []byte) int, error) {
				return func(key []byte) int { return int(f.cfg.Snapshot.Home(0, key).Server) }, nil
			},
		}, role)
		c.controller.Run()
	})
	c.wake()
	return c
}

func (c *coordinator) resumeSoon() { c.loop.Post(func() { c.resume() }) }

func (c *coordinator) wake() {
	c.woken = true
	c.resumeSoon()
}

// await yields until a condition holds. It reports false when the run has ended.
func (c *coordinator) await(cond func() bool) bool {
	for !cond() {
		if !c.yield(struct{}{}) {
			return false
		}
	}
	return true
}

func (c *coordinator) Now() time.Time                { return c.loop.Now() }
func (c *coordinator) Connect(int, topology.Listed)  {}
func (c *coordinator) MayActUntil(time.Time)         {}
func (c *coordinator) Load() (string, uint64, error) { return c.value, c.revision, nil }

func (c *coordinator) Swap(_ uint64, value string) (uint64, bool, error) {
	c.value, c.revision = value, c.revision+1
	if c.stored != nil {
		c.stored(value)
	}
	return c.revision, true, nil
}

func (c *coordinator) Wait(until time.Time) bool {
	timer := c.loop.After(until.Sub(c.Now()), c.wake)
	defer timer.Stop()
	ok := c.await(func() bool { return c.woken })
	c.woken = false
	return ok
}

func (c *coordinator) Call(server, database int, args ...string) ([]byte, error) {
	a := &answer{then: c.resumeSoon}
	c.loop.Post(func() { c.conns[server].Conn(2, database).Send(a, 0, resp.AppendCommand(nil, args...), true, false) })
	if !c.await(func() bool { return a.done }) {
		return nil, errors.New("the run has ended")
	}
	return a.reply, a.err
}

// putNotice is the script topology.PutNotice for a model server that only one fleet uses.
func putNotice(on *server) func(call func(...string) []byte, keys, argv [][]byte) []byte {
	return func(call func(...string) []byte, keys, argv [][]byte) []byte {
		old, _ := resp.Bulk(call("get", string(keys[0])))
		if words := strings.SplitN(string(old), " ", 4); words[0] == on.RunID() {
			has, _ := strconv.Atoi(words[2])
			if next, _ := strconv.Atoi(string(argv[1])); has > next {
				return []byte(":0\r\n")
			}
		}
		call("set", string(keys[0]), fmt.Sprintf("%s %s %s %s", on.RunID(), argv[0], argv[1], argv[2]))
		return []byte(":1\r\n")
	}
}
