package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// floodClients is the number of clients that send a whole pipeline before they read a reply.
	floodClients = 10
	// floodCommands is the number of commands in each of these pipelines.
	floodCommands = 1_000_000
)

// runPipelines measures the effect of very long pipelines on other clients. One client sends GETs, one at a time.
// runPipelines first measures the latency of these GETs without other clients. Then it measures the latency while other
// clients send long pipelines to the same target. A part of the difference only comes from the higher load on the CPUs. A
// third measurement shows how large this part is: there, the pipelines go to a second target of the same kind, which has
// its own servers.
func runPipelines(ctx context.Context, o options) error {
	f, err := startTargets(ctx, o)
	if err != nil {
		return err
	}
	defer f.close()
	second, err := startTargets(ctx, o)
	if err != nil {
		return err
	}
	defer second.close()
	commands := floodCommands
	if o.quick {
		commands /= 5
	}
	fmt.Printf("GET with one client, in ms, alone and beside %d clients that send %d commands each before they read\n\n", floodClients, commands)
	fmt.Printf("%-10s %9s %9s %9s %9s %9s %9s %10s %8s\n", "target", "p50", "beside", "p99", "beside", "elsewhere", "times", "commands/s", "RSS MiB")
	for i, t := range f.targets {
		alone, err := quietGets(ctx, t.server.Addr(), nil)
		if err != nil {
			return err
		}
		beside, rate, peak, err := besideFlood(ctx, t, t, commands)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		elsewhere, _, _, err := besideFlood(ctx, t, second.targets[i], commands)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		fmt.Printf("%-10s %9.3f %9.3f %9.3f %9.3f %9.3f %9.1f %10.0f %8.0f\n", t.name, alone.p50, beside.p50, alone.p99, beside.p99, elsewhere.p99, beside.p99/alone.p99, rate, peak)
	}
	return nil
}

// startTargets starts new servers. In front of these servers, it starts the targets that are listed in o.targets.
func startTargets(ctx context.Context, o options) (*fleet, error) {
	f, err := newFleet()
	if err != nil {
		return nil, err
	}
	if err := f.addTargets(ctx, o); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// quietGets measures the latency of GET for one client, in runs of 200 requests, and returns the medians of the runs.
// If ended is nil, there are 25 runs. If it is not nil, quietGets calls ended after each run, until ended returns true.
// Then it ignores the last run, and stops.
func quietGets(ctx context.Context, address string, ended func() bool) (sample, error) {
	var p50, p99 []float64
	for ended != nil || len(p50) < 25 {
		s, err := benchmark(ctx, address, benchCase{op: opGet, size: 64, clients: 1, pipeline: 1}, 200)
		if err != nil {
			return sample{}, err
		}
		if ended != nil && ended() {
			break
		}
		p50, p99 = append(p50, s.p50), append(p99, s.p99)
	}
	if len(p50) == 0 {
		return sample{}, errors.New("the pipelines ended before 200 GETs were answered")
	}
	return sample{p50: median(p50), p99: median(p99)}, nil
}

// besideFlood measures the latency of GET on the target t. At the same time, other clients send pipelines with the given
// number of commands to the target flooded, which is t itself or another target. rate says how many commands of these
// pipelines are executed per second. peak is the largest amount of memory that the target flooded uses, in MiB.
func besideFlood(ctx context.Context, t, flooded *target, commands int) (s sample, rate, peak float64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	ended := make(chan time.Duration, 1)
	var all sync.WaitGroup
	for client := range floodClients {
		all.Go(func() {
			if err := flood(ctx, flooded.server.Addr(), fmt.Sprint("flood:", client), commands); err != nil {
				cancel(err)
			}
		})
	}
	go func() {
		all.Wait()
		ended <- time.Since(began)
	}()
	var took time.Duration
	s, err = quietGets(ctx, t.server.Addr(), func() bool {
		if rss, err := residentBytes(flooded.server.Pid()); err == nil {
			peak = max(peak, float64(rss)/(1<<20))
		}
		select {
		case took = <-ended:
			return true
		default:
			return false
		}
	})
	if took == 0 {
		cancel(nil)
		took = <-ended
	}
	if cause := context.Cause(ctx); cause != nil && cause != context.Canceled {
		err = cause
	}
	return s, float64(floodClients*commands) / took.Seconds(), peak, err
}

// flood runs a client that sends a long pipeline. It sends all its INCR commands before it reads the first reply. No
// other client uses its key, so the replies must be 1, 2, 3 and so on. If a reply is missing or in the wrong place,
// flood returns an error.
func flood(ctx context.Context, address, key string, commands int) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	w := bufio.NewWriterSize(conn, 64<<10)
	request := fmt.Sprintf("*2\r\n$4\r\nINCR\r\n$%d\r\n%s\r\n", len(key), key)
	if _, err := fmt.Fprintf(w, "*2\r\n$3\r\nDEL\r\n$%d\r\n%s\r\n", len(key), key); err != nil {
		return err
	}
	for range commands {
		if _, err := w.WriteString(request); err != nil {
			return fmt.Errorf("sending: %w", err)
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("sending: %w", err)
	}
	r := bufio.NewReaderSize(conn, 64<<10)
	if _, err := r.ReadSlice('\n'); err != nil { // the reply to DEL
		return fmt.Errorf("reading: %w", err)
	}
	return readCounts(r, commands)
}

// readCounts reads the replies to INCR, and returns an error unless they are the numbers from 1 to commands.
func readCounts(r *bufio.Reader, commands int) error {
	want := []byte{}
	for i := 1; i <= commands; i++ {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return fmt.Errorf("reading reply %d: %w", i, err)
		}
		want = append(strconv.AppendInt(append(want[:0], ':'), int64(i), 10), "\r\n"...)
		if !slices.Equal(line, want) {
			return fmt.Errorf("reply %d is %q", i, line)
		}
	}
	return nil
}
