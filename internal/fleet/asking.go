package fleet

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
	"ringmain/resp"
)

// planConns has the connections on which this proxy asks the servers of a pool for the plan. The connections run on an
// event loop.
type planConns struct {
	world pace.World
	loop  ioloop.Loop
	// template has the options for each connection, except for the address.
	template *backend.Options
	vigil    *coordination.Vigil
	lookout  *rerouting.Lookout
	// unreachable is called on the loop when no connection to an address could be opened. It must be set before the first request.
	unreachable func(address string)
	// readsMarkers is set while ask must also read the markers. Only the caller of ask uses it.
	readsMarkers bool
	// suffix ends the names of the connections, and shown is the latest whole name. Likewise, only that caller uses them.
	suffix, shown string
	// The other fields are used on the loop only, and have the address as their key.
	servers map[string]*backend.Server
	options map[string]*backend.Options
	named   map[string]bool // the name of the connection may have claims, or an earlier suffix
	known   map[string]*knownNotice
	entered map[string]bool // the server's roster has shown this proxy's entry

	holder holder
	inbox  inbox
}

// knownNotice is the latest notice of a server. While its head stays the same, the rest need not be read again.
type knownNotice struct {
	head state.NoticeHead
	text string
	// readsAll is set once the server has refused GETRANGE.
	readsAll bool
}

// newPlanConns prepares the connections. opt has the options with which event loops connect to one of the pool's
// servers. The new connections use most of these options.
func newPlanConns(world pace.World, loop ioloop.Loop, opt *backend.Options, vigil *coordination.Vigil) *planConns {
	own := *rerouting.ControlOptions([]*backend.Options{opt})[0]
	own.ClientName = peers.PlansName
	own.Request += own.Request / 2                                        // nothing waits for an answer, and a new connection is work for a server that has only stalled
	own.Log = slog.New(slog.DiscardHandler)                               // the health checks already log which servers do not work
	own.Backoff = backend.Backoff{Min: askInterval / 4, Max: askInterval} // commands wait for the permit after a slow command
	return &planConns{
		world: world, loop: loop, template: &own, vigil: vigil,
		servers: map[string]*backend.Server{}, named: map[string]bool{}, known: map[string]*knownNotice{},
		entered: map[string]bool{}, options: map[string]*backend.Options{}, inbox: inbox{arrived: make(chan struct{}, 1)},
	}
}

// server returns the connections to the server at an address. It must be called on the loop.
func (a *planConns) server(address string) *backend.Server {
	s := a.servers[address]
	if s == nil {
		opt := *a.template
		opt.Name, opt.Address, opt.Facts, opt.Fence = address, address, &backend.Facts{}, &backend.Fence{}
		opt.Suspect = func(refused bool) {
			if refused {
				a.unreachable(address)
			}
		}
		s = backend.NewServer(a.loop, &opt)
		a.servers[address], a.options[address] = s, &opt
	}
	return s
}

// setUsualName sets the name of connections without claims. showClaims renames those that are open. It must be called on the loop.
func (a *planConns) setUsualName(name string) {
	if name == a.template.ClientName {
		return
	}
	a.template.ClientName = name
	for address, opt := range a.options {
		opt.ClientName, a.named[address] = name, true
	}
}

// close closes the connections. It gives up after a second if the loop accepts no more work.
func (a *planConns) close() {
	ctx, stop := a.world.WithTimeout(context.Background(), time.Second)
	defer stop()
	pace.OnLoop(ctx, a.world, a.loop, func() { a.closeExcept(nil) })
}

// closeExcept closes the connections to all servers except those at these addresses. It must be called on the loop.
func (a *planConns) closeExcept(addresses map[string]bool) {
	for _, address := range slices.Sorted(maps.Keys(a.servers)) {
		if !addresses[address] {
			a.closeAt(address)
		}
	}
}

// closeAt closes the connections to the server at an address, if any. It must be called on the loop.
func (a *planConns) closeAt(address string) {
	if s := a.servers[address]; s != nil {
		s.Close()
	}
	delete(a.servers, address)
	delete(a.options, address)
	delete(a.named, address)
	delete(a.known, address)
	delete(a.entered, address)
}

// notice is a server's answer to a request for the plan. address is the address of this server. text is the plan, or ""
// if the server has none. answered is set if the server has answered without an error.
type notice struct {
	address, runID, text string
	answered             bool
	rebuffed             bool   // see backend.Failure.Rebuffed
	marker               string // is only read with planConns.readsMarkers
	// asked and received are the times of the request and its outcome. isPrompt is set if the answer has counted for the vigil.
	asked, received time.Duration
	isPrompt        bool
	isPoll          bool // the request belongs to no round
	// These two are only set for a plan with rosters.
	coordination.Standing
	lacksRoster bool
}

// request collects the reply to a command. It implements backend.Receiver.
type request struct {
	reply []byte
	done  func(reply []byte, f *backend.Failure)
}

// send sends a command. done is called on the loop, with the reply or else with the failure.
func send(conn *backend.Conn, done func(reply []byte, f *backend.Failure), args ...string) {
	conn.Send(&request{done: done}, 0, resp.AppendCommand(nil, args...), false, false)
}

// maxReply limits the size of a reply, in bytes. The notice of a pool with 255 servers has about 100 KiB, and CLIENT LIST about
// 400 bytes for each connection.
const maxReply = 32 << 20

// Reply implements backend.Receiver.
func (q *request) Reply(_ uint64, b []byte, last bool) {
	if len(q.reply)+len(b) <= maxReply {
		q.reply = append(q.reply, b...)
	}
	if last {
		q.done(q.reply, nil)
	}
}

// Failed implements backend.Receiver.
func (q *request) Failed(_ uint64, f *backend.Failure) { q.done(nil, f) }

// ask begins a round of requests for the plan, to the servers at these addresses. asked is the present time. The answers go to the
// inbox, however late they are, and count for the vigil if they take no longer than prompt. ask also closes the connections to all other
// servers.
func (a *planConns) ask(ctx context.Context, database int, addresses map[string]bool, asked, prompt time.Duration) {
	usual, name, readsMarkers := peers.PlansName+a.suffix, a.vigil.ConnName()+a.suffix, a.readsMarkers
	a.shown = name
	for address := range addresses {
		a.lookout.Asked(address, asked)
	}
	ioloop.PostWithRetry(ctx, a.loop, func() {
		a.closeExcept(addresses)
		a.setUsualName(usual)
		due := a.world.Clock() + prompt
		for _, address := range slices.Sorted(maps.Keys(addresses)) {
			conn := a.server(address).Conn(2, database)
			a.showClaims(address, conn, name)
			n := &notice{address: address, asked: asked}
			if readsMarkers {
				send(conn, func(reply []byte, _ *backend.Failure) {
					marker, _ := resp.Bulk(reply)
					n.marker = string(marker)
				}, "GET", state.MarkerKey)
			}
			a.request(conn, n, due)
		}
	})
}

// poll is ask for requests between two rounds, to some servers of the latest one.
func (a *planConns) poll(ctx context.Context, database int, addresses []string, asked, prompt time.Duration) {
	for _, address := range addresses {
		a.lookout.Asked(address, asked)
	}
	ioloop.PostWithRetry(ctx, a.loop, func() {
		due := a.world.Clock() + prompt
		for _, address := range addresses {
			a.request(a.server(address).Conn(2, database), &notice{address: address, asked: asked, isPoll: true}, due)
		}
	})
}

// request completes n with its server's answer, and adds it to the inbox. due is as in tellVigil. It must be called on the loop.
func (a *planConns) request(conn *backend.Conn, n *notice, due time.Duration) {
	a.readAsHolder(n, conn, func(text string, reply []byte, failure *backend.Failure) {
		n.rebuffed, n.received = failure != nil && failure.Rebuffed, a.world.Clock()
		a.lookout.Ended(n.address, failure, n.asked, n.received)
		n.isPrompt = a.tellVigil(n.address, reply, failure, due)
		if _, ok := resp.Bulk(reply); failure == nil {
			n.runID, n.text = conn.RunID(), text
			n.answered = ok || resp.IsNull(reply)
		} else {
			n.marker = ""
		}
		a.inbox.add(*n)
	})
}

// readNotice asks the server at an address for its notice, on conn. It calls done with the notice or "", and the last reply or the failure.
// It must be called on the loop.
func (a *planConns) readNotice(address string, conn *backend.Conn, done func(text string, reply []byte, f *backend.Failure)) {
	known := a.known[address]
	if known == nil {
		known = &knownNotice{}
		a.known[address] = known
	}
	readAll := func() {
		send(conn, func(reply []byte, failure *backend.Failure) {
			text, _ := resp.Bulk(reply)
			known.text = string(text)
			known.head, _ = state.HeadOf(known.text)
			done(known.text, reply, failure)
		}, "GET", state.NoticeKey)
	}
	if known.readsAll || known.head == (state.NoticeHead{}) {
		readAll()
		return
	}
	send(conn, func(reply []byte, failure *backend.Failure) {
		text, isText := resp.Bulk(reply)
		refusal, isError := resp.ErrorText(reply)
		known.readsAll = isError && resp.IsUnsupported(string(refusal))
		switch head, _ := state.HeadOf(string(text)); {
		case isText && head == known.head:
			done(known.text, reply, nil)
		case isText || known.readsAll:
			readAll()
		default:
			done("", reply, failure)
		}
	}, "GETRANGE", state.NoticeKey, "0", strconv.Itoa(state.MaxNoticeHead-1))
}

// redial closes the connections for an address, so that the next request does not wait for a dial that cannot succeed.
func (a *planConns) redial(ctx context.Context, address string) {
	ioloop.PostWithRetry(ctx, a.loop, func() { a.closeAt(address) })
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
