package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
)

// permitRun is a durable fleet of one to three nodes without replicas. One node, the victim, fails or is cut off together with the first
// process. No client may read an old value or lose a write, and the other nodes must go on.
type permitRun struct {
	*poolRun
	mutant permitMutant
	nodes  []*server // those in the file
	victim *server
	spare  *server
	// deaf is set while the victim takes no notices, but works otherwise.
	deaf   bool
	fault  error
	counts map[string]int
}

// prompt is how long a write to a healthy node may take.
const prompt = 150 * time.Millisecond

var errDelayed = errors.New("a healthy node does not serve")

func newPermitRun(seed uint64, trace io.Writer, m permitMutant) *permitRun {
	r := &permitRun{poolRun: newPoolServers(seed, trace, true, m.poolMutant), mutant: m, counts: map[string]int{}}
	r.history = history.New() // nothing may be forgotten
	r.settings = func() string {
		return "    managed: true\n    distribution: ketama\n    timeouts: {connect: 100ms, request: 200ms, slow: 1s}\n"
	}
	r.nodes = r.servers[:cmp.Or(m.nodes, []int{1, 2, 2, 2, 3}[seed%5])]
	r.victim = r.nodes[r.w.Rand().IntN(len(r.nodes))]
	r.spare = r.servers[3]
	for _, host := range r.servers {
		defineOwnScripts(host)
		put := putNotice(host)
		host.DefineScript(state.PutNotice, func(call func(...string) []byte, keys, argv [][]byte) []byte {
			if host == r.victim && r.deaf {
				return []byte("-ERR the server takes no notice\r\n")
			}
			return put(call, keys, [][]byte{argv[0], argv[1], m.notice(argv[2])})
		})
	}
	r.startProcesses(r.nodes)
	return r
}

// runPermits starts the fleet and its clients, and calls play. That must leave the servers in the list running.
func runPermits(seed uint64, trace io.Writer, m permitMutant, play func(*permitRun) error) (r *permitRun, err error) {
	r = newPermitRun(seed, trace, m)
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		return r, errors.New("the pool does not start")
	}
	r.run(500 * time.Millisecond)
	m.mixUpPermits(r)
	for _, p := range r.processes {
		r.startClient(p, 0, true)
	}
	r.run(r.between(200*time.Millisecond, time.Second))
	if err := cmp.Or(play(r), r.fault); err != nil {
		return r, cmp.Or(r.history.Check(), err)
	}
	r.run(time.Second)
	if !r.await(r.healthy) {
		return r, cmp.Or(r.history.Check(), fmt.Errorf("after a minute, not all servers are in use: %s", r.describe()))
	}
	r.run(500 * time.Millisecond)
	r.closing = true
	for _, p := range r.processes {
		if _, err := r.eachColdKey(p, "", "GET", ""); err != nil {
			return r, err
		}
	}
	r.counts["values that are read"] = r.history.Stats().Hits
	return r, cmp.Or(r.fault, r.history.Check())
}

// tagOf returns the hash tag of the keys that a server has whenever it is in the list.
func (r *permitRun) tagOf(host *server) string { return serverTags()[slices.Index(r.servers, host)] }

func (r *permitRun) healthyNodes() []*server {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(s *server) bool { return s == r.victim })
}

// probe lets a client of a process write to the healthy nodes until stop is called. Each write must succeed promptly.
func (r *permitRun) probe(p *process) (stop func()) {
	nodes := r.healthyNodes()
	stopped := len(nodes) == 0
	c := &client{s: &r.scene, address: p.address(1), think: func() time.Duration { return r.between(0, 100*time.Millisecond) }}
	var sent time.Duration
	c.next = func() []string {
		if stopped {
			return nil
		}
		sent = r.w.Now()
		return []string{"SET", r.tagOf(nodes[r.w.Rand().IntN(len(nodes))]) + "probe", "1"}
	}
	c.done = func(args []string, reply []byte) {
		took := r.w.Now() - sent
		if !stopped && r.fault == nil && (string(reply) != "+OK\r\n" || took > prompt) {
			r.fault = fmt.Errorf("%w: %s answers %q with %q after %v", errDelayed, p.host, args, reply, took)
		}
		r.counts["writes to healthy nodes"]++
	}
	c.start()
	return func() { stopped = true }
}

// coordinator returns the process that decides, or nil.
func (r *permitRun) coordinator() *process {
	for _, p := range r.processes {
		if p.runs && p.rerouter != nil && p.rerouter.View().Decides {
			return p
		}
	}
	return nil
}

// separate cuts or mends the network between some processes and some servers.
func (r *permitRun) separate(processes []*process, servers []*server, on bool) {
	for _, p := range processes {
		for _, host := range servers {
			r.w.Partition(p.host, host.Loop.Host(), on)
		}
	}
}

// failVictim lets the victim crash, hang or become unreachable. It keeps its data.
func (r *permitRun) failVictim() (heal func()) {
	switch r.w.Rand().IntN(3) {
	case 0:
		dump := r.victim.Snapshot()
		r.victim.Crash()
		return func() { r.victim.Restart(dump) }
	case 1:
		r.victim.Loop.Pause()
		return r.victim.Loop.Resume
	}
	r.separate(r.processes, []*server{r.victim}, true)
	return func() { r.separate(r.processes, []*server{r.victim}, false) }
}

// outage lets the victim fail for a while. Meanwhile, the fleet may lose its coordinator, its store or all its processes.
func (r *permitRun) outage() error {
	stop := r.probe(r.processes[0])
	heal := r.failVictim()
	r.run(r.between(0, 3*time.Second))
	switch r.w.Rand().IntN(5) {
	case 0:
		r.store.down++
		r.run(4 * time.Second)
		r.store.down--
	case 1:
		if p := r.coordinator(); p != nil && p != r.processes[0] {
			r.restart(p, 2*time.Second)
			if err := r.awaitTakeover(); err != nil {
				return err
			}
		}
	case 2, 3:
		stop()
		if err := r.startAnew(); err != nil {
			return err
		}
		stop = r.probe(r.processes[0])
	}
	r.run(3 * time.Second)
	heal()
	r.run(2 * time.Second)
	stop()
	return nil
}

// awaitTakeover waits until the fleet has a coordinator, unless it has no healthy node.
func (r *permitRun) awaitTakeover() error {
	if len(r.nodes) == 1 {
		return nil
	}
	if !r.await(func() bool { return r.coordinator() != nil }) {
		return fmt.Errorf("%w: no member takes over", errDelayed)
	}
	r.counts["takeovers while a node is down"]++
	return nil
}

// startAnew restarts all processes. It may also lose the store, or else restart a healthy node, which loses its notice.
func (r *permitRun) startAnew() error {
	for _, p := range r.processes {
		r.restart(p, r.between(0, time.Second))
	}
	if len(r.nodes) == 1 {
		return nil
	}
	switch r.w.Rand().IntN(3) {
	case 0:
		clear(r.store.texts)
		clear(r.store.revisions)
		r.counts["lost stores"]++
	case 1:
		host := r.healthyNodes()[0]
		dump := host.Snapshot()
		host.Crash()
		host.Restart(dump)
	}
	if err := r.awaitTakeover(); err != nil {
		return err
	}
	r.run(3 * time.Second)
	return nil
}

// slowCommand keeps the victim busy for seconds with KEYS. The command must get its reply.
func (r *permitRun) slowCommand() error {
	const slow = 30 * time.Second
	for _, p := range r.processes {
		p.Config().Timeouts.Slow = config.Duration(slow)
		for _, opt := range p.pool().Options {
			opt.Slow = slow
		}
	}
	defer r.probe(r.processes[0])()
	var replies []string
	sender := &client{s: &r.scene, address: r.processes[1].address(0), think: func() time.Duration { return 0 }}
	sender.done = func(_ []string, reply []byte) { replies = append(replies, string(reply)) }
	sender.next = func() []string {
		switch len(replies) {
		case 0:
			return []string{"DBSIZE"} // opens the connections
		case 1:
			r.suspend(r.between(2*time.Second, 6*time.Second), r.victim.Loop)
			return []string{"KEYS", "none"}
		}
		return nil
	}
	r.store.stored = func(_ *process, plan string) {
		if strings.Contains(plan, `"down"`) {
			r.fault = cmp.Or(r.fault, errors.New("a busy server was taken out"))
		}
	}
	sender.start()
	r.run(8 * time.Second)
	if len(replies) != 2 || replies[1] != "*0\r\n" {
		return fmt.Errorf("the replies to the sender are %q", replies)
	}
	return nil
}

// change lets an operator ask the last process for a change of the list, and waits for the answer.
func (r *permitRun) change(step state.ListChange) error {
	return r.ask(step, func(ctx context.Context, p *process) error { return p.rerouter.ChangeList(ctx, step) })
}

// ask runs an operator's request in the last process, and waits for the answer. what names it in the trace.
func (r *permitRun) ask(what any, request func(context.Context, *process) error) (err error) {
	p, answered := r.processes[len(r.processes)-1], false
	p.pace.Go(func() {
		ctx, cancel := p.pace.WithTimeout(context.Background(), 40*time.Second)
		defer cancel()
		err = request(ctx, p)
		r.w.Logf("operator", "the answer to %v is %v", what, err)
		answered = true
	})
	r.await(func() bool { return answered })
	return err
}

// replaceAsAdvised lets the only node crash. An operator replaces it with --force as soon as ringmain status advises this: when the
// member shows the node as down, and has no permit. The member may not have learnt by then that the plan has taken the node out.
func (r *permitRun) replaceAsAdvised() error {
	r.victim.Crash()
	defer r.forgetKeys(r.w.Now(), func(string) bool { return nodeGivenUp.when(true) })
	member := r.processes[len(r.processes)-1]
	isAdvised := func() bool {
		pool := member.pools.Operator().Pools()[0]
		return pool.Servers[0].Here().State == "down" && pool.View.PermitSeconds <= 0
	}
	if !r.await(isAdvised) {
		return errors.New("the member does not show the node as down")
	}
	if member.statuses[0].InUse {
		r.counts["requests before the member has the plan"]++
	}
	change := api.ServerChange{Action: state.MoveServer, Name: r.nameOf(r.victim), Address: r.spare.Address(), Force: true}
	err := r.ask(change, func(ctx context.Context, p *process) error {
		_, err := p.pools.Operator().ChangeServers(ctx, "main", change, false)
		return err
	})
	if follower := r.processes[0]; !follower.member { // no server is left that could tell it of the new one
		follower.file = r.file([]*server{r.spare})
		r.restart(follower, 0)
	}
	return err
}

// strand leaves the first process with the victim alone, at once or after a few plans. Meanwhile, an operator adds the spare server, or
// gives up the victim's keys, or both.
func (r *permitRun) strand() error {
	rng := r.w.Rand()
	stranded, others := r.processes[:1], r.processes[1:]
	rest := slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return s == r.victim })
	adds, onlyDeaf, isCut := rng.IntN(3) > 0, rng.IntN(2) == 0, false
	cut := func() {
		r.store.stored = nil
		r.separate(stranded, rest, true)
		r.separate(others, []*server{r.victim}, !onlyDeaf)
		r.deaf = onlyDeaf
		isCut = true
		if !stranded[0].member && rng.IntN(3) == 0 { // then only the loops' own check of their permits stops them
			r.suspend(25*time.Second, stranded[0].control)
		}
	}
	if adds {
		plans := rng.IntN(4)
		r.store.stored = func(*process, string) {
			if plans--; plans < 0 {
				cut()
			}
		}
		if r.change(state.ListChange{Action: state.AddServer, Name: r.nameOf(r.spare), Address: r.spare.Address(), Weight: 1}) == nil {
			r.counts["servers that are added"]++
		}
	}
	if !isCut {
		cut()
	}
	r.run(3 * time.Second)
	if !onlyDeaf {
		if err := r.giveUpVictim(); err != nil {
			return err
		}
	}
	r.run(2 * time.Second)
	r.separate(r.processes, r.servers, false)
	r.deaf = false
	return nil
}

// giveUpVictim removes the victim, which most members cannot reach, or puts the spare server in its place. The operator stops it only if
// Ringmain asks for that.
func (r *permitRun) giveUpVictim() error {
	last := r.processes[len(r.processes)-1]
	slot := last.rerouter.Slot(r.nameOf(r.victim))
	if !r.await(func() bool { return !last.statuses[slot].InUse }) || len(last.rerouter.Layout().WithKeys()) == 1 {
		return nil // no member can decide without any node
	}
	step := state.ListChange{Action: state.RemoveServer, Name: r.nameOf(r.victim)}
	if last.rerouter.Slot(r.nameOf(r.spare)) < 0 && r.w.Rand().IntN(2) == 0 {
		step.Action = state.MoveServer
		step.Address = r.spare.Address()
	}
	owner, err := last.rerouter.Layout().Owner()
	if err != nil {
		return err
	}
	defer r.forgetKeys(r.w.Now(), func(key string) bool { return nodeGivenUp.when(owner([]byte(key)) == slot) })
	for range 5 {
		switch err = r.change(step); {
		case err == nil && step.Stopped:
			r.counts["nodes that are given up on the operator's word"]++
			return nil
		case err == nil:
			r.counts["nodes that are given up by a majority"]++
			return nil
		case strings.Contains(err.Error(), "Stop its servers"):
			step.Stopped = true
			if !r.mutant.skipsNode {
				r.victim.Crash()
			}
		}
		r.run(time.Second)
	}
	return fmt.Errorf("the victim cannot be given up: %w", err)
}

var nodeGivenUp = exempt("the operator's command gives up the key's node",
	"docs/guarantees.md", "**A dead server leaves without its keys,** which a durable pool wants you to confirm with `--force`.")

// forgetKeys tells the history that some of the clients' keys may have been lost between from and now.
func (r *permitRun) forgetKeys(from time.Duration, isLost func(key string) bool) {
	for _, host := range r.servers {
		for _, writer := range []string{"", "proxy0", "proxy1", "proxy2"} {
			if key := r.tagOf(host) + writer; isLost(key) {
				r.history.Forget(from, r.w.Now(), key)
			}
		}
	}
}
