package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// runLimit is the timeout of one run of redis-benchmark.
	runLimit = 60 * time.Second
	// If redis-benchmark fails, the error contains at most stderrShown bytes of its error output.
	stderrShown = 500
)

// sample is the result of one run of a load.
type sample struct {
	rps      float64 // commands a second, not round trips
	p50, p99 float64 // latencies, ms
	p999     float64 // the 99.9th percentile, ms; only openLoop measures it
	cpu      float64 // CPU time of the proxy, µs for each operation
	failed   float64 // share of the operations that failed, in loads that continue after a failure

	// The CPU time that other programs used for each operation, in µs. It is 0 if it was not measured.
	servers float64 // all servers together
	load    float64 // the load generator, with the client library that it uses
}

// notMeasured returns a sample that stands for a missing result. So every target has a sample for each round, even if a run
// has failed.
func notMeasured() sample {
	nan := math.NaN()
	return sample{nan, nan, nan, nan, nan, nan, nan, nan}
}

// benchmark runs the load c with redis-benchmark, and sends n requests to addr. The last arguments are additional flags
// for redis-benchmark.
func benchmark(ctx context.Context, addr string, c benchCase, n int, more ...string) (sample, error) {
	args := []string{"-n", strconv.Itoa(n), "-c", strconv.Itoa(c.clients), "-P", strconv.Itoa(c.pipeline),
		"-r", strconv.Itoa(keySpace(c.size)), "-d", strconv.Itoa(c.size)}
	args = append(args, more...)
	switch script := scripts[c.op]; {
	case script != "":
		sha, err := loadScript(addr, script)
		if err != nil {
			return sample{}, err
		}
		args = append(args, "EVALSHA", sha, "1", "{__rand_int__}", "field")
	case c.op == opRare:
		args = append(args, string(opRare), "key:__rand_int__")
	case c.op == opMget:
		args = append(args, "MGET")
		for range mgetKeys {
			args = append(args, "key:__rand_int__")
		}
	default:
		args = append(args, "-t", strings.ToLower(string(c.op)))
	}
	return redisBenchmark(ctx, addr, args...)
}

// loadScript loads a script at addr, and returns its SHA-1.
func loadScript(addr, script string) (string, error) {
	c, err := redistest.Dial(addr, runLimit)
	if err != nil {
		return "", err
	}
	defer c.Close()
	sha, err := c.Do("SCRIPT", "LOAD", script)
	if err != nil {
		return "", fmt.Errorf("loading a script through %s: %w", addr, err)
	}
	return fmt.Sprint(sha), nil
}

// redisBenchmark runs redis-benchmark with the given flags. redis-benchmark connects to addr.
func redisBenchmark(ctx context.Context, addr string, flags ...string) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	host, port, ok := strings.Cut(addr, ":")
	if !ok {
		return sample{}, fmt.Errorf("address %q has no port", addr)
	}
	args := append([]string{"-h", host, "-p", port, "--csv"}, flags...)
	if host == "unix" {
		args = append([]string{"-s", port, "--csv"}, flags...)
	}
	cmd := exec.CommandContext(ctx, "redis-benchmark", args...)
	cmd.SysProcAttr = loadAttributes()
	cmd.WaitDelay = time.Second
	var out, complaints bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaints
	err := cmd.Run()
	text := strings.TrimSpace(complaints.String())
	switch {
	case context.Cause(ctx) != nil && err != nil:
		return sample{}, fmt.Errorf("redis-benchmark was stopped: %w", context.Cause(ctx))
	case errors.Is(err, exec.ErrNotFound):
		return sample{}, errors.New("redis-benchmark not found: run `make deps`")
	case err != nil || strings.Contains(text, "Error") || strings.Contains(out.String(), "Error from server"):
		return sample{}, fmt.Errorf("redis-benchmark: %v: %s", err, text[:min(len(text), stderrShown)])
	}
	return parseCSV(out.String())
}

// parseCSV parses the output of redis-benchmark --csv: a header and one row.
func parseCSV(text string) (sample, error) {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(rows) != 2 {
		return sample{}, fmt.Errorf("unexpected output of redis-benchmark: %q", text)
	}
	var s sample
	fields := map[string]*float64{"rps": &s.rps, "p50_latency_ms": &s.p50, "p99_latency_ms": &s.p99}
	for i, name := range rows[0] {
		p := fields[name]
		if p == nil {
			continue
		}
		delete(fields, name)
		if *p, err = strconv.ParseFloat(rows[1][i], 64); err != nil {
			return sample{}, fmt.Errorf("redis-benchmark, column %s: %w", name, err)
		}
	}
	if len(fields) > 0 || s.rps <= 0 {
		return sample{}, fmt.Errorf("%d columns are missing in the output of redis-benchmark: %q", len(fields), text)
	}
	return s, nil
}

// preload stores all keys through each target, because the targets store the same key on different servers.
func (f *fleet) preload(ctx context.Context, size int) error {
	for _, t := range f.targets {
		if err := preload(ctx, t.addr(), size); err != nil {
			return err
		}
	}
	return nil
}

// preload stores a value of size bytes for every key that redis-benchmark can read.
func preload(ctx context.Context, addr string, size int) error {
	c, err := redistest.Dial(addr, runLimit)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	value := strings.Repeat("x", size)
	batch := max(1, min(500, (1<<20)/size))
	for first := 0; first < keySpace(size); first += batch {
		last := min(first+batch, keySpace(size))
		for i := first; i < last; i++ {
			if err := c.Send("SET", fmt.Sprintf("key:%012d", i), value); err != nil {
				return err
			}
		}
		if err := c.Flush(); err != nil {
			return err
		}
		for range last - first {
			if _, err := c.Receive(); err != nil {
				return fmt.Errorf("loading keys through %s: %w", addr, err)
			}
		}
	}
	return nil
}
