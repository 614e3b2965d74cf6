package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// A starving machine runs for starvedRun, and then stands still for up to longestStall.
	starvedRun, longestStall = 100 * time.Millisecond, 800 * time.Millisecond
	// starvedPatience is the clients' timeout. It outlasts the stalls of a primary and its replica, so that these do not hide a reply.
	starvedPatience = 3 * longestStall
)

const starvedMethod = `- A starving machine runs for %v, and then stands still for a random time of up to %v, independently of the others. This begins a
  second before the kill, and lasts until all clients are served. They wait for %v here. Runs differ by several seconds.
`

// starvedKill kills a primary that is not on the coordinator's machine, while all other processes on the machines starve.
func starvedKill(ctx context.Context, s *site, w *writers) ([]string, error) {
	coordinator, err := s.coordinator(ctx)
	if err != nil {
		return nil, err
	}
	nodes := nodesAround((coordinator + 1) % machineCount)
	victim := s.primaries[nodes[0]]
	var machines [][]*redistest.Server
	for machine := range machineCount {
		machines = append(machines, slices.DeleteFunc(s.processesOn(machine), func(p *redistest.Server) bool { return p == victim }))
	}
	relieve := starve(ctx, machines)
	pauseFor(ctx, calm)
	victim.Kill()
	killed := time.Now()
	served := timeUntil(ctx, killed, func() bool { return w.servedSince(killed) })
	if err := relieve(); err != nil {
		return nil, err
	}
	relieved := time.Now()
	timeUntil(ctx, relieved, func() bool { return w.servedSince(relieved) })
	w.stop()
	pause := func(node int) time.Duration { return w.all[node].longestWait }
	cells := []string{recovery{pause(nodes[0]), true}.String(), recovery{max(pause(nodes[1]), pause(nodes[2])), true}.String()}
	if !served.done {
		cells[0] = fmt.Sprintf("not all served within %v", longestOutage)
	}
	loss, err := lossOf(ctx, w, relieved)
	return append(cells, loss), err
}

// starve keeps stopping the processes of each machine. The caller must call relieve, after which they all run.
func starve(ctx context.Context, machines [][]*redistest.Server) (relieve func() error) {
	ctx, cancel := context.WithCancel(ctx)
	errs := make([]error, len(machines))
	var starving sync.WaitGroup
	for i, processes := range machines {
		starving.Go(func() {
			for errs[i] == nil && ctx.Err() == nil {
				err := together(processes, (*redistest.Server).Stop)
				pauseFor(ctx, rand.N(longestStall))
				errs[i] = errors.Join(err, together(processes, (*redistest.Server).Continue))
				pauseFor(ctx, starvedRun)
			}
		})
	}
	return func() error {
		cancel()
		starving.Wait()
		return errors.Join(errs...)
	}
}
