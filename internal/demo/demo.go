// Package demo shows a move and a failover with real servers on this machine, under a load that checks every reply.
//
// The proxy runs in this process, from a configuration that exists only in memory. The servers are child processes that write no
// files. So if this process is killed, only they could remain, and Linux ends them.
package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"ringmain/internal/localserver"
)

// Options are the settings of a demo.
type Options struct {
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
	d := &demo{program: programs[0], password: rand.Text(), wait: o.Wait, input: o.Input, screen: newScreen(o.Output, stop)}
	result, err := d.run(running)
	d.screen.clearStatus()
	switch {
	case d.screen.err != nil:
		return d.screen.err
	case err != nil && ctx.Err() != nil:
		return errStopped
	case err != nil:
		return err
	}
	d.report(result)
	return errors.Join(d.screen.err, result.verdict())
}

// demo is the state of Run, and belongs to its goroutine.
type demo struct {
	program  localserver.Program
	password string // of the servers, so that Ringmain never uses another server that takes a killed one's port
	wait     time.Duration
	input    *os.File
	screen   *screen

	servers []*localserver.Server
	proxy   *proxy
	load    *load
}

// run goes through all steps, and ends what they have started.
func (d *demo) run(ctx context.Context) (result counts, err error) {
	defer func() { err = errors.Join(err, d.close()) }()
	for _, step := range []func(context.Context) error{d.start, d.addServer, d.killPrimary, d.readAll} {
		if err := step(ctx); err != nil {
			return counts{}, err
		}
	}
	return d.load.counts(), nil
}

func (d *demo) close() (err error) {
	if d.load != nil {
		d.load.close()
	}
	if d.proxy != nil {
		err = d.proxy.close()
	}
	for _, s := range d.servers {
		s.Kill()
	}
	return err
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
