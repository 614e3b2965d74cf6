package main

import (
	"cmp"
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

// writers are clients that set new keys, and remember which were acknowledged.
type writers struct {
	all     []*writer
	counted []*writer // those whose waits count
	stop    func()    // waits for them
}

// writer is one client. Only served may be read while it runs.
type writer struct {
	prefix       string // of its keys
	locate       func() (address string)
	home         func() (address string) // where its keys are looked for; differs from locate on the primary's side of a cut
	timeout      time.Duration           // for a connection, and for a reply
	acknowledged []string
	longestWait  time.Duration
	served       atomic.Pointer[time.Time] // when its latest acknowledged write was sent
}

// startWriters stores the first keys, and starts the clients. If splits is set, the last one stays on the primary's side.
func startWriters(ctx context.Context, d *deployment, splits bool) (*writers, error) {
	w := &writers{}
	for i, tag := range d.tags {
		home := func() string { return d.locate(i) }
		client := &writer{prefix: fmt.Sprintf("%s:%d:", tag, i), locate: home, home: home, timeout: cmp.Or(d.patience, writerTimeout)}
		for n := i; n < firstKeys; n += len(d.tags) {
			client.acknowledged = append(client.acknowledged, fmt.Sprint(client.prefix, "first:", n))
		}
		err := fill(home(), len(client.acknowledged), func(n int) []any { return []any{"SET", client.acknowledged[n], movedText} })
		if err != nil {
			return nil, err
		}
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
		c, err := redistest.Dial(w.locate(), w.timeout)
		if err != nil {
			continue
		}
		for ; ctx.Err() == nil; pauseFor(ctx, writerPause) {
			n++
			key, sent := fmt.Sprint(w.prefix, n), time.Now()
			_ = c.SetDeadline(sent.Add(w.timeout)) // Do fails, too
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
	return !slices.ContainsFunc(w.counted, func(client *writer) bool { return !client.servedSince(since) })
}

func (w *writer) servedSince(since time.Time) bool {
	served := w.served.Load()
	return served != nil && !served.Before(since)
}

// result looks for all acknowledged keys. Call it after stop.
func (w *writers) result(ctx context.Context) (r faultResult, err error) {
	for _, client := range w.counted {
		r.pause = max(r.pause, client.longestWait)
	}
	for _, client := range w.all {
		lost, err := client.countLost(ctx)
		if err != nil {
			return r, err
		}
		r.lost += lost
		r.acknowledged += len(client.acknowledged)
	}
	return r, nil
}

// countLost returns how many of the acknowledged keys are missing. It fails if they cannot be read within runLimit.
func (w *writer) countLost(ctx context.Context) (lost int, err error) {
	for batch := range slices.Chunk(w.acknowledged, 1000) {
		err := await(ctx, "the keys can be read", func() bool {
			found, err := countExisting(w.home(), batch)
			if err == nil {
				lost += len(batch) - found
			}
			return err == nil
		})
		if err != nil {
			return 0, err
		}
	}
	return lost, nil
}

func countExisting(address string, keys []string) (int, error) {
	c, err := redistest.Dial(address, time.Second)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	command := []any{"EXISTS"}
	for _, key := range keys {
		command = append(command, key)
	}
	reply, err := c.Do(command...)
	found, _ := reply.(int64)
	return int(found), err
}
