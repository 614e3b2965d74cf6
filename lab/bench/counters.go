package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"ringmain/internal/testkit/redistest"
)

// Names of the sides that run INCR. A side is one of the implementations that a loadCase compares.
const (
	countersSide = "counters"
	plainSide    = "plain, no AOF"
	durableSide  = "plain, fsync always"
	memorySide   = "counters, files in memory"
)

// counterLoad runs INCR with redis-benchmark.
type counterLoad struct {
	addr     string
	clients  int
	pipeline int
	keys     int
	rps      float64 // commands per second in the last run; the next run needs it to choose its number of commands
}

// All keys that the measurements increment begin with counterPrefix. A quorum stores them in some measurements, and a
// single server in others.
const counterPrefix = "counter:"

// run sends commands for the given duration. Then it checks that the sum of the counters has grown by the number of
// commands.
func (l *counterLoad) run(ctx context.Context, duration time.Duration) (sample, int, error) {
	if l.rps == 0 {
		l.rps = 10000 // a guess for the warm-up
	}
	n := max(int(l.rps*duration.Seconds()), l.clients*l.pipeline)
	before, err := l.total()
	if err != nil {
		return sample{}, 0, err
	}
	key := counterPrefix + "hot"
	if l.keys > 1 {
		key = counterPrefix + "__rand_int__"
	}
	s, err := redisBenchmark(ctx, l.addr, "-n", strconv.Itoa(n), "-c", strconv.Itoa(l.clients), "-P", strconv.Itoa(l.pipeline),
		"-r", strconv.Itoa(l.keys), "INCR", key)
	if err != nil {
		return sample{}, 0, err
	}
	l.rps = s.rps
	after, err := l.total()
	if err != nil {
		return sample{}, 0, err
	}
	// redis-benchmark only sends whole pipelines, so each client can send a few commands more than requested.
	if grown := after - before; grown < int64(n) || grown > int64(n+2*l.clients*l.pipeline) {
		return sample{}, 0, fmt.Errorf("%d increments of %d keys changed their sum by %d", n, l.keys, grown)
	}
	return s, n, nil
}

// total returns the sum of the counters.
func (l *counterLoad) total() (int64, error) {
	c, err := redistest.Dial(l.addr, runLimit)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	names := []string{counterPrefix + "hot"}
	if l.keys > 1 {
		names = nil
		for i := range l.keys {
			names = append(names, fmt.Sprintf("%s%012d", counterPrefix, i))
		}
	}
	for _, name := range names {
		if err := c.Send("GET", name); err != nil {
			return 0, err
		}
	}
	if err := c.Flush(); err != nil {
		return 0, err
	}
	sum := int64(0)
	for _, name := range names {
		v, err := c.Receive()
		if err != nil {
			return 0, fmt.Errorf("GET %s: %w", name, err)
		}
		if v == nil {
			continue
		}
		n, err := strconv.ParseInt(fmt.Sprint(v), 10, 64)
		if err != nil {
			return 0, fmt.Errorf("GET %s: %w", name, err)
		}
		sum += n
	}
	return sum, nil
}

// counterCases returns the cases that compare counters on a quorum with INCR on a single server. All clients connect to Ringmain.
func (q *quorumFleet) counterCases() []*loadCase {
	var all []*loadCase
	for _, load := range []struct {
		name           string
		pipeline, keys int
	}{
		{hotP1, 1, 1}, {hotP16, 16, 1}, {thousandKeys, 1, 1000},
	} {
		on := func(name string, proxy *redistest.Server, servers ...*redistest.Server) side {
			l := &counterLoad{addr: proxy.Addr(), clients: manyClients, pipeline: load.pipeline, keys: load.keys}
			return side{name: name, run: l.run, proxies: []*redistest.Server{proxy}, servers: servers}
		}
		sides := []side{
			on(plainSide, q.plainProxy, q.plain),
			on(durableSide, q.durableProxy, q.durable),
			on(countersSide, q.proxy, q.members...),
		}
		if load.name == hotP1 {
			sides = append(sides, on(memorySide, q.memoryProxy, q.memoryMembers...))
		}
		all = append(all, &loadCase{name: load.name, clients: manyClients, pipeline: load.pipeline, sides: sides})
	}
	return all
}
