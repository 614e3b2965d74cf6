package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// largeValue is the size of the large values, in bytes.
	largeValue = 100_000_000
	// largeKeys is the number of large values. In some measurements, the client reads only one of them, or none.
	largeKeys = 8
	// smallClients is the number of clients that read small values at the same time.
	smallClients = 20
	// smallKeys is the number of small values on each server.
	smallKeys = 200
)

// largeReplies is the measurement for -large. One client reads large values, while other clients read small values.
// There are two servers. In one part of the measurement, the clients connect to Ringmain, and in the other part
// directly to the servers. So the effect of Ringmain is visible.
type largeReplies struct {
	proxy   string // Ringmain's address
	servers [2]string
	small   [2][]string // the keys of small values on each server
	large   []string    // the keys of large values, all on the first server
}

// runLargeReplies measures the effect of large replies on other clients. It measures their latency of GET on the
// server with the large values, and on another server.
func runLargeReplies(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	binary, err := f.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	t, err := f.add(ringmain, ringmainProgram(binary, f.addresses()[:2], o.loops))
	if err != nil {
		return err
	}
	m := &largeReplies{proxy: t.server.Addr(), servers: [2]string(f.addresses())}
	if err := m.load(); err != nil {
		return err
	}
	fmt.Printf("GET with %d clients, in ms, while one client reads values of %d MB\n\n", smallClients, largeValue/1_000_000)
	fmt.Printf("%-14s %-14s %9s %9s %9s %9s %7s %9s\n", "large values", "small values", "p50", "direct", "p99", "direct", "times", "MB/s")
	for _, keys := range [][]string{nil, m.large[:1], m.large} {
		for server, where := range []string{"same server", "other server"} {
			if err := m.compare(ctx, o, keys, server, where); err != nil {
				return err
			}
		}
	}
	return nil
}

// load stores the values. It stores the small values through Ringmain, to find out which server has them.
func (m *largeReplies) load() error {
	proxy, err := redistest.Dial(m.proxy, runLimit)
	if err != nil {
		return err
	}
	defer proxy.Close()
	first, err := redistest.Dial(m.servers[0], runLimit)
	if err != nil {
		return err
	}
	defer first.Close()
	for i := 0; len(m.small[0]) < smallKeys || len(m.small[1]) < smallKeys || len(m.large) < largeKeys; i++ {
		key := "key:" + strconv.Itoa(i)
		if _, err := proxy.Do("SET", key, strings.Repeat("x", 64)); err != nil {
			return err
		}
		onFirst, err := first.Do("EXISTS", key)
		switch {
		case err != nil:
			return err
		case onFirst == int64(0):
			m.small[1] = append(m.small[1], key)
		case len(m.large) < largeKeys:
			// The server creates the value itself, so Ringmain cannot know that it is large.
			if _, err := first.Do("SETRANGE", key, largeValue-1, "x"); err != nil {
				return err
			}
			m.large = append(m.large, key)
		default:
			m.small[0] = append(m.small[0], key)
		}
	}
	return nil
}

// compare measures several rounds. In each round, the load runs once through Ringmain, and once directly on the
// servers. compare prints a line with the medians of all rounds. large has the keys of the large values. The clients
// read the small values of the server with the given index.
func (m *largeReplies) compare(ctx context.Context, o options, large []string, server int, where string) error {
	var results [2]series
	var rates []float64
	for range o.rounds {
		for side, addresses := range [][2]string{{m.proxy, m.proxy}, m.servers} {
			s, rate, err := m.measure(ctx, o.slice, addresses[0], large, addresses[server], m.small[server])
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil { // go on without this result, because on a busy machine, a server can seem to be down for a moment
				fmt.Fprintf(os.Stderr, "%s: %v\n", addresses[0], err)
				s, rate = notMeasured(), math.NaN()
			}
			results[side] = append(results[side], s)
			if side == 0 {
				rates = append(rates, rate)
			}
		}
	}
	fmt.Printf("%-14d %-14s %9.3f %9.3f %9.3f %9.3f %7.2f %9.0f\n", len(large), where, results[0].median(p50), results[1].median(p50),
		results[0].median(p99), results[1].median(p99), medianRatio(results[0], results[1], p99), median(rates))
	return nil
}

// measure reads small values with several clients. At the same time, another client reads the large values. The result
// rate is the speed of the client that reads the large values, in MB per second.
func (m *largeReplies) measure(ctx context.Context, duration time.Duration, largeFrom string, large []string, smallFrom string, small []string) (s sample, rate float64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	clients := make([]*reader, smallClients)
	for i := range clients {
		if clients[i], err = newReader(ctx, smallFrom); err != nil {
			return s, 0, err
		}
		defer clients[i].Close()
	}
	var read atomic.Int64
	ended := make(chan error, 1)
	reading, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		err := readInTurn(reading, largeFrom, large, &read)
		if reading.Err() == nil && err != nil {
			cancel(err)
		}
		ended <- err
	}()
	began := time.Now()
	s, _, err = closedLoop(ctx, smallClients, duration, func(_ context.Context, client, n int) error {
		_, err := clients[client].get(small[(n*smallClients+client)%len(small)])
		return err
	})
	rate = float64(read.Load()) / 1e6 / time.Since(began).Seconds()
	stop()
	<-ended
	return s, rate, err
}

// readInTurn reads the values of the keys again and again until ctx ends. It adds the sizes of these values to *read.
func readInTurn(ctx context.Context, address string, keys []string, read *atomic.Int64) error {
	if len(keys) == 0 {
		return nil
	}
	c, err := newReader(ctx, address)
	if err != nil {
		return err
	}
	defer c.Close()
	for i := 0; ctx.Err() == nil; i++ {
		n, err := c.get(keys[i%len(keys)])
		if err != nil {
			return err
		}
		read.Add(int64(n))
	}
	return nil
}

// reader is a client that reads values and does not keep them. When the context of newReader ends, the connection is
// closed.
type reader struct {
	net.Conn
	r *bufio.Reader
}

func newReader(ctx context.Context, address string) (*reader, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &reader{conn, bufio.NewReaderSize(conn, 64<<10)}, nil
}

// get reads the value of a key, and returns its size.
func (c *reader) get(key string) (size int, err error) {
	if _, err := fmt.Fprintf(c, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(key), key); err != nil {
		return 0, err
	}
	line, err := c.r.ReadString('\n')
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(line, "$%d\r\n", &size); err != nil || size < 0 {
		return 0, fmt.Errorf("the reply to GET %s is %q", key, line)
	}
	_, err = io.CopyN(io.Discard, c.r, int64(size+2))
	return size, err
}
