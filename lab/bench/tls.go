package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
)

// Names of the targets of -tls.
const (
	ringmainTLS = "ringmain with TLS"
	stunnel     = "twemproxy behind stunnel"
)

// tlsCases are the loads of -tls.
var tlsCases = []benchCase{{opGet, 16, 50, 64}, {opSet, 16, 50, 64}}

// tlsTarget is a program that redis-benchmark connects to, with or without TLS.
type tlsTarget struct {
	name      string
	addr      string
	flags     []string            // additional flags for redis-benchmark
	processes []*redistest.Server // processes whose CPU time counts
	results   map[benchCase]series
}

// measure runs a load with n requests, and adds the sample to the results.
func (t *tlsTarget) measure(ctx context.Context, load benchCase, n int) error {
	before, err := cpuTimeOf(t.processes)
	if err != nil {
		return err
	}
	s, err := benchmark(ctx, t.addr, load, n, t.flags...)
	if err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	after, err := cpuTimeOf(t.processes)
	s.cpu = float64(after-before) / float64(time.Microsecond) / float64(n)
	t.results[load] = append(t.results[load], s)
	return err
}

// runTLS compares Ringmain with TLS, Ringmain without TLS, and twemproxy behind stunnel.
func runTLS(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	dir, err := os.MkdirTemp("", "ringmain-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	targets, err := f.tlsTargets(ctx, o, dir)
	if err != nil {
		return err
	}
	if err := f.preload(ctx, tlsCases[0].size); err != nil {
		return err
	}
	counts := map[string]int{}
	for _, t := range targets {
		s, err := benchmark(ctx, t.addr, tlsCases[0], keySpace(tlsCases[0].size)/2, t.flags...)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		counts[t.name] = max(int(s.rps*o.slice.Seconds()), tlsCases[0].clients*tlsCases[0].pipeline)
	}
	for round := range o.rounds {
		for _, load := range tlsCases {
			for i := range targets {
				t := targets[(i+round)%len(targets)]
				if err := t.measure(ctx, load, counts[t.name]); err != nil {
					return err
				}
			}
		}
		fmt.Fprintf(os.Stderr, "round %d/%d\n", round+1, o.rounds)
	}
	return writeResult(o.out, "tls.md", tlsReport(o, targets))
}

// tlsTargets starts the proxies. A single Ringmain process serves the clients with TLS and those without TLS.
func (f *fleet) tlsTargets(ctx context.Context, o options, dir string) ([]*tlsTarget, error) {
	ca, cert, key, err := writeCertificates(dir)
	if err != nil {
		return nil, err
	}
	binary, err := f.ringmainBinary(ctx, o)
	if err != nil {
		return nil, err
	}
	secure, err := redistest.UnusedAddress()
	if err != nil {
		return nil, err
	}
	p := ringmainProgram(binary, f.addresses(), o.loops)
	p.Args = withListener(p.Args, fmt.Sprintf("  - address: %s\n    tls: {cert_file: %q, key_file: %q}\n", secure, cert, key))
	ours, err := f.add(ringmain, p)
	if err != nil {
		return nil, err
	}
	if p, err = redistest.Twemproxy(f.addresses(), "ketama", "fnv1a_64"); err != nil {
		return nil, err
	}
	theirs, err := f.add(twemproxy, p)
	if err != nil {
		return nil, err
	}
	front, err := redistest.Launch(stunnelProgram(theirs.server.Addr(), cert, key))
	if err != nil {
		return nil, err
	}
	f.nodes = append(f.nodes, front) // so that f.close stops this server, too
	flags := []string{"--tls", "--cacert", ca}
	var targets []*tlsTarget
	add := func(name, addr string, flags []string, processes ...*redistest.Server) {
		targets = append(targets, &tlsTarget{name, addr, flags, processes, map[benchCase]series{}})
	}
	add(ringmain, ours.server.Addr(), nil, ours.server)
	add(ringmainTLS, secure, flags, ours.server)
	add(stunnel, front.Addr(), flags, front, theirs.server)
	return targets, nil
}

// writeCertificates creates a certificate for localhost, and returns the files of its authority, of the certificate and
// of its key.
func writeCertificates(dir string) (ca, cert, key string, err error) {
	authority, err := certtest.NewAuthority("bench")
	if err != nil {
		return "", "", "", err
	}
	if ca, err = authority.Write(dir, "ca"); err != nil {
		return "", "", "", err
	}
	issued, err := authority.Issue("localhost", time.Hour)
	if err != nil {
		return "", "", "", err
	}
	cert, key, err = issued.Write(dir, "server")
	return ca, cert, key, err
}

// withListener returns a function that can be used as Program.Args instead of args. This function calls args, which
// writes the configuration of Ringmain, and adds a listener to it.
func withListener(args func(int, string) ([]string, error), listener string) func(int, string) ([]string, error) {
	return withText(args, "listeners:\n", "listeners:\n"+listener)
}

// withText returns a function that can be used as Program.Args instead of args. This function calls args, which writes
// the configuration of Ringmain. Then it replaces the first occurrence of old in this configuration.
func withText(args func(int, string) ([]string, error), old, replacement string) func(int, string) ([]string, error) {
	return func(port int, dir string) ([]string, error) {
		all, err := args(port, dir)
		if err != nil {
			return nil, err
		}
		file := filepath.Join(dir, "config.yaml")
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		return all, os.WriteFile(file, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600)
	}
}

// stunnelProgram returns a program that runs stunnel. stunnel accepts TLS connections, and forwards their data to addr.
func stunnelProgram(addr, cert, key string) redistest.Program {
	return redistest.Program{
		Name: "stunnel", Path: "stunnel4", Missing: "stunnel4 not found: run `make deps`",
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "stunnel.conf")
			text := fmt.Sprintf("foreground = yes\npid =\nsyslog = no\ndebug = err\nsocket = l:TCP_NODELAY=1\nsocket = r:TCP_NODELAY=1\n"+
				"[redis]\naccept = 127.0.0.1:%d\nconnect = %s\ncert = %s\nkey = %s\n", port, addr, cert, key)
			return []string{file}, os.WriteFile(file, []byte(text), 0o600)
		},
	}
}

func tlsReport(o options, targets []*tlsTarget) string {
	var b strings.Builder
	b.WriteString("# Clients with TLS\n\n")
	fmt.Fprintf(&b, "%s, %d CPUs, %s, %s. The proxies, the redis-servers and the load generator, redis-benchmark, share this machine.\n\n"+
		"The proxies take turns, in runs of about %v. All figures are medians of %d runs.\n\n"+
		"- **P** is the number of commands that a client sends at a time.\n"+
		"- **CPU** is the time of the proxy for one command. For twemproxy, which has no TLS itself, it includes the time of stunnel.\n"+
		"- The last column is the throughput of `"+ringmainTLS+"`, divided by that of the row.\n\n",
		machine(), runtime.NumCPU(), runtime.Version(), time.Now().Format(time.DateOnly), o.slice, o.rounds)
	b.WriteString(caseHeader + " target | commands/s | CPU µs/op | p50 ms | p99 ms | `" + ringmainTLS + "` / this |\n|---|---|---|---|---|---|---|---|---|---|\n")
	withTLS := targets[1] // Ringmain, see tlsTargets
	for _, load := range tlsCases {
		for _, t := range targets {
			s := t.results[load]
			fmt.Fprintf(&b, "%s %s |", caseCells(load), t.name)
			for _, pick := range []func(sample) float64{rps, cpu, p50, p99} {
				fmt.Fprintf(&b, " %s |", short(s.median(pick)))
			}
			if ratio := medianRatio(withTLS.results[load], s, rps); t != withTLS && !math.IsNaN(ratio) {
				fmt.Fprintf(&b, " %s |\n", short(ratio))
			} else {
				b.WriteString(" |\n")
			}
		}
	}
	return b.String()
}
