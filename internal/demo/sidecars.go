package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/localserver"
	"ringmain/internal/quorums"
)

// sidecarConfig is the sidecars' set-up on free ports. It takes the password, the lock's TTL and six addresses. The short max_ttl lets an
// empty server vote again within seconds.
const sidecarConfig = `
listeners: [{address: "127.0.0.1:0"}]
admin: {address: "127.0.0.1:0"}
loops: 1
topology: {store: quorum, quorum: safe, max_members: 3}
databases: [0, 1]
pools:
  main:
    on_node_down: reroute
    auth: {password: %[1]q}
    timeouts: {connect: 10s, request: 3s}
    health: {timeout: 10s}
    nodes: [{name: a, address: %[3]q}, {name: b, address: %[4]q}, {name: c, address: %[5]q}]
quorums:
  safe: {nodes: [%[6]q, %[7]q, %[8]q], auth: {password: %[1]q}, node_timeout: 400ms, timeouts: {connect: 10s}}
locks: [{keys: "lock:*", quorum: safe, max_ttl: %[2]v}]
counters: [{keys: "counter:*", quorum: safe}]
`

// voterSettings are those of a quorum's server. Its folder is removed once it runs, so it cannot rewrite its file.
const voterSettings = "appendonly yes\nappendfsync always\nauto-aof-rewrite-percentage 0\n"

// victim is the index of the server that dies, in the cache and in the quorum.
const victim = 1

// sidecarDemo is the scenario with two sidecars, a cache and a quorum.
type sidecarDemo struct {
	*environment
	cache, quorum [3]*localserver.Server // as first started
	sidecars      []*proxy
	load          *sidecarLoad
}

func (d *sidecarDemo) steps() []func(context.Context) error {
	return []func(context.Context) error{d.startServers, d.startSidecars, d.kill, d.bringBack, d.finish}
}

func (d *sidecarDemo) close() (err error) {
	if d.load != nil {
		d.load.close()
	}
	for _, p := range d.sidecars {
		err = errors.Join(err, p.close())
	}
	return err
}

func (d *sidecarDemo) brief() string { return d.load.checker.counts().brief() }

func (d *sidecarDemo) config() string {
	return fmt.Sprintf(sidecarConfig, d.password, lockTTL, d.cache[0].Address, d.cache[1].Address, d.cache[2].Address,
		d.quorum[0].Address, d.quorum[1].Address, d.quorum[2].Address)
}

// startServers starts six empty servers, and initialises the quorum.
func (d *sidecarDemo) startServers(ctx context.Context) (err error) {
	d.screen.say("This demo kills two servers behind two sidecars, while clients check every reply.")
	d.screen.say("It stays on this machine, and leaves nothing behind. Ctrl-C ends it.")
	d.screen.heading("1. Start")
	for i := range d.cache {
		if d.cache[i], err = d.startServer(ctx, ""); err != nil {
			return err
		}
		if d.quorum[i], err = d.startServer(ctx, voterSettings); err != nil {
			return err
		}
	}
	d.screen.say("The servers are %s. A quorum keeps locks and counters.", d.program.Title)
	d.screen.say("  cache:   %s, %s, %s", d.cache[0].Address, d.cache[1].Address, d.cache[2].Address)
	d.screen.say("  quorum:  %s, %s, %s", d.quorum[0].Address, d.quorum[1].Address, d.quorum[2].Address)
	cfg, err := parse(d.config())
	if err != nil {
		return err
	}
	_, err = quorums.Initialise(ctx, cfg, "safe", quorums.InitOptions{AtOnce: true, Wait: patience})
	return err
}

// startSidecars starts the proxies and their clients.
func (d *sidecarDemo) startSidecars(ctx context.Context) error {
	for range 2 {
		p, err := startProxy(d.config)
		if err != nil {
			return err
		}
		d.sidecars = append(d.sidecars, p)
	}
	if err := d.awaitAllServers(ctx); err != nil {
		return err
	}
	d.load = startSidecarLoad(ctx, d.sidecars[0].address, d.sidecars[1].address)
	if err := d.load.awaitProgress(ctx); err != nil {
		return err
	}
	d.screen.say("Clients write through one sidecar, and read through the other.")
	d.screen.say("A rate limiter runs its script on the same cache.")
	d.screen.say("Through both, they compete for %s, and draw numbers from %s.\n", lockKey, counterKey)
	d.screen.say("  Watch the dashboard:  http://%s/", d.sidecars[0].admin)
	for i, p := range d.sidecars {
		host, port, _ := net.SplitHostPort(p.address)
		d.screen.say("  Try sidecar %d:        %s -h %s -p %s INCR counter:mine", i+1, d.program.Client, host, port)
	}
	return nil
}

// kill ends one server of each kind, and waits until all commands work without them.
func (d *sidecarDemo) kill(ctx context.Context) error {
	if err := d.prompt(ctx, "kill two servers", d.brief); err != nil {
		return err
	}
	d.screen.heading("2. Kill a server of the cache, and one of the quorum")
	d.load.checker.takePauses()
	d.cache[victim].Kill()
	d.quorum[victim].Kill()
	d.screen.say("%s and %s are killed without warning.", d.cache[victim].Address, d.quorum[victim].Address)
	if err := d.load.awaitProgress(ctx); err != nil {
		return err
	}
	d.screen.say("The cache has rerouted that server's keys, without their values.")
	d.screen.say("The quorum's other two servers are a majority, so it has lost nothing.")
	d.sayPauses()
	return nil
}

// bringBack starts both servers again, and waits until the sidecars use them.
func (d *sidecarDemo) bringBack(ctx context.Context) error {
	if err := d.prompt(ctx, "bring both back, empty", d.brief); err != nil {
		return err
	}
	d.screen.heading("3. Both return, empty")
	if err := errors.Join(d.restart(ctx, d.cache[victim], ""), d.restart(ctx, d.quorum[victim], voterSettings)); err != nil {
		return err
	}
	if err := d.awaitAllServers(ctx); err != nil {
		return err
	}
	if err := d.load.awaitProgress(ctx); err != nil {
		return err
	}
	d.screen.say("The cache uses its server again.")
	d.screen.say("The quorum's server has got the counters back. It votes again, now that")
	d.screen.say("all locks that it has forgotten have ended.")
	d.sayPauses()
	return nil
}

// restart starts an empty server in the place of a killed one. An outgoing connection may have its port for a moment.
func (d *sidecarDemo) restart(ctx context.Context, killed *localserver.Server, settings string) error {
	return await(ctx, "the restart of "+killed.Address, func() error {
		starting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		s, err := d.program.StartAgain(starting, localserver.Options{Password: d.password, Settings: settings}, killed)
		if err == nil {
			d.servers = append(d.servers, s)
		}
		return err
	})
}

func (d *sidecarDemo) finish(ctx context.Context) error {
	return d.prompt(ctx, "end the demo", d.brief)
}

func (d *sidecarDemo) report() error {
	c := d.load.checker.counts()
	row := func(name string, n int64) { d.screen.say("  %-24s%9s", name, number(n)) }
	noticed := func(u use) {
		row("  Failed commands", c.failed[u])
		d.screen.say("  %-24s%9s", "  Longest wait", duration(c.longestWait[u]))
	}
	d.screen.heading("4. The result")
	row("Reads of the cache", c.reads)
	row("  Forgotten values", c.forgotten)
	row("  Old or wrong values", c.wrong)
	noticed(cacheUse)
	row("Rate limiter's scripts", c.scripts)
	row("  Counted twice", c.countedTwice)
	noticed(limiterUse)
	row("Locks granted", c.grants)
	row("  Second holders", c.secondHolders)
	noticed(lockUse)
	row("Numbers drawn", c.numbers)
	row("  Repeated numbers", c.repeated)
	noticed(counterUse)
	d.screen.say("\nAll servers have ended. To set this up with your own, see docs/sidecar.md, or:")
	d.screen.say("  ringmain generate config sidecar > config.yaml")
	return c.verdict()
}

func (d *sidecarDemo) sayPauses() {
	pauses := d.load.checker.takePauses()
	c := d.load.checker.counts()
	d.screen.say("Failed commands so far: %s. Failed scripts, which nobody may repeat: %s.", number(c.failures()), number(c.failed[limiterUse]))
	d.screen.say("The longest waits: cache %s, lock %s, counter %s.", duration(pauses[cacheUse]), duration(pauses[lockUse]), duration(pauses[counterUse]))
}

// awaitAllServers waits until both sidecars use all six servers.
func (d *sidecarDemo) awaitAllServers(ctx context.Context) error {
	d.screen.status("Waiting until the sidecars use all servers")
	return await(ctx, "putting the servers to use", func() error {
		return errors.Join(checkComplete(ctx, d.sidecars[0]), checkComplete(ctx, d.sidecars[1]))
	})
}

// checkComplete returns an error unless a sidecar uses all servers fully, and needs only the quorum for locks.
func checkComplete(ctx context.Context, p *proxy) error {
	pool, err := p.pool(ctx)
	if err != nil {
		return err
	}
	for _, s := range pool.Servers {
		if s.State != "up" {
			return trouble(s)
		}
	}
	if pool.Patterns == nil || len(pool.Patterns.Planned) == 0 || slices.ContainsFunc(pool.Patterns.Planned, func(p api.Pattern) bool { return !p.Settled }) {
		return errors.New("locks and counters still depend on the cache")
	}
	var status struct {
		Quorums []struct {
			Servers []struct{ State, Reason string }
		}
	}
	if err := p.get(ctx, "/api/quorums", &status); err != nil {
		return err
	}
	if len(status.Quorums) != 1 {
		return fmt.Errorf("%s does not list the quorum", p.admin)
	}
	for i, s := range status.Quorums[0].Servers {
		if s.State != voting.StateVotes {
			return fmt.Errorf("server %d of the quorum does not vote: %s", i+1, s.Reason)
		}
	}
	return nil
}
