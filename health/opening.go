package health

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// A server that is slow to take connections would never get through them if each probe gave its own up, and dialled again. So after a
// silence, a new connection is set up in the background, and may outlast several probes.

// openingFactor is how many times Target.Timeout each step of that may take, once the server's machine has accepted the connection.
const openingFactor = 6

// maxExcused is how many probes of one silence a slow handshake can excuse. So a server that is always too slow still goes down.
const maxExcused = 3

// opening is such a connection.
type opening struct {
	world World
	// client has the usual timeouts once done is closed.
	client probeClient
	began  time.Time
	cancel context.CancelFunc
	// done is closed when the goroutine has ended. isOpen is then set unless the set-up has failed.
	done   <-chan struct{}
	isOpen bool
	// heard is set if the server has answered since the end of the latest probe, and isLate once the set-up has outlasted one.
	heard  atomic.Bool
	isLate bool
}

// open begins to set up a connection. The caller must call close, or take the client once done is closed.
func open(t Target) *opening {
	ctx, cancel := context.WithCancel(context.Background())
	o := &opening{world: t.probing.world, began: t.probing.world.Now(), cancel: cancel}
	var hasEnded atomic.Bool
	limit := func() time.Duration {
		if hasEnded.Load() {
			return t.Timeout
		}
		return openingFactor * t.Timeout
	}
	t.probing.heard, t.probing.timeout = &o.heard, limit
	patient := t
	patient.Timeout = limit()
	o.client = newClient(patient, func(ctx context.Context) (net.Conn, error) { return t.dialWithin(ctx, limit()) })
	o.done = o.world.Go(func() {
		defer cancel()
		defer hasEnded.Store(true)
		// Commands outside a pipeline would get another connection. An error reply is left to the probe.
		_, err := o.client.Pipelined(ctx, func(pipe redis.Pipeliner) error { return pipe.Ping(ctx).Err() })
		o.isOpen = err == nil || isReply(err)
	})
	return o
}

// await reports whether the set-up ends within a time, and before ctx does.
func (o *opening) await(ctx context.Context, limit time.Duration) bool {
	w := o.world
	until := w.Clock() + limit
	return w.Wait(ctx, until, o.done) || w.Clock()-until >= overslept && w.Wait(ctx, w.Clock()+readingTime, o.done)
}

// makesProgress is called at the end of each probe that has waited for the set-up. It reports whether that had outlasted an earlier
// probe, and the server has answered one of its round trips since.
func (o *opening) makesProgress() bool {
	wasLate := o.isLate
	o.isLate = true
	return o.heard.Swap(false) && wasLate
}

// excuse returns the outcome that counts for a probe. One that has only timed out because a handshake takes several round trips is Busy.
func (p *Prober) excuse(outcome Outcome, makesProgress bool) Outcome {
	switch {
	case !isSilence(outcome):
		p.excused = 0
	case makesProgress && p.excused < maxExcused:
		p.excused++
		outcome.Kind = Busy
	}
	return outcome
}

// close ends the set-up, and closes the connection.
func (o *opening) close() {
	o.cancel()
	_ = o.client.Close()
	o.world.Wait(context.Background(), never, o.done)
}
