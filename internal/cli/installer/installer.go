// Package installer puts a folder from `ringmain generate production` into effect on its machine: all of it, or nothing.
//
// A running proxy reads passwords and certificates as soon as their files change, so nothing is copied before all is checked. For that,
// the files are staged in a temporary folder, and a real server is started with them on a loopback port.
package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/localserver"
)

// Options are the arguments of Run.
type Options struct {
	// Dir is the machine's folder.
	Dir string
	// CheckOnly changes nothing. Force accepts a valid folder that may lock clients or proxies out.
	CheckOnly, Force bool
	// PauseQuorum accepts a change that interrupts locks and counters. Force includes it.
	PauseQuorum bool
	// Save is a new folder for the files that are installed now, or "". Installing it takes the change back.
	Save string
	// Ask returns what the proxy with these settings reports, or nil if it does not run.
	Ask func(context.Context, config.Admin) (*Proxy, error)
	// Out gets warnings, and what has changed.
	Out io.Writer
}

// Proxy is what the machine's running proxy reports.
type Proxy struct {
	// Servers has the addresses in use, by pool.
	Servers map[string][]string
	// PlainClients and PreviousPassword describe the clients without TLS, and those with a previous password. They are "" if there are none.
	PlainClients, PreviousPassword string
}

// change is the way from the installed files to those of a folder.
type change struct {
	Options
	// before has no files on a new machine, and may be incomplete on a damaged one.
	before, after *fileSet
	updates       []*update     // of the running servers
	quorumUpdate  *quorumUpdate // can be nil
	setsLabels    bool          // for SELinux
}

// Run checks a folder, and installs it. After an error, the machine is as before, unless the error says otherwise. Once it has begun to
// install, it ignores ctx. The error can be config.Problems.
func Run(ctx context.Context, o Options) error {
	unlock, err := lockMachine()
	if err != nil {
		return err
	}
	defer unlock()
	stage, err := localserver.TempDir("ringmain-install-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(stage) }() // only root can read what remains
	c := &change{Options: o}
	defer c.disconnect()
	if err := c.read(stage); err != nil {
		return err
	}
	if err := c.check(ctx); ctx.Err() != nil {
		return errors.New("interrupted before anything has changed")
	} else if err != nil || o.CheckOnly {
		return err
	}
	if o.Save != "" {
		if err := c.before.save(o.Save); err != nil {
			return err
		}
	}
	return c.install(context.WithoutCancel(ctx))
}

func (c *change) printf(format string, args ...any) { fmt.Fprintf(c.Out, format+"\n", args...) }

// read stages both versions of the files.
func (c *change) read(stage string) (err error) {
	c.before, _ = load(placeOf, filepath.Join(stage, "before")) // a new folder is the cure for damaged files
	c.after, err = load(func(name string) string { return filepath.Join(c.Dir, name) }, filepath.Join(stage, "after"))
	// Other secrets, or the address of another Raft member, would cut this machine off from its pool.
	if is, wanted := c.before.line(production.MachineFile), c.after.line(production.MachineFile); is != "" && wanted != "" && is != wanted {
		return fmt.Errorf("this machine is %s, but these files are for %s: use the folder that it was installed from. %s", is, wanted, production.IfFolderIsLost)
	}
	if err != nil {
		return err
	}
	if c.CheckOnly || c.Save == "" { // apply.sh has shown them in its check
		for _, warning := range c.after.warnings {
			c.printf("warning: %s", warning)
		}
	}
	return nil
}

// check returns an error if the folder has a mistake, or would harm the running pool.
func (c *change) check(ctx context.Context) error {
	if systemctl(ctx, "cat", "ringmain.service") != nil {
		return errors.New("there is no ringmain.service: install Ringmain's package first")
	}
	if err := c.after.checkUnits(ctx); err != nil {
		return err
	}
	for _, s := range c.after.servers {
		if err := c.tryServer(ctx, s); err != nil {
			return err
		}
	}
	return errors.Join(c.planLabels(ctx), c.checkHarm(ctx))
}

// install changes the machine, and takes all back after an error.
func (c *change) install(ctx context.Context) error {
	var j journal
	defer j.discardDrafts()
	if err := c.write(ctx, &j); err != nil {
		errBack := errors.Join(j.takeBack(), c.quorumUpdate.takeBack(ctx))
		for _, u := range c.updates {
			errBack = errors.Join(errBack, u.takeBack(ctx))
		}
		if errBack != nil {
			return fmt.Errorf("%w; not all could be taken back (%w): correct the cause, and install again", err, errBack)
		}
		_ = systemctl(ctx, "daemon-reload") // may be what has failed
		return fmt.Errorf("%w; the earlier files are in place", err)
	}
	if names := j.names(); len(names) > 0 {
		c.printf("installed: %s", strings.Join(names, ", "))
	} else {
		c.printf("the files are installed already")
	}
	for _, u := range c.updates {
		c.finish(ctx, u)
	}
	if c.quorumUpdate != nil {
		c.printf("%s", c.quorumUpdate.result())
	}
	return nil
}

func (c *change) write(ctx context.Context, j *journal) error {
	owners, err := addUsers(ctx)
	if err != nil {
		return err
	}
	if err := c.label(ctx); err != nil {
		return err
	}
	files := c.after.inOrder()
	for _, f := range files {
		if err := j.draft(placeOf(f.name), f.text, owners.of(f)); err != nil {
			return err
		}
	}
	if path, text := serverClient(); path != "" {
		if err := j.draft(path, text, permissions{mode: 0o755}); err != nil {
			c.printf("warning: the command %s is missing: %v", filepath.Base(path), err)
		}
	}
	// This precedes the configuration, from which the next process would learn the earlier settings if this one is killed.
	if err := c.quorumUpdate.apply(ctx); err != nil {
		return err
	}
	// The servers' settings come last. So if this process is killed, the next one still sees what the running servers lack.
	for _, f := range slices.DeleteFunc(files, (*file).configuresServers) {
		if err := j.replace(placeOf(f.name)); err != nil {
			return err
		}
	}
	for _, u := range c.updates {
		if err := u.apply(ctx); err != nil {
			return err
		}
	}
	if err := j.replaceRest(); err != nil {
		return err
	}
	return c.after.enableUnits(ctx)
}

// steps returns the number in a set's StepFile.
func (s *fileSet) steps() int {
	n, _ := strconv.Atoi(s.line(production.StepFile)) // checked by load
	return n
}
