package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// lookAsideWorkers each have lookAsideKeys of their own, so they know the right value of each.
	lookAsideWorkers, lookAsideKeys = 10, 200
	// requestPause is a worker's rest between two requests.
	requestPause = 10 * time.Millisecond
	// One request in updateEvery changes its value, and deletes the key.
	updateEvery = 20
	// One request in limitEvery first runs limiterScript, on one of limiterKeys that all workers share.
	limitEvery, limiterKeys = 5, 100
	limiterScript           = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], 60) end return n"
	// lookAsidePatience is the time after which a worker gives a command up.
	lookAsidePatience = 30 * time.Second
)

// harm is what the users of a cache have suffered.
type harm struct {
	commands, failed int
	// Scripts are counted apart, because no proxy can repeat one that is under way when its server fails.
	scripts, failedScripts int
	// old counts hits with an outdated value although the key's last write has succeeded, and oldAfterFailure the other ones.
	old, oldAfterFailure int
	longestWait          time.Duration
}

func (h *harm) add(other harm) {
	h.commands += other.commands
	h.failed += other.failed
	h.scripts += other.scripts
	h.failedScripts += other.failedScripts
	h.old += other.old
	h.oldAfterFailure += other.oldAfterFailure
	h.longestWait = max(h.longestWait, other.longestWait)
}

// lookAside is an application that keeps copies of its values in a cache. It repeats no command.
type lookAside struct {
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu    sync.Mutex
	phase *harm // gets the requests that begin now
}

// startLookAside fills the cache, and starts the workers. The caller must call stop, unless there is an error.
func startLookAside(ctx context.Context, proxies []string) (*lookAside, error) {
	workers := make([]*lookAsideWorker, lookAsideWorkers)
	for i := range workers {
		workers[i] = newLookAsideWorker(i, proxies)
		if err := workers[i].fill(); err != nil {
			for _, w := range workers[:i+1] {
				w.close()
			}
			return nil, err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	l := &lookAside{cancel: cancel, phase: &harm{}}
	for _, w := range workers {
		l.work.Go(func() {
			defer w.close()
			for ; ctx.Err() == nil; pauseFor(ctx, requestPause) {
				l.count(w.request)
			}
		})
	}
	return l, nil
}

// count adds a request to the phase in which it begins.
func (l *lookAside) count(request func() harm) {
	l.mu.Lock()
	phase := l.phase
	l.mu.Unlock()
	suffered := request()
	l.mu.Lock()
	defer l.mu.Unlock()
	phase.add(suffered)
}

// nextPhase adds all further requests to h, which the caller may read after stop.
func (l *lookAside) nextPhase(h *harm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase = h
}

// stop waits for the requests that are under way.
func (l *lookAside) stop() {
	l.cancel()
	l.work.Wait()
}

// lookAsideWorker sends each request through a random proxy, as a load balancer would. It belongs to one goroutine.
type lookAsideWorker struct {
	id      int
	random  *rand.Rand
	proxies []string
	conns   []*redistest.Conn // by proxy; nil without a connection
	// versions has the right value of each key, and writeFailed says whether its last write has failed.
	versions    [lookAsideKeys]int
	writeFailed [lookAsideKeys]bool
}

func newLookAsideWorker(id int, proxies []string) *lookAsideWorker {
	return &lookAsideWorker{id: id, random: rand.New(rand.NewPCG(uint64(id), 0)), proxies: proxies, conns: make([]*redistest.Conn, len(proxies))}
}

func (w *lookAsideWorker) key(k int) string { return fmt.Sprint("page:", w.id, ":", k) }

func (w *lookAsideWorker) fill() error {
	for k, version := range w.versions {
		if _, err := w.send(k%len(w.proxies), "SET", w.key(k), version, "EX", 3600); err != nil {
			return fmt.Errorf("filling the cache: %w", err)
		}
	}
	return nil
}

// request uses one key. The first ones are the most popular.
func (w *lookAsideWorker) request() (h harm) {
	proxy, k := w.random.IntN(len(w.proxies)), w.random.IntN(1+w.random.IntN(lookAsideKeys))
	do := func(args ...any) (reply any, failed bool) {
		began := time.Now()
		reply, err := w.send(proxy, args...)
		h.add(harm{commands: 1, longestWait: time.Since(began)})
		if err != nil {
			h.failed++
		}
		return reply, err != nil
	}
	if w.random.IntN(limitEvery) == 0 {
		h.add(w.limit(proxy))
	}
	if w.random.IntN(updateEvery) == 0 {
		w.versions[k]++
		_, w.writeFailed[k] = do("DEL", w.key(k))
		return h
	}
	switch value, failed := do("GET", w.key(k)); {
	case failed, value == strconv.Itoa(w.versions[k]):
	case value == nil:
		_, w.writeFailed[k] = do("SET", w.key(k), w.versions[k], "EX", 3600)
	case w.writeFailed[k]:
		h.oldAfterFailure++
	default:
		h.old++
	}
	return h
}

// limit counts a request as a rate limiter does.
func (w *lookAsideWorker) limit(proxy int) harm {
	began := time.Now()
	_, err := w.send(proxy, "EVAL", limiterScript, 1, fmt.Sprint("limit:", w.random.IntN(limiterKeys)))
	h := harm{scripts: 1, longestWait: time.Since(began)}
	if err != nil {
		h.failedScripts = 1
	}
	return h
}

// send connects if it has to.
func (w *lookAsideWorker) send(proxy int, args ...any) (reply any, err error) {
	if w.conns[proxy] == nil {
		if w.conns[proxy], err = redistest.Dial(w.proxies[proxy], lookAsidePatience); err != nil {
			return nil, err
		}
	}
	if err = w.conns[proxy].SetDeadline(time.Now().Add(lookAsidePatience)); err == nil {
		reply, err = w.conns[proxy].Do(args...)
	}
	if err != nil && !errors.As(err, new(redistest.Error)) {
		_ = w.conns[proxy].Close()
		w.conns[proxy] = nil
	}
	return reply, err
}

func (w *lookAsideWorker) close() {
	for _, c := range w.conns {
		if c != nil {
			_ = c.Close()
		}
	}
}
