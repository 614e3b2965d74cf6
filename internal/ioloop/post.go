package ioloop

import (
	"context"
	"time"
)

// If a loop's queue is full, callers should wait for PostRetryInterval before they call Post again.
const PostRetryInterval = 5 * time.Millisecond

// PostWithRetry posts f to a loop, and waits if the loop's queue is full. It returns false if ctx
// ends first. It must not be called on an event loop.
func PostWithRetry(ctx context.Context, loop Poster, f func()) bool {
	for !loop.Post(f) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(PostRetryInterval):
		}
	}
	return true
}
