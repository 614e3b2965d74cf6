// Package demo shows failures of real servers on this machine, under a load that checks every reply.
//
// Each proxy runs in this process, from a configuration that exists only in memory. The servers are child processes that leave no
// files. So if this process is killed, only they could remain, and Linux ends them.
package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"ringmain/internal/localserver"
)

// Options are the settings of a demo.
type Options struct {
	// Sidecars shows two sidecars with a cache and a quorum, in place of a durable pool.
	Sidecars bool
	// Program is the name or path of the server program. With "", it is redis-server or valkey-server in PATH.
	Program string
	// Wait is how long the demo waits for Enter before each step.
	Wait time.Duration
	// Input is where Enter is pressed. It is not read unless it is a terminal.
	Input *os.File
	// Output gets the demo's text. If a write fails, the demo stops.
	Output io.Writer
}

const (
	keyCount = 100_000
	// patience limits each wait for the servers or the proxy.
	patience = time.Minute
	// pollInterval is how often the demo looks at what it waits for.
	pollInterval = 100 * time.Millisecond
)

// errStopped is the result if the caller's context ends first.
var errStopped = errors.New("stopped before the end; nothing is left behind")

// Run runs the demo. It returns an error if a write was lost, a reply was wrong, a step has failed, or ctx has ended first. By then,
// all servers and goroutines have ended.
func Run(ctx context.Context, o Options) error {
	programs, err := localserver.Find(ctx, o.Program)
	switch {
	case ctx.Err() != nil:
		return errStopped
	case err != nil:
		return fmt.Errorf("%w.\nThe demo %s\nTo try Ringmain without any server, run it without a command", err, localserver.HowToInstall)
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	d := &environment{program: programs[0], password: rand.Text(), wait: o.Wait, input: o.Input, screen: newScreen(o.Output, stop)}
	var shown scenario = &durableDemo{environment: d}
	if o.Sidecars {
		shown = &sidecarDemo{environment: d}
	}
	err = d.run(running, shown)
	d.screen.clearStatus()
	switch {
	case d.screen.err != nil:
		return d.screen.err
	case err != nil && ctx.Err() != nil:
		return errStopped
	case err != nil:
		return err
	}
	verdict := shown.report()
	return errors.Join(d.screen.err, verdict)
}

// scenario is one of the demos.
type scenario interface {
	steps() []func(context.Context) error
	// close ends the clients and proxies that the steps have started so far.
	close() error
	// report prints the result after close, and returns an error if Ringmain has broken a promise.
	report() error
}

// environment is what all scenarios use. It belongs to the goroutine of Run.
type environment struct {
	program  localserver.Program
	password string // of the servers, so that Ringmain never uses another server that takes a killed one's port
	wait     time.Duration
	input    *os.File
	screen   *screen

	servers []*localserver.Server
}

// run goes through all steps, and ends what they have started.
func (d *environment) run(ctx context.Context, s scenario) (err error) {
	defer func() {
		err = errors.Join(err, s.close())
		for _, server := range d.servers {
			server.Kill()
		}
	}()
	for _, step := range s.steps() {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startServer starts an empty server with further lines of redis.conf, on a free port.
func (d *environment) startServer(ctx context.Context, settings string) (*localserver.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s, err := d.program.Start(ctx, localserver.Options{Password: d.password, Settings: settings})
	if err == nil {
		d.servers = append(d.servers, s)
	}
	return s, err
}

// prompt waits until Enter is pressed or the time is up, and shows the clients' counts meanwhile.
func (d *environment) prompt(ctx context.Context, next string, counts func() string) error {
	if d.wait > 0 && IsKeyboard(d.input) {
		d.screen.say("\nPress Enter to %s, or wait.", next)
	}
	for end := time.Now().Add(d.wait); time.Now().Before(end); {
		d.screen.status("%s. Next step in %.0f s.", counts(), math.Ceil(time.Until(end).Seconds()))
		if !sleep(ctx, pollInterval) || enterPressed(d.input) {
			break
		}
	}
	return ctx.Err()
}

// await calls check until it returns nil. what is the subject of the error if this takes longer than patience.
func await(ctx context.Context, what string, check func() error) error {
	deadline := time.Now().Add(patience)
	for {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s takes more than %.0f s: %w", what, patience.Seconds(), err)
		}
		if !sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// sleep returns false as soon as ctx ends.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
