package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

var serversCommand = Command{
	Name: "servers", Arguments: "[POOL] [ACTION [NAME VALUE...]] [--weight N] [--replica ADDRESS] [--yes [--force]] [--json] [--config FILE]",
	Summary: "List the servers of a pool, or change the list while Ringmain runs",
	Details: `Without an action, it prints the servers of the pool, or of all, with their shares of the keys. Actions:

  add [NAME] ADDRESS   add a server, with --weight N (1 by default); without a name, it is called
                       by its address, like those of --node
  remove NAME          remove a server
  weight NAME N        change a server's share of the keys
  move NAME ADDRESS    use another server, at another address, for the same keys
  replicas NAME ADDRESS...
                       give a node these replicas beside its present primary, or none with "none"
  reset                begin a cache empty on this proxy's nodes, if half or more of its servers are
                       lost. They must stay off. Locks, counters and fencing numbers stay.

With add and move, --replica names a replica of the new server, and can be repeated.

Each action only prints what it would cost and which keys would move, unless you write --yes. The
command then returns when the keys have moved. If the server that leaves is down, its keys are
lost. A durable pool also needs --force to part keys that are used together. With move, nothing
is copied to the same server at a new address, or to a replica that has just taken over with
FAILOVER. Any other copy of the data waits for ringmain adopt.

The usual way to change the list is to edit pools.*.nodes, then reload or restart. The actions are a
shortcut for proxies that manage the pool together (topology.store): all of them use the new list
at once, whatever their files say. Outdated files undo nothing, but update them soon, because the
next edit of nodes replaces the whole list.` + poolDetails + operatorDetails,
}

// actionArguments has the arguments that each action of ringmain servers needs.
var actionArguments = map[string][]string{
	"add": {"NAME", "ADDRESS"}, "remove": {"NAME"}, "weight": {"NAME", "N"}, "move": {"NAME", "ADDRESS"}, "replicas": {"NAME", "ADDRESS"},
	api.ResetServers: {},
}

// runServers runs `ringmain servers`.
func runServers(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(serversCommand, stdout, stderr)
	file := flags.Config()
	weight := flags.Int("weight", 1, "the share of the keys of a server that is added, relative to the others")
	var replicas []string
	flags.Func("replica", "a replica at `ADDRESS` for the server that joins; can be repeated", func(address string) error {
		replicas = append(replicas, address)
		return nil
	})
	yes := flags.Bool("yes", false, "change the list")
	force := flags.Bool("force", false, "with --yes: also if keys that are used together get different servers; "+
		"vouches that a node which is out is stopped")
	asJSON := flags.Bool("json", false, "print JSON")
	rest, code, done := flags.Parse(args)
	if done {
		return code
	}
	name, action := splitServersArguments(rest, *yes)
	if len(name) > 0 && len(action) > 0 && actionArguments[action[0]] == nil {
		return flags.UsageError("neither %q nor %q is an action: use add, remove, weight, move, replicas or reset", name[0], action[0])
	}
	switch {
	case flags.Given("weight") && (len(action) == 0 || action[0] != "add"):
		return flags.UsageError("--weight is only for add")
	case len(replicas) > 0 && (len(action) == 0 || action[0] != "add" && action[0] != "move"):
		return flags.UsageError("--replica is only for add and move")
	case len(action) == 0 && *yes:
		return flags.UsageError("--yes requires an action and a node, such as remove NAME")
	case *force && len(action) > 0 && action[0] == api.ResetServers:
		return flags.UsageError("reset has no --force")
	case *force && !*yes:
		return flags.UsageError("--force requires --yes")
	}
	change, err := changeRequest(action, *weight, replicas)
	if err != nil {
		return flags.UsageError("%v", err)
	}
	if *force {
		change += "&force=true"
	}
	connect := newOperator
	if change == "" { // this needs no token
		connect = newReader
	}
	o, err := connect(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	if len(rest) == 0 && !*asJSON {
		if err := o.listAllServers(ctx, stdout); err != nil {
			return flags.Fail(err)
		}
		return ExitOK
	}
	pool, err := o.serversPool(ctx, name, action)
	if err != nil {
		return flags.Fail(err)
	}
	path := "/api/pools/" + url.PathEscape(pool) + "/servers"
	switch {
	case change == "":
		err = o.listServers(ctx, path, *asJSON, stdout)
	case action[0] == api.ResetServers:
		err = o.resetServers(ctx, "/api/pools/"+url.PathEscape(pool)+change, *yes, *asJSON, stdout)
	case action[0] == "replicas":
		err = o.setReplicas(ctx, path+change, *yes, *asJSON, stdout)
	default:
		err = o.changeServers(ctx, path+change, *yes, *asJSON, stdout)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// changeRequest returns the last part of the URL that changes the list of servers, such as /a/remove. The first element
// of args is a known action, and the others are its arguments. If args is empty, changeRequest returns "".
func changeRequest(args []string, weight int, replicas []string) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	if len(args) == 2 && args[0] == "add" && strings.Contains(args[1], "://") { // not quoted, because it can have a password
		return "", errors.New("add: write HOST:PORT instead of a URL, because a new server gets the pool's login and TLS")
	}
	if len(args) == 2 && args[0] == "add" && config.CheckServer(args[1], args[1]) == nil {
		args = []string{"add", args[1], args[1]}
	}
	wanted := actionArguments[args[0]]
	switch given := args[1:]; {
	case len(given) < len(wanted):
		return "", fmt.Errorf("%s: missing argument %s", args[0], wanted[len(given)])
	case len(given) > len(wanted) && args[0] != "replicas":
		return "", fmt.Errorf("unexpected argument %q", given[len(wanted)])
	}
	query := url.Values{"replica": replicas}
	switch args[0] {
	case api.ResetServers:
		return "/" + api.ResetServers, nil
	case "replicas":
		if len(args) > 3 || args[2] != noReplicas {
			query["replica"] = args[2:]
		}
	case "add":
		query.Set("weight", strconv.Itoa(weight))
		fallthrough
	case "move":
		query.Set("address", args[2])
	case "weight":
		n, err := strconv.Atoi(args[2])
		if err != nil {
			return "", fmt.Errorf("weight %q is not a number", args[2])
		}
		weight = n
		query.Set("weight", args[2])
	}
	if slices.ContainsFunc(slices.Concat(query["address"], query["replica"]), config.MayHaveLogin) {
		return "", fmt.Errorf("%s: %w: a new server gets the pool's login and TLS", args[0], config.ErrLogin)
	}
	if weight < 1 {
		return "", fmt.Errorf("the weight must be at least 1, is %d", weight)
	}
	return "/" + url.PathEscape(args[1]) + "/" + args[0] + "?" + query.Encode(), nil
}

// listServers prints the servers of a pool.
func (o *operator) listServers(ctx context.Context, path string, asJSON bool, w io.Writer) error {
	var list api.ServerList
	if err := o.ask(ctx, http.MethodGet, path, &list); err != nil {
		return err
	}
	if asJSON {
		return json.NewEncoder(w).Encode(list)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	printServerRows(t, list.Servers)
	if err := t.Flush(); err != nil {
		return err
	}
	for _, s := range list.Servers {
		if s.Reason != "" {
			fmt.Fprintf(w, "\nNode %s %s\n", printable(s.Name), printable(s.Reason))
		}
		printShortage(w, s)
	}
	if list.Move.Active() {
		fmt.Fprintf(w, "\n%s\n", printable(describeMove(list.Pool, list.Move)))
	} else if slices.ContainsFunc(list.Servers, func(s api.ListedServer) bool { return s.Cleaning }) {
		fmt.Fprintln(w, "\nRingmain is deleting old copies of keys that have moved. The list cannot change until that is done.")
	}
	for _, o := range list.Outsiders {
		fmt.Fprintf(w, "\nProxy %s at %s does not follow the plan, so no key moves.\n", printable(o.Name), printable(o.Address))
	}
	if list.Differs != "" {
		fmt.Fprintf(w, "\nThe configuration of this proxy has other nodes: %s\n", printable(list.Differs))
	}
	if list.Outlook != "" {
		fmt.Fprintf(w, "\nPool %s: %s.\n", printable(list.Pool), printable(list.Outlook))
	}
	return nil
}

// listAllServers prints the servers of each pool, under its name if there are several.
func (o *operator) listAllServers(ctx context.Context, w io.Writer) error {
	names, err := o.poolNames(ctx)
	if err == nil && len(names) == 0 {
		_, err = onlyPool(names)
	}
	for i, name := range names {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if len(names) > 1 {
			fmt.Fprintf(w, "Pool %s:\n", printable(name))
		}
		err = errors.Join(err, o.listServers(ctx, "/api/pools/"+url.PathEscape(name)+"/servers", false, w))
	}
	return err
}

// changeServers changes the list of a pool's servers, and prints which keys have moved. If apply is false, it only prints
// which keys would move, and changes nothing.
func (o *operator) changeServers(ctx context.Context, path string, apply, asJSON bool, w io.Writer) error {
	var result api.Moves
	if !apply {
		path += "&preview=true"
	}
	before := o.pools(ctx)
	o.printCosts(w, asJSON)
	if err := o.ask(ctx, http.MethodPost, path, &result); err != nil {
		return err
	}
	o.costs.print(result.Costs...)
	if asJSON {
		return json.NewEncoder(w).Encode(result)
	}
	all := 0.0
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "FROM\tTO\tKEYS")
	for _, m := range result.Moves {
		all += m.Share
		fmt.Fprintf(t, "%s\t%s\t%s\n", printable(m.From), printable(m.To), percent(m.Share))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if !apply {
		fmt.Fprintf(w, "\n%s of the keys would move. Nothing has changed: add --yes to change the list.\n", percent(all))
		return nil
	}
	fmt.Fprintf(w, "\nThe list has changed: %s of the keys have other servers now.\n", percent(all))
	for _, line := range movesSince(before, o.pools(ctx)) {
		fmt.Fprintln(w, printable(line))
	}
	return nil
}

// resetServers gives up the lost servers of a cache, or with apply false, only says what that would do.
func (o *operator) resetServers(ctx context.Context, path string, apply, asJSON bool, w io.Writer) error {
	var result api.Moves
	if err := o.ask(ctx, http.MethodPost, fmt.Sprintf("%s?preview=%v", path, !apply), &result); err != nil {
		return err
	}
	if asJSON {
		return json.NewEncoder(w).Encode(result)
	}
	text := "The cache has given up its plan for %s, and has begun empty on %s.\n" +
		"All locks, counters and fencing numbers have stayed. The lost servers must stay off.\n"
	if !apply {
		text = "The cache would give up its plan for %s, forget all its keys, and begin empty on %s.\n" +
			"All locks, counters and fencing numbers would stay. Nothing has changed: make sure that the lost servers stay off, then add --yes.\n"
	}
	for _, m := range result.Moves {
		fmt.Fprintf(w, text, printable(m.From), printable(m.To))
	}
	return nil
}

func percent(share float64) string { return strconv.FormatFloat(100*share, 'f', 1, 64) + "%" }
