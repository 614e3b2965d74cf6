// Package app builds all parts of the program from the configuration, and connects them. It runs
// and stops these parts, and accepts clients.
package app

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"ringmain/internal/admin"
	"ringmain/internal/backend"
	"ringmain/internal/boot"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/pools"
	"ringmain/internal/quorums"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/sentinel"
	"ringmain/proxy/users"
)

// App is a Ringmain process. Some tests run several Apps in one process.
type App struct {
	// current is the configuration in force. Any goroutine may read it; reloads replace it.
	current atomic.Pointer[config.Config]
	log     *slog.Logger
	events  *events // keeps the latest messages of log
	started time.Time
	// incarnation is a random number for this process. All connections from this process to servers have this number in
	// their names (CLIENT SETNAME).
	incarnation string

	admin      *admin.Admin
	loops      []*worker
	listeners  []*listener
	admission  *admission
	files      backend.Files
	teardown   []func() error // run in reverse order
	ready      chan struct{}  // closed when clients can connect
	work       sync.WaitGroup // the goroutines of event loops, of listeners and of the method drain
	failed     chan error     // the error that Run will return, see fail
	nextID     ids
	refused    atomic.Int64 // clients that got an error because of limits.clients
	refusedTLS atomic.Int64 // clients whose TLS handshake failed
	handshakes *handshakes
	passwords  *credentials.Passwords
	earlier    earlierPasswords
	logins     atomic.Pointer[clientLogins]

	certificates *credentials.CertificateWatch

	users     map[string]*users.Set // the accounts for the listeners, by accountsKey
	proxy     *proxy.Config         // the settings that the event loops use; once the App is ready, only reloads may use this field
	peers     proxy.Peers
	reloading reloading
	tracer    tracer
	sentinels sentinels

	parts   *boot.Parts // has pools and quorums
	pools   *pools.Pools
	sidecar *pools.Sidecar // nil unless the configuration is from URLs, and may have to follow a plan
	unmoved bool           // the configuration in force is not the file, see pools.Unmoved
	quorums *quorums.Quorums
	// tasks are goroutines other than the event loops. They run until taskCtx ends.
	tasks   sync.WaitGroup
	taskCtx context.Context

	takeover    *takeover
	httpServers []*httpServer
	httpCtx     context.Context // ends when a new process takes over the HTTP requests
	endHTTP     context.CancelFunc
}

// worker is an event loop with the parts that run on it.
type worker struct {
	loop     *netLoop
	core     *proxy.Core
	sentinel *sentinel.Loop
	quorums  *quorums.Quorums
}

// New returns an App for a valid configuration. It starts nothing.
func New(cfg *config.Config, log *slog.Logger) *App {
	var random [20]byte
	_, _ = rand.Read(random[:]) // never fails
	events := newEvents(log.Handler())
	log = slog.New(events)
	a := &App{
		log: log, events: events, incarnation: hex.EncodeToString(random[:]),
		ready: make(chan struct{}), failed: make(chan error, 1),
		passwords: credentials.NewPasswords(log), takeover: &takeover{log: log},
	}
	a.httpCtx, a.endHTTP = context.WithCancel(context.Background())
	a.current.Store(cfg)
	return a
}

// cfg returns the configuration in force.
func (a *App) cfg() *config.Config { return a.current.Load() }

// Ready returns a channel that is closed once clients can connect.
func (a *App) Ready() <-chan struct{} { return a.ready }

// Addresses returns the addresses of the listeners in the order of the configuration. If a configured port is 0,
// the address has the port that the system has chosen. Call it after Ready, and not during a reload.
func (a *App) Addresses() []string {
	var out []string
	for _, l := range a.listeners {
		out = append(out, l.Addr())
	}
	return out
}

// AdminAddresses returns the addresses from admin.address and admin.probe_address, if they are set. If a
// configured port is 0, the address has the port that the system has chosen. Call it after Ready, and not during a reload.
func (a *App) AdminAddresses() []string {
	var out []string
	for _, s := range a.httpServers {
		out = append(out, s.Addr().String())
	}
	return out
}

// Run serves clients until ctx ends. Then it waits until clients have received their pending replies, or until
// the context draining ends. Run returns when everything that it has started has ended. If the App cannot start
// or continue, or does not stop properly, Run returns an error. Call Run only once.
func (a *App) Run(ctx, draining context.Context) error {
	a.started = time.Now()
	err := a.start()
	if err == nil {
		a.admin.SetReady()
		a.notify(daemon.SdNotifyReady)
		a.startReloading()
		close(a.ready)
		if a.unmoved && a.reloading.Load != nil {
			a.background(func(ctx context.Context) error { a.reloadUnasked(ctx); return nil })
		}
		debug.FreeOSMemory() // the start has left much unused memory
		select {
		case <-ctx.Done():
			a.drain(draining)
		case err = <-a.failed:
		}
	}
	return errors.Join(err, a.stop())
}

// start builds all parts. Each part registers its clean-up with onStop.
func (a *App) start() error {
	a.limitMemory()
	for _, note := range a.cfg().Notes {
		a.log.Warn(note)
	}
	for _, warning := range a.cfg().Warnings {
		a.log.Warn(warning.Error())
	}
	if err := a.buildSidecar(); err != nil {
		return err
	}
	if err := a.beginTakeover(); err != nil {
		return err
	}
	if err := a.buildParts(); err != nil {
		return err
	}
	if err := a.buildListeners(); err != nil {
		return err
	}
	a.users = a.useAccounts(a.cfg())
	if err := a.buildLoops(); err != nil {
		return err
	}
	a.onStop(func() error { a.quorums.Stop(); return nil })
	if err := a.buildAdmin(); err != nil {
		return err
	}
	a.parts.Await()
	if err := a.finishTakeover(); err != nil {
		return err
	}
	a.serveListeners()
	return nil
}

// stop runs all clean-up functions. It begins with the function that was registered last.
func (a *App) stop() error {
	var errs []error
	for i := len(a.teardown) - 1; i >= 0; i-- {
		errs = append(errs, a.teardown[i]())
	}
	a.work.Wait()
	return errors.Join(errs...)
}

// notify sends a state to the service manager, if there is one (sd_notify(3)).
func (a *App) notify(state string) {
	if a.takeover.phase.Load() == replaced {
		return // the service manager only listens to the new process
	}
	if _, err := daemon.SdNotify(false, state); err != nil {
		a.log.Warn("cannot notify the service manager", "state", state, "cause", err)
	}
}

// onStop registers a clean-up function. When the App stops, the function that was registered last runs first.
func (a *App) onStop(f func() error) { a.teardown = append(a.teardown, f) }

// fail makes Run return err. Only the first call has an effect.
func (a *App) fail(err error) {
	select {
	case a.failed <- err:
	default:
	}
}

// answers returns the data that package local needs for its replies to INFO and similar commands.
func (a *App) answers(used *fairness.Memory, peers *proxy.Peers) *local.Answers {
	return &local.Answers{
		Version: Version, RedisVersion: a.pools.RedisVersion, OnlyRESP2: a.pools.OnlyRESP2, Incarnation: a.incarnation, Started: a.started,
		Port: a.port(), Parameters: a.parameters(a.cfg()), Records: a.records(), Clients: a.clients, Connections: a.nextID.last.Load,
		Commands: peers.Commands, Memory: used.Held, Rejected: a.refused.Load, Verdicts: a.pools.Verdicts, PoolFields: a.pools.Fields, Now: time.Now,
	}
}

// parameters returns the settings of Ringmain that CONFIG GET shows.
func (a *App) parameters(cfg *config.Config) local.Parameters {
	p := local.DefaultParameters()
	p["maxclients"] = strconv.Itoa(cfg.Limits.Clients)
	p["port"] = strconv.Itoa(a.port())
	return p
}

// records returns a new slow log together with the idle timeout of clients. Both are in one structure because
// clients can change the settings of both with CONFIG SET.
func (a *App) records() *local.Records {
	return local.NewRecords(time.Duration(a.cfg().Timeouts.ClientIdle), time.Duration(a.cfg().Slowlog.Threshold), a.cfg().Slowlog.Entries)
}

func (a *App) clients() int {
	total := 0
	for _, w := range a.loops {
		total += w.loop.Clients()
	}
	return total
}
