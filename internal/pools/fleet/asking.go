package fleet

import (
	"context"
	"log/slog"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
	"ringmain/resp"
)

// planConns has the connections on which this proxy asks the servers of a pool for the plan. The connections run on an
// event loop.
type planConns struct {
	loop ioloop.Loop
	// template has the options for each connection, except for the address.
	template *backend.Options
	servers  map[string]*backend.Server // by address; used on the loop only
}

// newPlanConns prepares the connections. opt has the options with which event loops connect to one of the pool's
// servers. The new connections use most of these options.
func newPlanConns(loop ioloop.Loop, opt *backend.Options) *planConns {
	own := *rerouting.ControlOptions([]*backend.Options{opt})[0]
	own.ClientName = topology.NamePrefix + topology.FollowerName
	own.Log = slog.New(slog.DiscardHandler) // the health checks already log which servers do not work
	return &planConns{loop: loop, template: &own, servers: map[string]*backend.Server{}}
}

// server returns the connections to the server at an address. It must be called on the loop.
func (a *planConns) server(address string) *backend.Server {
	s := a.servers[address]
	if s == nil {
		opt := *a.template
		opt.Name, opt.Address, opt.Facts, opt.Fence = address, address, &backend.Facts{}, &backend.Fence{}
		s = backend.NewServer(a.loop, &opt)
		a.servers[address] = s
	}
	return s
}

// close closes the connections. It gives up after a second if the loop accepts no more work.
func (a *planConns) close() {
	ctx, stop := context.WithTimeout(context.Background(), time.Second)
	defer stop()
	closed := make(chan struct{})
	if ioloop.PostWithRetry(ctx, a.loop, func() {
		a.closeExcept(nil)
		close(closed)
	}) {
		<-closed
	}
}

// closeExcept closes the connections to all servers except those at these addresses. It must be called on the loop.
func (a *planConns) closeExcept(addresses map[string]bool) {
	for address, s := range a.servers {
		if !addresses[address] {
			s.Close()
			delete(a.servers, address)
		}
	}
}

// notice is a server's answer to a request for the plan. address is the address of this server. text is the plan, or ""
// if the server has none. answered is set if the server has answered without an error.
type notice struct {
	address, runID, text string
	answered             bool
}

// planRequest receives the notice of a server. It implements backend.Receiver.
type planRequest struct {
	address string
	conn    *backend.Conn
	reply   []byte
	answers chan<- notice // has room for the answers of all servers
}

// Reply implements backend.Receiver.
func (q *planRequest) Reply(_ uint64, b []byte, last bool) {
	if len(q.reply)+len(b) <= maxNotice {
		q.reply = append(q.reply, b...)
	}
	if last {
		text, ok := resp.Bulk(q.reply)
		q.answers <- notice{q.address, q.conn.RunID(), string(text), ok || resp.IsNull(q.reply)}
	}
}

// maxNotice limits the size of a notice, in bytes. The notice of a pool with 255 servers has about 100 KiB.
const maxNotice = 4 << 20

// Failed implements backend.Receiver.
func (q *planRequest) Failed(uint64, *backend.Failure) { q.answers <- notice{address: q.address} }

// ask asks the servers at these addresses for the plan, and calls f with each answer. It waits for at most askInterval.
// It also closes the connections to all other servers.
func (a *planConns) ask(ctx context.Context, database int, addresses map[string]bool, f func(notice)) {
	answers := make(chan notice, len(addresses))
	ioloop.PostWithRetry(ctx, a.loop, func() {
		a.closeExcept(addresses)
		for address := range addresses {
			conn := a.server(address).Conn(2, database)
			conn.Send(&planRequest{address: address, conn: conn, answers: answers}, 0, resp.AppendCommand(nil, "GET", topology.NoticeKey), false, false)
		}
	})
	timeout := time.After(askInterval)
	for range addresses {
		select {
		case n := <-answers:
			f(n)
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}

// reached is called when a new process answers at the address of a server. runID is the run id of this process. The
// method replaces the connections to the earlier process.
func (a *planConns) reached(ctx context.Context, address, runID string) {
	ioloop.PostWithRetry(ctx, a.loop, func() {
		if s := a.servers[address]; s != nil {
			s.ProcessChanged(address, runID, false)
		}
	})
}
