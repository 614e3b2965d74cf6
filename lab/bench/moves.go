package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// movedKeys is the number of keys in most measurements of moves, and movedValue the size of each value in bytes.
	movedKeys, movedValue = 1_000_000, 100
	// moveClients is the number of clients during a move. Each sends one command per clientPause.
	moveClients, clientPause = 10, time.Millisecond
	// quietRun is for how long the clients are measured before a move.
	quietRun = 10 * time.Second
)

// moveBench measures how keys move from three servers to four.
type moveBench struct {
	binary string
	keys   int
	report strings.Builder
}

// runMoves runs the measurements of moves, and writes moves.md.
func runMoves(ctx context.Context, o options) error {
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	b := &moveBench{binary: binary, keys: movedKeys}
	if o.quick {
		b.keys /= 50
	}
	b.say("# Keys move from three servers to four\n\n%s, %s. Proxies, servers and clients share this machine.", machine(), time.Now().Format(time.DateOnly))
	b.say("`make bench-moves` measures each row once, with values of %d bytes and `on_node_down: fail`. A time runs from the", movedValue)
	b.say("command until it returns, so Ringmain's includes the sweep. %d clients each send a `GET` or, one time in ten, a `SET` per", moveClients)
	b.say("millisecond.\n\n| measurement | result | compared with | ratio |\n|---|---|---|---|")
	for _, part := range []struct {
		name string
		run  func(context.Context) error
	}{{"speed", b.speed}, {"sole", b.soleClients}, {"fleet", b.fleetClients}, {"hash", b.bigHash}, {"busy", b.busy},
		{"ten", b.busyFleet}, {"large-list", b.largeList}, {"large-ranking", b.largeRanking}, {"large-members", b.largeRankingInFleet},
		{"scale", b.scale}} {
		if !strings.Contains(part.name, o.only) {
			continue
		}
		if err := part.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	if o.only != "" {
		return nil
	}
	return os.WriteFile(filepath.Join(o.out, "moves.md"), []byte(b.report.String()), 0o644)
}

func (b *moveBench) say(format string, args ...any) {
	fmt.Fprintf(&b.report, format+"\n", args...)
	fmt.Printf(format+"\n", args...)
}

// speed compares a move without a limit with redis-cli --cluster rebalance.
func (b *moveBench) speed(ctx context.Context) error {
	own, err := b.measure(ctx, moveCase{keys: b.keys, settings: unlimited})
	if err != nil {
		return err
	}
	for _, flags := range []string{"", " --cluster-pipeline 1000"} {
		theirs, err := b.rebalance(ctx, strings.Fields(flags))
		if err != nil {
			return err
		}
		b.say("| %d keys, `rate: 0` | %.1f s | `redis-cli --cluster rebalance%s`: %.1f s | %.2f |", b.keys, own.took.Seconds(), flags, theirs.Seconds(), own.took.Seconds()/theirs.Seconds())
	}
	return nil
}

// soleClients measures the clients of one proxy at the default rate.
func (b *moveBench) soleClients(ctx context.Context) error {
	r, err := b.measure(ctx, moveCase{keys: b.keys, settings: durablePool, clients: true})
	if err == nil {
		b.say("| p99 at the default rate, for %.0f s | %.2f ms | before the move: %.2f ms | %.2f |", r.took.Seconds(), r.during.p99, r.before.p99, r.during.p99/r.before.p99)
		b.say("| Longest wait, one proxy | %.0f ms | before the move: %.0f ms | |", r.during.longest, r.before.longest)
	}
	return err
}

// fleetClients compares the longest wait in a fleet with that of a change that forgets the keys.
func (b *moveBench) fleetClients(ctx context.Context) error {
	keeps, err := b.measure(ctx, moveCase{keys: b.keys, settings: cachePool, clients: true, members: 3})
	if err != nil {
		return err
	}
	forgets, err := b.measure(ctx, moveCase{keys: b.keys, settings: cachePool + ", moves: {keys: forget}", clients: true, members: 3})
	if err == nil {
		b.say("| Longest wait, three members that reroute | %.0f ms | `keys: forget`: %.0f ms | %.2f |", keeps.during.longest, forgets.during.longest, keeps.during.longest/forgets.during.longest)
	}
	return err
}

// bigHash measures the clients while a hash moves that has a field for each key of the other measurements.
func (b *moveBench) bigHash(ctx context.Context) error {
	r, err := b.measure(ctx, moveCase{keys: 1000, fields: b.keys, settings: durablePool, clients: true})
	if err == nil {
		b.say("| Longest wait while a hash of %d fields moves | %.0f ms | before the move: %.0f ms | |", b.keys, r.during.longest, r.before.longest)
	}
	return err
}

// scale compares two moves, one of which has ten times as many keys.
func (b *moveBench) scale(ctx context.Context) error {
	small, err := b.measure(ctx, moveCase{keys: b.keys, settings: unlimited})
	if err != nil {
		return err
	}
	large, err := b.measure(ctx, moveCase{keys: 10 * b.keys, settings: unlimited})
	if err == nil {
		b.say("| %d keys, `rate: 0` | %.1f s | %d keys: %.1f s | %.1f |", 10*b.keys, large.took.Seconds(), b.keys, small.took.Seconds(), large.took.Seconds()/small.took.Seconds())
		b.say("| Ringmain's additional memory for these moves | %.0f MiB | %.0f MiB | |", float64(large.grown)/(1<<20), float64(small.grown)/(1<<20))
	}
	return err
}

// The settings of pools.
const (
	durablePool = "managed: true"
	cachePool   = "on_node_down: reroute"
	unlimited   = durablePool + ", moves: {rate: 0}"
)

// moveCase is a measurement of one move.
type moveCase struct {
	keys, fields int // fields is the size of a hash that moves, too
	settings     string
	members      int // of a fleet, or 0 for a sole proxy
	followers    int // further proxies of a fleet
	clients      bool
	busy         *busyLoad // moves, too, unless it is nil
	size         int       // of busy
}

// moveResult is the result of a moveCase.
type moveResult struct {
	took           time.Duration
	before, during latency
	busyWait       time.Duration // the longest on the keys of a busyLoad
	grown          int64         // the most that the first proxy's resident memory has grown, in bytes
}

// latency has times in milliseconds.
type latency struct{ p99, longest float64 }

// measure adds a fourth server to a pool.
func (b *moveBench) measure(ctx context.Context, c moveCase) (r moveResult, err error) {
	f, err := newFleet()
	if err != nil {
		return r, err
	}
	defer f.close()
	reload, err := b.startProxies(ctx, f, c)
	if err != nil {
		return r, err
	}
	first := f.targets[0].server
	if err := fill(first.Addr(), c.keys, func(i int) []any { return []any{"SET", movedKey(i), movedText} }); err != nil {
		return r, err
	}
	if c.fields > 0 {
		hash, err := b.keyOnFourth(ctx, f, c)
		if err == nil {
			err = fill(first.Addr(), c.fields, func(i int) []any { return []any{"HSET", hash, i, movedText} })
		}
		if err != nil {
			return r, err
		}
	}
	var tag string
	stored := c.keys + min(1, c.fields)
	if c.busy != nil {
		key, err := b.keyOnFourth(ctx, f, c)
		if err != nil {
			return r, err
		}
		tag = "{" + key + "}"
		keys, err := c.busy.fill(first.Addr(), tag, c.size)
		if err != nil {
			return r, err
		}
		stored += keys
	}
	fourth, err := launchRedis()
	if err != nil {
		return r, err
	}
	f.nodes = append(f.nodes, fourth)
	if c.clients {
		if r.before, err = useKeys(ctx, f, c.keys, func() error {
			pauseFor(ctx, quietRun*time.Duration(min(c.keys+c.fields+c.size, b.keys))/movedKeys)
			return nil
		}); err != nil {
			return r, err
		}
	}
	change := func() error {
		began, stop := time.Now(), watchMemory(first.Pid())
		err := reload()
		r.took, r.grown = time.Since(began), stop()
		return err
	}
	if alone := change; c.busy != nil {
		change = func() (err error) {
			r.busyWait, err = c.busy.during(ctx, first.Addr(), tag, c.size, alone)
			return err
		}
	}
	if c.clients {
		r.during, err = useKeys(ctx, f, c.keys, change)
	} else {
		err = change()
	}
	if n, failed := first.Do("DBSIZE"); err == nil && !strings.Contains(c.settings, "forget") && n != int64(stored) {
		err = fmt.Errorf("%v keys are left after the move (%v)", n, failed)
	}
	return r, err
}

var movedText = strings.Repeat("x", movedValue)

func movedKey(i int) string { return "key:" + strconv.Itoa(i) }

// poolText returns the section pools for servers that are named by their index.
func poolText(settings string, addresses []string) string {
	var nodes []string
	for i, address := range addresses {
		nodes = append(nodes, fmt.Sprintf("{name: s%d, address: %q}", i, address))
	}
	return fmt.Sprintf("pools: {main: {%s, nodes: [%s]}}\n", settings, strings.Join(nodes, ", "))
}

// onFourth matches the output of ringmain explain for a key of the fourth server.
var onFourth = regexp.MustCompile(`(?m)^server +"s3"`)

// keyOnFourth returns a key that the fourth server will get.
func (b *moveBench) keyOnFourth(ctx context.Context, f *fleet, c moveCase) (string, error) {
	file := filepath.Join(f.nodes[0].Dir(), "next.yaml")
	err := os.WriteFile(file, []byte("topology: {sole_proxy: true}\n"+poolText(c.settings, append(f.addresses(), "127.0.0.1:1"))), 0o600)
	for i := 0; err == nil; i++ {
		var out []byte
		if out, err = exec.CommandContext(ctx, b.binary, "explain", fmt.Sprint("hash:", i), "--config", file).Output(); onFourth.Match(out) {
			return fmt.Sprint("hash:", i), nil
		}
	}
	return "", err
}

// startProxies starts the proxies of a case as the targets of f. reload gives them the servers that f has by then, and waits for the move.
func (b *moveBench) startProxies(ctx context.Context, f *fleet, c moveCase) (reload func() error, err error) {
	ports, err := freeAddresses(c.members + max(1, c.members+c.followers))
	if err != nil {
		return nil, err
	}
	raft, admins := ports[:c.members], ports[c.members:]
	writers := make([]func() (file string, err error), len(admins))
	for i, admin := range admins {
		_, err := f.add(ringmain, redistest.Program{Name: ringmain, Path: b.binary, Ready: redistest.AnswersPing, Args: func(port int, dir string) ([]string, error) {
			topology, file := "sole_proxy: true", filepath.Join(dir, "config.yaml")
			if i < c.members {
				topology = fmt.Sprintf("store: raft, raft: {address: %q, members: [%s], data: %q}", raft[i], strings.Join(quoted(raft), ", "), dir)
			} else if c.members > 0 {
				topology = "store: follow"
			}
			writers[i] = func() (string, error) {
				text := fmt.Sprintf("listeners: ['127.0.0.1:%d']\nadmin: {address: %q}\nloops: 1\ntopology: {%s}\n", port, admin, topology)
				return file, os.WriteFile(file, []byte(text+poolText(c.settings, f.addresses())), 0o600)
			}
			_, err := writers[i]()
			return []string{"--config", file}, err
		}})
		if err != nil {
			return nil, err
		}
	}
	for _, t := range f.targets {
		for _, err := t.server.Do("DBSIZE"); err != nil && ctx.Err() == nil; _, err = t.server.Do("DBSIZE") {
			pauseFor(ctx, 100*time.Millisecond)
		}
	}
	return func() error {
		for _, write := range writers[:len(writers)-c.followers] {
			file, err := write()
			if err != nil {
				return err
			}
			if out, err := exec.CommandContext(ctx, b.binary, "reload", "--config", file).CombinedOutput(); err != nil {
				return fmt.Errorf("ringmain reload: %w\n%s", err, out)
			}
		}
		return nil
	}, ctx.Err()
}

// fill sends n commands in pipelines.
func fill(addr string, n int, command func(i int) []any) error {
	c, err := redistest.Dial(addr, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	const batch = 1000
	for from := 0; from < n && err == nil; from += batch {
		for i := from; i < min(n, from+batch); i++ {
			_ = c.Send(command(i)...) // Flush returns the error
		}
		err = c.Flush()
		for i := from; i < min(n, from+batch) && err == nil; i++ {
			_, err = c.Receive()
		}
	}
	return err
}

// useKeys measures clients of all targets of f until work returns. It is an error if a command fails.
func useKeys(ctx context.Context, f *fleet, keys int, work func() error) (latency, error) {
	ctx, stop := context.WithCancelCause(ctx)
	times := make([][]time.Duration, moveClients)
	var clients sync.WaitGroup
	for i := range times {
		clients.Go(func() {
			c, err := redistest.Dial(f.targets[i%len(f.targets)].server.Addr(), 0)
			if err != nil {
				stop(err)
				return
			}
			defer c.Close()
			for ; ctx.Err() == nil; pauseFor(ctx, clientPause) {
				args := []any{"GET", movedKey(rand.IntN(keys))}
				if rand.IntN(10) == 0 {
					args = []any{"SET", args[1], movedText}
				}
				began := time.Now()
				if _, err := c.Do(args...); err != nil {
					stop(err)
				}
				times[i] = append(times[i], time.Since(began))
			}
		})
	}
	err := work()
	if failed := context.Cause(ctx); failed != nil { // it must not pass for a move that is given up
		err = failed
	}
	stop(nil)
	clients.Wait()
	sorted := slices.Concat(times...)
	slices.Sort(sorted)
	return latency{percentile(sorted, 0.99), percentile(sorted, 1)}, err
}

// watchMemory follows the resident memory of a process until stop is called. stop returns its largest growth, in bytes.
func watchMemory(pid int) (stop func() int64) {
	ctx, cancel := context.WithCancel(context.Background())
	first, _ := residentBytes(pid)
	most := first
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ; ctx.Err() == nil; pauseFor(ctx, 20*time.Millisecond) {
			now, _ := residentBytes(pid)
			most = max(most, now)
		}
	})
	return func() int64 {
		cancel()
		watcher.Wait()
		return most - first
	}
}

// rebalance returns how long redis-cli takes to give the fourth node of a Redis Cluster its share of the keys.
func (b *moveBench) rebalance(ctx context.Context, flags []string) (time.Duration, error) {
	f := &fleet{}
	defer f.close()
	if err := f.startCluster(ctx); err != nil {
		return 0, err
	}
	proxy, err := f.add(ringmain, withDiscovery(ringmainProgram(b.binary, f.addresses(), 1)))
	if err != nil {
		return 0, err
	}
	if err := fill(proxy.server.Addr(), b.keys, func(i int) []any { return []any{"SET", movedKey(i), movedText} }); err != nil {
		return 0, err
	}
	f.remove(proxy)
	fourth, err := f.addClusterNode()
	if err != nil {
		return 0, err
	}
	cli := func(args ...string) error {
		if out, err := exec.CommandContext(ctx, "redis-cli", append([]string{"--cluster"}, args...)...).CombinedOutput(); err != nil {
			return fmt.Errorf("redis-cli --cluster %s: %w\n%s", args[0], err, out)
		}
		return nil
	}
	if err := cli("add-node", fourth.Addr(), f.nodes[0].Addr()); err != nil {
		return 0, err
	}
	if err := f.awaitCluster(ctx); err != nil {
		return 0, err
	}
	for cli("check", fourth.Addr()) != nil && ctx.Err() == nil {
		pauseFor(ctx, 100*time.Millisecond)
	}
	began := time.Now()
	err = cli(append([]string{"rebalance", fourth.Addr(), "--cluster-use-empty-masters"}, flags...)...)
	took := time.Since(began)
	if n, _ := fourth.Do("DBSIZE"); err == nil && (n == nil || n.(int64) < int64(b.keys/5)) {
		err = fmt.Errorf("the fourth node has got %v keys", n)
	}
	return took, err
}
