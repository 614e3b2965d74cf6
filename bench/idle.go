package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"ringmain/internal/testkit/redistest"
)

// idleResult says how much memory a target needs for idle connections.
type idleResult struct {
	target      string
	connections int
	fresh       float64 // bytes for each connection that has never sent anything
	used        float64 // bytes for each connection after one GET
}

// Before the memory of a process is measured, the process gets time to release memory that it no longer needs. This time is
// the value of the flag -slice, but at most maxSettle.
const maxSettle = 2 * time.Second

// measureIdle measures how much memory each proxy needs for idle connections. Before that, it sends some commands through
// each proxy, so that the proxy's initial allocations do not count.
func (c *comparison) measureIdle(ctx context.Context, f *fleet) error {
	n := c.options.idle
	if limit := int(fileLimit()) - 200; n > limit { // this process and the proxy need up to 200 open files for other purposes
		n = limit
		fmt.Fprintf(os.Stderr, "only %d idle connections: this machine allows %d open files\n", n, fileLimit())
	}
	for _, t := range f.targets {
		if !t.isProxy() {
			continue
		}
		if _, err := benchmark(ctx, t.server.Addr(), benchCase{opGet, 1, 50, 64}, 20000); err != nil {
			return err
		}
		r, err := measureIdleOn(ctx, t, n, min(c.slice, maxSettle))
		if err != nil {
			return fmt.Errorf("idle connections to %s: %w", t.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s: %d idle connections, %.0f B each, %.0f B once used\n",
			t.name, n, r.fresh, r.used)
		c.idle = append(c.idle, r)
	}
	return nil
}

// measureIdleOn measures how much memory a target needs for n idle connections.
func measureIdleOn(ctx context.Context, t *target, n int, settle time.Duration) (idleResult, error) {
	r := idleResult{target: t.name, connections: n}
	before, err := settledMemory(ctx, t, settle)
	if err != nil {
		return r, err
	}
	connections := make([]net.Conn, 0, n)
	defer func() {
		for _, c := range connections {
			_ = c.Close()
		}
	}()
	for range n {
		c, err := net.DialTimeout("tcp", t.server.Addr(), runLimit)
		if err != nil {
			return r, fmt.Errorf("connection %d: %w", len(connections)+1, err)
		}
		connections = append(connections, c)
		if ctx.Err() != nil {
			return r, context.Cause(ctx)
		}
	}
	fresh, err := settledMemory(ctx, t, settle)
	if err != nil {
		return r, err
	}
	if err := useOnce(ctx, connections); err != nil {
		return r, err
	}
	used, err := settledMemory(ctx, t, settle)
	r.fresh = float64(fresh-before) / float64(n)
	r.used = float64(used-before) / float64(n)
	return r, err
}

// settledMemory returns the memory of a target after some time without load.
func settledMemory(ctx context.Context, t *target, settle time.Duration) (int64, error) {
	select {
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case <-time.After(settle):
	}
	return residentBytes(t.server.Pid())
}

// useOnce sends a GET on each connection and reads the reply.
func useOnce(ctx context.Context, connections []net.Conn) error {
	reply := make([]byte, 4096)
	for i, c := range connections {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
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
	p.Ready = pong
	s, err := redistest.Launch(p)
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	s.Close()
	return took, nil
}
