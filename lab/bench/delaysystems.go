package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// delaySystem is one of the set-ups that -delay compares.
type delaySystem struct {
	name  string
	start func(*delayedPool, context.Context) error
	// waits is set if clients follow each write with WAIT.
	waits bool
	// lacksTransactions is set if it knows neither MULTI nor WATCH.
	lacksTransactions bool
}

var (
	delayedCache   = delaySystem{name: "Ringmain, cache", start: (*delayedPool).startCache}
	delayedDurable = delaySystem{name: "Ringmain, durable", start: (*delayedPool).startDurable}

	delaySystems = []delaySystem{
		{name: direct, start: (*delayedPool).startDirect},
		{name: "direct with WAIT", start: (*delayedPool).startDirectWithReplica, waits: true},
		{name: twemproxy, start: (*delayedPool).startTwemproxy, lacksTransactions: true},
		{name: "Ringmain, plain", start: (*delayedPool).startPlain},
		delayedCache,
		delayedDurable,
	}
)

// delayedPool is a running delaySystem. Each server is behind a relay, which delays clients, proxies and replicas alike.
type delayedPool struct {
	delaySystem
	fleet
	options   options // with the path of Ringmain in binary
	roundTrip time.Duration
	relays    []*redistest.Relay
	clients   []*redistest.Conn
	address   string // for clients
	admin     string // of Ringmain's API
	replicas  int    // how many Ringmain manages
}

// startDelayed starts a system, stores so many keys in it, and connects delayClients clients. The caller must close it.
func startDelayed(ctx context.Context, o options, system delaySystem, roundTrip time.Duration, keys int) (*delayedPool, error) {
	p := &delayedPool{delaySystem: system, options: o, roundTrip: roundTrip}
	err := system.start(p, ctx)
	if err == nil {
		err = fill(p.address, keys, func(i int) []any { return []any{"SET", movedKey(i), movedText} })
	}
	for err == nil && len(p.clients) < delayClients {
		var c *redistest.Conn
		if c, err = redistest.Dial(p.address, o.budget); err == nil {
			p.clients = append(p.clients, c)
		}
	}
	if err != nil {
		p.close()
		return nil, fmt.Errorf("%s: %w", system.name, err)
	}
	return p, nil
}

func (p *delayedPool) close() {
	for _, c := range p.clients {
		_ = c.Close()
	}
	p.fleet.close()
	closeRelays(p.relays)
}

// addDelayed starts n servers, and returns the addresses of their relays.
func (p *delayedPool) addDelayed(n int) (addresses []string, err error) {
	for range n {
		r, err := delayingRelay("", p.roundTrip/2)
		if err != nil {
			return nil, err
		}
		p.relays = append(p.relays, r)
		s, err := p.addServer("replica-announce-port", portOf(r.Addr()))
		if err != nil {
			return nil, err
		}
		r.SetTarget(s.Addr())
		addresses = append(addresses, r.Addr())
	}
	return addresses, nil
}

func (p *delayedPool) startDirect(context.Context) error {
	addresses, err := p.addDelayed(1)
	if err == nil {
		p.address = addresses[0]
	}
	return err
}

func (p *delayedPool) startDirectWithReplica(ctx context.Context) error {
	addresses, err := p.addDelayed(2)
	if err != nil {
		return err
	}
	p.address = addresses[0]
	return replicate(ctx, p.nodes[1], p.address)
}

func (p *delayedPool) startTwemproxy(context.Context) error {
	addresses, err := p.addDelayed(servers)
	if err != nil {
		return err
	}
	program, err := redistest.Twemproxy(addresses, "ketama", "murmur")
	if err != nil {
		return err
	}
	return p.addProxy(program)
}

func (p *delayedPool) startPlain(ctx context.Context) error {
	return p.startUnreplicated(ctx, "", "on_node_down: fail")
}

func (p *delayedPool) startCache(ctx context.Context) error {
	return p.startUnreplicated(ctx, soleProxy, cachePool)
}

const soleProxy = "topology: {sole_proxy: true}\n"

func (p *delayedPool) startUnreplicated(ctx context.Context, topology, settings string) error {
	addresses, err := p.addDelayed(servers)
	if err != nil {
		return err
	}
	return p.addRingmain(ctx, topology+poolText(settings, addresses))
}

func (p *delayedPool) startDurable(ctx context.Context) error {
	var nodes []string
	for i := range servers {
		pair, err := p.addDelayed(2)
		if err != nil {
			return err
		}
		nodes = append(nodes, fmt.Sprintf("{name: s%d, address: %q, replicas: [%q]}", i, pair[0], pair[1]))
	}
	p.replicas = len(nodes)
	return p.addRingmain(ctx, soleProxy+fmt.Sprintf("pools: {main: {%s, nodes: [%s]}}\n", durablePool, strings.Join(nodes, ", ")))
}

// addRingmain starts a proxy whose file has this text, and waits until it uses all servers.
func (p *delayedPool) addRingmain(ctx context.Context, text string) (err error) {
	if p.admin, err = redistest.UnusedAddress(); err != nil {
		return err
	}
	if err := p.addProxy(proxyProgram(p.options.binary, p.admin, fmt.Sprintf("loops: %d\n", p.options.loops)+text)); err != nil {
		return err
	}
	if err := awaitReply(ctx, p.targets[0].server, "0", "DBSIZE"); err != nil {
		return err
	}
	return awaitInSync(ctx, p.admin, p.replicas)
}

func (p *delayedPool) addProxy(program redistest.Program) error {
	t, err := p.add(p.name, program)
	if err == nil {
		p.address = t.server.Addr()
	}
	return err
}
