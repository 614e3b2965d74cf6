package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sidecarcheck"
	"ringmain/internal/testkit/tier"
)

// auditedFleet is a cache and a quorum of three servers each, with proxies whose applications check every reply.
type auditedFleet struct {
	t             *testing.T
	cache, quorum []*redistest.Server
	proxies       []*auditedProxy
	databases     int
	audit         *sidecarcheck.Audit
	began         time.Time
}

// auditedProxy is a process of an auditedFleet.
type auditedProxy struct {
	*redistest.Server
	fleet        *auditedFleet
	settings     string    // the lines of its file that auditedFleet.file lacks
	http         *ringmain // has only the address of the API
	leaving      atomic.Bool
	applications sync.WaitGroup
}

// auditedMaxTTL is short, and so is each quarantine. All timeouts are the defaults.
const auditedMaxTTL = 3 * time.Second

// startAuditedFleet starts the servers, and lets a program initialise the quorum. Applications use so many databases.
func startAuditedFleet(t *testing.T, program string, databases int) *auditedFleet {
	tier.Needs(t, tier.Turn)
	f := &auditedFleet{t: t, cache: startRedis(t, 3), quorum: startRedis(t, 3, "appendonly", "yes", "appendfsync", "always"),
		databases: databases, began: time.Now()}
	options := sidecarcheck.Options{Databases: databases, MaxTTL: auditedMaxTTL, NoCacheScripts: program != currentProgram(t)}
	for i := range 10 {
		options.Tags = append(options.Tags, fmt.Sprint("{", i, "-user}"))
	}
	f.audit = sidecarcheck.New(options)
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(f.file()+"topology: {store: quorum, quorum: safe}"), 0o600))
	if out, err := exec.CommandContext(t.Context(), program, "quorum", "init", "safe", "--at-once", "--config", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Cleanup(f.check)
	return f
}

// file returns the lines that all proxies share.
func (f *auditedFleet) file() string {
	return fmt.Sprintf(`loops: 1
pools: {main: {on_node_down: reroute, nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}, {name: c, address: '%s'}]}}
quorums: {safe: {nodes: ['%s', '%s', '%s'], node_timeout: 400ms}}
locks: [{keys: 'lock:*', quorum: safe, max_ttl: %v}]
counters: [{keys: 'counter:*', quorum: safe}]
`, f.cache[0].Addr(), f.cache[1].Addr(), f.cache[2].Addr(), f.quorum[0].Addr(), f.quorum[1].Addr(), f.quorum[2].Addr(), auditedMaxTTL)
}

func (f *auditedFleet) now() time.Duration { return time.Since(f.began) }

// check judges all replies, when the applications have ended.
func (f *auditedFleet) check() {
	f.t.Logf("%+v", f.audit.Counts())
	if err := f.audit.Check(); err != nil {
		f.t.Error(err)
	}
}

// add starts n proxies at once, on new ports, and waits until they listen.
func (f *auditedFleet) add(n int, program, settings string) []*auditedProxy {
	f.t.Helper()
	added, errs := make([]*auditedProxy, n), make([]error, n)
	var starting sync.WaitGroup
	for i := range added {
		p := &auditedProxy{fleet: f, settings: settings, http: &ringmain{admin: []string{redistest.FreeAddress(f.t)}}}
		added[i] = p
		starting.Go(func() {
			if p.Server, errs[i] = redistest.Launch(p.running(program)); errs[i] == nil {
				f.t.Cleanup(p.close)
			}
		})
	}
	starting.Wait()
	succeed(f.t, errors.Join(errs...))
	f.proxies = append(f.proxies, added...)
	return added
}

// running returns how to start the proxy with a program.
func (p *auditedProxy) running(program string) redistest.Program {
	return redistest.Program{
		Name: "ringmain", Path: program, Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			own := fmt.Sprintf("listeners: ['127.0.0.1:%d']\nadmin: {address: '%s'}\n", port, p.http.admin[0])
			return []string{"--config", file}, os.WriteFile(file, []byte(own+p.fleet.file()+p.settings), 0o600)
		},
	}
}

func (p *auditedProxy) close() {
	p.kill()
	if t := p.fleet.t; t.Failed() {
		t.Logf("log of the proxy at %s:\n%s", p.Addr(), p.Log())
	}
	p.Close()
}

// kill ends the process under load, and with it its applications, which go on holding their locks.
func (p *auditedProxy) kill() {
	p.leaving.Store(true)
	p.Kill()
	p.applications.Wait()
}

// stop is like kill, with SIGTERM.
func (p *auditedProxy) stop() {
	p.leaving.Store(true)
	succeed(p.fleet.t, p.Terminate(testTimeout))
	p.applications.Wait()
}

func (p *auditedProxy) startApplications() {
	p.leaving.Store(false)
	for database := range p.fleet.databases {
		p.applications.Go(func() { p.runApplication(database, sidecarcheck.Caching, 50*time.Millisecond) })
		p.applications.Go(func() { p.runApplication(database, sidecarcheck.LockingAndCounting, 200*time.Millisecond) })
	}
}

// runApplication returns when the process has ended. It pauses longer than tier.Think, because there are dozens of them.
func (p *auditedProxy) runApplication(database int, work sidecarcheck.Work, longestPause time.Duration) {
	application := p.fleet.audit.NewApplication(database, work)
	c := &reconnectingClient{addr: p.Addr()}
	for c.conn != nil || !p.leaving.Load() {
		if c.conn != nil {
			p.fleet.exchange(c, application)
		} else if _, err := c.do("SELECT", database); err != nil {
			c.close()
		}
		time.Sleep(rand.N(longestPause))
	}
}

// exchange sends the next command of a client, and passes the reply on. It returns false if the client has finished.
func (f *auditedFleet) exchange(c *reconnectingClient, client sidecarcheck.Client) bool {
	var args []any
	for _, word := range client.Next(f.now()) {
		args = append(args, word)
	}
	if args == nil {
		return false
	}
	reply, err := c.do(args...)
	if c.conn == nil {
		reply = sidecarcheck.ErrLost
	} else if err != nil {
		reply = err
	}
	client.Done(f.now(), reply)
	return true
}

// serves waits until each proxy has served a lock, a counter and keys of all servers, in each database.
func (f *auditedFleet) serves(when string) {
	f.t.Helper()
	for _, p := range f.proxies {
		probe, c := f.audit.NewProbe(), &reconnectingClient{addr: p.Addr()}
		finished := happens(testTimeout, func() bool {
			for f.exchange(c, probe) {
				if probe.Failure != "" {
					return false
				}
			}
			return true
		})
		if c.close(); !finished {
			f.t.Fatalf("%s, the proxy at %s does not serve: %s", when, p.Addr(), probe.Failure)
		}
	}
	f.t.Logf("%.1f s: all serve %s", f.now().Seconds(), when)
}

// works waits until the applications have had enough replies of each kind to notice a fault.
func (f *auditedFleet) works() {
	f.t.Helper()
	before := f.audit.Counts()
	eventually(f.t, "the applications work", func() bool {
		now := f.audit.Counts()
		return now.Hits >= before.Hits+50*f.databases && now.Numbers >= before.Numbers+10 && now.Grants > before.Grants && now.Denials > before.Denials
	})
}

// recovers waits until all proxies use all servers of both kinds.
func (f *auditedFleet) recovers() {
	f.t.Helper()
	for _, s := range f.quorum {
		eventually(f.t, "the quorum is repaired", func() bool { return identified(&quorumServer{Server: s}) })
	}
	for _, p := range f.proxies {
		eventually(f.t, p.Addr()+" uses the whole cache", func() bool {
			return !slices.ContainsFunc(p.http.poolState(f.t).Servers, func(s api.ServerState) bool { return s.State != "up" })
		})
		eventually(f.t, p.Addr()+" uses the whole quorum", func() bool {
			return !slices.ContainsFunc(p.findings(), func(found verdictFinding) bool { return strings.HasPrefix(found.Kind, "quorum_") })
		})
	}
	f.serves("with all servers")
	f.works()
}

// isSettled reports whether the proxy's locks and new counters no longer depend on the cache.
func (p *auditedProxy) isSettled() bool {
	patterns := p.http.poolState(p.fleet.t).Patterns
	return patterns != nil && len(patterns.Planned) > 0 && !slices.ContainsFunc(patterns.Planned, func(one api.Pattern) bool { return !one.Settled })
}

func (p *auditedProxy) findings() []verdictFinding {
	return (&deployed{t: p.fleet.t, http: p.http}).findings()
}

// hang suspends a server. Like crash and wipe, it returns the function that ends the fault.
func (f *auditedFleet) hang(s *redistest.Server) (end func() error) {
	succeed(f.t, s.Stop())
	return s.Continue
}

// crash kills a server that has just saved its data, so one of the cache returns with old values.
func (f *auditedFleet) crash(s *redistest.Server) (end func() error) {
	_, err := s.Do("SAVE")
	succeed(f.t, err)
	s.Kill()
	return s.Restart
}

// wipe kills a server, and deletes its files.
func (f *auditedFleet) wipe(s *redistest.Server) (end func() error) {
	s.Kill()
	for _, name := range []string{"appendonlydir", "dump.rdb"} {
		succeed(f.t, os.RemoveAll(filepath.Join(s.Dir(), name)))
	}
	return s.Restart
}

// outlasts waits until the fleet works in spite of some faults, ends them, and waits until it has recovered.
func (f *auditedFleet) outlasts(when string, ends ...func() error) {
	f.t.Helper()
	f.serves(when)
	f.works()
	for _, end := range ends {
		succeed(f.t, end())
	}
	f.recovers()
}
