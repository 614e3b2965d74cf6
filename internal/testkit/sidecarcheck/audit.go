// Package sidecarcheck has the applications of a fleet of sidecars, which use a cache, the locks lock:* and the counters counter:* in
// several databases, and checks their replies. It has no I/O and no clock, so a simulation and a test with real processes can share it.
//
// All databases use the same names. Times are durations since any fixed moment. Replies are nil, int64, string, []any or error.
package sidecarcheck

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/lockcheck"
)

// The errors of Check wrap these.
var (
	ErrOldValue       = errors.New("an old value")
	ErrKeyCameBack    = fmt.Errorf("%w after a miss", ErrOldValue)
	ErrSecondHolder   = errors.New("a second holder")
	ErrRepeatedNumber = errors.New("a repeated number")
	ErrSentTwice      = errors.New("a write is sent twice")
	ErrNeedlessLoss   = errors.New("a key is forgotten although no write has failed that permits it")
	ErrWrongReply     = errors.New("a wrong reply")
)

// ErrLost takes the place of a reply if the connection has ended.
var ErrLost = errors.New("UNCERTAIN the connection has ended")

// Client decides what one connection sends. One goroutine calls its methods in turn.
type Client interface {
	// Next returns a command, or nil if the client has finished.
	Next(now time.Duration) []string
	// Done takes the reply to that command.
	Done(now time.Duration, reply any)
}

// Options describe the set-up.
type Options struct {
	// Databases is how many are used, from 0 on.
	Databases int
	// Tags has hash tags with their braces, at least one for each server of the cache.
	Tags []string
	// NoCacheScripts is for fleets with a proxy of an earlier release, for which a pending script keeps a hanging server in use for 30 s.
	NoCacheScripts bool
	// SeesServers promises calls of Audit.Sent and Audit.Executed.
	SeesServers bool
	// MaxTTL is max_ttl of the locks.
	MaxTTL time.Duration
	Seed   uint64
}

// Audit has the commands and replies of all clients. It may be used concurrently.
type Audit struct {
	options   Options
	databases []*database

	mu      sync.Mutex // also guards the databases
	traffic map[effect]*delivery
	// unacknowledged counts the writes of each key that are pending, or have failed, except those with NX.
	unacknowledged map[string]int
	isPlain        bool // see SetPlain
	allowed        [eventCount]bool
	clients        int
	counts         Counts
	searches       bool  // see SetSearching
	wrong          error // see report
}

type database struct {
	cache    *history.History
	absences absences
	cold     coldKeys
	locks    *lockcheck.Log
	counters [counterKeys]counter
}

// Counts show whether a run proves anything. They leave out probes.
type Counts struct {
	// Hits is the number of reads that found a value, and Denials that of attempts to take a lock that was held.
	Hits, Grants, Denials, Numbers int
	// Misses is the number of reads that found no value, and Searches that of KEYS and whole iterations of SCAN.
	Misses, Searches int
	// Errors does not include ErrLost.
	Errors int
	// Forgotten counts the keys of acknowledged writes that no server has executed, and Repeated those of reads that were sent again.
	// Uncertain counts the other writes that got UNCERTAIN from a proxy. They need Options.SeesServers.
	Forgotten, Repeated, Uncertain int
}

// New returns an audit without clients.
func New(o Options) *Audit {
	a := &Audit{options: o, traffic: map[effect]*delivery{}, unacknowledged: map[string]int{}}
	fromRequest := func(time.Duration) time.Duration { return 0 } // holders count the TTL from before their request
	for range o.Databases {
		d := &database{cache: history.New(), absences: absences{}, locks: lockcheck.New(fromRequest)}
		d.cache.Forget(0, math.MaxInt64) // a Probe shows that the cache keeps anything at all
		a.databases = append(a.databases, d)
	}
	return a
}

// SetSearching decides whether applications also search the cache, and read keys that their scripts do not declare. At first they do not,
// because a server that is out then returns empty, which hides any gap in the record of named keys.
func (a *Audit) SetSearching(on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.searches = on
}

// SetPlain limits the use of the cache to GET, MGET and the writes that succeed although their server fails.
func (a *Audit) SetPlain() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isPlain = true
}

// Event is something that explains a further error.
type Event int

const (
	// ServerIsFull explains OOM from the cache.
	ServerIsFull Event = iota
	eventCount
)

// Expect is called before an event.
func (a *Audit) Expect(e Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.allowed[e] = true
}

// Counts returns the numbers so far.
func (a *Audit) Counts() Counts {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts
}

// Check returns the first broken promise of each kind and database, or nil.
func (a *Audit) Check() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	found := []error{a.wrong}
	for number, d := range a.databases {
		report := func(kind error, cases ...string) {
			if len(cases) > 0 {
				found = append(found, fmt.Errorf("%w in database %d: %s", kind, number, cases[0]))
			}
		}
		if err := d.cache.Check(); err != nil {
			report(ErrOldValue, err.Error())
		}
		report(ErrKeyCameBack, d.absences.returns()...)
		report(ErrSecondHolder, d.locks.Overlaps()...)
		report(ErrRepeatedNumber, d.locks.FencesOutOfOrder()...)
		for _, c := range d.counters {
			report(ErrRepeatedNumber, c.repeated...)
			report(ErrWrongReply, c.excessive...)
		}
	}
	return errors.Join(found...)
}

// newClient returns a number that no other client has.
func (a *Audit) newClient() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.clients++
	return a.clients
}

// reject records a reply that no rule allows. The caller has the lock.
func (a *Audit) reject(command []string, reply any) {
	a.report(fmt.Errorf("%w: %q gets %v", ErrWrongReply, command, reply))
}

// report keeps the first error for Check. The caller has the lock.
func (a *Audit) report(err error) {
	if a.wrong == nil {
		a.wrong = err
	}
}

// errorCode returns the first word of an error, or "" for another reply.
func errorCode(reply any) (code string) {
	if err, failed := reply.(error); failed {
		code, _, _ = strings.Cut(err.Error(), " ")
	}
	return code
}
