package integration

import (
	"sync"
	"time"
)

// watchForStandstills notices if the test's process gets no processor for a quarter of a second, until stop is called.
// stoodStill reports whether this has happened within the given time.
func watchForStandstills() (stoodStill func(within time.Duration) bool, stop func()) {
	const standstill = 250 * time.Millisecond
	var (
		mu       sync.Mutex
		ran      = time.Now()
		latest   time.Time // the end of the latest standstill
		watching sync.WaitGroup
	)
	stoodStill = func(within time.Duration) bool {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		if now.Sub(ran) > standstill {
			latest = now
		}
		ran = now
		return now.Sub(latest) < within
	}
	done := make(chan struct{})
	watching.Go(func() {
		for tick := time.Tick(standstill / 25); ; {
			select {
			case <-tick:
				stoodStill(0)
			case <-done:
				return
			}
		}
	})
	return stoodStill, func() { close(done); watching.Wait() }
}
