package app

import (
	"context"
	"time"

	"ringmain/internal/ioloop"

	"github.com/coreos/go-systemd/v22/daemon"
)

// drain stops serving clients in an orderly way. During drain.delay, Ringmain only reports that it is not ready, so that
// load balancers stop sending clients. Then Ringmain accepts no more clients, and each session ends when it has sent its
// pending replies. drain returns when all sessions have ended, when drain.timeout has passed, or when the context
// draining ends.
func (a *App) drain(draining context.Context) {
	a.stopReloading()
	if a.takeover.phase.Load() != serving {
		a.leaveToSuccessor(draining)
		return
	}
	a.admin.SetDraining()
	a.log.Info("stopping", "clients", a.clients(), "delay", a.cfg().Drain.Delay, "timeout", a.cfg().Drain.Timeout)
	a.notify(daemon.SdNotifyStopping)
	began := time.Now()
	leave(draining, a.sentinels.currentWatches())
	sleep(draining, time.Duration(a.cfg().Drain.Delay)-time.Since(began))
	a.stopListening()
	ctx, cancel := context.WithTimeout(draining, time.Duration(a.cfg().Drain.Timeout))
	defer cancel()
	a.endSessions(ctx, draining, began)
}

// endSessions ends all sessions. Each session first sends its pending replies. endSessions returns when all sessions
// have ended, or when ctx ends. The other parameters are only for the log. secondSignal is a context that ends when
// Ringmain gets a second signal to stop. stoppingSince is the time at which the App began to stop.
func (a *App) endSessions(ctx, secondSignal context.Context, stoppingSince time.Time) {
	gone := ioloop.AwaitAll(ctx, ioloop.Receive, a.loops, func(w *worker, done func()) {
		w.core.Drain(func() { w.sentinel.Drain(done) })
	})
	if !gone && a.clients() > 0 { // ctx may have ended before the loops were asked
		why := "drain.timeout has passed"
		if secondSignal.Err() != nil {
			why = "there was a second signal"
		}
		a.log.Warn("some clients are disconnected before they have received all replies", "why", why, "clients", a.clients(), "after", time.Since(stoppingSince))
		return
	}
	a.log.Info("all clients are disconnected", "after", time.Since(stoppingSince))
}

// DrainTime returns the longest time for which a stopping App waits for clients. Any goroutine may call it.
func (a *App) DrainTime() time.Duration {
	return time.Duration(a.cfg().Drain.Delay + a.cfg().Drain.Timeout)
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// stopListening closes all listeners, and waits for the clients that are still in a TLS handshake.
func (a *App) stopListening() {
	for _, l := range a.listeners {
		a.stopAccepting(l)
	}
	a.handshakes.finish()
}
