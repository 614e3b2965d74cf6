package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/localserver"
)

// durableConfig is the durable set-up on free ports, up to its nodes. Its limits are long, because the machine may be busy. They
// do not delay the failover, since a killed server refuses connections.
const durableConfig = `
listeners: [{address: "127.0.0.1:0"}]
admin: {address: "127.0.0.1:0"}
loops: 1
topology: {sole_proxy: true}
pools:
  main:
    managed: true
    auth: {password: %q}
    moves: {max_pause: 3s}
    timeouts: {connect: 10s, request: 10s}
    health: {timeout: 10s}
    nodes:
`

// moveLimit is how long the move may take.
const moveLimit = 5 * time.Minute

// node has the addresses with which a node begins.
type node struct{ name, primary, replica string }

// durableDemo is the scenario with a move and a failover.
type durableDemo struct {
	*environment
	proxy *proxy
	load  *load

	mu    sync.Mutex // guards nodes once the proxy runs, because the operator's own reloads read them
	nodes []node
}

func (d *durableDemo) steps() []func(context.Context) error {
	return []func(context.Context) error{d.start, d.addServer, d.killPrimary, d.readAll}
}

func (d *durableDemo) close() error {
	if d.load != nil {
		d.load.close()
	}
	if d.proxy != nil {
		return d.proxy.close()
	}
	return nil
}

func (d *durableDemo) brief() string { return d.load.counts().brief() }

func (d *durableDemo) config() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	text := fmt.Sprintf(durableConfig, d.password)
	for _, n := range d.nodes {
		text += fmt.Sprintf("      - {name: %s, address: %q, replicas: [%q]}\n", n.name, n.primary, n.replica)
	}
	return text
}

// add reloads the configuration with another node, and returns when its keys have moved.
func (d *durableDemo) add(ctx context.Context, n node) error {
	d.mu.Lock()
	d.nodes = append(d.nodes, n)
	d.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, moveLimit)
	defer cancel()
	_, err := d.proxy.app.Reload(ctx, false)
	return err
}

// start brings up two nodes and the proxy, stores the keys, and starts the clients.
func (d *durableDemo) start(ctx context.Context) (err error) {
	d.screen.say("This demo adds a server and kills a primary, while clients check every reply.")
	d.screen.say("It stays on this machine, and leaves nothing behind. Ctrl-C ends it.")
	d.screen.heading("1. Start")
	d.screen.say("Ringmain spreads the keys over two nodes. Their servers are %s.", d.program.Title)
	for _, name := range []string{"a", "b"} {
		n, err := d.startNode(ctx, name)
		if err != nil {
			return err
		}
		d.nodes = append(d.nodes, n)
	}
	if d.proxy, err = startProxy(d.config); err != nil {
		return err
	}
	if _, err := d.awaitCopies(ctx); err != nil {
		return err
	}
	d.screen.status("Storing the keys")
	d.load = newLoad(ctx, d.proxy.address, keyCount)
	if err := d.load.fill(ctx); err != nil {
		return err
	}
	d.load.start()
	host, port, _ := net.SplitHostPort(d.proxy.address)
	d.screen.say("They have %s keys now. %d clients keep reading and writing them.\n", number(keyCount), clientCount)
	d.screen.say("  Watch the dashboard:  http://%s/", d.proxy.admin)
	d.screen.say("  Try it yourself:      %s -h %s -p %s SET greeting hello", d.program.Client, host, port)
	return nil
}

// startNode starts two empty servers. Ringmain makes the second one a replica.
func (d *durableDemo) startNode(ctx context.Context, name string) (node, error) {
	var addresses [2]string
	for i := range addresses {
		s, err := d.startServer(ctx, "")
		if err != nil {
			return node{}, err
		}
		addresses[i] = s.Address
	}
	n := node{name: name, primary: addresses[0], replica: addresses[1]}
	d.screen.say("  node %s:  primary %s,  replica %s", n.name, n.primary, n.replica)
	return n, nil
}

// addServer adds a third node with a reload, and waits until its keys have moved.
func (d *durableDemo) addServer(ctx context.Context) error {
	if err := d.prompt(ctx, "add a server", d.brief); err != nil {
		return err
	}
	d.screen.heading("2. Add a server")
	d.screen.say("A new server joins, with a replica. A third of the keys move to it.")
	n, err := d.startNode(ctx, "c")
	if err != nil {
		return err
	}
	d.load.takePause()
	began := time.Now()
	if err := d.move(ctx, n); err != nil {
		return fmt.Errorf("the move has failed: %w", err)
	}
	took := time.Since(began)
	pool, err := d.awaitCopies(ctx)
	if err != nil {
		return err
	}
	if pool.Move == nil {
		return errors.New("the pool reports no move to its new node")
	}
	d.screen.say("Ringmain has copied %s keys in %s, while the clients went on.", number(pool.Move.Copied), duration(took))
	return d.sayPause(ctx)
}

// move adds a node to the pool, and shows the progress until its keys have moved.
func (d *durableDemo) move(ctx context.Context, n node) error {
	ended := make(chan error, 1)
	go func() { ended <- d.add(ctx, n) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(pollInterval):
		}
		if pool, err := d.proxy.pool(ctx); err == nil && pool.Move.Active() {
			d.screen.status("%s  %s", bar(pool.Move.Progress()), d.load.counts().brief())
		}
	}
}

// killPrimary kills the primary of the new node, so the keys that have just moved must survive that, too.
func (d *durableDemo) killPrimary(ctx context.Context) error {
	if err := d.prompt(ctx, "kill a primary", d.brief); err != nil {
		return err
	}
	d.screen.heading("3. Kill a primary")
	if err := d.load.awaitProgress(ctx); err != nil { // after a stall of this machine, Ringmain may be about to drop a replica
		return err
	}
	pool, err := d.awaitCopies(ctx)
	if err != nil {
		return err
	}
	last := len(pool.Servers) - 1
	victim := pool.Servers[last]
	i := slices.IndexFunc(d.servers, func(s *localserver.Server) bool { return s.Address == victim.Address })
	if i < 0 {
		return fmt.Errorf("the primary of node %s, %q, is no server of this demo", victim.Node, victim.Address)
	}
	d.load.takePause()
	d.servers[i].Kill()
	d.screen.say("The primary of node %s, %s, is killed without warning.", victim.Node, victim.Address)
	err = await(ctx, "the failover", func() (err error) {
		if pool, err = d.proxy.pool(ctx); err != nil {
			return err
		}
		if now := pool.Servers[last]; now.State != "up" || now.Address == victim.Address {
			return trouble(now)
		}
		return nil
	})
	if err != nil {
		return err
	}
	d.screen.say("Its replica, %s, has taken over.", pool.Servers[last].Address)
	if err := d.sayPause(ctx); err != nil {
		return err
	}
	d.screen.say("The dashboard now warns that node %s has only one copy.", victim.Node)
	return nil
}

// readAll stops the clients, and checks the last write of each key.
func (d *durableDemo) readAll(ctx context.Context) error {
	if err := d.prompt(ctx, "check all keys and end the demo", d.brief); err != nil {
		return err
	}
	d.screen.heading("4. Check all keys")
	d.load.stop()
	return d.load.readAll(ctx)
}

// report prints the result, after the servers have ended.
func (d *durableDemo) report() error {
	c := d.load.counts()
	row := func(name, value string) { d.screen.say("  %-24s%9s", name, value) }
	d.screen.say("The clients have stopped, and all %s keys were read once more.\n", number(c.swept))
	row("Acknowledged writes", number(c.writes))
	row("Lost writes", number(c.lost))
	row("Wrong replies", number(c.wrong))
	row("Error replies", number(c.refused))
	row("Commands without reply", number(c.unanswered))
	row("Longest pause", duration(c.longestPause))
	if c.unanswered > 0 {
		d.screen.say("\nIf a primary dies during a write, its client is disconnected, and tries again.")
	}
	d.screen.say("\nAll servers have ended. To set this up with your own:")
	d.screen.say("  ringmain generate config durable > config.yaml")
	return c.verdict()
}

// sayPause prints the longest pause of the step, once it has ended for all clients.
func (d *durableDemo) sayPause(ctx context.Context) error {
	if err := d.load.awaitProgress(ctx); err != nil {
		return err
	}
	d.screen.say("The longest pause for a client was %s.", duration(d.load.takePause()))
	return nil
}

// awaitCopies returns the state of the pool once each node is up, and has its replica in sync.
func (d *durableDemo) awaitCopies(ctx context.Context) (pool api.PoolState, err error) {
	err = await(ctx, "the replication", func() (err error) {
		if pool, err = d.proxy.pool(ctx); err != nil {
			return err
		}
		for _, s := range pool.Servers {
			if s.State != "up" || s.Replication == nil || s.Replication.Copies < 2 {
				d.screen.status("Waiting for the replicas")
				return trouble(s)
			}
		}
		return nil
	})
	return pool, err
}

// trouble describes a node that is not in the state that the demo waits for.
func trouble(s api.ServerState) error {
	text := fmt.Sprintf("node %s at %s is %s", s.Node, s.Address, s.State)
	if s.Reason != "" {
		text += " (" + s.Reason + ")"
	}
	if s.Replication != nil {
		for _, r := range s.Replication.Replicas {
			text += fmt.Sprintf(", and its replica %s is %s", r.Address, r.State)
			if r.Reason != "" {
				text += " (" + r.Reason + ")"
			}
		}
	}
	return errors.New(text)
}
