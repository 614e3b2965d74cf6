package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

var (
	drainCommand = Command{
		Name: "drain", Arguments: "NODE [--config FILE]",
		Summary: "Take a server out of use for maintenance, in a managed pool",
		Details: `NODE is the name of a node, or POOL/NODE if several pools have a node of this name. The node's
keys move to the other servers, and no command fails. When drain has ended, you can stop the
server. With moves.keys: forget, the keys are rerouted instead, and are missing at first.` + operatorDetails,
	}
	undrainCommand = Command{
		Name: "undrain", Arguments: "NODE [--config FILE]",
		Summary: "Put a drained server back into use",
		Details: `NODE is written as for drain. The node's keys move back to it. If they were rerouted instead,
Ringmain deletes those on the server that clients have used in the meantime, or all keys if it
does not know which.` + operatorDetails,
	}
	adoptCommand = Command{
		Name: "adopt", Arguments: "[POOL] [--empty] [--config FILE]",
		Summary: "Let a managed pool use servers that already have data",
		Details: `A managed pool neither uses nor deletes data of unknown origin or age until you run this
command. Without --empty, the pool uses the data, so make sure that it is up to date. Keys that are
not on the server where the pool looks for them (ringmain explain) stay hidden in a durable pool,
until ringmain rehome brings them home. A cache deletes them. With --empty, Ringmain deletes all
data on these servers, and prints the number of keys.` + poolDetails + operatorDetails,
	}
)

const operatorDetails = `

The command finds the running Ringmain at admin.address in the configuration, or at the default
address if there is none. Run it as root or as Ringmain's user. If Ringmain has a
token (admin.token_file or admin.token_env), the command needs that instead.`

// drain runs `ringmain drain`.
func drain(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return nodeCommand(ctx, NewFlags(drainCommand, stdout, stderr), args, "drained: the other nodes have taken over its keys")
}

// undrain runs `ringmain undrain`.
func undrain(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return nodeCommand(ctx, NewFlags(undrainCommand, stdout, stderr), args, "back in use")
}

// nodeCommand runs drain or undrain: it sends the command for a node to the running Ringmain. newState is the new state
// of the node, for example "back in use".
func nodeCommand(ctx context.Context, flags *Flags, args []string, newState string) int {
	return operatorCommand(flags, args, "NODE", func(o *operator, rest []string) (string, error) {
		pool, node, err := o.find(ctx, rest[0])
		if err != nil {
			return "", err
		}
		path := "/api/pools/" + url.PathEscape(pool) + "/nodes/" + url.PathEscape(node) + "/" + flags.command.Name
		before := o.pools(ctx)
		o.printCosts(flags.stdout, false)
		if err := o.ask(ctx, http.MethodPost, path, nil); err != nil {
			return "", err
		}
		for _, line := range movesSince(before, o.pools(ctx)) {
			fmt.Fprintln(flags.stdout, printable(line))
		}
		return fmt.Sprintf("%s/%s is %s", pool, node, newState), nil
	})
}

// adopt runs `ringmain adopt`.
func adopt(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(adoptCommand, stdout, stderr)
	empty := flags.Bool("empty", false, "delete all data on these servers")
	return operatorCommand(flags, args, "", func(o *operator, rest []string) (string, error) {
		pool, err := o.pool(ctx, rest, func(p api.PoolState) bool { return !*empty && awaitsAdoption(p) })
		if err != nil {
			return "", err
		}
		o.printCosts(stdout, false)
		path := fmt.Sprintf("/api/pools/%s/adopt?empty=%v", url.PathEscape(pool), *empty)
		return fmt.Sprintf("pool %s is adopted", pool), o.ask(ctx, http.MethodPost, path, nil)
	})
}

// operatorCommand runs a command that has at most one argument. It calls send with the arguments, to send the requests
// to the running Ringmain, and then prints the text that send returns. required stands for the argument in error
// messages, for example NODE, or is "" if the argument is optional.
func operatorCommand(flags *Flags, args []string, required string, send func(o *operator, rest []string) (done string, err error)) int {
	file := flags.Config()
	rest, code, over := flags.Parse(args)
	switch {
	case over:
		return code
	case len(rest) == 0 && required != "":
		return flags.UsageError("missing argument %s", required)
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	done, err := send(o, rest)
	if err != nil {
		return flags.Fail(err)
	}
	fmt.Fprintln(flags.stdout, done)
	return ExitOK
}

// find returns the pool and the name of a node that the user has written as NODE or POOL/NODE.
func (o *operator) find(ctx context.Context, name string) (pool, node string, err error) {
	return o.findFitting(ctx, name, func(api.ServerState) bool { return true })
}

// findFitting is find for a command that only some nodes suit. Of several with the name, it takes the only one that fits.
func (o *operator) findFitting(ctx context.Context, name string, fits func(api.ServerState) bool) (pool, node string, err error) {
	var known api.PoolList
	if err := o.ask(ctx, http.MethodGet, "/api/pools", &known); err != nil {
		return "", "", err
	}
	var pools, fitting []string
	for _, p := range known.Pools {
		for _, s := range p.Servers {
			if p.Name+"/"+s.Node == name {
				return p.Name, s.Node, nil
			}
			if s.Node == name {
				pools = append(pools, p.Name)
				if fits(s) {
					fitting = append(fitting, p.Name)
				}
			}
		}
	}
	if len(fitting) > 0 {
		pools = fitting
	}
	switch len(pools) {
	case 0:
		if config.MayHaveLogin(name) {
			return "", "", fmt.Errorf("there is no such node: give its name, or %w", config.ErrLogin)
		}
		return "", "", fmt.Errorf("there is no node %q: ringmain top lists the nodes", name)
	case 1:
		return pools[0], name, nil
	}
	return "", "", fmt.Errorf("several pools have a node %q: write %s", name, strings.Join(pools, "/"+name+" or ")+"/"+name)
}
