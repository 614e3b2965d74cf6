package coordination

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/pools/erase"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/resp"
	"ringmain/router"
)

// Coordinator changes the plan of a fleet. Only one proxy of the fleet has a Coordinator at a time. This proxy also has a
// Controller, which decides for all proxies of the fleet. The Coordinator is the World of this Controller: it writes the
// Controller's decisions into the plan. Every proxy reads the plan from the notices on the servers, and its event loops
// follow it.
//
// Proxies do not confirm that they follow a new plan. Instead, the Coordinator waits until every proxy has either read the
// new plan or lost its permit to use the old one, see Follower.
type Coordinator struct {
	set   CoordinatorSettings
	world FleetWorld

	declared state.Declaration
	plan     *state.Plan
	value    string // the plan as it is in the store
	revision uint64 // the revision of value in the store
	// For each server, noticed has the epoch of the last notice that the server has confirmed. It is 0 if the server may have
	// lost this notice.
	noticed        [state.MaxSlots]uint64
	noticedCleared time.Time // when refresh last cleared the field noticed, so that all notices are written again
	// written says on which servers this coordinator has written a notice.
	written [state.MaxSlots]bool
	// fenced says on which servers the connections of earlier coordinators were closed.
	fenced [state.MaxSlots]bool
	// fencedAt is the same for CallAt, by address.
	fencedAt map[string]bool
	// renamed says for which nodes with replicas Guard has only connections left to close.
	renamed [state.MaxSlots]bool
	// confirmed is the time at which the Coordinator sent its latest successful request to the store. With the reply, the
	// store has confirmed that this proxy is still the coordinator.
	confirmed time.Time
	stopped   bool
	// hushed is set while no notices are written, see Hush.
	hushed bool
	// Until rivalUntil, another fleet certainly writes notices. Until doubtUntil, it is not known whether the fleet still runs whose
	// notice this coordinator has found.
	rivalUntil, doubtUntil time.Time
}

// CoordinatorSettings are the parameters of a Coordinator.
type CoordinatorSettings struct {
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
	// Rival, if not nil, is called when another fleet has replaced this coordinator's notice on a server. The proxies of
	// that fleet use a different store, so the two fleets do not agree on where keys are.
	Rival func(server string)
}

// A Coordinator uses a FleetWorld to send commands to the servers and to the store. The methods Now, Wait and Call work
// like those of World, but Call sends no commands after the time that MayActUntil has set. Call checks this right before
// it sends the command, when the connection is ready. The connections are named NamePrefix + ControlName(term).
type FleetWorld interface {
	Now() time.Time
	Wait(until time.Time) bool
	Call(server, database int, args ...string) (reply []byte, err error)
	// CallAt is Call for database 0 of the server at an address.
	CallAt(address string, args ...string) (reply []byte, err error)
	// Connect puts a new server into a server slot, so that later calls for this slot go to the new server. If to.Name is
	// "", the slot is empty from now on. At first, the slots have the servers of Coordinator.List.
	Connect(server int, to state.Listed)
	// MayActUntil sets the time until which the Coordinator may send commands to servers.
	MayActUntil(t time.Time)
	// Load returns the latest value in the store and its revision. The value is "" if the store is empty.
	Load() (value string, revision uint64, err error)
	// Swap replaces the value in the store if it still has the given revision, and returns the new revision. Otherwise,
	// swapped is false. After an error, it is unknown whether the value was replaced.
	Swap(revision uint64, value string) (next uint64, swapped bool, err error)
}

var errNotCoordinator = errors.New("another proxy is the coordinator now")

// List returns the list of servers at the time when this proxy became the coordinator.
func (c *Coordinator) List() []state.Listed { return c.plan.List() }

// Resume returns how the servers were used when this proxy became the coordinator, for FleetSettings.Resume. It returns nil if
// no plan was ever in use.
func (c *Coordinator) Resume() []state.Planned {
	if !slices.ContainsFunc(c.plan.Servers, func(s state.Planned) bool { return s.RunID != "" }) {
		return nil
	}
	servers := slices.Clone(c.plan.Servers)
	// A server that was returning may have the marker of the latest view, and still has data. So the others need newer
	// markers before its keys are rerouted again.
	if held := c.plan.Held(); held >= 0 && servers[held].Recorded {
		servers[held].Rerouted = false
	}
	return servers
}

// Resumed returns the rest of what the plan said when this proxy became the coordinator, for FleetSettings.
func (c *Coordinator) Resumed() state.Declaration {
	return state.Declaration{Layout: c.plan.Layout(c.set.Hashing), Intent: c.plan.Intent, ID: c.plan.ID, Epoch: c.plan.Recorded}
}

// Lost reports whether this proxy is no longer the coordinator. Only the goroutine that uses the Coordinator may call it.
func (c *Coordinator) Lost() bool { return c.stopped }

// Term returns the number of this coordinator. Each new coordinator of a fleet has a higher number.
func (c *Coordinator) Term() uint64 { return c.plan.Term }

// Now implements World.
func (c *Coordinator) Now() time.Time { return c.world.Now() }

// Wait implements World. It also renews this proxy's role as the coordinator, and writes notices to servers that lack them.
func (c *Coordinator) Wait(until time.Time) bool {
	if c.refresh(); c.stopped {
		return false
	}
	if next := c.confirmed.Add(c.set.Permit / 3); next.Before(until) {
		until = next
	}
	if now := c.world.Now(); until.Before(now.Add(c.set.Retry)) {
		until = now.Add(c.set.Retry)
	}
	return c.world.Wait(until) && !c.stopped
}

// refresh renews this proxy's role, and writes the notice to servers that have not confirmed it or may have evicted it.
func (c *Coordinator) refresh() {
	if now := c.world.Now(); now.Sub(c.noticedCleared) >= c.set.Permit/2 {
		clear(c.noticed[:])
		c.noticedCleared = now
	}
	c.keepRole()
	if !c.hushed {
		c.writeNotices()
	}
}

// Hush stops or resumes the writing of notices between two plans. Call it while the servers may be another pool's.
func (c *Coordinator) Hush(on bool) { c.hushed = on }

// Restart replaces the plan by one with another layout, in which no server is in use. The servers must have been connected to their slots.
func (c *Coordinator) Restart(l state.Layout) {
	p := *c.plan
	p.Servers = state.UnusedServers(l)
	p.Change = nil
	c.declared = state.Declaration{Layout: l, ID: p.ID}
	p.Declare(c.declared, c.set.Refuge)
	c.storePlan(p)
}

// Rival reports whether another fleet uses the servers, or may do so.
func (c *Coordinator) Rival() (certain, possible bool) {
	now := c.world.Now()
	return now.Before(c.rivalUntil), now.Before(c.doubtUntil)
}

// waitUntil waits until t, and renews this proxy's role in the meantime. It returns false if the role has ended.
func (c *Coordinator) waitUntil(t time.Time) bool {
	for c.world.Now().Before(t) {
		if !c.world.Wait(t) {
			c.stop()
			return false
		}
		if c.keepRole(); c.stopped {
			return false
		}
	}
	return true
}

// Call implements World.
func (c *Coordinator) Call(server, database int, args ...string) ([]byte, error) {
	c.keepRole()
	if c.stopped {
		return nil, errNotCoordinator
	}
	if err := c.fence(server); err != nil {
		return nil, err
	}
	reply, err := c.world.Call(server, database, args...)
	if erase.Flushes(args) {
		// The command deletes the notice. Proxies need a majority of the notices, so they cannot wait for the next plan.
		c.noticed[server] = 0
		if err == nil && server < len(c.plan.Servers) && c.plan.Servers[server].Name != "" {
			c.writeNotice(server)
		}
	}
	return reply, err
}

// fence closes the connections of earlier coordinators to a server, before this coordinator sends its first command to
// this server. So the server never executes a delayed command of an earlier coordinator after a command of this one.
func (c *Coordinator) fence(server int) error {
	if c.fenced[server] {
		return nil
	}
	err := c.kill(server, c.isEarlierControl)
	c.fenced[server] = err == nil
	return err
}

// isEarlierControl reports whether a connection is from an earlier coordinator.
func (c *Coordinator) isEarlierControl(conn remote.Conn) bool {
	term, isControl := strings.CutPrefix(strings.TrimSuffix(conn.Name, remote.CopierSuffix), remote.NamePrefix+remote.ControlPrefix)
	n, err := strconv.ParseUint(term, 10, 64)
	return isControl && err == nil && n < c.plan.Term
}

// kill closes those connections to a server for which mustClose returns true.
func (c *Coordinator) kill(server int, mustClose func(remote.Conn) bool) error {
	return kill(func(args ...string) ([]byte, error) { return c.world.Call(server, 0, args...) }, mustClose)
}

// kill is Coordinator.kill for the server that call sends commands to.
func kill(call func(args ...string) ([]byte, error), mustClose func(remote.Conn) bool) error {
	reply, err := call("CLIENT", "LIST")
	if err != nil {
		return err
	}
	list, ok := resp.Bulk(reply)
	if !ok {
		return remote.ErrReply
	}
	for _, conn := range remote.ConnsIn(string(list)) {
		if !mustClose(conn) {
			continue
		}
		if _, err := call("CLIENT", "KILL", "ID", conn.ID); err != nil {
			return err
		}
	}
	return nil
}

// storePlan writes a plan to the store. It returns false if this proxy is no longer the coordinator.
func (c *Coordinator) storePlan(next state.Plan) bool {
	next.Epoch = c.plan.Epoch + 1
	text := next.Encode()
	for !c.stopped {
		asked := c.world.Now()
		revision, swapped, err := c.swap(text)
		switch {
		case err != nil:
			if !c.world.Wait(c.world.Now().Add(c.set.Retry)) {
				c.stop()
			}
		case !swapped:
			c.stop()
		default:
			c.plan, c.value, c.revision = &next, text, revision
			c.confirm(asked)
			return true
		}
	}
	return false
}

// swap replaces the value in the store, like FleetWorld.Swap. If FleetWorld.Swap returns an error, the value may still
// have been replaced. So swap then reads the store to find out.
func (c *Coordinator) swap(text string) (revision uint64, swapped bool, err error) {
	revision, swapped, err = c.world.Swap(c.revision, text)
	if err == nil {
		return revision, swapped, nil
	}
	value, latest, failed := c.world.Load()
	switch {
	case failed == nil && value == text:
		return latest, true, nil
	case failed == nil && latest != c.revision: // another coordinator has replaced the value
		return 0, false, nil
	}
	return 0, false, err
}

// writeNotices writes the notice to all servers that have not confirmed it yet.
func (c *Coordinator) writeNotices() {
	for server, s := range c.plan.Servers {
		if s.Name != "" && !s.Foreign && !c.hasNotice(server) && !c.stopped {
			c.writeNotice(server)
		}
	}
}

// hasNotice reports whether a server has confirmed the notice with the present plan.
func (c *Coordinator) hasNotice(server int) bool { return c.noticed[server] == c.plan.Epoch }

func (c *Coordinator) isDurable() bool { return c.set.Refuge == 0 }

// permitsExpired returns the time from which no permit is valid that a proxy has now.
func (c *Coordinator) permitsExpired() time.Time {
	return c.world.Now().Add(c.set.Permit + c.set.Margin)
}

// writeNotice writes the notice to a server. If that fails, writeNotices tries again.
func (c *Coordinator) writeNotice(server int) {
	reply, err := c.Call(server, c.set.Refuge, c.noticeCommand()...)
	if err == nil && c.tookNotice(server, reply) {
		c.noticed[server] = c.plan.Epoch
	}
}

// noticeCommand returns the command that writes the present plan to a server.
func (c *Coordinator) noticeCommand() []string {
	return []string{"EVAL", state.PutNotice, "1", state.NoticeKey, c.plan.Fleet, strconv.FormatUint(c.plan.Epoch, 10), c.value}
}

// tookNotice evaluates the reply to noticeCommand from a server of the node in a slot. It reports whether the server has the plan now.
func (c *Coordinator) tookNotice(server int, reply []byte) bool {
	result, ok := resp.Integer(reply)
	if !ok || result == 0 {
		return false
	}
	switch replacedRival := result == 2; {
	case !replacedRival:
	case !c.written[server]:
		c.doubtUntil = c.world.Now().Add(2 * c.set.Permit) // a coordinator renews its notices twice in a permit
	default:
		c.rivalUntil = c.world.Now().Add(5 * c.set.Permit) // enough for that fleet to find a new coordinator
		if c.set.Rival != nil {
			c.set.Rival(c.plan.Servers[server].Name)
		}
	}
	c.written[server] = true
	return true
}

// TakeOut implements World. In a durable pool, no other node gets the keys, so it is enough that proxies read the next plan.
func (c *Coordinator) TakeOut(server int, reason string) {
	if !c.isDurable() {
		c.insist(state.Change{Server: server, Down: reason})
	}
}

// Hold implements World.
func (c *Coordinator) Hold(server int, prepared router.View, _ []state.Vacated) {
	c.insist(state.Change{Server: server, Next: state.WithView(c.plan.Servers, prepared)})
}

// Serve implements World.
func (c *Coordinator) Serve(view router.View, uses []state.Use) {
	if c.Resume() == nil { // if the previous store was lost, other proxies may still be using the last plan from that store
		c.noteForeign(uses)
		c.insist(state.Change{Down: state.Unused})
	}
	p := *c.plan
	p.Servers, p.Change = state.PlanServers(uses, view), nil
	p.Declare(c.declared, c.set.Refuge)
	for i, s := range p.Servers {
		c.renamed[i] = c.renamed[i] && s.Replication != nil
	}
	if c.storePlan(p) {
		c.writeNotices()
	}
}

// noteForeign keeps the announcement of the first view from the servers that the start has found to be another pool's.
func (c *Coordinator) noteForeign(uses []state.Use) {
	p := *c.plan
	p.Servers = slices.Clone(p.Servers)
	for i := range min(len(uses), len(p.Servers)) {
		p.Servers[i].Foreign = uses[i].Foreign
	}
	c.plan = &p
}

// TakeMissed implements World, for servers without a record in the refuges. Such a server has only missed nothing if it was
// never in use, and its keys are not rerouted.
func (c *Coordinator) TakeMissed(server int) state.Missed {
	if server >= len(c.plan.Servers) {
		return state.Missed{}
	}
	s := &c.plan.Servers[server]
	return state.Missed{Incomplete: s.RunID != "" || s.Rerouted}
}

// Connect implements Lists.
func (c *Coordinator) Connect(server int, to state.Listed) {
	c.noticed[server], c.fenced[server], c.written[server] = 0, false, false
	c.renamed[server] = false
	c.world.Connect(server, to)
}

// Declare implements Lists.
func (c *Coordinator) Declare(d state.Declaration) { c.declared = d }

// Announce implements Lists. It only fails in a durable pool, where the nodes that are missing may need a failover.
func (c *Coordinator) Announce(servers []state.Use, view router.View) error {
	next := c.declared.Layout
	change := state.Change{Server: state.AllServers, Next: state.PlanServers(servers, view), Hashing: &next.Hashing, Vacated: next.Vacated}
	if c.isDurable() {
		return c.propose(change)
	}
	c.insist(change)
	return nil
}

// CloseOlder implements Lists.
func (c *Coordinator) CloseOlder(server int) error {
	return c.kill(server, func(conn remote.Conn) bool { return conn.CarriesCommands() && conn.Moved() < c.plan.Moved })
}

// ForgetMissed implements World.
func (c *Coordinator) ForgetMissed(int) {}
