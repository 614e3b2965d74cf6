package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// The sides of -replicas: Ringmain waits for the replica, or does not know of it.
const (
	managedReplica = "managed"
	asyncReplica   = "asynchronous"
)

// runReplicas measures what it costs to wait for a replica, and writes replicas.md.
func runReplicas(ctx context.Context, o options) error {
	cases := matching(replicaCases(), o.only)
	if len(cases) == 0 {
		return fmt.Errorf("no case has %q in its name", o.only)
	}
	managed, async := &fleet{}, &fleet{}
	defer managed.close()
	defer async.close()
	binary, err := managed.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	if err := managed.startManagedReplica(ctx, binary, o.loops); err != nil {
		return err
	}
	if err := async.startAsyncReplica(ctx, binary, o.loops); err != nil {
		return err
	}
	for _, f := range []*fleet{managed, async} {
		if err := f.preload(ctx, cases[0].size); err != nil {
			return err
		}
	}
	var report strings.Builder
	fmt.Fprintf(&report, replicasHeading, machine(), time.Now().Format(time.DateOnly), o.loops, o.rounds, o.slice)
	for _, load := range cases {
		c := &loadCase{name: load.String(), sides: []side{sideOf(managed, load), sideOf(async, load)}}
		if err := c.measureAll(ctx, o); err != nil {
			return err
		}
		both := func(pick func(sample) float64) string {
			return short(c.series[managedReplica].median(pick)) + " / " + short(c.series[asyncReplica].median(pick))
		}
		ratio := c.ratio(managedReplica, asyncReplica, rps)
		fmt.Fprintf(&report, "%s %.2f | %s | %s | %s | %s |\n", caseCells(load), ratio, both(rps), both(p99), both(cpu), both(serversCPU))
	}
	if err := managed.checkReplicaStayed(); err != nil {
		return err
	}
	return publish(o, "replicas.md", report.String())
}

// checkReplicaStayed fails if a managed replica has lost its link, because the proxy is faster without it.
func (f *fleet) checkReplicaStayed() error {
	for _, s := range f.nodes {
		if strings.Contains(s.Log(), "Connection with replica") {
			return fmt.Errorf("a managed replica was away for a part of the measurement:\n%s", f.targets[0].server.Log())
		}
	}
	return nil
}

const replicasHeading = `# The cost of waiting for a replica

%s, %s. Proxies, servers and clients share this machine.

` + "`make bench-replicas` runs `redis-benchmark`" + ` through two proxies with %d event loop(s), each in front of one primary with one
replica. One manages its replica, and releases a reply only when the replica has caught up. The other has a plain pool, whose
replica is asynchronous. They take turns for %d rounds of %v. The ratio is the median of the rounds' ratios of throughput. The
other cells have medians, as managed / asynchronous.

` + caseHeader + ` ratio | commands per second | p99, ms | Ringmain's CPU, µs per command | both servers' CPU, µs per command |
|---|---|---|---|---|---|---|---|---|
`

// publish prints a report. It also saves it, unless the flags have left out a part of the measurement.
func publish(o options, name, report string) error {
	fmt.Print(report)
	if o.only != "" || o.systems != "" || o.quick {
		return nil
	}
	return writeResult(o.out, name, report)
}

// addServer starts a server that gives a replica its copy without delay.
func (f *fleet) addServer(options ...string) (*redistest.Server, error) {
	p, err := redistest.Redis(append(options, "repl-diskless-sync-delay", "0")...)
	if err != nil {
		return nil, err
	}
	s, err := redistest.Launch(p)
	if err == nil {
		f.nodes = append(f.nodes, s)
	}
	return s, err
}

// addPair starts two servers.
func (f *fleet) addPair() error {
	for range 2 {
		if _, err := f.addServer(); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) startManagedReplica(ctx context.Context, binary string, loops int) error {
	if err := f.addPair(); err != nil {
		return err
	}
	admin, err := redistest.UnusedAddress()
	if err != nil {
		return err
	}
	text := fmt.Sprintf("loops: %d\ntopology: {sole_proxy: true}\n", loops) + replicatedPool(f.nodes[0].Addr(), f.nodes[1].Addr())
	if _, err := f.add(managedReplica, proxyProgram(binary, admin, text)); err != nil {
		return err
	}
	return awaitInSync(ctx, admin, 1)
}

func (f *fleet) startAsyncReplica(ctx context.Context, binary string, loops int) error {
	if err := f.addPair(); err != nil {
		return err
	}
	if err := replicate(ctx, f.nodes[1], f.nodes[0].Addr()); err != nil {
		return err
	}
	admin, err := redistest.UnusedAddress()
	if err != nil {
		return err
	}
	text := fmt.Sprintf("loops: %d\npools: {main: {nodes: [%q]}}\n", loops, f.nodes[0].Addr())
	_, err = f.add(asyncReplica, proxyProgram(binary, admin, text))
	return err
}

// replicatedPool returns the section pools for one node with a replica.
func replicatedPool(primary, replica string) string {
	return fmt.Sprintf("pools: {main: {managed: true, nodes: [{name: a, address: %q, replicas: [%q]}]}}\n", primary, replica)
}

// proxyProgram returns a Ringmain whose file has a listener, the address of the API, and this text.
func proxyProgram(binary, admin, text string) redistest.Program {
	return redistest.Program{Name: ringmain, Path: binary, Ready: redistest.AnswersPing, Args: func(port int, dir string) ([]string, error) {
		file := filepath.Join(dir, "config.yaml")
		head := fmt.Sprintf("listeners: ['127.0.0.1:%d']\nadmin: {address: %q}\n", port, admin)
		return []string{"--config", file}, os.WriteFile(file, []byte(head+text), 0o600)
	}}
}

// awaitInSync waits until the API of a proxy reports so many replicas in sync.
func awaitInSync(ctx context.Context, admin string, replicas int) error {
	return await(ctx, "the replica is in sync", func() bool { return replicasInSync(admin) >= replicas })
}

// replicasInSync returns how many replicas the API of a proxy reports in sync, or 0 if it does not answer.
func replicasInSync(admin string) int { return strings.Count(poolsAt(admin), `"in_sync"`) }

// poolsAt returns /api/pools of a proxy, or "" if it does not answer.
func poolsAt(admin string) string {
	client := http.Client{Timeout: time.Second}
	response, err := client.Get("http://" + admin + "/api/pools")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// replicate makes a server an asynchronous replica, and waits until it has its copy.
func replicate(ctx context.Context, replica *redistest.Server, primary string) error {
	host, port, _ := net.SplitHostPort(primary)
	if _, err := replica.Do("REPLICAOF", host, port); err != nil {
		return err
	}
	return awaitReply(ctx, replica, "master_link_status:up", "INFO", "replication")
}

// awaitReply repeats a command until its reply, as package fmt prints it, contains a text.
func awaitReply(ctx context.Context, s *redistest.Server, text string, command ...any) error {
	return await(ctx, fmt.Sprintf("the reply of %s to %v has %q", s.Addr(), command, text), func() bool {
		reply, err := s.Do(command...)
		return err == nil && strings.Contains(fmt.Sprint(reply), text)
	})
}

// await waits for a condition, at most for runLimit.
func await(ctx context.Context, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	for !condition() {
		pauseFor(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			return fmt.Errorf("waiting until %s: %w", what, context.Cause(ctx))
		}
	}
	return nil
}
