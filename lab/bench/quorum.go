package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

// manyClients is the number of clients in loads with many clients.
const manyClients = 64

// Names of the loads.
const (
	hotP1        = "INCR, one key, P=1"
	hotP16       = "INCR, one key, P=16"
	thousandKeys = "INCR, 1,000 keys, P=1"
	lockPair     = "lock and release"
	againstEtcd  = "INCR beside compare-and-swap in etcd"
)

// quorumFleet has all processes of a comparison of locks and counters.
type quorumFleet struct {
	// members are the servers of the quorum. Before each reply, they sync their data to disk.
	members []*redistest.Server
	// plain and durable are single servers without a quorum. The server plain stores nothing on disk. The server durable
	// syncs its data to disk before each reply, like the members.
	plain, durable *redistest.Server
	// proxy stores locks and counters on the quorum. plainProxy only uses the server plain, and durableProxy only the
	// server durable.
	proxy, plainProxy, durableProxy *redistest.Server
	// memoryMembers are the servers of a second quorum, and memoryProxy is the proxy that uses this quorum. The files of
	// these servers are in memory, so a sync takes no time.
	memoryMembers []*redistest.Server
	memoryProxy   *redistest.Server

	processes
}

// processes starts programs, and ends them in close.
type processes struct{ started []*redistest.Server }

func (q *processes) close() {
	for _, s := range q.started {
		s.Close()
	}
}

// launch starts the program p. This program keeps its data in the folder o.data.
func (q *processes) launch(p redistest.Program, o options) (*redistest.Server, error) {
	p.In = o.data
	s, err := redistest.Launch(p)
	if err == nil {
		q.started = append(q.started, s)
	}
	return s, err
}

// redis starts a redis-server with the given additional settings.
func (q *processes) redis(o options, more ...string) (*redistest.Server, error) {
	p, err := redistest.Redis(append([]string{"maxmemory-policy", "noeviction"}, more...)...)
	if err != nil {
		return nil, err
	}
	return q.launch(p, o)
}

// newQuorumFleet starts the servers, and several proxies in front of them. binary is the path of
// Ringmain.
func newQuorumFleet(ctx context.Context, o options, binary string) (*quorumFleet, error) {
	q := &quorumFleet{}
	if err := q.start(ctx, o, binary); err != nil {
		q.close()
		return nil, err
	}
	return q, nil
}

// durable are the settings of a server that syncs before each reply. The server never rewrites its append-only file,
// because this would disturb one of the measurements.
var durable = []string{"appendonly", "yes", "appendfsync", "always", "auto-aof-rewrite-percentage", "0"}

// memoryFolder is a folder in memory.
const memoryFolder = "/dev/shm"

func (q *quorumFleet) start(ctx context.Context, o options, binary string) (err error) {
	if q.durable, err = q.redis(o, durable...); err != nil {
		return err
	}
	if q.plain, err = q.redis(o); err != nil {
		return err
	}
	if q.plainProxy, err = q.launch(ringmainProgram(binary, []string{q.plain.Addr()}, o.loops), o); err != nil {
		return err
	}
	if q.durableProxy, err = q.launch(ringmainProgram(binary, []string{q.durable.Addr()}, o.loops), o); err != nil {
		return err
	}
	if q.members, q.proxy, err = q.startQuorum(ctx, o, binary); err != nil {
		return err
	}
	inMemory := o
	inMemory.data = memoryFolder
	q.memoryMembers, q.memoryProxy, err = q.startQuorum(ctx, inMemory, binary)
	return err
}

// startQuorum starts the servers of a quorum, and a proxy that stores locks and counters on this quorum.
func (q *quorumFleet) startQuorum(ctx context.Context, o options, binary string) (members []*redistest.Server, proxy *redistest.Server, err error) {
	var addresses []string
	for range servers {
		m, err := q.redis(o, durable...)
		if err != nil {
			return nil, nil, err
		}
		members, addresses = append(members, m), append(addresses, m.Addr())
	}
	p, err := q.quorumProgram(ctx, o, binary, addresses)
	if err != nil {
		return nil, nil, err
	}
	proxy, err = q.launch(p, o)
	return members, proxy, err
}

// quorumProgram returns a proxy with a quorum at the given addresses, which can be launched several times. It starts a server for the
// proxy's pool: if a proxy without the patterns shared that server, each command on a lock would first be looked up there.
func (q *processes) quorumProgram(ctx context.Context, o options, binary string, addresses []string) (redistest.Program, error) {
	pool, err := q.redis(o)
	if err != nil {
		return redistest.Program{}, err
	}
	p := ringmainProgram(binary, []string{pool.Addr()}, o.loops)
	p.Args = withQuorum(ctx, binary, p.Args, addresses)
	p.Ready = incrWorks
	return p, nil
}

// withQuorum returns a function that can be used as Program.Args instead of args. This function calls args, which writes
// the configuration of Ringmain, and adds a quorum with locks and counters to it. Before the first start of Ringmain, it
// also initialises the quorum. The timeout of the servers is long, because a shared disk can be slow.
func withQuorum(ctx context.Context, binary string, args func(int, string) ([]string, error), addresses []string) func(int, string) ([]string, error) {
	created := false
	return func(port int, dir string) ([]string, error) {
		all, err := args(port, dir)
		if err != nil {
			return nil, err
		}
		file := filepath.Join(dir, "config.yaml")
		err = appendTo(file, fmt.Sprintf("quorums:\n  safe: {nodes: [%s], persistence: fsync_always, node_timeout: 400ms}\n"+
			"locks:\n  - {keys: %q, quorum: safe, fencing: \"off\"}\ncounters:\n  - {keys: %q, quorum: safe}\n",
			strings.Join(quoted(addresses), ", "), "lock:*", counterPrefix+"*"))
		if err != nil || created {
			return all, err
		}
		out, err := exec.CommandContext(ctx, binary, "quorum", "init", "--at-once", "--config", file, "safe").CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("creating the quorum: %w\n%s", err, out)
		}
		created = true
		return all, nil
	}
}

// incrWorks increments a counter through the proxy at addr, and returns nil if this works.
func incrWorks(ctx context.Context, addr string) error {
	deadline, _ := ctx.Deadline()
	c, err := redistest.Dial(addr, time.Until(deadline))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("INCR", counterPrefix+"ready")
	return err
}

// quorumReport has all data for the report.
type quorumReport struct {
	options
	started   time.Time
	took      time.Duration
	disk      string        // the file system that stores the servers' data
	fsync     time.Duration // median time of an fsync on this file system
	loadCases []*loadCase
	failures  []string
}

// runQuorum compares counters with plain INCR and with etcd, and locks with redsync.
func runQuorum(ctx context.Context, o options) error {
	r := &quorumReport{options: o, started: time.Now(), disk: fileSystem(dataFolder(o))}
	var err error
	if r.fsync, err = fsyncTime(dataFolder(o)); err != nil {
		return err
	}
	f := &fleet{} // only to build the binary
	defer f.close()
	binary, err := f.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	q, err := newQuorumFleet(ctx, o, binary)
	if err != nil {
		return err
	}
	defer q.close()
	err = r.measure(ctx, q, binary)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		r.failures = append(r.failures, context.Cause(ctx).Error()) // write the report all the same: the results so far are useful
	case err != nil:
		return err
	}
	r.took = time.Since(r.started)
	text := r.markdown()
	if err := writeResult(o.out, r.fileName(), text); err != nil {
		return err
	}
	if len(r.failures) > 0 {
		return fmt.Errorf("%d measurements failed, see the report", len(r.failures))
	}
	return nil
}

// measure runs all cases that -only selects. It divides the remaining time evenly among the cases that have not run yet. Distant quorums
// and etcd only run during their own case, because even idle processes would disturb the others.
func (r *quorumReport) measure(ctx context.Context, q *quorumFleet, binary string) error {
	var steps []func(deadline time.Time) error
	add := func(name string, step func(deadline time.Time) error) {
		if strings.Contains(name+" ", r.only) { // with the space, -only "P=1 " does not select P=16
			steps = append(steps, step)
		}
	}
	locks, closeClients := q.lockCases()
	defer closeClients()
	for _, d := range append(q.counterCases(), locks...) {
		add(d.name, func(deadline time.Time) error { return r.measureCase(ctx, d, deadline) })
	}
	for _, d := range distances {
		add(d.name, func(deadline time.Time) error {
			f := &distantFleet{distance: d}
			defer f.close()
			if err := f.start(ctx, r.options, binary); err != nil {
				return err
			}
			return r.measureCase(ctx, d.load(f), deadline)
		})
	}
	add(againstEtcd, func(deadline time.Time) error {
		e, err := newEtcd(ctx, r.data)
		if err != nil {
			return err
		}
		defer e.close()
		return r.measureCase(ctx, q.etcdCase(e), deadline)
	})
	if len(steps) == 0 {
		return fmt.Errorf("no case has %q in its name", r.only)
	}
	end, _ := ctx.Deadline()
	for i, step := range steps {
		if err := step(time.Now().Add(time.Until(end) / time.Duration(len(steps)-i))); err != nil {
			return err
		}
	}
	return nil
}

func (r *quorumReport) measureCase(ctx context.Context, d *loadCase, deadline time.Time) error {
	r.loadCases = append(r.loadCases, d)
	failures, err := d.measureRounds(ctx, r.options, deadline)
	r.failures = append(r.failures, failures...)
	return err
}
