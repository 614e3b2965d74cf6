package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// The flag -cluster compares two sides: Ringmain in front of a Redis Cluster, and Ringmain in front of plain servers. These
// are the names of the sides.
const (
	inCluster = "cluster"
	plain     = "plain"
)

// runCluster measures Ringmain's CPU time for commands to a Redis Cluster, and for the same commands to plain servers.
func runCluster(ctx context.Context, o options) error {
	f, err := newFleet()
	if err != nil {
		return err
	}
	defer f.close()
	nodes := &fleet{}
	defer nodes.close()
	if err := nodes.startCluster(ctx); err != nil {
		return err
	}
	binary, err := f.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	if _, err := f.add(plain, ringmainProgram(binary, f.addresses(), o.loops)); err != nil {
		return err
	}
	if _, err := nodes.add(inCluster, withDiscovery(ringmainProgram(binary, nodes.addresses(), o.loops))); err != nil {
		return err
	}
	cases := matching([]benchCase{{opGet, 1, 50, 64}, {opSet, 1, 50, 64}, {opGet, 16, 50, 64}, {opSet, 16, 50, 64}}, o.only)
	if len(cases) == 0 {
		return fmt.Errorf("no case has %q in its name", o.only)
	}
	for _, all := range []*fleet{f, nodes} {
		if err := all.preload(ctx, cases[0].size); err != nil {
			return err
		}
	}
	fmt.Printf("CPU time of Ringmain for each command, µs, %d loop(s)\n\n%-18s %8s %8s %8s\n", o.loops, "", inCluster, plain, "ratio")
	for _, load := range cases {
		c := &loadCase{name: load.String(), clients: load.clients, pipeline: load.pipeline, sides: []side{sideOf(nodes, load), sideOf(f, load)}}
		failures, err := c.measureRounds(ctx, o, time.Now().Add(o.budget/time.Duration(len(cases))))
		if err != nil {
			return err
		}
		for _, failure := range failures {
			fmt.Println(failure)
		}
		fmt.Printf("%-18s %8.2f %8.2f %8.3f\n", load, c.series[inCluster].median(cpu), c.series[plain].median(cpu), c.ratio(inCluster, plain, cpu))
	}
	return nil
}

// startCluster starts the nodes of a Redis Cluster, and waits until they serve all hash slots.
func (f *fleet) startCluster(ctx context.Context) error {
	args := []string{"--cluster", "create"}
	for range servers {
		s, err := f.addClusterNode()
		if err != nil {
			return err
		}
		args = append(args, s.Addr())
	}
	if out, err := exec.CommandContext(ctx, "redis-cli", append(args, "--cluster-yes")...).CombinedOutput(); err != nil {
		return fmt.Errorf("redis-cli --cluster create: %w\n%s", err, out)
	}
	return f.awaitCluster(ctx)
}

// addClusterNode starts a node that belongs to no cluster yet.
func (f *fleet) addClusterNode() (*redistest.Server, error) {
	// Find a free port for the connections between the nodes. By default, a node uses its own port plus 10,000, but another
	// program may have this port.
	bus, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(bus[0])
	p, err := redistest.Redis("maxclients", "12000", "cluster-enabled", "yes", "cluster-port", port)
	if err != nil {
		return nil, err
	}
	s, err := redistest.Launch(p)
	if err == nil {
		f.nodes = append(f.nodes, s)
	}
	return s, err
}

// freeAddresses returns n loopback addresses that no program uses at the moment.
func freeAddresses(n int) (list []string, err error) {
	for range n {
		address, err := redistest.UnusedAddress()
		if err != nil {
			return nil, err
		}
		list = append(list, address)
	}
	return list, nil
}

// awaitCluster waits until all nodes know each other, and serve all hash slots.
func (f *fleet) awaitCluster(ctx context.Context) error {
	for _, s := range f.nodes {
		for {
			info, err := s.Do("CLUSTER", "INFO")
			if err != nil {
				return err
			}
			if text := fmt.Sprint(info); strings.Contains(text, "cluster_state:ok") && strings.Contains(text, fmt.Sprint("cluster_known_nodes:", len(f.nodes))) {
				break
			}
			if pauseFor(ctx, 100*time.Millisecond); ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// withDiscovery changes a program from ringmainProgram: with the new configuration, Ringmain treats its servers as
// nodes of a Redis Cluster.
func withDiscovery(p redistest.Program) redistest.Program {
	p.Args = withText(p.Args, "    nodes:", "    discovery: cluster\n    nodes:")
	return p
}
