package integration

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
)

// faultyServer is a server that faults are injected into. One goroutine uses it.
type faultyServer struct {
	*redistest.Server
	link *toxicLink // nil: there is none
	rng  *rand.Rand
	// longest is the maximum duration of an outage.
	longest time.Duration
	// during is called in the middle of an outage; nil: nothing.
	during func(v *faultyServer)
	saved  bool // it has a dump
}

// newFaultyServers returns the first n servers.
func newFaultyServers(list []*redistest.Server, n int, longest time.Duration, seed uint64) (faulty []*faultyServer) {
	for i, s := range list[:n] {
		faulty = append(faulty, &faultyServer{Server: s, rng: ledger.Random(seed, i), longest: longest})
	}
	return faulty
}

// fault is a kind of fault. do injects the fault, and undoes it before it returns.
type fault struct {
	name string
	do   func(v *faultyServer) error
}

// A crash ends the server's process. During a pause, the process stays alive.
var (
	crashes = []fault{
		{"killed, restarted empty", func(v *faultyServer) error { return v.crash(true, v.outage) }},
		{"killed, restarted with an old dump", func(v *faultyServer) error { return v.crash(false, v.outage) }},
		{"killed, restarted at once with an old dump", func(v *faultyServer) error { return v.crash(false, func() {}) }},
	}
	pauses = []fault{
		{"paused", (*faultyServer).pause},
		{"disconnected", func(v *faultyServer) error {
			_, err := v.Do("CLIENT", "KILL", "TYPE", "normal")
			return err
		}},
	}
)

// save makes a dump that the server may be restarted with.
func (v *faultyServer) save() error {
	_, err := v.Do("SAVE")
	v.saved = err == nil
	return err
}

// crash kills the server, and restarts it after an outage, empty or with its last dump.
func (v *faultyServer) crash(empty bool, outage func()) error {
	v.Kill()
	outage()
	if empty {
		if err := os.Remove(filepath.Join(v.Dir(), "dump.rdb")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		v.saved = false
	}
	return v.Restart()
}

func (v *faultyServer) pause() error {
	if err := v.Stop(); err != nil {
		return err
	}
	v.outage()
	return v.Continue()
}

// outage lasts for a random time. Most outages are so short that they are hardly noticed.
func (v *faultyServer) outage() {
	v.randomSleep()
	if v.during != nil {
		v.during(v)
	}
}

func (v *faultyServer) randomSleep() {
	part := v.rng.Float64()
	<-time.After(time.Duration(part * part * float64(v.longest)))
}

// faultInjector injects faults into servers in turn.
type faultInjector struct {
	faulty []*faultyServer
	// faults are injected one after the other, repeatedly, beginning with number first.
	faults []fault
	first  int
	// least is the number of faults that a run injects even if its time is over.
	least int
	// between is called after most faults; nil: never.
	between func(v *faultyServer)
	// counts has the number of injected faults by name.
	counts map[string]int
	// enough reports whether the test has seen all it needs, for which a busy machine takes longer. It may be nil.
	enough func() bool
}

// goesOn reports whether a run that should end at this time continues.
func (a *faultInjector) goesOn(end time.Time) bool {
	late := time.Since(end)
	return late < 0 || a.enough != nil && !a.enough() && late < testTimeout
}

// run injects faults for a while, and returns with all servers running.
func (a *faultInjector) run(lasts time.Duration) error {
	a.counts = map[string]int{}
	end := time.Now().Add(lasts)
	for i := 0; i < a.least || a.goesOn(end); i++ {
		v := a.faulty[i%len(a.faulty)]
		if v.rng.IntN(3) > 0 || !v.saved {
			if err := v.save(); err != nil {
				return err
			}
			v.randomSleep() // makes the dump older
		}
		f := a.faults[(a.first+i)%len(a.faults)]
		a.counts[f.name]++
		if err := f.do(v); err != nil {
			return err
		}
		if a.between != nil && v.rng.IntN(3) > 0 {
			a.between(v)
		}
		v.randomSleep()
	}
	return nil
}
