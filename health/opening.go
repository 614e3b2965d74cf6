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

// opening is such a connection.
type opening struct {
	// client has the usual timeouts.
	client *redis.Client
	began  time.Time
	cancel context.CancelFunc
	// done is closed when the goroutine has ended. isOpen is then set unless the set-up has failed.
	done   chan struct{}
	isOpen bool
}

// open begins to set up a connection. The caller must call close, or take the client once done is closed.
func open(t Target) *opening {
	patient, isPatient := t, new(atomic.Bool)
	isPatient.Store(true)
	patient.Timeout *= openingFactor
	slow := newClient(patient, func(ctx context.Context) (net.Conn, error) {
		if isPatient.Load() {
			return t.dialWithin(ctx, patient.Timeout)
		}
		return t.dial(ctx)
	})
	ctx, cancel := context.WithCancel(context.Background())
	o := &opening{client: slow.WithTimeout(t.Timeout), began: time.Now(), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(o.done)
		defer cancel()
		defer isPatient.Store(false)
		// Commands outside a pipeline would get another connection. An error reply is left to the probe.
		_, err := slow.Pipelined(ctx, func(pipe redis.Pipeliner) error { return pipe.Ping(ctx).Err() })
		o.isOpen = err == nil || isReply(err)
	}()
	return o
}

// await reports whether the set-up ends before ctx does.
func (o *opening) await(ctx context.Context) bool {
	select {
	case <-o.done:
		return true
	case <-ctx.Done():
	}
	if deadline, _ := ctx.Deadline(); time.Since(deadline) < overslept {
		return false
	}
	select {
	case <-o.done:
		return true
	case <-time.After(readingTime):
		return false
	}
}

// close ends the set-up, and closes the connection.
func (o *opening) close() {
	o.cancel()
	_ = o.client.Close()
	<-o.done
}
