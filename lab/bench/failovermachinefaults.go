package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

// stopLimit is how long a process may take to end after SIGTERM. It exceeds a proxy's drain.timeout.
const stopLimit = 40 * time.Second

// machineFault is a fault of a site. It has a table of its own, with a row for each system.
type machineFault struct {
	name, title string
	// columns names the cells that play returns.
	columns []string
	// play stops the writers. A system that does not recover within longestOutage is a result, not an error.
	play       func(context.Context, *site, *writers) (cells []string, err error)
	appendOnly string        // the servers' setting
	except     string        // the name of a system to which the fault does not apply
	patience   time.Duration // see deployment.patience
}

var deathColumns = []string{"the node whose primary was there", "the node whose replica was there", "the untouched node", "writes"}

var machineFaults = []machineFault{
	{name: "machine", title: "a machine dies silently", columns: deathColumns, play: silentDeath(1), appendOnly: "no"},
	{name: "coordinator", title: "the coordinator's machine dies silently", columns: deathColumns, play: silentDeath(0), appendOnly: "no",
		except: "sole"},
	{name: "shutdown", title: "everything stops and starts again", play: fullRestart, appendOnly: "yes",
		columns: []string{"until writes work", "until all nodes have two copies", "writes"}},
	{name: "starved", title: "a primary is killed while all machines starve", play: starvedKill, appendOnly: "no", patience: starvedPatience,
		columns: []string{"its node", "the slower of the other two", "writes"}},
}

const machinesMethod = `- A machine is a group of processes. There are three, without relays. Each has the primary of one node, the replica of the previous
  node, and a Raft member or a sentinel. Each node has one client. The clients run elsewhere, and so does their proxy: the follower, or
  the sole one. The cluster has ` + "`cluster-require-full-coverage no`" + `, so that its untouched node can go on.
- A machine dies by ` + "`SIGSTOP`" + `, so its kernel still accepts connections. It stays dead, and the clients go on for %v, or until all are
  served. A node's cell has the longest pause of its client. Only a fleet has a coordinator: for Sentinel and the cluster, the two
  tables repeat one fault.
- For the full restart, the servers have ` + "`appendonly yes`" + `. Under load, the clients' proxy gets ` + "`SIGTERM`" + `, then the members or
  sentinels, then the servers. The servers start first, and the times count from then. Two copies means that the replica is linked and
  has its copy, and with Ringmain that it is ` + "`in_sync`" + `. What has not recovered after %v "needs an operator".
`

// reportMachineFault measures a fault in each system, and adds its table to the report.
func reportMachineFault(ctx context.Context, report *strings.Builder, binary string, systems []failoverSystem, fault machineFault) error {
	fmt.Fprintf(report, "\n| %s | %s |\n|---|%s\n", fault.title, strings.Join(fault.columns, " | "), strings.Repeat("---|", len(fault.columns)))
	for _, system := range systems {
		if system.name == fault.except {
			continue
		}
		cells, err := playMachineFault(ctx, binary, system, fault)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", system.name, fault.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s, %s: %s\n", system.name, fault.name, strings.Join(cells, ", "))
		fmt.Fprintf(report, "| %s | %s |\n", system.title, strings.Join(cells, " | "))
	}
	return nil
}

func playMachineFault(ctx context.Context, binary string, system failoverSystem, fault machineFault) ([]string, error) {
	s := &site{deployment: deployment{binary: binary, patience: fault.patience}, appendOnly: fault.appendOnly}
	defer s.close()
	if err := siteSetUps[system.name](s, ctx); err != nil {
		return nil, err
	}
	w, err := startWriters(ctx, &s.deployment, false)
	if err != nil {
		return nil, err
	}
	defer w.stop()
	pauseFor(ctx, calm)
	cells, err := fault.play(ctx, s, w)
	if err == nil {
		err = ctx.Err() // an interrupted run says nothing about recovery
	}
	return cells, err
}

// silentDeath returns the fault that freezes the machine at a distance from the coordinator's.
func silentDeath(distance int) func(context.Context, *site, *writers) ([]string, error) {
	return func(ctx context.Context, s *site, w *writers) (cells []string, err error) {
		coordinator, err := s.coordinator(ctx)
		if err != nil {
			return nil, err
		}
		dead := (coordinator + distance) % machineCount
		if err := together(s.processesOn(dead), (*redistest.Server).Stop); err != nil {
			return nil, err
		}
		began := time.Now()
		pauseFor(ctx, shortestOutage)
		since := time.Now()
		timeUntil(ctx, began, func() bool { return w.servedSince(since) })
		pauseFor(ctx, calm)
		w.stop()
		for _, node := range nodesAround(dead) {
			cells = append(cells, recovery{w.all[node].longestWait, w.all[node].servedSince(since)}.String())
		}
		loss, err := lossOf(ctx, w, since)
		return append(cells, loss), err
	}
}

// fullRestart stops all processes in order, and starts them again.
func fullRestart(ctx context.Context, s *site, w *writers) ([]string, error) {
	for _, replica := range s.replicas { // which refuses to stop while it writes its first append-only file
		if err := awaitReply(ctx, replica, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO", "persistence"); err != nil {
			return nil, err
		}
	}
	var targets []*redistest.Server
	for _, t := range s.targets {
		targets = append(targets, t.server)
	}
	onMachines := len(targets) - len(targets)%machineCount
	for _, group := range [][]*redistest.Server{targets[onMachines:], targets[:onMachines], s.nodes} {
		if err := together(group, func(p *redistest.Server) error { return p.Terminate(stopLimit) }); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	for _, group := range [][]*redistest.Server{s.nodes, targets} {
		if err := together(group, (*redistest.Server).Restart); err != nil {
			return nil, err
		}
	}
	var writes, copies recovery
	var watchers sync.WaitGroup
	watchers.Go(func() { writes = timeUntil(ctx, began, func() bool { return w.servedSince(began) }) })
	watchers.Go(func() { copies = timeUntil(ctx, began, s.hasTwoCopies) })
	watchers.Wait()
	since := time.Now()
	pauseFor(ctx, calm)
	w.stop()
	loss, err := lossOf(ctx, w, since)
	return []string{writes.String(), copies.String(), loss}, err
}

// recovery is how long something took to work again, if it did.
type recovery struct {
	took time.Duration
	done bool
}

func (r recovery) String() string {
	if !r.done {
		return "needs an operator"
	}
	return fmt.Sprintf("%.2f s", r.took.Seconds())
}

// timeUntil polls a condition, and gives up longestOutage after began.
func timeUntil(ctx context.Context, began time.Time, condition func() bool) recovery {
	for !condition() {
		if pauseFor(ctx, 25*time.Millisecond); ctx.Err() != nil || time.Since(began) > longestOutage {
			return recovery{}
		}
	}
	return recovery{took: time.Since(began), done: true}
}

// lossOf returns the cell with the lost writes. The keys of a client that has not been served since a time cannot be looked for,
// and are counted apart. Call it after stop.
func lossOf(ctx context.Context, w *writers, since time.Time) (string, error) {
	unchecked := 0
	served := &writers{all: slices.DeleteFunc(slices.Clone(w.all), func(client *writer) bool {
		if client.servedSince(since) {
			return false
		}
		unchecked += len(client.acknowledged)
		return true
	})}
	r, err := served.result(ctx)
	cell := fmt.Sprintf("%d of %d lost", r.lost, r.acknowledged)
	if unchecked > 0 {
		cell += fmt.Sprintf(", %d more not checked", unchecked)
	}
	return cell, err
}
