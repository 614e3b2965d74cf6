package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"ringmain/internal/testkit/redistest"
)

const (
	// frozenTogether is the number of primaries that freeze at once.
	frozenTogether = 8
	// largePoolNodes leaves a fleet a majority of nodes whose servers all answer.
	largePoolNodes = 2*frozenTogether + 1
)

// oneFrozen and manyFrozen need a large pool. The name of manyFrozen chooses both.
var oneFrozen, manyFrozen = frozenPrimaries("one", 1), frozenPrimaries("many", frozenTogether)

// largePoolTopologies has the systems that can run a large pool, by name.
var largePoolTopologies = map[string]proxyTopology{"sole": (*deployment).soleTopology, "fleet": (*deployment).fleetTopology}

// frozenPrimaries returns the fault that freezes the first n primaries of a large pool.
func frozenPrimaries(name string, n int) primaryFault {
	return primaryFault{
		name: name,
		begin: func(_ context.Context, d *deployment) error {
			return together(d.primaries[:n], (*redistest.Server).Stop)
		},
		end: func(d *deployment) error { return together(d.primaries[:n], (*redistest.Server).Continue) },
	}
}

// together calls f for all servers concurrently.
func together(servers []*redistest.Server, f func(*redistest.Server) error) error {
	errs := make([]error, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { errs[i] = f(s) })
	}
	calls.Wait()
	return errors.Join(errs...)
}

// reportManyFrozen measures oneFrozen and manyFrozen in those of the systems that are Ringmain, and adds the table to the report.
func reportManyFrozen(ctx context.Context, report *strings.Builder, binary string, systems []failoverSystem) error {
	fmt.Fprintf(report, "\n| in a pool of %d nodes | one primary is frozen | %d are frozen together | difference |\n|---|---|---|---|\n",
		largePoolNodes, frozenTogether)
	for _, system := range systems {
		kind, ok := largePoolTopologies[system.name]
		if !ok {
			continue
		}
		system.start = func(d *deployment, ctx context.Context) error { return d.startLargePool(ctx, kind) }
		one, err := measureFault(ctx, binary, system, oneFrozen)
		if err != nil {
			return err
		}
		many, err := measureFault(ctx, binary, system, manyFrozen)
		if err != nil {
			return err
		}
		fmt.Fprintf(report, "| %s | %v | %v | %+.2f s |\n", system.title, one, many, (many.pause - one.pause).Seconds())
	}
	return nil
}

// startLargePool starts largePoolNodes nodes with a replica each, and their proxies.
func (d *deployment) startLargePool(ctx context.Context, kind proxyTopology) error {
	pool := "pools:\n  main:\n    managed: true\n    nodes:\n"
	for i := range largePoolNodes {
		primary, err := d.addServer()
		if err != nil {
			return err
		}
		replica, err := d.addServer()
		if err != nil {
			return err
		}
		d.primaries = append(d.primaries, primary)
		pool += fmt.Sprintf("    - {name: n%d, address: %q, replicas: [%q]}\n", i, primary.Addr(), replica.Addr())
	}
	if err := d.startProxies(ctx, kind, pool, largePoolNodes); err != nil {
		return err
	}
	return d.aimClients(d.primaries[:frozenTogether])
}

// aimClients gives each of these primaries a client. It stores hash tags through a proxy, and looks where they arrive.
func (d *deployment) aimClients(primaries []*redistest.Server) error {
	if err := fill(d.locate(0), 50*len(d.primaries), func(i int) []any { return []any{"SET", fmt.Sprintf("{%d}", i), ""} }); err != nil {
		return err
	}
	d.tags = nil
	for _, primary := range primaries {
		reply, err := primary.Do("KEYS", "{*}")
		keys, _ := reply.([]any)
		if len(keys) == 0 {
			return errors.Join(err, fmt.Errorf("no key has arrived on the primary at %s", primary.Addr()))
		}
		d.tags = append(d.tags, fmt.Sprint(keys[0]))
	}
	return nil
}
