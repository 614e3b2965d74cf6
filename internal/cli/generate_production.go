package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
)

// productionFlags are the flags of `ringmain generate production`.
type productionFlags struct {
	*Flags
	out, update, grow                 *string
	server, maxMemory, spread, cache  *string
	moveIn, certificates, rotate      *string
	locks, counters                   *string
	quorum, tls, next, back, recovers *bool
	keepBackups                       *int
}

func addProductionFlags(flags *Flags) productionFlags {
	return productionFlags{
		Flags:        flags,
		out:          flags.String("out", "production", "create the folder `DIR`"),
		update:       flags.String("update", "", "change the set-up in `DIR` as the other flags say, and add the hosts to it"),
		grow:         flags.String("grow", "", "add the hosts to a copy of the set-up in `DIR`, which stays unchanged"),
		server:       flags.String("server", "redis-server", "the servers run `PROGRAM`, such as valkey-server"),
		maxMemory:    flags.String("maxmemory", "1gb", "each server holds `SIZE`: at most a sixth of a machine's memory"),
		spread:       flags.list("spread", "spread only the keys with these `PREFIXES`, such as cache:,session:"),
		cache:        flags.String("cache", "", "also run a cache that evicts keys, with `SIZE` on each machine"),
		quorum:       flags.Bool("quorum", false, "also run a quorum for locks and counters: in a new set-up, by default for counter:*, lock:* and the usual names of lock libraries"),
		locks:        flags.list("locks", "add `PATTERNS` of locks, such as 'lock:*,shop:lock:*', and a quorum if there is none"),
		counters:     flags.list("counters", "add `PATTERNS` of counters in the same way; the values of existing keys are not taken over"),
		moveIn:       flags.String("move-in", "", "begin in front of the server at `URL`, and later move its keys in"),
		tls:          flags.Bool("tls", false, "encrypt all connections, with certificates of a new authority"),
		certificates: flags.String("certificates", "", "use TLS with your own files in `DIR`: ca.crt, and HOST.crt and HOST.key for each machine"),
		rotate:       flags.list("rotate", "with --update, replace `SECRETS`: passwords, the name of a password's file, certificates, authority, raft"),
		next:         flags.Bool("continue", false, "with --update, take the next step of the change that is under way"),
		back:         flags.Bool("back", false, "with --update, take back the latest step"),
		recovers:     flags.Bool("recover", false, "get a lost folder back from the machines' exports on standard input; name only lost hosts"),
		keepBackups:  flags.Int("keep-backups", 7, "each Raft member keeps `N` daily backups; 0 for no timer in a new set-up"),
	}
}

func (p productionFlags) isNew() bool { return *p.update == "" && *p.grow == "" && !*p.recovers }

// generate runs `ringmain generate production`.
func (p productionFlags) generate(hosts []string) int {
	if err := p.check(hosts); err != nil {
		return p.UsageError("%v", err)
	}
	spread, err := config.ParseSpread(*p.spread)
	if err != nil {
		return p.UsageError("%v", err)
	}
	for _, warning := range production.UnusedBlocks(*p.certificates) {
		fmt.Fprintln(p.stderr, "warning:", warning)
	}
	var setup *production.Setup
	if p.isNew() {
		setup, err = production.New(hosts, production.Options{Server: *p.server, MaxMemory: *p.maxMemory, Spread: spread,
			KeepBackups: *p.keepBackups, TLS: *p.tls, Certificates: *p.certificates, Cache: *p.cache, MoveIn: *p.moveIn, Quorum: p.patterns()})
		if err != nil {
			return p.UsageError("%v", err)
		}
	} else if *p.recovers {
		setup, err = production.Recover(os.Stdin, hosts, *p.certificates)
	} else {
		setup, err = p.change(hosts, spread)
	}
	if err != nil {
		return p.Fail(err)
	}
	dir := filepath.Clean(cmp.Or(*p.update, *p.out))
	done, err := p.write(setup, dir)
	if err == nil {
		_, err = io.WriteString(p.stdout, done+p.describe(setup, dir, hosts))
	}
	if err != nil {
		return p.Fail(err)
	}
	return ExitOK
}

// usualLocks are the patterns of a new set-up, as in that for sidecars. The last three are for Django and Laravel.
const usualLocks = "lock:*,redlock:*,mutex:*,:1:lock:*,*cache[-_:]lock:*,*cache_:lock:*"

// patterns returns the keys to put on the quorum, or nil if no flag asks for one. Only a new set-up has defaults, which could otherwise
// hide keys of the pool.
func (p productionFlags) patterns() *production.Patterns {
	if !*p.quorum && len(p.given("locks", "counters")) == 0 {
		return nil
	}
	split := func(list, usual string) []string {
		if list == "" && *p.quorum && p.isNew() {
			list = usual
		}
		return slices.DeleteFunc(config.TypedPatterns(list), func(keys string) bool { return keys == "none" })
	}
	return &production.Patterns{Locks: split(*p.locks, usualLocks), Counters: split(*p.counters, "counter:*")}
}

// checkPatterns returns an error if the list of the flag with this name is empty, or pasted wrongly.
func (p productionFlags) checkPatterns(name, list string) error {
	patterns := config.TypedPatterns(list)
	if p.Given(name) && len(patterns) == 0 {
		return fmt.Errorf("--%s needs a value", name)
	}
	if err := config.CheckTypedPatterns(patterns); err != nil {
		return fmt.Errorf("--%s %w", name, err)
	}
	return nil
}

// given returns those of some flags that the command line has.
func (p productionFlags) given(names ...string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !p.Given(name) })
}

// check returns an error if the flags do not go together.
func (p productionFlags) check(hosts []string) error {
	// An empty value may be an unset variable of a script.
	for _, name := range p.given("out", "grow", "update", "certificates") {
		if p.Lookup(name).Value.String() == "" {
			return usageError("--out, --update, --grow and --certificates need a folder")
		}
	}
	for name, value := range map[string]string{"move-in": *p.moveIn, "cache": *p.cache, "rotate": strings.Trim(*p.rotate, ", ")} {
		if p.Given(name) && value == "" {
			return fmt.Errorf("--%s needs a value", name)
		}
	}
	if err := cmp.Or(p.checkPatterns("locks", *p.locks), p.checkPatterns("counters", *p.counters)); err != nil {
		return err
	}
	steps := p.given("rotate", "continue", "back")
	_, errOut := os.Lstat(*p.out)
	switch onlyNew := p.given("move-in", "server"); {
	case *p.recovers && p.NFlag() > len(p.given("recover", "out", "certificates")):
		return usageError("--recover keeps the machines' settings, and only takes --out and --certificates: use --update afterwards")
	case *p.recovers && term.IsTerminal(int(os.Stdin.Fd())):
		return usageError("--recover reads the machines' files from a pipe, as in:\n" + recoverExample)
	case *p.recovers && errOut == nil:
		return usageError("--recover makes a new folder, but " + printable(*p.out) + " exists. If that only lacks a machine's folder, " +
			"add --out recovered, and take it from there")
	case *p.update == "" && len(steps) > 0:
		return fmt.Errorf("--%s changes a set-up: name its folder, as in --update production", steps[0])
	case p.isNew():
		return nil
	case *p.update != "" && len(p.given("grow", "out")) > 0:
		return usageError("--update changes the folder itself: leave --grow and --out out")
	case *p.grow != "" && len(hosts) == 0 && !p.Given("keep-backups"):
		return fmt.Errorf("missing argument HOST: name the machines to add to %s, or change it with --update instead", *p.grow)
	case *p.grow != "" && len(p.given("server", "maxmemory", "spread", "cache", "tls", "quorum", "locks", "counters")) > 0:
		return usageError("--grow keeps the settings: change them with --update")
	case len(onlyNew) > 0:
		return fmt.Errorf("--%s is only for a new set-up", onlyNew[0])
	case *p.keepBackups == 0:
		return usageError("--keep-backups 0 removes no timer. To stop the backups, delete ringmain-backup.timer " +
			"from the folders, and run systemctl disable --now ringmain-backup.timer on each member")
	}
	// Each of these needs all machines to have the files from before it.
	exclusive := len(steps) + len(p.given("cache")) + min(len(hosts), 1)
	if *p.tls || *p.certificates != "" && len(hosts) == 0 {
		exclusive++
	}
	if p.patterns() != nil {
		exclusive++
	}
	if exclusive > 1 {
		return usageError("make and apply one of these changes at a time: hosts, --cache, --locks and --counters, --tls or --certificates, --rotate, --continue, --back")
	}
	return nil
}

// change returns the set-up of --update or --grow, with the changes that the flags ask for.
func (p productionFlags) change(hosts, spread []string) (*production.Setup, error) {
	open := production.Open
	if *p.back {
		open = production.OpenEarlier
	}
	s, err := open(cmp.Or(*p.update, *p.grow))
	if err != nil {
		return nil, err
	}
	for _, edit := range []struct {
		isWanted bool
		make     func() error
	}{
		{p.Given("maxmemory"), func() error { return s.SetMemory(*p.maxMemory) }},
		{p.Given("spread"), func() error { return s.SetSpread(spread) }},
		{p.Given("keep-backups"), func() error { return s.KeepBackups(*p.keepBackups) }},
		{p.Given("cache"), func() error { return s.SetCache(*p.cache) }},
		{p.patterns() != nil, func() error { return s.AddPatterns(*p.patterns()) }},
		{len(hosts) > 0, func() error { return s.AddHosts(hosts, *p.certificates) }},
		{len(hosts) == 0 && (*p.tls || *p.certificates != ""), func() error { return s.UseTLS(*p.certificates) }},
		{p.Given("rotate"), func() error { return s.Rotate(strings.Fields(strings.ReplaceAll(*p.rotate, ",", " "))) }},
		{*p.next, s.Continue},
	} {
		if edit.isWanted && err == nil {
			err = edit.make()
		}
	}
	return s, err
}

// write stores a set-up in dir, and returns lines that say so.
func (p productionFlags) write(s *production.Setup, dir string) (done string, _ error) {
	if s.Modernise() {
		done = "install.sh is replaced, without any edits of yours. The machines need this version of Ringmain for it.\n"
	}
	if *p.update == "" {
		return fmt.Sprintf("Created %s. Keep it, and keep it secret: it has the passwords, and you need it for every change.\n%s", printable(dir), done), s.Write(dir)
	}
	earlier, err := s.Update(dir)
	return fmt.Sprintf("Updated %s. Its earlier files are in %s.\n%s", printable(dir), printable(earlier), done), err
}
