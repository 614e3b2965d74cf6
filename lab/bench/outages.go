package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
)

const (
	// outageProxies is the number of proxies of each system.
	outageProxies = 3
	// outagePhase is how long each row is watched, and so how long a crash or a hang lasts.
	outagePhase = 4 * time.Second
	stallTime   = 1500 * time.Millisecond
)

// ejection has twemproxy's settings, as names and values.
var ejection = []string{"timeout", "400", "auto_eject_hosts", "true", "server_failure_limit", "2", "server_retry_timeout", "2000"}

// outage is what happens to a server of a cache. Each step is a row of the report, and the server runs after the last.
type outage struct {
	name  string
	steps []outageStep
}

type outageStep struct {
	title string
	do    func(*redistest.Server) error
}

var outages = []outage{
	{"crash", []outageStep{
		{"crashes", func(s *redistest.Server) error { s.Kill(); return nil }},
		{"returns empty", (*redistest.Server).Restart},
	}},
	{"restart", []outageStep{
		{"restarts", func(s *redistest.Server) error { return errors.Join(s.Terminate(runLimit), s.Restart()) }},
	}},
	{"stall", []outageStep{{fmt.Sprintf("stalls for %.1f s", stallTime.Seconds()), func(s *redistest.Server) error {
		err := s.Stop()
		time.Sleep(stallTime)
		return errors.Join(err, s.Continue())
	}}}},
	{"hang", []outageStep{{"hangs", (*redistest.Server).Stop}, {"returns with its data", (*redistest.Server).Continue}}},
}

// cacheSystem is a kind of proxy before the servers of a cache.
type cacheSystem struct {
	name, title string
	// start returns the addresses of the proxies. The site has the cache's servers already.
	start func(s *sidecarSite, ctx context.Context, o options) ([]string, error)
	// recovered waits until the proxies use all servers. It is nil if they cannot tell.
	recovered func(*sidecarSite, context.Context) error
}

var cacheSystems = []cacheSystem{
	{ringmain, "Ringmain", (*sidecarSite).startFromVariables, (*sidecarSite).awaitWholeCache},
	{twemproxy, twemproxy, (*sidecarSite).startEjectingProxies, nil},
}

const outagesHeading = `# A server of a cache fails

%s, %s. Proxies, servers and clients share this machine.

` + "`make bench-outages`" + ` runs a look-aside cache and a rate limiter through %d proxies and %d servers, of which one fails. Each row adds up %d runs, and has
the longest wait for a reply in any of them.

| one server | system | commands | failed | old values | old values after a failed write | scripts | failed scripts | longest wait |
|---|---|---|---|---|---|---|---|---|
`

const outagesMethod = `
## Method

- Ringmain runs as the [README's sidecars](../../README.md#run-sidecars-on-your-own-servers), with their quorum and all defaults. twemproxy
  has ketama, and ejects servers: %s.
- %d workers each own %d keys, and rest for %v between requests. A request goes through a random proxy. It reads a key, and sets it after a
  miss. One in %d instead changes the value in the worker's memory, and deletes the key. No command is repeated.
- One request in %d first runs a rate limiter's script, on one of %d shared keys. A script that is under way when its server fails may have
  been executed, so no proxy can repeat it. Scripts therefore have their own columns, but count for the longest wait.
- An old value is a hit that differs from the worker's memory. If the key's last write has failed, the application was warned, so such hits
  have their own column. An old value stays until the key's next deletion, so it can count several times, and would go on after the run.
- Each run has new processes, and the servers take turns to fail. A crash is SIGKILL, a restart is SIGTERM and an empty start at once, and a
  stall or a hang is SIGSTOP.
- A row has the requests that begin within %v of its event. A server that has crashed or hangs returns after this time. The last row of a run
  goes on until Ringmain uses all servers again, and for %v more.
`

// runOutages measures what an application suffers while a server of its cache fails, and writes outages.md.
func runOutages(ctx context.Context, o options) error {
	systems, err := chosen("-systems", o.systems, cacheSystems, func(s cacheSystem) string { return s.name })
	if err != nil {
		return err
	}
	events, err := chosen("-only", o.only, outages, func(e outage) string { return e.name })
	if err != nil {
		return err
	}
	scratch := &fleet{}
	defer scratch.close()
	measured := o
	if measured.binary, err = scratch.ringmainBinary(ctx, o); err != nil {
		return err
	}
	var report strings.Builder
	fmt.Fprintf(&report, outagesHeading, machine(), time.Now().Format(time.DateOnly), outageProxies, servers, o.rounds)
	for _, event := range events {
		if err := reportOutage(ctx, measured, &report, event, systems); err != nil {
			return err
		}
	}
	var settings []string
	for pair := range slices.Chunk(ejection, 2) {
		settings = append(settings, "`"+strings.Join(pair, ": ")+"`")
	}
	fmt.Fprintf(&report, outagesMethod, strings.Join(settings, ", "), lookAsideWorkers, lookAsideKeys, requestPause, updateEvery,
		limitEvery, limiterKeys, outagePhase, calm)
	return publish(o, "outages.md", report.String())
}

// reportOutage adds a row for each step and system.
func reportOutage(ctx context.Context, o options, report *strings.Builder, event outage, systems []cacheSystem) error {
	sums := make([][]harm, len(systems))
	for i, system := range systems {
		sums[i] = make([]harm, len(event.steps))
		for round := range o.rounds {
			if err := playOutage(ctx, o, system, event, round%servers, sums[i]); err != nil {
				return fmt.Errorf("%s, %s: %w", system.name, event.name, err)
			}
			fmt.Fprintf(os.Stderr, "%s, %s: round %d/%d\n", system.name, event.name, round+1, o.rounds)
		}
	}
	for n, step := range event.steps {
		for i, system := range systems {
			h := sums[i][n]
			fmt.Fprintf(report, "| %s | %s | %d | %d | %d | %d | %d | %d | %.2f s |\n", step.title, system.title, h.commands, h.failed, h.old,
				h.oldAfterFailure, h.scripts, h.failedScripts, h.longestWait.Seconds())
		}
	}
	return nil
}

// playOutage sets a system up, and adds the harm of each step to sums.
func playOutage(ctx context.Context, o options, system cacheSystem, event outage, victim int, sums []harm) error {
	s := &sidecarSite{}
	defer s.close()
	if _, err := s.startCache(o); err != nil {
		return err
	}
	proxies, err := system.start(s, ctx, o)
	if err != nil {
		return err
	}
	application, err := startLookAside(ctx, proxies)
	if err != nil {
		return err
	}
	defer application.stop()
	pauseFor(ctx, calm)
	for i, step := range event.steps {
		application.nextPhase(&sums[i])
		began := time.Now()
		if err := step.do(s.cache[victim]); err != nil {
			return err
		}
		pauseFor(ctx, outagePhase-time.Since(began))
	}
	if system.recovered != nil {
		err = system.recovered(s, ctx)
	}
	pauseFor(ctx, calm)
	return errors.Join(err, context.Cause(ctx))
}

func addressesOf(list []*redistest.Server) (addresses []string) {
	for _, s := range list {
		addresses = append(addresses, s.Addr())
	}
	return addresses
}

// startFromVariables starts a quorum and sidecars as the README does, with o.binary.
func (s *sidecarSite) startFromVariables(ctx context.Context, o options) (addresses []string, err error) {
	if s.members, _, err = s.startServers(o, durable...); err != nil {
		return nil, err
	}
	variables := []string{"RINGMAIN_NODES=" + strings.Join(addressesOf(s.cache), ","), "RINGMAIN_QUORUM=" + strings.Join(addressesOf(s.members), ","),
		"RINGMAIN_REROUTE=true"}
	command := func(args ...string) error {
		cmd := exec.CommandContext(ctx, o.binary, args...)
		cmd.Env = append(os.Environ(), variables...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("ringmain %s: %w\n%s", strings.Join(args, " "), err, out)
		}
		return nil
	}
	if err := command("quorum", "init", "--at-once"); err != nil {
		return nil, err
	}
	admins, err := freeAddresses(outageProxies)
	if err != nil {
		return nil, err
	}
	for _, admin := range admins {
		args := func(port int, _ string) ([]string, error) {
			return []string{"--listen", fmt.Sprint("127.0.0.1:", port), "--admin", admin}, nil
		}
		server, err := s.launch(redistest.Program{Name: ringmain, Path: o.binary, Args: args, Env: variables, Ready: redistest.AnswersPing}, o)
		if err != nil {
			return nil, err
		}
		s.proxies, addresses = append(s.proxies, sidecar{server, admin}), append(addresses, server.Addr())
	}
	for _, admin := range admins {
		if err := command("status", "--wait", "1m", "--admin", admin); err != nil {
			return nil, err
		}
	}
	return addresses, nil
}

func (s *sidecarSite) startEjectingProxies(_ context.Context, o options) (addresses []string, _ error) {
	for range outageProxies {
		program, err := redistest.Twemproxy(addressesOf(s.cache), "ketama", "murmur", ejection...)
		if err != nil {
			return nil, err
		}
		server, err := s.launch(program, o)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, server.Addr())
	}
	return addresses, nil
}
