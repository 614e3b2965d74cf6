package ledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/redistest"
)

// Outcome says whether a command was executed.
type Outcome int

const (
	executed Outcome = iota
	// Unexecuted means that the command was certainly not executed.
	Unexecuted
	// Uncertain means that the command may have been executed. If it has not been executed yet, it never will be.
	Uncertain
	// Unexpected means that the proxy should never return this error.
	Unexpected
)

// Ringmain classifies an error reply of Ringmain.
func Ringmain(text string) Outcome {
	switch {
	case strings.HasPrefix(text, "UNCERTAIN "):
		return Uncertain
	case strings.HasPrefix(text, "CLUSTERDOWN "), strings.HasPrefix(text, "EXECABORT "):
		return Unexecuted
	}
	return Unexpected
}

// Options are the options of a Load.
type Options struct {
	// Addr is the address of the proxy. Others are the addresses of further proxies for the same keys. Each connection
	// uses a random address from both fields.
	Addr   string
	Others []string
	// Actors is the number of clients. Pairs is the number of pairs of keys that each client has. Both keys of a pair are on
	// the same server. Most commands use only a sixth of the pairs, always the same ones.
	Actors, Pairs int
	// Cold is the number of further pairs, which no actor uses between Begin and End. A test can write them with
	// WriteCold, for example while a server is down, and check them later with ReadCold.
	Cold int
	Seed uint64
	// Classify classifies error replies. If it is nil, the function Ringmain classifies them.
	Classify func(text string) Outcome
	// Plain is set if the proxy does not support transactions.
	Plain bool
	// MayClose is set if the proxy sometimes closes connections. After that, it can still execute commands from these
	// connections. MayDie is set if the test sometimes kills and restarts the proxy. A restarted proxy never executes
	// commands that were sent before it was killed.
	MayClose, MayDie bool
}

// Load puts load on a proxy. Keys, Fill, Read and Close must not be called between Begin and End.
type Load struct {
	*Ledger
	options Options
	actors  []*actor
	cold    *actor        // the actor of the cold keys, which is not in actors
	stop    chan struct{} // closed by End
	running sync.WaitGroup
}

// New returns a Load. Begin starts it.
func New(o Options) *Load {
	if o.Classify == nil {
		o.Classify = Ringmain
	}
	l := &Load{Ledger: newLedger(), options: o}
	for i := range o.Actors {
		l.actors = append(l.actors, l.actor(i, o.Pairs))
	}
	l.cold = l.actor(o.Actors, o.Cold)
	return l
}

// Random returns a random number generator. Its numbers depend on seed and n. If two generators have a different seed or n,
// they return different numbers from the start, even if seed and n are small.
func Random(seed uint64, n int) *rand.Rand {
	mixer := rand.New(rand.NewPCG(seed, uint64(n)))
	for range 8 {
		mixer.Uint64()
	}
	return rand.New(rand.NewPCG(mixer.Uint64(), mixer.Uint64()))
}

// actor creates an actor with its pairs of keys. The number of the actor is part of the names of its keys.
func (l *Load) actor(number, pairs int) *actor {
	a := &actor{load: l, rng: Random(l.options.Seed, number), hot: max(1, pairs/6)}
	for k := range pairs {
		tag := fmt.Sprintf("{%d:%d}", number, k)
		a.pairs = append(a.pairs, [2]*entry{l.entry(tag + "a"), l.entry(tag + "b")})
	}
	return a
}

// allActors returns all actors, including the one with the cold keys.
func (l *Load) allActors() []*actor { return append(slices.Clip(l.actors), l.cold) }

// Keys returns a map with all keys. The value for a key is the number of reads that found nothing although the key was
// written.
func (l *Load) Keys() map[string]int {
	all := map[string]int{}
	for _, a := range l.allActors() {
		for _, pair := range a.pairs {
			for _, e := range pair {
				all[e.key] = e.forgotten
			}
		}
	}
	return all
}

// Fill writes all keys. It repeats refused commands until the timeout has passed.
func (l *Load) Fill(timeout time.Duration) error {
	return l.repeatCalls(timeout, func(a *actor, e *entry) call { return a.set(e) })
}

// Read reads all keys. It repeats refused commands until the timeout has passed.
func (l *Load) Read(timeout time.Duration) error {
	return l.repeatCalls(timeout, func(_ *actor, e *entry) call { return get(e) })
}

// repeatCalls executes a call on every key. It repeats the calls on a pair of keys until both are executed, and returns an error if
// they fail after the timeout. callFor returns the call for a key.
func (l *Load) repeatCalls(timeout time.Duration, callFor func(*actor, *entry) call) error {
	end := time.Now().Add(timeout)
	for _, a := range l.allActors() {
		for i, pair := range a.pairs {
			for {
				failed, err := a.callPair(i, callFor)
				if failed == 0 && err == nil {
					break
				}
				if time.Now().After(end) {
					return errors.Join(fmt.Errorf("a command on %s or %s was not executed", pair[0].key, pair[1].key), err)
				}
				<-time.After(5 * time.Millisecond)
			}
		}
	}
	return nil
}

// callPair executes a call on each of the two keys of a pair. failed is the number of calls that were not executed, or whose
// outcome is unknown.
func (a *actor) callPair(pair int, callFor func(*actor, *entry) call) (failed int, err error) {
	calls := []call{callFor(a, a.pairs[pair][0]), callFor(a, a.pairs[pair][1])}
	err = a.perform(0, calls)
	for _, c := range calls {
		if c.outcome != executed {
			failed++
		}
	}
	return failed, err
}

// WriteCold writes a part of the cold keys, so that ReadCold can later read the same part. The pairs of cold keys are
// divided into classes: the pair with the index i belongs to the class with the number i % classes. WriteCold writes the
// pairs of one class until the timeout has passed, and returns how many it has written. It repeats refused writes.
//
// The actors may run at the same time, but not another WriteCold or ReadCold.
func (l *Load) WriteCold(class, classes int, timeout time.Duration) (written int, err error) {
	end := time.Now().Add(timeout)
	for i := class % classes; i < len(l.cold.pairs) && time.Now().Before(end); i += classes {
		failed, err := l.cold.callPair(i, func(a *actor, e *entry) call { return a.set(e) })
		if err != nil && !l.mayBreak() {
			return written, err
		}
		if failed == 0 {
			written++
			continue
		}
		i -= classes // repeat this pair
		<-time.After(time.Millisecond)
	}
	return written, nil
}

// ReadCold reads the pairs of cold keys that belong to one class (see WriteCold). It stops after the timeout.
func (l *Load) ReadCold(class, classes int, timeout time.Duration) error {
	end := time.Now().Add(timeout)
	for i := class % classes; i < len(l.cold.pairs) && time.Now().Before(end); i += classes {
		_, err := l.cold.callPair(i, func(_ *actor, e *entry) call { return get(e) })
		if err != nil && !l.mayBreak() {
			return err
		}
	}
	return nil
}

// Begin starts the actors.
func (l *Load) Begin() {
	l.stop = make(chan struct{})
	for _, a := range l.actors {
		l.running.Go(a.run)
	}
}

// End stops the actors and waits for them. It does nothing if they do not run.
func (l *Load) End() {
	if l.stop != nil && !l.stopping() {
		close(l.stop)
	}
	l.running.Wait()
}

// mayBreak reports whether connections to the proxy can break in this test.
func (l *Load) mayBreak() bool { return l.options.MayClose || l.options.MayDie }

// stopping reports whether End was called.
func (l *Load) stopping() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// Close stops the actors if they still run, and closes their connections.
func (l *Load) Close() {
	l.End()
	for _, a := range l.allActors() {
		for i := range a.conns {
			a.disconnect(i)
		}
	}
}

// actor is the only client that writes its keys. It has several connections, and sends up to eight commands at a
// time, at most one for each key.
type actor struct {
	load  *Load
	rng   *rand.Rand
	pairs [][2]*entry // both keys of a pair are on one server
	hot   int         // number of pairs that are used most of the time
	conns [3]*redistest.Conn
}
