package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

var formatCommand = Command{
	Name: "format", Arguments: "[POOL] [2|3|5|6] [--force] [--config FILE]",
	Summary: "Show or change the format of a pool",
	Details: `Without a number, the command shows the pool's format. Clients go on working during a change.

For a pool with replicas:
  3  A node heals by itself after all its servers have restarted, and in a fleet, a dead machine
     stops only its own nodes. Proxies of 0.4.0 stop serving the pool, so upgrade them all first.
  2  The way back to 0.4.0. All replicas must be in sync.

For the cache of a fleet:
  6  Commands wait about a second less whenever a server fails, returns or is drained. Proxies
     of 0.7.0 stop serving the pool, so upgrade them all first.
  5  The way back to 0.7.0. The pool gets format 1, 4 or 5, as its settings need.

While an earlier proxy is connected, 3 and 6 are refused, unless you add --force.` + poolDetails + operatorDetails,
}

// runFormat runs `ringmain format`.
func runFormat(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(formatCommand, stdout, stderr)
	file := flags.Config()
	force := flags.Bool("force", false, "with 3 or 6: also if proxies of an earlier release are connected, which then stop serving the pool")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 2:
		return flags.UsageError("unexpected argument %q", rest[2])
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	text, err := o.format(ctx, rest, *force)
	if err == nil {
		_, err = fmt.Fprintln(stdout, text)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// format shows or sets a pool's format, and returns the text to print. A single argument that names a pool is no format.
func (o *operator) format(ctx context.Context, args []string, force bool) (string, error) {
	var known api.PoolList
	if err := o.ask(ctx, http.MethodGet, "/api/pools", &known); err != nil {
		return "", err
	}
	indexOf := func(name string) int {
		return slices.IndexFunc(known.Pools, func(p api.PoolState) bool { return p.Name == name })
	}
	isNumber := func(word string) bool {
		_, err := strconv.Atoi(word)
		return err == nil
	}
	var to string
	if len(args) == 2 || len(args) == 1 && isNumber(args[0]) && indexOf(args[0]) < 0 {
		if args, to = args[:len(args)-1], args[len(args)-1]; !slices.ContainsFunc(state.Choices, func(n int) bool { return strconv.Itoa(n) == to }) {
			return "", usageError(fmt.Sprintf("there is no format %q to choose: use 2 or 3, or for a cache 5 or 6", to))
		}
	}
	if force && to != "3" && to != "6" {
		return "", usageError("--force is only for format 3 or 6")
	}
	hasChoice := isDurable
	if to == "5" || to == "6" || to == "" && !slices.ContainsFunc(known.Pools, isDurable) {
		hasChoice = func(p api.PoolState) bool { return p.Rosters != "" }
	}
	pool, err := o.pool(ctx, args, hasChoice)
	switch i := indexOf(pool); {
	case err != nil:
		return "", err
	case to == "" && i < 0:
		return "", fmt.Errorf("there is no pool %q: ringmain status lists the pools", pool)
	case to == "":
		return describeFormat(known.Pools[i]), nil
	}
	path := fmt.Sprintf("/api/pools/%s/format?to=%s&force=%v", url.PathEscape(pool), to, force)
	if err := o.ask(ctx, http.MethodPost, path, nil); err != nil {
		return "", err
	}
	switch to {
	case "5":
		return fmt.Sprintf("Pool %s has left format 6, so proxies of 0.7.0 can serve it.", printable(pool)), nil
	case "6":
		return fmt.Sprintf("Pool %s has format 6.", printable(pool)), nil
	}
	if i := indexOf(pool); to == "2" && i >= 0 && known.Pools[i].Spread != nil {
		return fmt.Sprintf("Pool %s uses format 2 for replicas. Proxies of 0.4.0 can serve it once you have removed spread.", printable(pool)), nil
	}
	if to == "2" {
		return fmt.Sprintf("Pool %s uses format 2 for replicas, so proxies of 0.4.0 can serve it.", printable(pool)), nil
	}
	return fmt.Sprintf("Pool %s uses format 3 for replicas.", printable(pool)), nil
}

// describeFormat says which format a pool has, and what the other one means.
func describeFormat(p api.PoolState) string {
	name := printable(p.Name)
	switch p.Rosters {
	case "":
		return describeEarlierFormat(p)
	case api.RostersOff:
		return describeEarlierFormat(p) + fmt.Sprintf("\nIn format 6, %s.\nProxies of 0.7.0 cannot serve it. Upgrade them all, then run: ringmain format %s 6",
			api.RosterGains, name)
	case string(state.RostersBegin):
		return fmt.Sprintf("Pool %s is on its way to format 6. To wait for that, run: ringmain format %s 6", name, name)
	case string(state.RostersEnd):
		return fmt.Sprintf("Pool %s is on its way back from format 6. To wait for that, run: ringmain format %s 5", name, name)
	}
	return fmt.Sprintf("Pool %s has format 6, which proxies of 0.7.0 cannot serve.\nTo go back, run: ringmain format %s 5", name, name)
}

// describeEarlierFormat is describeFormat without regard to format 6.
func describeEarlierFormat(p api.PoolState) string {
	name := printable(p.Name)
	text := fmt.Sprintf("Pool %s has format %d.", name, p.Format)
	switch {
	case !p.Managed:
		return fmt.Sprintf("Pool %s is not managed, so it has no format.", name)
	case p.Format == 0:
		return fmt.Sprintf("Pool %s states no format: it is not in use yet, or the running Ringmain is of an earlier release.", name)
	case p.Format == state.DatabasesFormat:
		return fmt.Sprintf("Pool %s has format %d, because of the setting databases. To go back to 0.6.0, first remove that.", name, p.Format)
	case p.Format == state.SpreadFormat:
		text = fmt.Sprintf("Pool %s has format %d, because of its setting spread. To go back to 0.4.0, first remove that.", name, p.Format)
		if p.AllowedFormat == 0 {
			return text
		}
		return text + fmt.Sprintf("\nReplicas work as in format %d.", p.AllowedFormat)
	case p.Rosters != "":
		return text
	case p.AllowedFormat == 0:
		return text + " Only pools with replicas, and the caches of fleets, have another one."
	case p.Format == 1:
		text += fmt.Sprintf(" With replicas, it would have format %d.", p.AllowedFormat)
	case p.Format > p.AllowedFormat:
		return text + fmt.Sprintf(" It is on its way back to format 2. To wait for that, run: ringmain format %s 2", name)
	}
	if p.AllowedFormat == 2 {
		return text + fmt.Sprintf("\nIn format 3, %s.\nProxies of 0.4.0 cannot serve it. Upgrade them all, then run: ringmain format %s 3", api.FormatGains, name)
	}
	return text + fmt.Sprintf("\nFormat 2 is the way back to 0.4.0, but a node may then need an operator after all its servers have restarted.\n"+
		"To go back, run: ringmain format %s 2", name)
}
