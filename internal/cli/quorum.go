package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/quorums"
	"ringmain/internal/quorums/voting"
	"ringmain/internal/wording"
)

var quorumCommand = Command{
	Name: "quorum", Arguments: "init [NAME] [--at-once] [--config FILE] | change NAME --from FILE [--config FILE]",
	Summary: "Set up the servers of a quorum, or move them to a changed configuration",
	Details: `init sets up the servers of the quorum NAME. Run it once, before you use the quorum. Only a
quorum with persistence: fsync_always needs it. Ringmain itself sets up other quorums. All servers
must be reachable, empty, and configured to keep every acknowledged write; otherwise, init changes
nothing. It is safe to run init again. Clients can take locks once the longest TTL has passed.
Until then, they may still hold locks from before the servers were emptied. On new servers,
--at-once skips that wait. With one quorum, NAME is optional. Without a file, give the sidecars'
flags or variables.

Wiped servers look new, and a second init would repeat numbers. So in a script that runs with each
deployment, add --record with a file outside the servers' volumes.

All proxies of a quorum must have the same list of its servers, and the same patterns, TTLs and
drift_factor of locks and counters. If you change these settings, run change with the new
configuration (--config) and the old one (--from). The servers keep their data. Afterwards, they
grant no locks for slightly longer than max_ttl of the old configuration, because clients may still
hold earlier locks. Proxies with the old configuration get errors (LOCKSET) after the change.`,
}

// changeTimeout is the maximum time that `quorum change` takes for all servers together.
const changeTimeout = 10 * time.Second

// runQuorum runs `ringmain quorum`.
func runQuorum(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(quorumCommand, stdout, stderr)
	source := flags.Config()
	flags.show(quorumFlags...)
	flags.hide("admin")
	flags.forms = map[string]form{"init": {hidden: []string{"from"}}, "change": {hidden: []string{"at-once", "wait", "record"}}}
	from := flags.String("from", "", "for change: the configuration `FILE` that the servers use now")
	var options quorums.InitOptions
	flags.BoolVar(&options.AtOnce, "at-once", false, "for init: grant locks at once, because no earlier lock of these servers can still be held")
	flags.DurationVar(&options.Wait, "wait", 0, "for init: the `DURATION` to wait for servers that do not answer yet")
	record := flags.String("record", "", "for init: create this `FILE`, and never initialise again while it exists")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument init or change")
	case rest[0] != "init" && rest[0] != "change":
		return flags.UsageError("unknown action %q: use init or change", rest[0])
	case len(rest) == 1 && rest[0] == "change":
		return flags.UsageError("missing argument NAME")
	case len(rest) > 2:
		return flags.UsageError("unexpected argument %q", rest[2])
	case rest[0] == "change" && *from == "":
		return flags.UsageError("missing flag --from, with the configuration that the servers use now")
	case options.Wait < 0:
		return flags.UsageError("--wait must not be negative")
	case flags.Given("record") && *record == "":
		return flags.UsageError("--record is empty: give it a file outside the servers' volumes")
	}
	if *record != "" {
		options.Record = quorums.InitFile(*record)
	}
	cfg, origin, err := source.readQuorums(flags)
	if err != nil {
		return flags.Fail(err)
	}
	names := slices.Sorted(maps.Keys(cfg.Quorums))
	known := cmp.Or(strings.Join(names, ", "), "none")
	if len(rest) == 2 {
		names = rest[1:]
	}
	switch {
	case len(names) == 0:
		err = fmt.Errorf("%s has no quorum: add one, as ringmain generate config sidecar shows", origin)
	case len(names) > 1:
		return flags.UsageError("missing argument NAME: %s has the quorums %s", origin, known)
	case rest[0] == "change":
		err = changeQuorum(ctx, flags, names[0], *from, cfg)
	case cfg.Quorums[names[0]] == nil:
		err = fmt.Errorf("%s has no quorum %q: it has %s", origin, names[0], known)
	default:
		err = initQuorum(ctx, flags, cfg, names[0], options)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// changeQuorum changes the settings of a quorum on its servers, from those in oldFile to those in cfg.
func changeQuorum(ctx context.Context, flags *Flags, name, oldFile string, cfg *config.Config) error {
	old, err := config.LoadWithoutSecrets(oldFile)
	if err != nil {
		return err
	}
	if err := changeable(name, old, cfg); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return changeServers(ctx, flags, name, old, cfg)
}

// changeable returns an error if the configurations differ in a setting that `quorum change` cannot change.
func changeable(name string, old, cfg *config.Config) error {
	before, after := old.Quorums[name], cfg.Quorums[name]
	switch {
	case before == nil || after == nil:
		return fmt.Errorf("quorum %q must be in both configurations", name)
	case before.Embedded > 0 || after.Embedded > 0:
		return fmt.Errorf("quorum %q: embedded servers use the configuration that they are started with", name)
	case len(before.Nodes) != len(after.Nodes):
		return fmt.Errorf("quorum %q has %s instead of %d: the addresses of servers can change, but not their number",
			name, wording.Count(len(after.Nodes), "server"), len(before.Nodes))
	case before.Persistence != after.Persistence:
		return fmt.Errorf("quorum %q: persistence cannot be changed: empty the servers, and initialise the quorum again", name)
	}
	return nil
}

// quorumChange changes the settings that must be equal in all proxies of a quorum. Each server stores hashes of them.
type quorumChange struct {
	name     string
	cfg      *config.Config // the new configuration
	old, new voting.SharedSettings
	// quarantine is the time after the change during which the servers grant no locks.
	quarantine time.Duration
	changed    bool // set if at least one server was changed
	agree      int  // the number of servers that use the new configuration
	empty      int  // the number of servers without an identity; Ringmain will initialise these servers
}

// changeServers applies the new configuration to the servers one by one, and prints the result for each server. If the
// user must do something else afterwards, changeServers returns an error. It is not an error if a minority of the
// servers is empty and Ringmain will initialise them itself.
func changeServers(ctx context.Context, flags *Flags, name string, old, cfg *config.Config) error {
	settings := func(c *config.Config) voting.SharedSettings {
		return voting.SharedSettings{Nodes: c.Quorums[name].SetHash(), Hash: c.SettingsHash(name)}
	}
	c := &quorumChange{name: name, cfg: cfg, old: settings(old), new: settings(cfg)}
	if c.old == c.new {
		return fmt.Errorf("quorum %q: the two configurations do not differ in settings that concern the servers", name)
	}
	maxTTL, drift := old.MaxTTL(name)
	c.quarantine = voting.Quarantine(time.Duration(maxTTL), drift)
	nodes := cfg.Quorums[name].Nodes
	for i, address := range nodes {
		var result string
		flags.waitFor(ctx, "the server at "+address, func(ctx context.Context) { result = c.changeServer(ctx, i) })
		fmt.Fprintf(flags.stdout, "%s: %s\n", address, result)
	}
	if err := changeError(name, len(nodes), c.agree, c.empty); err != nil {
		return err
	}
	if c.quarantine > 0 && c.changed {
		fmt.Fprintf(flags.stdout, "locks are granted again in %v; start or reload all proxies with the new configuration\n", c.quarantine.Round(time.Millisecond))
	} else {
		fmt.Fprintln(flags.stdout, "start or reload all proxies with the new configuration")
	}
	return nil
}

// changeServer applies the new configuration to one server, and returns a text about the result.
func (c *quorumChange) changeServer(ctx context.Context, server int) string {
	changed := false
	client, err := quorums.Client(c.cfg, c.name, server)
	if err == nil {
		changed, err = voting.Change(quorums.AskThrough(ctx, client), server, c.old, c.new, c.quarantine)
		_ = client.Close()
	}
	c.changed = c.changed || changed
	willBeSetUp := c.cfg.Repairs(c.name) || !c.cfg.Quorums[c.name].Persistent()
	if errors.Is(err, voting.ErrNoIdentity) && willBeSetUp {
		c.empty++
		return "has no identity: if it is empty, Ringmain sets it up when it runs with the new configuration"
	}
	if err != nil {
		return err.Error()
	}
	c.agree++
	if changed {
		return "uses the new configuration"
	}
	return "uses the new configuration already"
}

// changeError returns an error that tells the user what to do next, or nil if everything is done. agree is the number
// of servers that use the new configuration, and empty is the number of servers without an identity.
func changeError(name string, servers, agree, empty int) error {
	majority := servers/2 + 1
	switch {
	case empty >= majority:
		return fmt.Errorf("quorum %q: %d of %s have no identity, which is a majority: if it was never initialised or has lost its data, run: ringmain quorum init %s",
			name, empty, wording.Count(servers, "server"), name)
	case agree < majority:
		return fmt.Errorf("quorum %q: the new configuration is only on %d of %s, which is not a majority: run this again", name, agree, wording.Count(servers, "server"))
	case agree+empty < servers:
		return fmt.Errorf("quorum %q: %d of %s use the new configuration: run this again for the others", name, agree, wording.Count(servers, "server"))
	}
	return nil
}
