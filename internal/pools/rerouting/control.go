package rerouting

import (
	"context"
	"errors"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/topology"
	"ringmain/resp"
)

// Control has the connections on which Ringmain sends its own commands to the servers of a managed pool. These
// connections run on an event loop. The methods identify a server by its index in the pool.
type Control struct {
	World   pace.World
	Loop    ioloop.Loop
	servers []*backend.Server // used on the loop only; empty before open and after close
}

// Open connects to the servers. It returns false if ctx ends first.
func (c *Control) Open(ctx context.Context, options []*backend.Options) bool {
	return pace.OnLoop(ctx, c.World, c.Loop, func() {
		for _, opt := range options {
			c.servers = append(c.servers, backend.NewServer(c.Loop, opt))
		}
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
		c.servers = nil
	})
}

// OnServer calls f on the loop with the connections to a server, if these are open. It does not wait for f.
func (c *Control) OnServer(ctx context.Context, server int, f func(*backend.Server)) {
	ioloop.PostWithRetry(ctx, c.Loop, func() {
		if c.servers != nil {
			f(c.servers[server])
		}
	})
}

// Connect implements topology.Lists.
func (c *Control) Connect(ctx context.Context, server int, to topology.Listed) {
	c.OnServer(ctx, server, func(s *backend.Server) {
		if to.Name == "" {
			s.Disconnect("has left the list")
			return
		}
		s.ReplaceWith(to.Name, to.Address)
		for _, other := range c.servers { // the server may have had another slot before, which still has its pending kills
			if other != s {
				s.CopyPendingKills(other)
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

// Call sends a command to a database of a server, and returns the reply.
func (c *Control) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	return c.await(ctx, c.send(ctx, server, database, args))
}

// CallAll implements topology.Batches.
func (c *Control) CallAll(ctx context.Context, calls []topology.Call) {
	var pending []*receiver
	for _, k := range calls {
		pending = append(pending, c.send(ctx, k.Server, k.Database, k.Args))
	}
	for i, a := range pending {
		calls[i].Reply, calls[i].Err = c.await(ctx, a)
	}
}

func (c *Control) send(ctx context.Context, server, database int, args []string) *receiver {
	a := &receiver{done: make(chan struct{})}
	c.OnServer(ctx, server, func(s *backend.Server) {
		const protocol, mayWrite, slow = 2, true, false
		s.Conn(protocol, database).Send(a, 0, resp.AppendCommand(nil, args...), mayWrite, slow)
	})
	return a
}

func (c *Control) await(ctx context.Context, a *receiver) ([]byte, error) {
	if !c.World.Wait(ctx, pace.Never, a.done) {
		return nil, ctx.Err()
	}
	return a.reply, a.err
}

// receiver receives the reply to a command.
type receiver struct {
	reply []byte
	err   error
	done  chan struct{}
}

// Reply implements backend.Receiver.
func (a *receiver) Reply(_ uint64, b []byte, last bool) {
	if len(a.reply)+len(b) > maxReply {
		a.err = errReplySize
	} else {
		a.reply = append(a.reply, b...)
	}
	if last {
		close(a.done)
	}
}

// Failed implements backend.Receiver.
func (a *receiver) Failed(_ uint64, f *backend.Failure) {
	a.err = errors.New(f.Reason)
	close(a.done)
}

// ControlOptions returns the options for the connections of a control. These connections do not report errors to the
// health checks, and do not need a permit.
func ControlOptions(options []*backend.Options) []*backend.Options {
	var list []*backend.Options
	for _, opt := range options {
		own := *opt
		own.Suspect, own.Changed, own.Permit, own.FailAtOnce = nil, nil, nil, true
		list = append(list, &own)
	}
	return list
}
