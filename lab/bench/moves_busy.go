package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"time"

	"ringmain/internal/testkit/redistest"
)

// busyLoad is data that a client keeps changing while it moves. tag is a hash tag that the fourth server gets.
type busyLoad struct {
	name string // with %d for the size
	// manyKeys is set if the size counts keys, and not the elements of one.
	manyKeys bool
	// store returns the commands for an element, and write those for the client's next step.
	store, write func(tag string, i int) [][]any
	// pause replaces busyPause, unless it is 0.
	pause time.Duration
}

const (
	// busyShare is the size of a busyLoad, as a part of the keys in other measurements. busyStreams of the streams are in use.
	busyShare, busyStreams = 10, 100
	// busyPause is the time between two steps of the client.
	busyPause = time.Millisecond
)

var busyLoads = []*busyLoad{{
	name:  "a sorted set of %d members",
	store: func(tag string, i int) [][]any { return [][]any{{"ZADD", tag, i, fmt.Sprint("player:", i)}} },
	write: func(tag string, i int) [][]any { return [][]any{{"ZINCRBY", tag, 1, fmt.Sprint("player:", i)}} },
}, {
	name:  "a list of %d jobs",
	store: func(tag string, i int) [][]any { return [][]any{{"RPUSH", tag, fmt.Sprint(i, movedText)}} },
	write: func(tag string, i int) [][]any {
		return [][]any{{"RPUSH", tag, fmt.Sprint(i, movedText)}, {"LPOP", tag}}
	},
}, {
	name:     "%d streams with groups",
	manyKeys: true,
	store: func(tag string, i int) [][]any {
		key := tag + strconv.Itoa(i)
		return [][]any{{"XADD", key, 1, "job", movedText}, {"XGROUP", "CREATE", key, "workers", 0}}
	},
	write: func(tag string, i int) [][]any {
		key := tag + strconv.Itoa(i%busyStreams)
		return [][]any{
			{"XADD", key, "MAXLEN", 100, "*", "job", i},
			{"XREADGROUP", "GROUP", "workers", "worker", "NOACK", "STREAMS", key, ">"},
		}
	},
}}

// busy measures the clients while each busyLoad moves with the default settings.
func (b *moveBench) busy(ctx context.Context) error { return b.busyWith(ctx, "one proxy", 0, 0) }

// busyFleet is busy with ten proxies.
func (b *moveBench) busyFleet(ctx context.Context) error { return b.busyWith(ctx, "ten proxies", 3, 7) }

func (b *moveBench) busyWith(ctx context.Context, title string, members, followers int) error {
	for _, load := range busyLoads {
		size := b.keys / busyShare
		c := moveCase{keys: 1000, busy: load, size: size, settings: durablePool, clients: true, members: members, followers: followers}
		err := b.reportBusy(ctx, "Longest wait on other keys, "+title, c, func(r moveResult) string {
			return fmt.Sprintf("%.0f ms | before the move: %.0f ms; on the busy keys: %d ms", r.during.longest, r.before.longest, r.busyWait.Milliseconds())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tooBusy matches the advice for a move that needs too long a pause, with a setting and its value if one helps.
var tooBusy = regexp.MustCompile(`(?:raise moves\.(\w+) to ([\w.]+).*)?stop the writes`)

// reportBusy measures a case with a busyLoad, and adds a row with the two cells for its result. On a slow machine, Ringmain may give the
// move up. The row then says so, and after default settings, a second one follows Ringmain's advice.
func (b *moveBench) reportBusy(ctx context.Context, title string, c moveCase, cells func(moveResult) string) error {
	title += ", " + fmt.Sprintf(c.busy.name, c.size)
	for {
		r, err := b.measure(ctx, c)
		if err == nil {
			b.say("| %s | %s | |", title, cells(r))
			return nil
		}
		advice := tooBusy.FindStringSubmatch(err.Error())
		if advice == nil {
			return err
		}
		b.say("| %s | given up: the pause would be too long | | |", title)
		if advice[1] == "" || c.settings != durablePool {
			return nil
		}
		setting := advice[1] + ": " + advice[2]
		title, c.settings = "The same with the advised `"+setting+"`", durablePool+", moves: {"+setting+"}"
	}
}

// fill stores the data, and returns the number of its keys.
func (l *busyLoad) fill(addr, tag string, size int) (keys int, err error) {
	each := len(l.store(tag, 0))
	err = fill(addr, size*each, func(i int) []any { return l.store(tag, i/each)[i%each] })
	if l.manyKeys {
		return size, err
	}
	return 1, err
}

// during changes the data until work returns. It returns the longest wait for a reply, or an error if a command fails.
func (l *busyLoad) during(ctx context.Context, addr, tag string, size int, work func() error) (longest time.Duration, err error) {
	c, err := redistest.Dial(addr, 0)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	ended := make(chan error, 1)
	go func() { ended <- work() }()
	for due := time.Now(); err == nil && len(ended) == 0; pauseFor(ctx, time.Until(due)) {
		due = due.Add(cmp.Or(l.pause, busyPause))
		for _, command := range l.write(tag, rand.IntN(size)) {
			began := time.Now()
			if _, failed := c.Do(command...); failed != nil {
				err = fmt.Errorf("%s: %w", command[0], failed)
			}
			longest = max(longest, time.Since(began))
		}
	}
	return longest, cmp.Or(err, <-ended) // a failed command must not pass for a move that is given up
}
