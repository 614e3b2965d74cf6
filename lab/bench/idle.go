package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"ringmain/internal/testkit/redistest"
)

// idleResult says what a proxy costs while it gets no commands.
type idleResult struct {
	target           string
	servers, clients int
	cpu              float64 // per cent of a core
	resident, own    int64   // bytes of resident memory, with and without the pages of files
}

// manyServers is the number of servers with which an idle proxy is measured, too, unless the comparison is quick.
const manyServers = 100

// measureIdle measures each proxy without clients, with idle clients, and with many servers.
func measureIdle(ctx context.Context, f *fleet, o options) (results []idleResult, err error) {
	clients := o.idle
	if limit := int(fileLimit()) - 200; clients > limit { // this process and the proxy need up to 200 open files for other purposes
		clients = limit
		fmt.Fprintf(os.Stderr, "only %d idle connections: this machine allows %d open files\n", clients, fileLimit())
	}
	measure := func(f *fleet, clients int) error {
		for _, name := range o.targets {
			if name == direct {
				continue
			}
			r, err := measureIdleOn(ctx, f, name, o, clients)
			if err != nil {
				return fmt.Errorf("idle %s with %d servers and %d clients: %w", name, len(f.nodes), clients, err)
			}
			fmt.Fprintf(os.Stderr, "idle: %+v\n", r)
			results = append(results, r)
		}
		return nil
	}
	for _, n := range []int{0, clients} {
		if err := measure(f, n); err != nil {
			return nil, err
		}
	}
	if o.quick {
		return results, nil
	}
	many, err := newFleetOf(manyServers)
	if err != nil {
		return nil, err
	}
	defer many.close()
	err = measure(many, 0)
	return results, err
}

// measureIdleOn starts a proxy, connects n clients that send one command each, and then watches it for ten times o.slice.
func measureIdleOn(ctx context.Context, f *fleet, name string, o options, n int) (idleResult, error) {
	r := idleResult{target: name, servers: len(f.nodes), clients: n}
	t, err := f.start(ctx, name, o, 0, false)
	if err != nil {
		return r, err
	}
	defer f.remove(t)
	connections := make([]net.Conn, 0, n)
	defer func() {
		for _, c := range connections {
			_ = c.Close()
		}
	}()
	for range n {
		c, err := (&net.Dialer{Timeout: runLimit, KeepAlive: -1}).DialContext(ctx, "tcp", t.addr())
		if err != nil {
			return r, fmt.Errorf("connection %d: %w", len(connections)+1, err)
		}
		connections = append(connections, c)
	}
	if err := useOnce(ctx, connections); err != nil {
		return r, err
	}
	pauseFor(ctx, 2*o.slice)
	began := time.Now()
	before, err := cpuTime(t.server.Pid())
	if err != nil {
		return r, err
	}
	pauseFor(ctx, 10*o.slice)
	after, err := cpuTime(t.server.Pid())
	if err != nil {
		return r, err
	}
	r.cpu = 100 * (after - before).Seconds() / time.Since(began).Seconds()
	if r.resident, err = residentBytes(t.server.Pid()); err != nil {
		return r, err
	}
	r.own, err = statusBytes(t.server.Pid(), "RssAnon:")
	return r, errors.Join(err, context.Cause(ctx))
}

// useOnce sends a GET on each connection and reads the reply.
func useOnce(ctx context.Context, connections []net.Conn) error {
	reply := make([]byte, 4096)
	for i, c := range connections {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := c.SetDeadline(time.Now().Add(runLimit)); err != nil {
			return err
		}
		key := fmt.Sprintf("idle:%d", i)
		if _, err := fmt.Fprintf(c, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(key), key); err != nil {
			return err
		}
		n, err := c.Read(reply)
		if err != nil || string(reply[:n]) != "$-1\r\n" {
			return fmt.Errorf("connection %d: GET gave %q, %v", i, reply[:n], err)
		}
	}
	return nil
}

// startupResult has the time from the start of a proxy to its first PONG.
type startupResult struct {
	target string
	median time.Duration
}

const startups = 5

func runStartup(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	results, err := measureStartups(ctx, f, o)
	for _, r := range results {
		fmt.Printf("%-10s %v from start to the first reply, median of %d\n", r.target, r.median, startups)
	}
	return err
}

// measureStartups starts each proxy several times, and returns the median times.
func measureStartups(ctx context.Context, f *fleet, o options) ([]startupResult, error) {
	var results []startupResult
	for _, name := range o.targets {
		if name == direct {
			continue
		}
		p, err := f.program(ctx, name, o)
		if err != nil {
			return nil, err
		}
		var times []float64
		for range startups {
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			took, err := startupTime(p)
			if err != nil {
				return nil, err
			}
			times = append(times, took.Seconds())
		}
		d := time.Duration(median(times) * float64(time.Second)).Round(100 * time.Microsecond)
		results = append(results, startupResult{name, d})
	}
	return results, nil
}

// startupTime starts p, and returns the time until p has answered a PING. The time begins when Launch has called
// p.Args, right before it starts the program.
func startupTime(p redistest.Program) (time.Duration, error) {
	var began time.Time
	args := p.Args
	p.Args = func(port int, dir string) ([]string, error) {
		a, err := args(port, dir)
		began = time.Now()
		return a, err
	}
	p.Ready = redistest.AnswersPing
	s, err := redistest.Launch(p)
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	s.Close()
	return took, nil
}
