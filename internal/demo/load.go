package demo

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
)

const (
	clientCount = 8
	// roundInterval paces each client, so that the load leaves most of the machine idle.
	roundInterval = 4 * time.Millisecond
	// batchKeys is the number of keys in a command of fill or readAll.
	batchKeys = 1000
)

// load is the demo's clients. Each has its own keys, and reads a key before each write, so no write can hide the loss of an earlier
// one. One goroutine calls its methods: fill, start, stop, readAll and close, in this order, and the others at any time.
type load struct {
	ctx    context.Context // its end interrupts all commands
	cancel context.CancelFunc
	redis  redisconn.Client
	keys   []key // each belongs to a client from start to stop

	stopping chan struct{}
	clients  sync.WaitGroup
	closer   sync.WaitGroup

	mu     sync.Mutex // guards the rest
	seen   counts
	pause  time.Duration      // the longest since takePause
	rounds [clientCount]int64 // completed by each client
}

// newLoad prepares clients of the server at address, which work until ctx ends. The caller must call close.
func newLoad(ctx context.Context, address string, keys int) *load {
	l := &load{keys: make([]key, keys), stopping: make(chan struct{})}
	for i := range l.keys {
		l.keys[i].name = "demo:" + strconv.Itoa(i)
	}
	l.redis = redisconn.NewPooled(address, clientCount, patience) // it does not retry, so each failure counts
	l.ctx, l.cancel = context.WithCancel(ctx)
	l.closer.Go(func() {
		<-l.ctx.Done()
		_ = l.redis.Close() // the library's reads do not heed a context
	})
	return l
}

// fill writes the first version of all keys.
func (l *load) fill(ctx context.Context) error {
	for batch := range slices.Chunk(l.keys, batchKeys) {
		var pairs []any
		for i := range batch {
			pairs = append(pairs, batch[i].name, batch[i].nextValue())
		}
		if err := await(ctx, "storing the keys", func() error { return l.noteFailure(l.redis.MSet(ctx, pairs...).Err()) }); err != nil {
			return err
		}
		for i := range batch {
			batch[i].acknowledge()
		}
		l.update(func() { l.seen.writes += int64(len(batch)) })
	}
	return nil
}

// start starts the clients.
func (l *load) start() {
	for i := range clientCount {
		own := l.keys[i*len(l.keys)/clientCount : (i+1)*len(l.keys)/clientCount]
		l.clients.Go(func() {
			for l.rest() {
				l.round(&own[rand.IntN(len(own))])
				l.update(func() { l.rounds[i]++ })
			}
		})
	}
}

// rest waits between two rounds or attempts. It returns false if the client must stop.
func (l *load) rest() bool {
	select {
	case <-l.stopping:
		return false
	default:
		return sleep(l.ctx, roundInterval)
	}
}

// round reads a key and writes it, until both succeed. The time for this counts as a pause, so after a failure, the pause lasts until
// this key's node takes writes again.
func (l *load) round(k *key) {
	began := time.Now()
	for !l.read(k) || !l.write(k) {
		if !l.rest() {
			break
		}
	}
	took := time.Since(began)
	l.update(func() {
		l.pause = max(l.pause, took)
		l.seen.longestPause = max(l.seen.longestPause, took)
	})
}

// read checks a key, and reports whether there was a reply to check.
func (l *load) read(k *key) bool {
	reply, err := l.redis.Do(l.ctx, "GET", k.name).Result()
	if !errors.Is(err, redis.Nil) && l.noteFailure(err) != nil {
		return false
	}
	l.update(func() { l.seen.note(k, k.check(reply)) })
	return true
}

// write reports whether the key's next version was acknowledged.
func (l *load) write(k *key) bool {
	reply, err := l.redis.Do(l.ctx, "SET", k.name, k.nextValue()).Result()
	if !errors.Is(err, redis.Nil) && l.noteFailure(err) != nil {
		return false
	}
	if reply != "OK" {
		l.update(func() { l.seen.note(k, wrongReply) })
		return false
	}
	k.acknowledge()
	l.update(func() { l.seen.writes++ })
	return true
}

// stop lets the clients finish their rounds, and waits for that.
func (l *load) stop() {
	close(l.stopping)
	l.clients.Wait()
}

// readAll checks each key.
func (l *load) readAll(ctx context.Context) error {
	for batch := range slices.Chunk(l.keys, batchKeys) {
		var names []string
		for _, k := range batch {
			names = append(names, k.name)
		}
		var replies []any
		err := await(ctx, "reading all keys", func() (err error) {
			replies, err = l.redis.MGet(ctx, names...).Result()
			return l.noteFailure(err)
		})
		if err != nil {
			return err
		}
		if len(replies) != len(batch) {
			return errors.New("the reply to MGET has the wrong length: this is a bug, please report it")
		}
		l.update(func() {
			for i, reply := range replies {
				l.seen.note(&batch[i], batch[i].check(reply))
				l.seen.swept++
			}
		})
	}
	return nil
}

// close interrupts all commands, and waits for the clients.
func (l *load) close() {
	l.cancel()
	l.clients.Wait()
	l.closer.Wait()
}

// awaitProgress waits until each client has completed the round that it is in.
func (l *load) awaitProgress(ctx context.Context) error {
	var before, now [clientCount]int64
	l.update(func() { before = l.rounds })
	return await(ctx, "a pause", func() error {
		l.update(func() { now = l.rounds })
		for i := range now {
			if now[i] == before[i] {
				return errors.New("a client's commands do not succeed")
			}
		}
		return nil
	})
}

// takePause returns the longest pause that has ended since the last call.
func (l *load) takePause() (longest time.Duration) {
	l.update(func() { longest, l.pause = l.pause, 0 })
	return longest
}

func (l *load) counts() (c counts) {
	l.update(func() { c = l.seen })
	return c
}

// noteFailure counts the result of a command unless it is nil, and returns it.
func (l *load) noteFailure(err error) error {
	if _, isReply := errors.AsType[redis.Error](err); isReply {
		l.update(func() { l.seen.refused++ })
	} else if err != nil {
		l.update(func() { l.seen.unanswered++ })
	}
	return err
}

// update runs f with mu locked.
func (l *load) update(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}
