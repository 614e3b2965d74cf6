// Program bench compares Ringmain with other proxies and with redis-server itself. It can also compare two builds of
// Ringmain. All proxies use the same redis-servers on the same machine. Each round measures all proxies one after the
// other, and the results are medians of several rounds.
//
// Run it from the root of the repository:
//
//	go run -C lab ./bench                    # Ringmain, twemproxy and redis-server, under half an hour
//	go run -C lab ./bench -predixy PATH      # the same, with predixy
//	go run -C lab ./bench -only "64 KiB"     # only some of the loads
//	go run -C lab ./bench -quick             # fewer and shorter runs, under two minutes
//	go run -C lab ./bench -ab OLD NEW        # two binaries of Ringmain; with -only replica, just on a node with a replica
//	go run -C lab ./bench -ab -sidecars OLD NEW  # the same in the sidecars' set-up, under five minutes
//	go run -C lab ./bench -startup           # time from start to the first reply
//	go run -C lab ./bench -tls               # clients with TLS, under two minutes
//	go run -C lab ./bench -cluster           # CPU time with a Redis Cluster and with plain servers, under three minutes
//	go run -C lab ./bench -pipelines         # the effect of very long pipelines on other clients
//	go run -C lab ./bench -large             # the effect of very large replies on other clients
//	go run -C lab ./bench -moves             # keys move from three servers to four, under ten minutes
//	go run -C lab ./bench -restore           # a restore beside redis-cli --pipe, about five minutes
//	go run -C lab ./bench -failover          # primaries and machines fail behind Ringmain, Sentinel and Redis Cluster, about ten minutes
//	go run -C lab ./bench -outages           # a server of a cache fails behind Ringmain and twemproxy, about four minutes
//	go run -C lab ./bench -idle-fleet        # the CPU time of these systems without clients, under two minutes
//	go run -C lab ./bench -sidecars          # 5 and 30 identical sidecars, and 1,000 imitated ones, about five minutes
//	go run -C lab ./bench -replicas          # the cost of waiting for a replica, about two minutes
//	go run -C lab ./bench -delay             # round trips, percentiles and moves with distant servers, under five minutes
//	go run -C lab ./bench -features          # the cost of a managed pool, a fleet, replicas, TLS and guards, about eight minutes
//	go run -C lab ./bench -quorum            # locks and counters, under ten minutes
//	go run -C lab ./bench -quorum -quick     # the same, under two minutes
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are the settings from the command line.
type options struct {
	quick     bool
	ab        bool
	startup   bool
	tls       bool
	quorum    bool
	pipelines bool
	large     bool
	followers bool
	idleFleet bool
	sidecars  bool
	near      bool
	cluster   bool
	moves     bool
	restore   bool
	failover  bool
	outages   bool
	replicas  bool
	features  bool
	delay     bool
	systems   string        // the systems of -failover, -idle-fleet and -outages, with commas; "" for all
	spread    bool          // Ringmain's pool has spreadPrefixes; only -ab sets this
	rounds    int           // number of rounds of the comparison
	pairs     int           // number of pairs for -ab
	loops     int           // number of Ringmain's event loops
	idle      int           // number of connections in the measurement of idle connections; 0: do not measure this
	slice     time.Duration // target duration of one measurement
	budget    time.Duration // time limit for everything
	only      string        // part of the names of the cases to run; "" for all
	out       string        // folder for the results
	data      string        // folder for the servers' data of -quorum; "" for the system's temporary folder
	binary    string        // path of Ringmain; "" builds it from this tree
	follower  string        // path of Ringmain for the follower of -sidecars; "" for the same
	predixy   string        // path of predixy; "" if it is not compared
	busy      bool          // other programs keep all CPUs busy during the comparison
	targets   []string
	args      []string // arguments after the flags
}

// minPairs is the minimum number of pairs for -ab. With fewer pairs, the confidence interval would
// be too wide.
const minPairs = 9

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := enterRoot()
	if err == nil {
		err = run(ctx, os.Args[1:])
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	o, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, o.budget,
		fmt.Errorf("the time budget of %v is used up (see -budget)", o.budget))
	defer cancel()
	if err := raiseFileLimit(); err != nil {
		fmt.Fprintln(os.Stderr, "bench: file limit:", err)
	}
	mode := runComparison
	switch {
	case o.ab:
		mode = runAB
	case o.startup:
		mode = runStartup
	case o.tls:
		mode = runTLS
	case o.quorum:
		mode = runQuorum
	case o.pipelines:
		mode = runPipelines
	case o.large:
		mode = runLargeReplies
	case o.followers:
		mode = runFollowers
	case o.idleFleet:
		mode = runIdleFleet
	case o.sidecars:
		mode = runSidecars
	case o.near:
		mode = runNear
	case o.cluster:
		mode = runCluster
	case o.moves:
		mode = runMoves
	case o.restore:
		mode = runRestore
	case o.failover:
		mode = runFailover
	case o.outages:
		mode = runOutages
	case o.replicas:
		mode = runReplicas
	case o.features:
		mode = runFeatures
	case o.delay:
		mode = runDelay
	}
	err = mode(ctx, o)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx) // err only says that ctx has ended, and not why
	}
	return err
}

func parse(args []string) (options, error) {
	var o options
	var targets string
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.BoolVar(&o.quick, "quick", false, "fewer and shorter runs")
	f.BoolVar(&o.ab, "ab", false, "compare two binaries of Ringmain: bench -ab OLD NEW")
	f.BoolVar(&o.startup, "startup", false, "measure the time from start to the first reply")
	f.BoolVar(&o.tls, "tls", false, "compare clients with TLS to clients without, and to twemproxy behind stunnel")
	f.BoolVar(&o.quorum, "quorum", false, "compare counters to plain INCR and to etcd, and locks to redsync, on three servers with fsync")
	f.BoolVar(&o.pipelines, "pipelines", false, "measure the effect on other clients while ten clients send a million commands each before they read")
	f.BoolVar(&o.large, "large", false, "measure the effect on other clients while one client reads values of 100 MB")
	f.BoolVar(&o.followers, "followers", false, "measure the load that a thousand proxies of a fleet put on each server")
	f.BoolVar(&o.idleFleet, "idle-fleet", false, "measure the CPU time of Ringmain, Sentinel and Redis Cluster with six servers and no clients")
	f.BoolVar(&o.sidecars, "sidecars", false, "measure the idle load and the time to reroute of 5 and 30 sidecars, and of 1,000 imitated ones; -only takes some of 5,30,imitated; with -ab, compare in this set-up")
	f.StringVar(&o.follower, "follower", "", "binary of Ringmain whose follower -sidecars compares a standby with (default: the same)")
	f.BoolVar(&o.near, "near", false, "compare reads of a hot key from the near cache with those from one redis-server")
	f.BoolVar(&o.cluster, "cluster", false, "compare Ringmain's CPU time for commands to a Redis Cluster with that for commands to plain servers")
	f.BoolVar(&o.moves, "moves", false, "measure how keys move from three servers to four, and compare with redis-cli --cluster rebalance")
	f.BoolVar(&o.restore, "restore", false, "compare ringmain restore with redis-cli --pipe")
	f.BoolVar(&o.failover, "failover", false, "measure lost writes and the pause when a primary or a machine fails; -only takes some of "+strings.Join(faultNames(), ","))
	f.StringVar(&o.systems, "systems", "", "the systems of -failover and -idle-fleet (default sole,fleet,sentinel,cluster), or of -outages (default ringmain,twemproxy)")
	f.BoolVar(&o.outages, "outages", false, "measure failed commands, old values and waits when a server of a cache fails; -only takes some of crash,restart,stall,hang")
	f.BoolVar(&o.replicas, "replicas", false, "compare the throughput with a managed replica to that with an asynchronous one")
	f.BoolVar(&o.features, "features", false, "compare a managed pool, a fleet, replicas, TLS and guarded scripts with a plain pool")
	f.BoolVar(&o.delay, "delay", false, "compare with direct connections and twemproxy while the servers are distant; -only takes trips, percentiles or drain")
	f.StringVar(&o.predixy, "predixy", os.Getenv("PREDIXY"), "binary of predixy, to compare with it, too")
	f.BoolVar(&o.busy, "busy", false, "keep all CPUs busy with other work during the comparison")
	f.IntVar(&o.rounds, "rounds", 0, "rounds of the comparison (default 11, or 9 with -quorum, 5 with -tls and -delay, 3 with -quick; 3 with -outages, or 1 if quick)")
	f.IntVar(&o.pairs, "pairs", 11, "pairs of -ab, at least 9")
	f.IntVar(&o.loops, "loops", 1, "event loops of Ringmain; twemproxy has one")
	f.IntVar(&o.idle, "idle", -1, "idle clients when idle proxies are measured, 0 to leave this out (default 9000, or 2000 with -quick)")
	f.DurationVar(&o.slice, "slice", 0, "target duration of one measurement (default 1.3s, or 2s with -ab and -delay, 0.6s with -features, 0.2s with -quick, 0.8s with -quorum -quick)")
	f.DurationVar(&o.budget, "budget", 0, "time limit; the report then has the results so far (default 29m, or 10m with -quorum)")
	f.StringVar(&o.only, "only", "", "run only cases with this in their name, such as \"GET P=16 \"")
	f.StringVar(&o.out, "out", "bench/results", "folder for the results")
	f.StringVar(&o.data, "data", "", "folder for the servers' data of -quorum, on a real disk (default: the system's for temporary files)")
	f.StringVar(&o.binary, "ringmain", os.Getenv("RINGMAIN_PROGRAM"), "binary of Ringmain (default: RINGMAIN_PROGRAM, or built from this tree)")
	f.StringVar(&targets, "targets", "", "what to measure (default ringmain,twemproxy,direct, or ringmain,direct with -pipelines); direct is one redis-server; predixy needs -predixy")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	o.args, o.targets = f.Args(), strings.Split(targets, ",")
	if targets == "" {
		o.targets = o.defaultTargets()
	}
	return o.complete()
}

func (o options) defaultTargets() []string {
	switch {
	case o.pipelines: // without twemproxy, which stops answering when it gets such long pipelines
		return []string{ringmain, direct}
	case o.predixy != "":
		return []string{ringmain, twemproxy, predixy, direct}
	}
	return []string{ringmain, twemproxy, direct}
}

// complete checks all options, and sets the defaults that depend on the kind of the measurement.
func (o options) complete() (options, error) {
	if o.rounds == 0 {
		switch {
		case o.quick && o.outages:
			o.rounds = 1
		case o.quick, o.outages:
			o.rounds = 3
		case o.quorum:
			o.rounds = 9
		case o.tls, o.delay:
			o.rounds = 5
		default:
			o.rounds = 11
		}
	}
	if o.idle < 0 {
		o.idle = 9000
		if o.quick {
			o.idle = 2000
		}
	}
	if o.slice == 0 {
		switch {
		case o.quorum && o.quick:
			o.slice = 800 * time.Millisecond
		case o.ab:
			o.slice = 2 * time.Second
		case o.quick:
			o.slice = 200 * time.Millisecond
		case o.delay:
			o.slice = 2 * time.Second
		case o.features:
			o.slice = 600 * time.Millisecond
		default:
			o.slice = 1300 * time.Millisecond
		}
	}
	if o.budget == 0 {
		o.budget = 29 * time.Minute
		if o.quorum {
			o.budget = 10 * time.Minute
		}
	}
	return o, o.check()
}

// check returns an error if an option is invalid.
func (o *options) check() error {
	switch {
	case o.ab && len(o.args) != 2:
		return errors.New("-ab takes two binaries: bench -ab OLD NEW")
	case !o.ab && len(o.args) > 0:
		return fmt.Errorf("unexpected argument %q", o.args[0])
	case o.pairs < minPairs || o.pairs > 1000:
		return fmt.Errorf("-pairs %d: must be %d to 1000", o.pairs, minPairs)
	case o.rounds < 1 || o.rounds > 1000:
		return fmt.Errorf("-rounds %d: must be 1 to 1000", o.rounds)
	case o.slice < 100*time.Millisecond || o.slice > time.Minute:
		return fmt.Errorf("-slice %v: must be 100ms to 1m", o.slice)
	case o.predixy == "" && slices.Contains(o.targets, predixy):
		return errors.New("-targets predixy: set -predixy or PREDIXY to the path of its binary")
	case o.idle > 25000:
		return fmt.Errorf("-idle %d: at most 25000, one machine has no more ports for one address", o.idle)
	}
	return nil
}
