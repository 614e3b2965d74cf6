// Writer is the application in the tests of package cluster. It writes the keys PREFIX:0, PREFIX:1 and so on, each until it is
// acknowledged, and keeps reading earlier ones. Each second, it prints a line of JSON with its counts. After SIGTERM, it goes on for
// lastWords, as an application that finishes its requests.
//
// With -deletes, it also sets and deletes other keys, which must then stay missing.
// With -check N, it only reads the first N keys, and prints one such line. With -turns, it competes for a lock instead: see takeTurns.
// With -stands, it keeps one: see stand.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

const (
	lastWords = 3 * time.Second
	// longestWait is the time after which a command counts as failed.
	longestWait = 10 * time.Second
	// pause sets the rate of the load.
	pause = 40 * time.Millisecond
	// writesPerConnection is small, so that new connections try each endpoint of a Service, and each login.
	writesPerConnection = 20
	// slots is the number of keys that are overwritten, to notice an old value.
	slots = 100
)

// counts is a line of the output.
type counts struct {
	// Acknowledged counts keys, and Failed commands. Missing and Wrong count the reads of acknowledged keys with no value, or another one.
	Acknowledged, Failed, Missing, Wrong int
	LastFailure                          string `json:",omitempty"`
	Ended                                bool   `json:",omitempty"`
}

type writer struct {
	counts
	prefix  string
	deletes bool
	options redis.Options
	client  *redis.Client
}

func main() {
	w := &writer{options: redis.Options{MaxRetries: -1, DialerRetries: 1, PoolSize: 1, ReadTimeout: longestWait}}
	flag.StringVar(&w.prefix, "prefix", "", "the beginning of the keys")
	flag.StringVar(&w.options.Addr, "address", "127.0.0.1:6380", "HOST:PORT, or the path of a Unix socket")
	flag.StringVar(&w.options.Password, "password", "", "the password")
	flag.BoolVar(&w.deletes, "deletes", false, "also set and delete other keys")
	authority := flag.String("ca", "", "use TLS, and trust this certificate, given as PEM")
	check := flag.Int("check", 0, "only read this many keys")
	turns := flag.Bool("turns", false, "take a lock and count, instead of writing keys")
	stands := flag.Bool("stands", false, "try to become the leader and count, instead of writing keys")
	flag.Parse()
	logging.Disable()
	if *authority != "" {
		w.options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		w.options.TLSConfig.RootCAs.AppendCertsFromPEM([]byte(*authority))
	}
	w.reconnect()
	switch {
	case *turns:
		takeTurns(w.client)
	case *stands:
		stand(w.client)
	case *check > 0:
		w.check(*check)
	default:
		w.run()
	}
	w.Ended = true
	w.print()
}

func (w *writer) reconnect() {
	if w.client != nil {
		_ = w.client.Close()
	}
	options := w.options
	w.client = redis.NewClient(&options)
}

func (w *writer) print() {
	if err := json.NewEncoder(os.Stdout).Encode(w.counts); err != nil {
		log.Fatal(err)
	}
}

func (w *writer) key(n int) string { return fmt.Sprint(w.prefix, ":", n) }

func (w *writer) run() {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var printed time.Time
	for running := time.Now(); stopping.Err() == nil || time.Since(running) < lastWords; time.Sleep(pause) {
		if stopping.Err() == nil {
			running = time.Now()
		}
		if err := w.step(context.Background()); err != nil {
			w.fail(err)
			w.reconnect()
		} else if w.Acknowledged%writesPerConnection == 0 {
			w.reconnect()
		}
		if time.Since(printed) >= time.Second {
			printed = time.Now()
			w.print()
		}
	}
}

func (w *writer) fail(err error) {
	w.Failed++
	w.LastFailure = fmt.Sprint(time.Now().UTC().Format(time.TimeOnly), " ", err)
}

// step writes the next key and its slot. It then reads a random key, and the slot that was written longest ago.
func (w *writer) step(ctx context.Context) error {
	n := w.Acknowledged
	slot := func(n int) string { return fmt.Sprint(w.prefix, ":slot:", n%slots) }
	for _, key := range []string{w.key(n), slot(n)} {
		if err := w.client.Set(ctx, key, n, 0).Err(); err != nil {
			return err
		}
	}
	if w.deletes {
		if err := w.deleteOne(ctx, n); err != nil {
			return err
		}
	}
	w.Acknowledged++
	earlier, oldest := rand.IntN(n+1), max(0, n+1-slots)
	if err := w.compare(w.client.Get(ctx, w.key(earlier)), earlier); err != nil {
		return err
	}
	return w.compare(w.client.Get(ctx, slot(oldest)), oldest)
}

// deleteOne sets the key of step n, deletes the one of half a round earlier, and reads one that it has deleted before.
func (w *writer) deleteOne(ctx context.Context, n int) error {
	key := func(n int) string { return fmt.Sprint(w.prefix, ":passing:", n%slots) }
	if err := w.client.Set(ctx, key(n), n, time.Hour).Err(); err != nil {
		return err
	}
	if err := w.client.Del(ctx, key(n+slots/2)).Err(); err != nil {
		return err
	}
	switch err := w.client.Get(ctx, key(n+1+rand.IntN(slots/2))).Err(); {
	case err == nil:
		w.Wrong++
	case !errors.Is(err, redis.Nil):
		return err
	}
	return nil
}

// compare counts a reply to GET that is not the number. It returns the error of a command that has failed.
func (w *writer) compare(reply *redis.StringCmd, want int) error {
	switch got, err := reply.Result(); {
	case errors.Is(err, redis.Nil):
		w.Missing++
	case err != nil:
		return err
	case got != strconv.Itoa(want):
		w.Wrong++
	}
	return nil
}

func (w *writer) check(keys int) {
	const batch = 500
	ctx := context.Background()
	for first := 0; first < keys && w.Failed == 0; first += batch {
		pipeline := w.client.Pipeline()
		var replies []*redis.StringCmd
		for n := first; n < min(first+batch, keys); n++ {
			replies = append(replies, pipeline.Get(ctx, w.key(n)))
		}
		if _, err := pipeline.Exec(ctx); err != nil && !errors.Is(err, redis.Nil) {
			w.fail(err)
			return
		}
		for i, reply := range replies {
			if err := w.compare(reply, first+i); err != nil {
				w.fail(err)
			}
		}
	}
}
