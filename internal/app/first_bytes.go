package app

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// finishSilent is how long a stopping proxy still waits for first bytes. A client with TLS sends its own at once.
const finishSilent = 250 * time.Millisecond

// firstBytes tells the clients of listeners with tls.optional apart, each on its own goroutine. It drops no client for its silence: one
// that has sent nothing within the timeout, or has waited longest when the limit is reached, counts as plain. From then on, the usual
// limits for clients apply to it.
type firstBytes struct {
	limit   int // each waiting client needs two file descriptors
	timeout time.Duration
	work    sync.WaitGroup

	mu      sync.Mutex
	waiting list.List // of context.CancelFunc, the oldest first
}

// await passes c to secure or to plain, unless the client leaves without a byte. It does not block.
func (f *firstBytes) await(c *netClient, secure, plain func(*netClient)) {
	ctx, cancel := context.WithTimeout(context.Background(), f.timeout)
	f.mu.Lock()
	own := f.waiting.PushBack(cancel)
	f.mu.Unlock()
	f.keepAtMost(f.limit)
	f.work.Go(func() {
		defer cancel()
		hasTLS, err := c.OffersTLS(ctx)
		f.mu.Lock()
		f.waiting.Remove(own)
		f.mu.Unlock()
		switch {
		case err != nil:
			c.Refuse(nil)
		case hasTLS:
			secure(c)
		default:
			plain(c)
		}
	})
}

// keepAtMost ends the wait of all but the n latest clients.
func (f *firstBytes) keepAtMost(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.waiting.Len() > n {
		f.waiting.Remove(f.waiting.Front()).(context.CancelFunc)()
	}
}

// finish returns when all clients have been passed on. Do not call await afterwards.
func (f *firstBytes) finish() {
	timeout := time.AfterFunc(finishSilent, func() { f.keepAtMost(0) })
	defer timeout.Stop()
	f.work.Wait()
}
