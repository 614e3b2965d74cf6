package app

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/tenure"
	"ringmain/resp"
)

// spareFiles is the number of file descriptors for everything except clients and connections to servers. 64 of them are
// for HTTP: 32 for admin.address, and 32 for admin.probe_address. Dedicated connections get another 32.
const spareFiles = 160

// clientLimit returns how many clients can connect. This is limits.clients, or a lower number if the process cannot open
// enough files. It also sets the limit of a.files, which clients share with dedicated connections.
func (a *App) clientLimit(cfg *config.Config) int {
	limit := cfg.Limits.Clients
	files, known := openFiles()
	if !known {
		return limit
	}
	// Each loop has two shared connections to each server: one for RESP2 and one for RESP3.
	reserved := spareFiles + 2*len(a.loops)*a.pools.EstimatedServers()
	if slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Secure.On }) {
		reserved += 2 * a.handshakes.limit
	}
	a.files.SetLimit(max(1, files-reserved))
	if most := files - reserved; most < limit {
		a.log.Warn("fewer clients than limits.clients can connect: the process may not open more files",
			"limits.clients", limit, "possible", max(1, most), "open_files", files)
		return max(1, most)
	}
	return limit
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
	app    *App
	limit  atomic.Int64 // how many clients can connect
	paused atomic.Int64 // how often a listener had to wait for a free file descriptor
}

// If limits.clients clients are connected, further clients only get an error. For up to maxRefused of them at a time,
// Ringmain waits until the client has received the error, and then closes the connection. For all others, it closes the
// connection right after it has sent the error, so some of them never see the error.
const maxRefused = 128

// assign passes a new client to the event loop with the fewest clients. acceptedBy is the listener that has accepted
// this client, in the tenure t, which may be nil. If there are too many clients, the new client only gets an error.
func (d *admission) assign(c *netClient, acceptedBy *local.Listener, t *tenure.Tenure) {
	workers, limit := d.app.loops, int(d.limit.Load())
	best, total := workers[0], 0
	for _, w := range workers {
		total += w.loop.Clients()
		if w.loop.Clients() < best.loop.Clients() {
			best = w
		}
	}
	if !d.app.files.AllowsClient(total) {
		limit = min(limit, total-maxRefused) // no descriptor is left to wait for the client with
	}
	switch {
	case total < limit && acceptedBy.Settings().Sentinel:
		c.Attach(best.loop, best.sentinel.NewClient(d.app.nextID.next(), acceptedBy))
	case total < limit:
		s := best.core.NewSession(d.app.nextID.next(), 0).Through(acceptedBy)
		s.SetTenure(t)
		c.Attach(best.loop, s)
	case total < limit+maxRefused:
		d.app.refused.Add(1)
		c.Attach(best.loop, refusal{})
	default:
		d.app.refused.Add(1)
		c.Refuse(tooMany)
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
