package app

import (
	"context"
	"time"

	"ringmain/internal/ioloop"
)

const (
	// When a new process has begun to accept clients, this process waits for finishTogether before it ends the sessions of
	// its own clients. During this time, short connections end by themselves.
	finishTogether = 2 * time.Second
	// Sometimes, the new process can serve clients only after this process has ended its App. Then this process waits for
	// finishAlone instead.
	finishAlone = 250 * time.Millisecond
	// When Ringmain has ended a session, the client usually has a second to close the connection. If new clients have to
	// wait for the end of the App, the client has only lingerAlone.
	lingerAlone = 100 * time.Millisecond
)

// leaveToSuccessor does the work of drain if the App ends because of an upgrade. A new process already has the
// App's listening sockets, and gets all HTTP requests from now on. So load balancers notice nothing. All sessions
// end within drain.timeout.
func (a *App) leaveToSuccessor(draining context.Context) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(draining, time.Duration(a.cfg().Drain.Timeout))
	defer cancel()
	a.endHTTP()
	a.stopListening()
	finish := finishTogether
	if a.takeover.phase.Load() == releasing {
		finish = finishAlone
		for _, w := range a.loops {
			ioloop.PostWithRetry(ctx, w.loop, func() { setLingerTime(w.loop, lingerAlone) })
		}
	}
	a.log.Info("upgrade: ending the clients of this process", "clients", a.clients(), "timeout", a.cfg().Drain.Timeout)
	a.awaitClients(ctx, finish)
	a.endSessions(ctx, draining, began)
}

// endAccepting makes the listener accept no more clients. Its method Serve then returns.
func (a *App) endAccepting(l *netListener) error {
	if a.takeover.phase.Load() != serving {
		return handOver(l)
	}
	return l.Stop()
}

// awaitClients waits until all clients have disconnected, but not longer than limit.
func (a *App) awaitClients(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for a.clients() > 0 && ctx.Err() == nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
