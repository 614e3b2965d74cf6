package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// A feature is a set-up whose cost -features compares with that of a plain pool. Each has servers of its own.
type feature struct {
	name string
	// topology returns the content of the section topology, for a proxy that may use a folder. It is nil in a plain pool.
	topology func(dir string) (string, error)
	replicas bool // each node has one
	tls      bool // for clients
}

// features begins with the plain pool. The second one shows how much two runs differ.
var features = []feature{
	{name: plain},
	{name: "plain again"},
	{name: "managed", topology: soleTopology},
	{name: "fleet", topology: fleetTopology},
	{name: "replicas", topology: soleTopology, replicas: true},
	{name: "TLS", tls: true},
}

func soleTopology(string) (string, error) { return "sole_proxy: true", nil }

// fleetTopology is that of the only member, which also does the coordinator's work.
func fleetTopology(dir string) (string, error) {
	member, err := redistest.UnusedAddress()
	return fmt.Sprintf("store: raft, raft: {address: %q, members: [%[1]q], data: %q}", member, filepath.Join(dir, "raft")), err
}

// featureSetUp is a running feature.
type featureSetUp struct {
	fleet
	address string   // for the load
	flags   []string // for redis-benchmark
}

const featuresHeading = `# What features cost

%s, %s. Proxies, servers and clients share this machine.

` + "`make bench-features` runs `redis-benchmark`" + ` through one proxy for each set-up, with %d event loop(s) and three nodes. They take
turns for %d rounds of %v. A cell has the CPU time per command of Ringmain, and of Ringmain and its servers together. Both are relative
to a plain pool, as medians of the rounds' ratios. The second plain pool shows how much two runs differ. The fleet has one member, each
node with replicas has one, and TLS is for clients, without their handshakes.

`

const guardHeading = `
A script that builds the name of its key gets a [guard](../../docs/applications.md#refuse-such-uses). It is compared with one that reads
` + "`KEYS[1]`" + `, in the plain pool.

| load | Ringmain | servers | servers' CPU without a guard, µs per command |
|---|---|---|---|
`

// runFeatures measures what each feature costs on the loads of the comparison, and writes features.md.
func runFeatures(ctx context.Context, o options) error {
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	var setUps []*featureSetUp
	var report strings.Builder
	fmt.Fprintf(&report, featuresHeading, machine(), time.Now().Format(time.DateOnly), o.loops, o.rounds, o.slice)
	report.WriteString("| load | plain: Ringmain's CPU, µs |")
	for _, f := range features {
		s := &featureSetUp{}
		defer s.close()
		if err := s.start(ctx, f, binary, o.loops); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		setUps = append(setUps, s)
		if f.name != plain {
			fmt.Fprintf(&report, " %s |", f.name)
		}
	}
	report.WriteString("\n|---|" + strings.Repeat("---|", len(features)) + "\n")
	if err := reportFeatures(ctx, o, setUps, &report); err != nil {
		return err
	}
	if err := reportGuard(ctx, o, setUps[0], &report); err != nil {
		return err
	}
	return publish(o, "features.md", report.String())
}

// reportFeatures adds a row for each load.
func reportFeatures(ctx context.Context, o options, setUps []*featureSetUp, report *strings.Builder) error {
	stored := 0 // the size of the values on the servers
	for _, load := range comparedLoads {
		if !strings.Contains(load.String(), o.only) {
			continue
		}
		for _, s := range setUps {
			if load.size != stored {
				if err := s.preload(ctx, load.size); err != nil {
					return err
				}
			}
		}
		stored = load.size
		perSecond, err := setUps[0].speed(ctx, load.benchCase)
		if err != nil {
			return err
		}
		c := &loadCase{name: load.String()}
		for _, s := range setUps {
			next, err := s.side(ctx, load.benchCase, perSecond)
			if err != nil {
				return err
			}
			c.sides = append(c.sides, next)
		}
		if err := c.measureAll(ctx, o); err != nil {
			return err
		}
		fmt.Fprintf(report, "| %s | %s |", load.title, short(c.series[plain].median(cpu)))
		for _, f := range features[1:] {
			fmt.Fprintf(report, " %.2f, %.2f |", c.ratio(f.name, plain, cpu), c.ratio(f.name, plain, bothCPU))
		}
		report.WriteString("\n")
	}
	return nil
}

// reportGuard adds the table of guarded scripts.
func reportGuard(ctx context.Context, o options, s *featureSetUp, report *strings.Builder) error {
	report.WriteString(guardHeading)
	for _, load := range matching([]benchCase{{opScriptBuildsKey, 1, 50, 32}, {opScriptBuildsKey, 16, 50, 32}}, o.only) {
		guarded := sideOf(&s.fleet, load)
		guarded.name = "guarded"
		without := load
		without.op = opScript
		c := &loadCase{name: load.String(), sides: []side{guarded, sideOf(&s.fleet, without)}}
		if err := c.measureAll(ctx, o); err != nil {
			return err
		}
		fmt.Fprintf(report, "| script, pipelines of %d | %.2f | %.2f | %s |\n", load.pipeline,
			c.ratio(guarded.name, plain, cpu), c.ratio(guarded.name, plain, serversCPU), short(c.series[plain].median(serversCPU)))
	}
	return nil
}

// speed returns roughly how many commands of a load the set-up serves in a second.
func (s *featureSetUp) speed(ctx context.Context, load benchCase) (float64, error) {
	n := max(5*load.clients*load.pipeline, keySpace(load.size)/10)
	m, err := benchmark(ctx, s.address, load, n, s.flags...)
	return m.rps, err
}

// side returns a side that sends perSecond commands for each second of a run, so that all set-ups do the same work.
func (s *featureSetUp) side(ctx context.Context, load benchCase, perSecond float64) (side, error) {
	t := s.targets[0]
	result := side{name: t.name, proxies: []*redistest.Server{t.server}, servers: s.nodes}
	result.run = func(ctx context.Context, duration time.Duration) (sample, int, error) {
		n := load.clients*load.pipeline + int(perSecond*duration.Seconds())*load.duration()
		m, err := benchmark(ctx, s.address, load, n, s.flags...)
		return m, n, err
	}
	if s.flags == nil {
		return result, nil
	}
	// Handshakes take as long as a short run. So a run with one batch for each client measures them.
	before, err := cpuTimeOf(result.proxies)
	if err != nil {
		return result, err
	}
	if _, _, err := result.run(ctx, 0); err != nil {
		return result, err
	}
	after, err := cpuTimeOf(result.proxies)
	result.connecting = after - before
	return result, err
}

// start returns when the set-up serves. The caller must close it, also after an error.
func (s *featureSetUp) start(ctx context.Context, f feature, binary string, loops int) (err error) {
	if s.scratch, err = os.MkdirTemp("", "ringmain-bench-"); err != nil {
		return err
	}
	nodes, err := s.addNodes(f.replicas)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("loops: %d\npools: {main: {managed: %t, nodes: [%s], timeouts: {request: %v, slow: %[4]v}}}\n",
		loops, f.topology != nil, nodes, runLimit)
	if f.topology != nil {
		topology, err := f.topology(s.scratch)
		if err != nil {
			return err
		}
		text += "topology: {" + topology + "}\n"
	}
	addresses, err := freeAddresses(2)
	if err != nil {
		return err
	}
	admin, secure := addresses[0], addresses[1]
	p := proxyProgram(binary, admin, text)
	if f.tls {
		ca, cert, key, err := writeCertificates(s.scratch)
		if err != nil {
			return err
		}
		listener := fmt.Sprintf("{address: %q, tls: {cert_file: %q, key_file: %q}}, ", secure, cert, key)
		p.Args = withText(p.Args, "listeners: [", "listeners: ["+listener)
		s.flags = []string{"--tls", "--cacert", ca}
	}
	t, err := s.add(f.name, p)
	if err != nil {
		return err
	}
	s.address = t.addr()
	if f.tls {
		s.address = secure
	}
	if f.replicas {
		return awaitInSync(ctx, admin, servers)
	}
	return awaitReply(ctx, t.server, "0", "DBSIZE") // which needs all servers
}

// addNodes starts the servers, and returns the elements of the setting nodes.
func (s *featureSetUp) addNodes(withReplicas bool) (string, error) {
	var nodes []string
	for i := range servers {
		primary, err := s.addServer()
		if err != nil {
			return "", err
		}
		node := fmt.Sprintf("name: n%d, address: %q", i, primary.Addr())
		if withReplicas {
			replica, err := s.addServer()
			if err != nil {
				return "", err
			}
			node += fmt.Sprintf(", replicas: [%q]", replica.Addr())
		}
		nodes = append(nodes, "{"+node+"}")
	}
	return strings.Join(nodes, ", "), nil
}
