package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/quorums"
)

var quorumCommand = Command{
	Name: "quorum", Arguments: "init [NAME] [--at-once] [--config FILE] | change NAME --from FILE [--config FILE] | adopt [--force]",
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

adopt lets counters take over the numbers in their ordinary keys: see ringmain quorum adopt --help.

All proxies of a quorum must have the same list of its servers, and the same patterns, TTLs and
drift_factor of locks and counters. If you change these settings, run change with the new
configuration (--config) and the old one (--from), and then deploy the new one. The servers keep
their data. Proxies with the old configuration go on with all keys and servers that the change does
not concern, and return LOCKSET for the other keys. Locks only pause if the longest max_ttl gets
shorter.`,
}

// runQuorum runs `ringmain quorum`.
func runQuorum(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "adopt" {
		return adoptCounters(ctx, args[1:], stdout, stderr)
	}
	flags := NewFlags(quorumCommand, stdout, stderr)
	source := flags.Config()
	flags.show(quorumFlags...)
	flags.hide("admin")
	flags.forms = map[string]form{"init": {hidden: []string{"from", "force"}}, "change": {hidden: []string{"at-once", "wait", "record"}}}
	from := flags.String("from", "", "for change: the configuration `FILE` that the servers use now")
	force := flags.Bool("force", false, "for change: replace a server although locks still depend on it")
	var options quorums.InitOptions
	flags.BoolVar(&options.AtOnce, "at-once", false, "for init: grant locks at once, because no earlier lock of these servers can still be held")
	flags.DurationVar(&options.Wait, "wait", 0, "for init: the `DURATION` to wait for servers that do not answer yet")
	record := flags.String("record", "", "for init: create this `FILE`, and never initialise again while it exists")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument init, change or adopt")
	case rest[0] == "adopt":
		return flags.UsageError("put the flags after adopt")
	case rest[0] != "init" && rest[0] != "change":
		return flags.UsageError("unknown action %q: use init, change or adopt", rest[0])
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
		err = changeQuorum(ctx, flags, names[0], *from, cfg, *force)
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
