package rerouting

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/hostname"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/resp"
)

// Control has the connections on which Ringmain sends its own commands to the servers of a managed pool. These
// connections run on an event loop. The methods identify a server by its index in the pool.
type Control struct {
	World pace.World
	Loop  ioloop.Loop
	// EvictionPolicy is as in topology.Settings.
	EvictionPolicy func(server int) string
	// Lookout, if not nil, is told of each call.
	Lookout *Lookout

	servers []*line // used on the loop only; empty before open and after close

	// For CallAt, and used on the loop only: template has the options for each address.
	template  *backend.Options
	addressed map[string]*line
}

// Open connects to the servers. It returns false if ctx ends first.
func (c *Control) Open(ctx context.Context, options []*backend.Options) bool {
	return pace.OnLoop(ctx, c.World, c.Loop, func() {
		for _, opt := range options {
			c.servers = append(c.servers, c.newLine(*opt))
		}
		c.template = options[0]
		c.addressed = map[string]*line{}
	})
}

// Close closes the connections. It gives up after a second if the loop accepts no more work.
func (c *Control) Close() {
	ctx, stop := c.World.WithTimeout(context.Background(), time.Second)
	defer stop()
	pace.OnLoop(ctx, c.World, c.Loop, func() {
		for _, n := range c.servers {
			n.Close()
		}
		for _, address := range slices.Sorted(maps.Keys(c.addressed)) {
			c.addressed[address].Close()
		}
		c.servers = nil
	})
}

// Relabel gives all connections a name, before any later call.
func (c *Control) Relabel(ctx context.Context, name string) {
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers == nil {
			return
		}
		c.template.ClientName = name
		lines := slices.Clone(c.servers)
		for _, address := range slices.Sorted(maps.Keys(c.addressed)) {
			lines = append(lines, c.addressed[address])
		}
		for _, l := range lines {
			l.relabel(name)
		}
	})
}

// OnServer calls f on the loop with the connections to a server, if these are open. It does not wait for f.
func (c *Control) OnServer(ctx context.Context, server int, f func(*backend.Server)) {
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers != nil {
			f(c.servers[server].Server)
		}
	})
}

// Abandon makes the pending calls to the server in a slot fail. It never waits, so it does nothing if the loop accepts no more work.
func (c *Control) Abandon(server int, reason string) {
	c.Loop.Post(func() {
		if c.servers != nil {
			c.servers[server].DiscardRequests(reason)
		}
	})
}

// Connect implements topology.Lists.
func (c *Control) Connect(ctx context.Context, server int, to state.Listed) {
	c.OnServer(ctx, server, func(s *backend.Server) {
		if to.Name == "" {
			s.Disconnect("has left the list")
			return
		}
		s.ReplaceWith(to.Name, to.Address)
		for _, other := range c.servers { // the server may have had another slot before, which still has its pending kills
			if other.Server != s {
				s.CopyPendingKills(other.Server)
			}
		}
	})
}

// Pin implements topology.Settings.Pin.
func (c *Control) Pin(ctx context.Context, server int, runID string) {
	c.OnServer(ctx, server, func(s *backend.Server) { s.Expect(runID) })
}

// maxReply limits the size of a reply, in bytes. CLIENT LIST has about 300 bytes for each connection.
const maxReply = 32 << 20

var errReplySize = errors.New("the reply is too long")

// Call implements topology.World.
func (c *Control) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	calls := []remote.Call{{Server: server, Database: database, Args: args}}
	c.CallAll(ctx, calls)
	return calls[0].Reply, calls[0].Err
}

// CallAll implements topology.World.
func (c *Control) CallAll(ctx context.Context, calls []remote.Call) {
	if len(calls) == 0 {
		return
	}
	pending := c.send(ctx, calls)
	for i := range pending {
		calls[i].Reply, calls[i].Err = c.await(ctx, &pending[i])
	}
}

// send passes calls to the loop in one step, and returns their receivers.
func (c *Control) send(ctx context.Context, calls []remote.Call) []receiver {
	pending := make([]receiver, len(calls))
	for i, k := range calls {
		pending[i] = receiver{done: make(chan struct{}), database: k.Database}
	}
	calls = slices.Clone(calls) // the caller has them back when ctx ends
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers == nil {
			return
		}
		for i, k := range calls {
			commands := c.adapt(k.Server, k.Database, k.Args)
			last := len(commands) - 1
			for _, command := range commands[:last] {
				unread := &receiver{done: make(chan struct{}), database: k.Database}
				unread.send(c.servers[k.Server], command)
			}
			pending[i].send(c.servers[k.Server], commands[last])
		}
	})
	return pending
}

// adapt returns the commands that a server gets for a call. The last one has the call's reply.
func (c *Control) adapt(server, database int, args []string) [][]string {
	isRefuge := database != 0
	if isRefuge && c.EvictionPolicy != nil && c.EvictionPolicy(server) == serverinfo.AllKeysLFU {
		if commands := topology.ForLFU(args); commands != nil {
			return commands
		}
	}
	return [][]string{args}
}

// addressedTimeout limits each call of CallAt on a calm machine, because an election waits for the servers that hang.
const addressedTimeout = time.Second

// CallAt sends a command to database 0 of the server at an address, and returns the reply. All calls to an address share one
// fence, whatever slot its server has.
func (c *Control) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	a := &receiver{done: make(chan struct{})}
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers != nil {
			a.send(c.serverAt(address), args)
		}
	})
	return c.await(ctx, a)
}

// PipelineAt is CallAt for several commands in one round trip, see remote.Pipeline.
func (c *Control) PipelineAt(ctx context.Context, address string, calls []remote.Call) {
	pending := make([]*receiver, len(calls))
	commands := make([][]string, len(calls)) // the loop must not read calls, because the caller has them back when ctx ends
	for k := range calls {
		pending[k], commands[k] = &receiver{done: make(chan struct{})}, calls[k].Args
	}
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers == nil {
			return
		}
		for k, a := range pending {
			a.send(c.serverAt(address), commands[k])
		}
	})
	for k, a := range pending {
		calls[k].Reply, calls[k].Err = c.await(ctx, a)
	}
}

// Dial opens the connections to the server in a slot, and to those at some addresses. Later calls to one that it finds unreachable then
// fail at once, instead of waiting for a timeout each. It does not wait.
func (c *Control) Dial(ctx context.Context, server int, addresses []string) {
	c.OnServer(ctx, server, func(s *backend.Server) {
		s.Conn(2, 0)
		for _, address := range addresses {
			c.serverAt(address).Conn(2, 0)
		}
	})
}

// Ping sends a PING to the server in a slot, and does not wait for the reply. If that is late, calls fail at once until the server answers.
// In a pool that waits, Dial takes much longer to give up a slot's server that is frozen, because its kernel accepts the connection.
// The result reports whether the PING has ended.
func (c *Control) Ping(ctx context.Context, server int) (hasEnded func() bool) {
	return c.send(ctx, []remote.Call{{Server: server, Args: []string{"PING"}}})[0].hasEnded
}

// PinAt implements topology.Settings.PinAt.
func (c *Control) PinAt(ctx context.Context, address, runID string) {
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers != nil {
			c.serverAt(address).Expect(runID)
		}
	})
}

// serverAt returns the connections for CallAt. It must be called on the loop.
func (c *Control) serverAt(address string) *line {
	s := c.addressed[address]
	if s == nil {
		opt := *c.template
		opt.Name = address
		opt.Address = address
		opt.Facts = &backend.Facts{}
		opt.Fence = &backend.Fence{}
		opt.Request = min(opt.Request, addressedTimeout)
		opt.Wait = 0 // a replica that loads its copy must answer INFO
		opt.KeepsHandshake = true
		opt.Backoff = backend.Backoff{Min: 20 * time.Millisecond, Max: 200 * time.Millisecond}
		opt.Log = slog.New(slog.DiscardHandler) // the controller says which servers fail
		s = c.newLine(opt)
		c.addressed[address] = s
	}
	return s
}

func (c *Control) await(ctx context.Context, a *receiver) ([]byte, error) {
	if !a.hasEnded() && !c.World.Wait(ctx, pace.Never, a.done) {
		c.abandon(a)
		return nil, ctx.Err()
	}
	return a.reply, a.err
}

// abandon makes sure that a command for which nobody waits any more is not executed after a later one, nor by a process that is no
// longer pinned. It gives up after a second if the loop accepts no more work.
func (c *Control) abandon(a *receiver) {
	ctx, stop := c.World.WithTimeout(context.Background(), time.Second)
	defer stop()
	done := make(chan struct{})
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if !a.hasEnded() && a.to != nil && c.servers != nil {
			a.to.GiveUp(a.database, func() { close(done) })
		} else {
			close(done)
		}
	})
	if a.database != 0 { // otherwise, the loop takes the next command in its order
		c.World.Wait(ctx, pace.Never, done)
	}
}

// receiver receives the reply to a command.
type receiver struct {
	reply    []byte
	err      error
	done     chan struct{}
	database int
	// These are used on the loop only: where the command has gone, and the result of line.sending.
	to   *line
	sent sentCall
}

func (a *receiver) hasEnded() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// send sends the command. It must be called on the loop.
func (a *receiver) send(to *line, args []string) {
	const protocol, mayWrite, slow = 2, true, false
	a.to, a.sent = to, to.sending()
	to.Conn(protocol, a.database).Send(a, 0, resp.AppendCommand(nil, args...), mayWrite, slow)
}

// Reply implements backend.Receiver.
func (a *receiver) Reply(_ uint64, b []byte, last bool) {
	if len(a.reply)+len(b) > maxReply {
		a.err = errReplySize
	} else {
		a.reply = append(a.reply, b...)
	}
	if last {
		a.to.ended(a.sent, nil)
		close(a.done)
	}
}

// Failed implements backend.Receiver.
func (a *receiver) Failed(_ uint64, f *backend.Failure) {
	a.to.ended(a.sent, f)
	a.err = callError{f}
	close(a.done)
}

// callError is the error of a call that has got no reply.
type callError struct{ failure *backend.Failure }

// Error implements error. Clients may see the result.
func (e callError) Error() string { return e.failure.Reason }

// Cause returns why the connection has failed, or nil.
func (e callError) Cause() error { return e.failure.Cause }

// IsRebuff is for remote.IsSilence.
func (e callError) IsRebuff() bool { return e.failure.Rebuffed }

// Is lets errors.Is find remote.ErrNoPermit and remote.ErrHandshakeRefused.
func (e callError) Is(target error) bool {
	switch target {
	case remote.ErrNoPermit: // each call counts as a write, so one that may have reached the server is Uncertain
		return e.failure.Reason == backend.ReasonNoPermit && !e.failure.Uncertain
	case remote.ErrHandshakeRefused:
		return e.failure.RefusedHandshake
	}
	return false
}

// ControlOptions returns the options for the connections of a control. These connections do not report errors to the
// health checks, do not need a permit, and follow a host name to its new address.
func ControlOptions(options []*backend.Options) []*backend.Options {
	var list []*backend.Options
	for _, opt := range options {
		own := *opt
		own.Suspect, own.Changed, own.Permit, own.FailAtOnce = nil, nil, nil, true
		own.Waiting = nil
		if own.Reroutes {
			own.Wait = 0 // it is for clients' commands
		}
		own.HasLeft = hostname.System.HasLeft
		list = append(list, &own)
	}
	return list
}
