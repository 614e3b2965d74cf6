// Package admin is the HTTP server for monitoring and operators: probes, metrics, the dashboard, and the API for
// operators, for example to drain a server or to reload the configuration.
//
// Each event loop has its own counters, which no other goroutine reads. When metrics are requested, each loop makes a
// copy of its counters.
package admin

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ringmain/health"
	"ringmain/internal/admin/dashboard"
	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/metric"
	"ringmain/internal/metric/hotkeys"
	"ringmain/internal/state/advice"
)

// Loop is an event loop.
type Loop interface {
	// Post calls f on the event loop. If the loop does not accept the call, Post returns false, and f will not be called.
	// Any goroutine may call Post. It does not block.
	Post(f func()) bool
	// Stats returns a copy of the loop's counters. It is called on the loop.
	Stats() LoopStats
	// HotKeys returns the hottest keys on this loop for each measure, for example those with the most commands and those
	// with the most bytes. It is called on the loop.
	HotKeys(measures ...hotkeys.Measure) hotkeys.Counts
}

// Store tells how fast the store of a fleet is. Any goroutine may call its methods.
type Store interface {
	// SlowDisks returns the slow disks of the store's members. isMember is false if this proxy uses no store. A call makes idle members
	// use their disks, so the history does without it.
	SlowDisks() (list []api.SlowDisk, isMember bool)
	// UnwritableDisks returns the members that cannot write, likewise. It may wait for half a second.
	UnwritableDisks() []api.UnwritableDisk
	// StoreCalls returns the durations of this proxy's calls, or nil if they are not measured.
	StoreCalls() *metric.Histogram
}

// Options are the parameters of New.
type Options struct {
	// Version is the version of Ringmain.
	Version string
	Loops   []Loop
	// Families has the names of the command families, in the order of LoopStats.Commands. A family is a group of commands
	// that are counted together. Servers returns the names of the servers, in the order of LoopStats.Servers. If an
	// element has empty names, there is no server at its index. All these names become labels of the metrics, and each
	// label needs memory. So the names must never come from clients. Any goroutine may call Servers.
	Families []string
	Servers  func() []api.Server
	// Usage returns the servers' own figures. Any goroutine may call it. It may be nil.
	Usage func() map[api.Server]health.Usage
	// Process returns the counters of the whole process. Any goroutine may call it. It may be nil.
	Process func() ProcessStats
	// Store may be nil.
	Store Store
	// Operator executes the requests of operators. If it is nil, there is no API.
	Operator api.Operator
	// Attend is called before each request to the API, and done after it. Meanwhile, a standby keeps reading the store. It may be nil.
	Attend func(ctx context.Context) (done func())
	// Configuration lets operators see and reload the configuration. It may be nil.
	Configuration api.Configuration
	// Counters may be nil.
	Counters api.Counters
	// Misfits may be nil.
	Misfits *misfit.Lists
	// PatternMistakes is that method of the configuration in force. Any goroutine may call it. It may be nil.
	PatternMistakes func() (locks, counters []string)
	// Activity reports what clients do. It may be nil.
	Activity api.Activity
	// LackingLocks compares the locks on a quorum's servers, which have all voted for some time. It may take seconds, and may be nil.
	LackingLocks func(ctx context.Context, quorum string, votingFor time.Duration) api.LackingLocks
	// Locate returns the places of a key, see KeyPlace. It may be nil.
	Locate func(ctx context.Context, key []byte) ([]api.KeyPlace, error)
	// Anchored estimates the keys that a pool does not spread, or returns false. Any goroutine may call it. It may be nil.
	Anchored func(ctx context.Context, pool string) (api.Anchored, bool)
	// Certificates returns the certificates in use. Any goroutine may call it. It may be nil.
	Certificates func() []findings.Certificate
	// StaleCredentials returns the servers that a restart would lose, by setting. It must not block, and may be nil.
	StaleCredentials func() []findings.StaleCredential
	// Awaited says what the proxy waits for before it is ready, or returns "". Any goroutine may call it. It may be nil.
	Awaited func() string
	// AwaitFirstProbes is called before a request for the status is answered. It may wait for a few seconds, and may be nil.
	AwaitFirstProbes func(context.Context)
	// CheckFiles is the same for a request with the parameter fresh=true.
	CheckFiles func(context.Context)
	// LookForIgnorers is called before a status that somebody has asked for, and limits its own rate. It may be nil.
	LookForIgnorers func(context.Context)
	// FromFlags and FlagLocks are as in findings.Reading.
	FromFlags bool
	FlagLocks []string
	// Unserved says why the proxy can serve no keys, or returns "". Any goroutine may call it. It may be nil.
	Unserved func() string
	// OtherMembers returns the probe addresses of the fleet's other members. Any goroutine may call it. It may be nil.
	OtherMembers func() []string
	// OutdatedClients returns the clients that the end of a change would refuse. Any goroutine may call it. It may be nil.
	OutdatedClients func() []api.OutdatedClients
	// MayHaveLogin reports whether an argument of a request may contain a password. Any goroutine may call it. It may be nil.
	MayHaveLogin func(text string) bool
	// Site is where this proxy runs, for the advice in the status.
	Site advice.Site
	// Token is required for every change through the API. If it is empty, changes are only accepted on the socket of package owner.
	Token string
	Log   *slog.Logger
}

func (o *Options) slowDisks() (list []api.SlowDisk, isMember bool) {
	if o.Store == nil {
		return nil, false
	}
	return o.Store.SlowDisks()
}

func (o *Options) unwritableDisks() []api.UnwritableDisk {
	if o.Store == nil {
		return nil
	}
	return o.Store.UnwritableDisks()
}

func (o *Options) storeCalls() *metric.Histogram {
	if o.Store == nil {
		return nil
	}
	return o.Store.StoreCalls()
}

// Admin responds to HTTP requests. Any goroutine may call its methods.
type Admin struct {
	opt         Options
	comparing   sync.Mutex // held while opt.LackingLocks runs
	loops       []*loopState
	reader      *reader[loopCounters]
	keyReader   *reader[hotkeys.Counts]
	registry    *prometheus.Registry
	phase       atomic.Int32
	all, probes http.Handler          // the handlers for Serve and ServeProbes
	token       atomic.Pointer[token] // nil if there is none
	remote      atomic.Bool           // see SetRemote
	last        lastFigures
	lastStatus  lastStatus
	history     history
	speeds      speedWatch
	stalls      stallWatch
	joins       findings.JoinWatch
	counters    findings.CounterWatch
	standby     standby
	machines    machineWatch
}

// New returns an Admin. It starts nothing.
func New(opt Options) *Admin {
	a := &Admin{opt: opt, registry: prometheus.NewRegistry()}
	a.SetToken(opt.Token)
	a.opt.Token = ""
	for i, l := range opt.Loops {
		a.loops = append(a.loops, newLoopState(i, l))
	}
	a.reader = newReader(a.loops, (*loopState).counters)
	a.keyReader = newReader(a.loops, (*loopState).hotKeys)
	probes := map[string]http.Handler{
		"/livez":   http.HandlerFunc(a.livez),
		"/readyz":  http.HandlerFunc(a.readyz),
		"/servez":  http.HandlerFunc(a.servez),
		"/metrics": a.metrics(),
	}
	a.probes = addSafetyHeaders(a.withRemoteAPI(guard(probes)))
	everything := map[string]http.Handler{
		"/":        http.HandlerFunc(index),
		"/version": http.HandlerFunc(a.version),
	}
	maps.Copy(everything, dashboard.Files())
	maps.Copy(everything, probes)
	a.all = addSafetyHeaders(localOnly(a.withAPI(guard(everything))))
	return a
}

// ServeProbes is like Serve, but the address of l can be reachable from other machines. ServeProbes
// only responds to requests for probes and metrics, except as SetRemote permits.
func (a *Admin) ServeProbes(ctx context.Context, l net.Listener) error {
	return a.serve(ctx, l, a.probes)
}

// Alive reports whether all event loops respond. The probe /livez checks the same.
func (a *Admin) Alive() bool {
	for _, l := range a.loops {
		if l.blocked() {
			return false
		}
	}
	return true
}

// The phases of the process.
const (
	starting int32 = iota
	ready
	draining
)

// SetReady makes /readyz succeed, because clients can connect now. It has no effect after SetDraining.
func (a *Admin) SetReady() { a.phase.CompareAndSwap(starting, ready) }

// SetDraining makes /readyz fail, because the process is stopping and clients should no longer connect.
func (a *Admin) SetDraining() { a.phase.Store(draining) }
