package coordination

import (
	"context"
	"errors"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/router"
)

// Coordinator changes the plan of a fleet. Only one proxy of the fleet has a Coordinator at a time. This proxy also has a
// topology.Controller, which decides for all proxies of the fleet. The Coordinator is the World of this Controller: it writes the
// Controller's decisions into the plan. Every proxy reads the plan from the notices on the servers, and its event loops
// follow it.
//
// Before keys move, the Coordinator waits until every proxy has given back its permit for the old plan, or has lost it, see Follower.
//
// Any goroutine may call its methods. The exported ones take the lock of mon, and all others need it.
type Coordinator struct {
	set   CoordinatorSettings
	world FleetWorld
	mon   pace.Monitor
	// ctx ends with the role.
	ctx    context.Context
	resign context.CancelFunc

	declared state.Declaration
	begun    *state.Change   // the latest announcement of BeginTakeOut that a majority has had, or nil
	begunFor state.Condition // the condition of its server
	role
	notices
	rosters
	fences
	renaming
	electorate
	standIns standInSearch
}

// CoordinatorSettings are the parameters of a Coordinator.
type CoordinatorSettings struct {
	Pace pace.World
	// Name is the proxy's name for operators. Host is the address of its machine, or "" if the address is not known.
	Name, Host string
	// Last is the latest plan that this proxy knows. It is used if the store is empty or has an older plan, because the
	// store was lost or restored from a backup.
	Last *state.Plan
	// Refuge is the number of the refuge database.
	Refuge int
	// Hashing has the hash settings of this proxy.
	Hashing state.Hashing
	// When a proxy has asked the servers for the plan, it may use this plan for the time Permit. When a coordinator has
	// asked the store, it may act for the same time. When a coordinator has to wait until the permits of all other
	// proxies have expired, it waits for Permit + Margin, because clocks differ in speed.
	Permit, Margin time.Duration
	// Retry is the pause after a failure.
	Retry time.Duration
	// Slack, if not nil, returns how much longer than on a calm machine the proxies need for their commands at present.
	Slack func() time.Duration
	// Rival, if not nil, is called when another fleet has replaced this coordinator's notice on a server. The proxies of
	// that fleet use a different store, so the two fleets do not agree on where keys are.
	Rival func(server string)
	// Prepare, if not nil, is called with the first plan of the term, while the previous coordinator may still act.
	Prepare func(*state.Plan)
	// HasBound, if not nil, reports whether a plan binds all patterns in this proxy's file. It must not block.
	HasBound func(*state.Patterns) bool
}

// A Coordinator uses a FleetWorld to send commands to the servers and to the store, from several goroutines. Call works like that of
// topology.World, but sends no commands after the time that MayActUntil has set. It checks this right before it sends the command,
// when the connection is ready. The connections are named after peers.ControlName(term).
type FleetWorld interface {
	Call(ctx context.Context, server, database int, args ...string) (reply []byte, err error)
	CallAll(ctx context.Context, calls []remote.Call)
	// CallAt is Call for database 0 of the server at an address.
	CallAt(ctx context.Context, address string, args ...string) (reply []byte, err error)
	// PipelineAt is CallAt for several commands in one round trip, see remote.Pipeline.
	PipelineAt(ctx context.Context, address string, calls []remote.Call)
	// Connect puts a new server into a server slot, so that later calls for this slot go to the new server. If to.Name is
	// "", the slot is empty from now on. At first, the slots have the servers of Coordinator.List. Connect does not wait.
	Connect(server int, to state.Listed)
	// MayActUntil sets the time until which the Coordinator may send commands to servers, on pace.World.Clock.
	MayActUntil(t time.Duration)
	// Load returns the latest value in the store and its revision. The value is "" if the store is empty.
	Load() (value string, revision uint64, err error)
	// Swap replaces the value in the store if it still has the given revision, and returns the new revision. Otherwise,
	// swapped is false. After an error, it is unknown whether the value was replaced.
	Swap(revision uint64, value string) (next uint64, swapped bool, err error)
}

var errNotCoordinator = errors.New("another proxy is the coordinator now")

// Run renews this proxy's role, and once a plan has been served, also its notices. It returns when the role has ended.
func (c *Coordinator) Run() {
	c.mon.Lock()
	defer c.mon.Unlock()
	for c.mon.Sleep(c.ctx, c.clock()+c.set.Retry) {
		c.renewRole()
		if c.serves {
			c.renewNotices()
			c.tendRosters()
			c.tendVoters()
			c.tendStandIns()
		}
	}
	c.stop()
	c.mon.Join()
}

// Plan returns the latest plan, which must not be changed.
func (c *Coordinator) Plan() *state.Plan {
	c.mon.Lock()
	defer c.mon.Unlock()
	return c.plan
}

// List returns the servers of the latest plan.
func (c *Coordinator) List() []state.Listed { return c.Plan().List() }

// Term returns the number of this coordinator. Each new coordinator of a fleet has a higher number.
func (c *Coordinator) Term() uint64 { return c.Plan().Term }

// Resume returns how the latest plan uses the servers, for a new Controller. It returns nil if no plan was ever in use.
func (c *Coordinator) Resume() []state.Planned {
	p := c.Plan()
	if !hasBeenUsed(p) {
		return nil
	}
	servers := slices.Clone(p.Servers)
	// A server that was returning may have the marker of the latest view, and still has data. So the others need newer
	// markers before its keys are rerouted again.
	if held := p.Held(); held >= 0 && servers[held].Recorded {
		servers[held].Rerouted = false
	}
	return servers
}

func hasBeenUsed(p *state.Plan) bool {
	return slices.ContainsFunc(p.Servers, func(s state.Planned) bool { return s.RunID != "" })
}

// Resumed returns the rest of what the latest plan says.
func (c *Coordinator) Resumed() state.Declaration { return c.declarationOf(c.Plan()) }

func (c *Coordinator) declarationOf(p *state.Plan) state.Declaration {
	return state.Declaration{Layout: p.Layout(c.set.Hashing), Intent: p.Intent, ID: p.ID, Epoch: p.Recorded, Backups: p.Backups,
		Routes: p.Routes, DeletesOutdated: p.DeletesOutdated, Rosters: p.Rosters}
}

// Lost reports whether this proxy is no longer the coordinator.
func (c *Coordinator) Lost() bool { return c.ctx.Err() != nil }

// Now implements topology.World. The clock also runs while the machine sleeps.
func (c *Coordinator) Now() time.Time { return timeOf(c.clock()) }

func (c *Coordinator) clock() time.Duration { return c.set.Pace.Clock() }

func timeOf(clock time.Duration) time.Time { return time.Unix(0, int64(clock)) }

func (c *Coordinator) isDurable() bool { return c.set.Refuge == 0 }

// permitsExpired returns the time from which no permit is valid that a proxy has now.
func (c *Coordinator) permitsExpired() time.Duration { return c.clock() + c.set.Permit + c.set.Margin }

// Declare implements topology.Lists.
func (c *Coordinator) Declare(d state.Declaration) {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.declared = d
}

// Restart replaces the plan by one with another layout, in which no server is in use. The servers must have been connected to their slots.
func (c *Coordinator) Restart(l state.Layout) {
	c.mon.Lock()
	defer c.mon.Unlock()
	c.storePlan(func(p *state.Plan) {
		p.Servers = state.UnusedServers(l)
		p.Change = nil
		c.declared = state.Declaration{Layout: l, ID: p.ID, Backups: p.Backups, Routes: p.Routes, Rosters: p.Rosters}
		p.Declare(c.declared, c.set.Refuge)
	})
}

// Serve implements topology.World. It returns when the store has the plan. Its notices are on their way then, see AwaitNotices.
func (c *Coordinator) Serve(_ context.Context, view router.View, uses []state.Use) {
	c.mon.Lock()
	defer c.mon.Unlock()
	if !hasBeenUsed(c.plan) { // if the previous store was lost, other proxies may still be using the last plan from that store
		c.insist(func(p *state.Plan) {
			p.Servers = withForeign(p.Servers, uses)
			for i := range min(len(uses), len(p.Servers)) { // a cache's commands wait for the next plan
				p.Servers[i].Pending = c.set.Refuge != 0 && uses[i].Name != "" && uses[i].Down == ""
			}
			p.Change = &state.Change{Down: state.Unused}
		})
	}
	c.storePlan(func(p *state.Plan) {
		p.Servers, p.Change = state.PlanServers(uses, view), nil
		p.Declare(c.declared, c.set.Refuge)
	})
	c.serves = true
	c.sendNotices()
}

// withForeign keeps the announcement of the first view from the servers that the start has found to be another pool's.
func withForeign(servers []state.Planned, uses []state.Use) []state.Planned {
	servers = slices.Clone(servers)
	for i := range min(len(uses), len(servers)) {
		servers[i].Foreign = uses[i].Foreign
	}
	return servers
}

// TakeMissed implements topology.World, for servers without a record in the refuges. Such a server has only missed nothing if it was
// never in use, and its keys are not rerouted.
func (c *Coordinator) TakeMissed(server int) state.Missed {
	servers := c.Plan().Servers
	if server >= len(servers) {
		return state.Missed{}
	}
	return state.Missed{Incomplete: servers[server].RunID != "" || servers[server].Rerouted}
}

// ForgetMissed implements topology.World.
func (c *Coordinator) ForgetMissed(int) {}
