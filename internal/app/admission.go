package app

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/sentinel"
	"ringmain/proxy/tenure"
	"ringmain/resp"
)

// spareFiles is the number of file descriptors for everything except clients and connections to servers. 64 of them are
// for HTTP: 32 for admin.address, and 32 for admin.probe_address. Dedicated connections get another 32.
const spareFiles = 160

// setLimits sets how many clients can connect: limits.clients to the listeners for keys, and as many to the Sentinel listeners. Both
// get less if the process cannot open enough files, which they share with dedicated connections.
func (d *admission) setLimits(cfg *config.Config) {
	a, limit, usable := d.app, cfg.Limits.Clients, math.MaxInt
	if files, known := openFiles(); known {
		// Each loop has two shared connections to each server: one for RESP2 and one for RESP3.
		reserved := spareFiles + 2*len(a.loops)*a.pools.EstimatedServers()
		if slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Secure.On }) {
			reserved += 2 * a.handshakes.limit
		}
		if slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Secure.Optional }) {
			reserved += 2 * a.handshakes.undecided.limit
		}
		usable = max(1, files-reserved)
		a.files.SetLimit(usable)
		if files-reserved < limit {
			a.log.Warn("fewer clients than limits.clients can connect: the process may not open more files",
				"limits.clients", limit, "possible", usable, "open_files", files)
		}
	}
	d.usable.Store(int64(usable))
	d.limit.Store(int64(limit))
	d.sentinels.SetLimit(min(limit, max(1, usable/2)))
}

// connectedClients returns the number of clients' connections. Any goroutine may call it once the loops exist.
func (a *App) connectedClients() (n int) {
	for _, w := range a.loops {
		n += w.loop.Clients()
	}
	return n
}

// handshakeLimit returns maxHandshakes, or a lower number if the process cannot open enough files.
func (a *App) handshakeLimit() int {
	if files, known := openFiles(); known {
		return min(maxHandshakes, max(16, files/8))
	}
	return maxHandshakes
}

// ids assigns the IDs of clients.
type ids struct{ last atomic.Int64 }

// firstID is random, because CLIENT TRACKING … REDIRECT with an id from another proxy or an earlier process must fail, and not
// reach a stranger. It leaves room for clients that store ids in 32 bits.
var firstID = rand.Int64N(1 << 30)

func (i *ids) next() int64 { return firstID + i.last.Add(1) }

// admission distributes accepted clients over the event loops. All listeners share it.
type admission struct {
	app       *App
	limit     atomic.Int64 // how many clients can connect to the listeners for keys
	sentinels sentinel.Budget
	usable    atomic.Int64 // the file descriptors for the clients of all listeners
	paused    atomic.Int64 // how often a listener had to wait for a free file descriptor
	warned    atomic.Int64 // when sentinelsFull has last logged, in Unix seconds
}

// newAdmission returns the admission for the current configuration. The loops and a.handshakes must exist.
func (a *App) newAdmission() *admission {
	d := &admission{app: a}
	d.sentinels.NextID, d.sentinels.Full = a.nextID.next, d.sentinelsFull
	d.setLimits(a.cfg())
	return d
}

// If limits.clients clients are connected, further clients only get an error. For up to maxRefused of them at a time,
// Ringmain waits until the client has received the error, and then closes the connection. For all others, it closes the
// connection right after it has sent the error, so some of them never see the error.
const maxRefused = 128

// assign passes a new client to the event loop with the fewest clients. acceptedBy is the listener that has accepted
// this client, in the tenure t, which may be nil. If there are too many clients, the new client only gets an error.
func (d *admission) assign(c *netClient, acceptedBy *local.Listener, t *tenure.Tenure) {
	if acceptedBy.Settings().Sentinel {
		d.assignSentinel(c, acceptedBy)
		return
	}
	var best *worker
	total, fewest, sentinels := 0, math.MaxInt, 0
	for _, w := range d.app.loops {
		others := w.sentinel.Connections()
		n := w.loop.Clients() - others
		if n < fewest {
			best, fewest = w, n
		}
		total += n
		sentinels += others
	}
	limit := min(int(d.limit.Load()), int(d.usable.Load())-min(sentinels, d.sentinels.Limit()))
	if !d.app.files.AllowsClient(total + sentinels) {
		limit = min(limit, total-maxRefused) // no descriptor is left to wait for the client with
	}
	switch {
	case total < limit:
		s := best.core.NewSession(d.app.nextID.next(), 0).Through(acceptedBy)
		s.SetTenure(t)
		s.Client().Plain = !c.HasTLS()
		c.Attach(best.loop, s)
	case total < limit+maxRefused:
		d.app.refused.Add(1)
		c.Attach(best.loop, refusal{})
	default:
		d.app.refused.Add(1)
		c.Refuse(tooMany)
	}
}

// assignSentinel passes a new client of a Sentinel listener to an event loop, which finds it a place or refuses it. Until then, and
// while it waits for the error, it counts as a Sentinel connection, so that it takes no place from the other listeners.
func (d *admission) assignSentinel(c *netClient, acceptedBy *local.Listener) {
	// Only a client's own loop can evict it, so a loop is drawn in proportion to its connections.
	emptiest, drawn, total := d.app.loops[0], d.app.loops[0], 0
	for _, w := range d.app.loops {
		n := w.sentinel.Connections()
		if n < emptiest.sentinel.Connections() {
			emptiest = w
		}
		if total += n; n > 0 && rand.IntN(total) < n {
			drawn = w
		}
	}
	limit, all := d.sentinels.Limit(), d.app.connectedClients()
	if total > limit+min(maxRefused, limit/2) || !d.app.files.AllowsClient(all) {
		d.sentinels.CountRefusal()
		c.Refuse(tooMany)
		return
	}
	w, lacksFiles := emptiest, all >= int(d.usable.Load())
	if lacksFiles || total >= limit {
		w = drawn
	}
	client := w.sentinel.NewClient(acceptedBy, &d.sentinels, lacksFiles)
	client.Client().Plain = !c.HasTLS()
	if !c.Attach(w.loop, client) {
		client.Abandon()
	}
}

// sentinelsFull is called for each client of a Sentinel listener that finds no free place. It logs once a minute.
func (d *admission) sentinelsFull(refused bool) {
	if refused {
		d.app.refused.Add(1)
	}
	if last, now := d.warned.Load(), time.Now().Unix(); now-last >= 60 && d.warned.CompareAndSwap(last, now) {
		d.app.log.Warn("the Sentinel listeners are full: look for a program that leaks connections, or raise limits.clients and the open files",
			"places", d.sentinels.Limit())
	}
}

// pausing is called each time a listener has to wait for a free file descriptor. It logs the first call, and then every
// hundredth call.
func (d *admission) pausing(err error) {
	if n := d.paused.Add(1); n%100 == 1 {
		d.app.log.Error("cannot accept clients for the moment", "cause", err, "pauses", n)
	}
}

var tooMany = []byte("-" + resp.TextMaxClients + "\r\n")

// refusal handles the connection of a client that only gets an error, because too many clients are connected.
type refusal struct{}

func (refusal) Opened(c ioloop.Conn, err error) {
	if err == nil {
		c.Write(tooMany)
		c.CloseAfterFlush()
	}
}
func (refusal) Data(b []byte) int { return len(b) }
func (refusal) Drained()          {}
func (refusal) HalfClosed()       {}
func (refusal) Closed(error)      {}
