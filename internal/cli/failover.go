package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

var failoverCommand = Command{
	Name: "failover", Arguments: "[POOL] [NODE] [--from HOST|ADDRESS] [--to ADDRESS [--force]] [--balance] [--config FILE]",
	Summary: "Make a replica the primary of its node",
	Details: `Ringmain holds the node's commands for a moment, promotes a replica in sync, and attaches the former
primary as a replica. No command fails, and the configuration need not change. POOL is only needed
if several pools have such a node with replicas.

With --from ADDRESS, nothing changes unless that server is the primary. Run this before you stop it.

With --from HOST, all primaries leave that machine, each for a replica in sync on another one. Run
this before a reboot. HOST is written as in the servers' addresses. Afterwards, --balance spreads
the primaries evenly over the machines, with as few switches as possible. Both cover all pools with
replicas, unless you name one. They wait for replicas that are not in sync, do what they can, and
exit with 1 if that is not all.

A server that has had a full copy must write it to disk before it takes over, or before the node's
other copy may stop. The command waits for that. Without --wait, it gives up after a minute in which
no server has made progress.

With --to and --force, the node goes on with the data of that server, even if it lacks acknowledged
writes. These are lost: the other servers get a copy of its data in place of theirs. Use it if a
node waits for you, because no server is known to have all writes. For a replica that stays out
beside a primary that serves, use ringmain rebuild instead.` + operatorDetails,
}

// usualPatience is how long a failover without --wait waits for a server that makes no progress.
const usualPatience = time.Minute

// failOver runs `ringmain failover`.
func failOver(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(failoverCommand, stdout, stderr)
	file := flags.Config()
	from := flags.String("from", "", "the machine or the server at `HOST|ADDRESS` must no longer have a primary")
	to := flags.String("to", "", "the server at `ADDRESS` must become the primary")
	force := flags.Bool("force", false, "with --to: also if that server may lack acknowledged writes")
	balance := flags.Bool("balance", false, "spread the primaries evenly over the machines")
	patience := flags.Duration("wait", usualPatience, "with --from HOST or --balance: wait this `DURATION` for replicas")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 2:
		return flags.UsageError("unexpected argument %q", rest[2])
	case flags.Given("from") && *from == "", flags.Given("to") && *to == "": // perhaps an unset variable of a script
		return flags.UsageError("--from and --to need an address")
	case slices.Contains(rest, ""):
		return flags.UsageError("POOL or NODE is empty")
	case config.MayHaveLogin(*from), config.MayHaveLogin(*to):
		return flags.UsageError("--from and --to: %v", config.ErrLogin)
	case *balance && (*from != "" || *to != "" || *force || len(rest) > 1):
		return flags.UsageError("--balance chooses all primaries itself: leave out NODE, --from, --to and --force")
	case len(rest) == 0 && *to != "":
		return flags.UsageError("missing argument NODE")
	case len(rest) == 0 && *from == "" && !*balance:
		return flags.UsageError("missing argument NODE, or --from HOST, or --balance")
	case *force && *to == "":
		return flags.UsageError("--force requires --to, with the server whose data is to stay")
	case *patience < 0:
		return flags.UsageError("--wait must not be negative")
	case flags.Given("wait") && !*balance && (*from == "" || *to != ""):
		return flags.UsageError("--wait is for --from HOST without --to, and for --balance")
	case origin(*from).isMachine() && origin(*from).has(*to):
		return flags.UsageError("--to names a server on %s: choose one on another machine", *from)
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	request := api.Failover{From: *from, To: *to, Force: *force}
	pool, node, err := o.failoverScope(ctx, rest, request, *balance)
	switch {
	case err != nil:
	case *balance:
		err = o.newSwitcher(pool, "", *patience, stdout).balance(ctx)
	case node == "", *to == "" && (origin(*from).isMachine() || flags.Given("wait")):
		err = o.newSwitcher(pool, node, *patience, stdout).vacate(ctx, origin(*from))
	default:
		err = o.failOver(ctx, pool, node, request, stdout)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// failoverScope returns the pool and the node that the arguments name. "" stands for all. If a single name is that of a pool and of a
// node, it means the pool for a machine, and the node for a server.
func (o *operator) failoverScope(ctx context.Context, names []string, f api.Failover, balance bool) (pool, node string, err error) {
	switch {
	case len(names) == 0:
		return "", "", nil
	case len(names) == 2:
		return names[0], names[1], nil
	case balance:
		return names[0], "", nil
	}
	pool, node, err = o.findFitting(ctx, names[0], hasReplicas)
	if f.From == "" || f.To != "" || err == nil && !origin(f.From).isMachine() {
		return pool, node, err
	}
	if pools, _ := o.poolNames(ctx); slices.Contains(pools, names[0]) { // find has met the same error
		return names[0], "", nil
	}
	return pool, node, err
}

// serverOn returns the address of a node's server on a machine: its primary, if that is there.
func (o *operator) serverOn(ctx context.Context, pool, node string, machine origin) (string, error) {
	s := o.newSwitcher(pool, node, 0, io.Discard)
	if err := s.read(ctx); err != nil {
		return "", err
	}
	servers := s.nodes[0].Addresses()
	if i := slices.IndexFunc(servers, machine.has); i >= 0 {
		return servers[i], nil
	}
	return "", fmt.Errorf("node %q has no server on %q: ringmain servers %s lists its servers", node, machine, pool)
}

// requestFailover asks for the failover of one node, and returns when it has ended.
func (o *operator) requestFailover(ctx context.Context, pool, node string, f api.Failover) (result api.FailedOver, err error) {
	query := url.Values{}
	if f.From != "" {
		query.Set("from", f.From)
	}
	if f.To != "" {
		query.Set("to", f.To)
	}
	if f.Force {
		query.Set("force", "true")
	}
	path := "/api/pools/" + url.PathEscape(pool) + "/nodes/" + url.PathEscape(node) + "/failover?" + query.Encode()
	err = o.ask(ctx, http.MethodPost, path, &result)
	return result, err
}

// failOver fails one node over, and prints the result. f.From can be a machine.
func (o *operator) failOver(ctx context.Context, pool, node string, f api.Failover, w io.Writer) (err error) {
	if from := origin(f.From); from.isMachine() {
		if f.From, err = o.serverOn(ctx, pool, node, from); err != nil {
			return err
		}
	}
	if !f.Force {
		o.newSwitcher(pool, node, usualPatience, w).awaitDisks(ctx, f)
		if ctx.Err() != nil {
			return errors.New("interrupted: no failover has begun")
		}
	}
	o.printCosts(w, false)
	result, err := o.requestFailover(ctx, pool, node, f)
	if err != nil {
		return err
	}
	o.costs.print(result.Costs...)
	text := fmt.Sprintf("%s/%s: the primary is %s", pool, node, result.Primary)
	switch {
	case result.Former != result.Primary:
		text += ", in place of " + result.Former
	case !f.Force:
		text += ", as before"
	}
	_, err = fmt.Fprintln(w, printable(text))
	return err
}
