package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/testkit/redistest"
)

// All systems get the same clients. Their timeout is short, so that the system's own pause is measured.
const (
	writerCount   = 4
	writerPause   = time.Millisecond
	writerTimeout = 200 * time.Millisecond
	redialPause   = 10 * time.Millisecond
)

// writtenTag is in the hash slots of the cluster's first primary.
const writtenTag = "{written}"

// firstKey returns the name of a key that is stored before the writers start.
func (d *deployment) firstKey(n int) string {
	return fmt.Sprintf("%s:first:%d", d.tags[n%len(d.tags)], n)
}

// writers are clients that set new keys, and remember which were acknowledged.
type writers struct {
	deployment *deployment
	all        []*writer
	counted    []*writer // those whose waits count
	stop       func()    // waits for them
}

// writer is one client. Only served may be read while it runs.
type writer struct {
	prefix       string // of its keys
	locate       func() (address string)
	acknowledged []string
	longestWait  time.Duration
	served       atomic.Pointer[time.Time] // when its latest acknowledged write was sent
}

// startWriters stores the first keys, and starts the clients. If splits is set, the last one stays on the primary's side.
func startWriters(ctx context.Context, d *deployment, splits bool) (*writers, error) {
	if err := fill(d.locate(0), firstKeys, func(i int) []any { return []any{"SET", d.firstKey(i), movedText} }); err != nil {
		return nil, err
	}
	w := &writers{deployment: d}
	for i, tag := range d.tags {
		client := &writer{prefix: fmt.Sprintf("%s:%d:", tag, i), locate: func() string { return d.locate(i) }}
		w.all = append(w.all, client)
		if splits && i == len(d.tags)-1 {
			client.locate = d.neighbour.Addr
		} else {
			w.counted = append(w.counted, client)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, client := range w.all {
		running.Go(func() { client.run(ctx) })
	}
	w.stop = func() {
		cancel()
		running.Wait()
	}
	return w, nil
}

func (w *writer) run(ctx context.Context) {
	latest := time.Now()
	for n := 0; ctx.Err() == nil; pauseFor(ctx, redialPause) {
		c, err := redistest.Dial(w.locate(), writerTimeout)
		if err != nil {
			continue
		}
		for ; ctx.Err() == nil; pauseFor(ctx, writerPause) {
			n++
			key, sent := fmt.Sprint(w.prefix, n), time.Now()
			_ = c.SetDeadline(sent.Add(writerTimeout)) // Do fails, too
			if _, err := c.Do("SET", key, movedText); err != nil {
				break
			}
			w.acknowledged = append(w.acknowledged, key)
			w.longestWait = max(w.longestWait, time.Since(latest))
			w.served.Store(&sent)
			latest = time.Now()
		}
		_ = c.Close()
	}
	w.longestWait = max(w.longestWait, time.Since(latest))
}

// servedSince reports whether each client that counts has had a write acknowledged that it sent after a time.
func (w *writers) servedSince(since time.Time) bool {
	return !slices.ContainsFunc(w.counted, func(client *writer) bool {
		served := client.served.Load()
		return served == nil || served.Before(since)
	})
}

// result looks for all acknowledged keys. Call it after stop.
func (w *writers) result(ctx context.Context) (r faultResult, err error) {
	var keys []any
	for i := range firstKeys {
		keys = append(keys, w.deployment.firstKey(i))
	}
	for _, client := range w.all {
		for _, key := range client.acknowledged {
			keys = append(keys, key)
		}
	}
	for _, client := range w.counted {
		r.pause = max(r.pause, client.longestWait)
	}
	r.acknowledged = len(keys)
	for batch := range slices.Chunk(keys, 1000) {
		err := await(ctx, "the keys can be read", func() bool {
			found, err := countExisting(w.deployment.locate(0), batch)
			if err == nil {
				r.lost += len(batch) - found
			}
			return err == nil
		})
		if err != nil {
			return r, err
		}
	}
	return r, nil
}

func countExisting(address string, keys []any) (int, error) {
	c, err := redistest.Dial(address, time.Second)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	reply, err := c.Do(append([]any{"EXISTS"}, keys...)...)
	found, _ := reply.(int64)
	return int(found), err
}
