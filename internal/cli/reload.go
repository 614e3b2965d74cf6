package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

var reloadCommand = Command{
	Name: "reload", Arguments: "[--force] [--json] [--config FILE]",
	Summary: "Make the running Ringmain use its changed configuration",
	Details: `The running Ringmain reads its configuration file again, and applies it completely or not at all.
Clients stay connected, except those whose account or listener is gone. It prints what the change
costs, as ringmain plan does, then what has changed, and warnings about settings that may be
mistakes. If the file is not valid, or a change needs a restart, the earlier configuration stays in
force, and the command exits with 1.

In a managed pool, keys move with their servers. The command shows the progress, and returns when
they have moved. Ctrl-C leaves the move running, and ringmain move steers it. If the move is given
up, the pool keeps its earlier servers, and the command exits with 1. A durable pool refuses a
change that would lose keys, or part keys that are used together. --force accepts that, and gives
up the keys of a leaving server that is down.

In other pools, the keys that move are missing afterwards, so a new list of servers needs --force.
The new server of a key may still have an earlier copy of this key, and Ringmain then refuses the
reload, too. In these cases the values are current, and --force keeps them:

- Another proxy already uses the new configuration. Usually, Ringmain notices this, and applies it.
- The server already has the current data, for example because it was a replica until now.
- The present configuration was a mistake, and no client has changed data with it.

Otherwise, ringmain clean counts the copies, and deletes them with --yes.

--force empties no server. In a managed pool, a node whose values may be old then waits for
ringmain adopt. The reload is also refused if a new quorum cannot be used yet. With --force, it is
applied anyway.` + operatorDetails,
}

var cleanCommand = Command{
	Name: "clean", Arguments: "[POOL] [--leftovers] [--yes] [--json] [--config FILE]",
	Summary: "Delete keys that have moved to other servers",
	Details: `Some keys on the servers of a pool are old copies: clients do not see them now, but would see them
after a reload of the changed configuration. The command prints how many of them each server has.
With --yes, it deletes them.

In some cases, these keys have current values, which you must not delete: see ringmain reload. If
several proxies use the same servers, only run this command before you reload the first proxy. After
that, it would delete values that clients of the first proxy have written.

With --leftovers, the command is about all keys that the running configuration does not look for on
their server. Use it after you have added a server, to free memory. Keys that other programs store on
these servers count as leftovers, too, so look at the examples before you add --yes. In a durable
pool, these keys are strays, and may be the only copies: ringmain rehome keeps them.` + poolDetails + operatorDetails,
}

// reload runs `ringmain reload`.
func reload(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(reloadCommand, stdout, stderr)
	file := flags.Config()
	force := flags.Bool("force", false, "accept lost or parted keys, old copies of keys, and quorums that do not work yet")
	asJSON := flags.Bool("json", false, "print JSON")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 0:
		return flags.Unexpected(rest[0])
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	var result struct {
		Done     bool               `json:"done"`
		Changes  []api.ConfigChange `json:"changes"`
		Warnings []string           `json:"warnings"`
		Outlook  []string           `json:"outlook,omitempty"`
		Costs    []api.Cost         `json:"costs,omitempty"`
	}
	before := o.pools(ctx)
	o.printCosts(stdout, *asJSON)
	if err := o.ask(ctx, http.MethodPost, "/api/reload?force="+strconv.FormatBool(*force), &result); err != nil {
		return flags.Fail(err)
	}
	o.costs.print(result.Costs...)
	pools := o.pools(ctx)
	result.Outlook = movesSince(before, pools)
	if len(result.Changes) > 0 {
		result.Warnings = append(result.Warnings, waitingServers(pools)...)
	}
	for _, p := range pools {
		if p.Outlook != "" {
			result.Outlook = append(result.Outlook, fmt.Sprintf("pool %s: %s", p.Name, p.Outlook))
		}
	}
	if *asJSON {
		err = json.NewEncoder(stdout).Encode(result)
	} else if err = printChanges(stdout, result.Changes); err == nil {
		result.Warnings = withoutCosts(result.Warnings, result.Costs)
		for i := range result.Warnings {
			result.Warnings[i] = printable(result.Warnings[i])
		}
		printWarnings(stdout, result.Warnings)
		for _, line := range result.Outlook {
			fmt.Fprintln(stdout, printable(line))
		}
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// waitingServers describes the servers that wait for ringmain adopt.
func waitingServers(pools []api.PoolState) (lines []string) {
	for _, p := range pools {
		for _, s := range p.Servers {
			if s.Condition.SuggestsAdoption() {
				lines = append(lines, fmt.Sprintf("pool %s: node %s is not used: it %s", p.Name, s.Node, s.Reason))
			}
		}
	}
	return lines
}

// printChanges prints what a reload has changed.
func printChanges(w io.Writer, changes []api.ConfigChange) error {
	if len(changes) == 0 {
		_, err := fmt.Fprintln(w, "reloaded: nothing has changed")
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "KEY\tBEFORE\tAFTER")
	for _, c := range changes {
		fmt.Fprintf(t, "%s\t%s\t%s\n", printable(c.Key), printable(c.Before), printable(c.After))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nreloaded: %s\n", wording.Count(len(changes), "change"))
	return err
}

// clean runs `ringmain clean`.
func clean(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(cleanCommand, stdout, stderr)
	file := flags.Config()
	yes := flags.Bool("yes", false, "delete the keys")
	leftovers := flags.Bool("leftovers", false, "all keys that the running configuration does not look for on their server")
	asJSON := flags.Bool("json", false, "print JSON")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 1:
		return flags.Unexpected(rest[1])
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	pool, err := o.pool(ctx, rest)
	if err != nil {
		return flags.Fail(err)
	}
	var result api.Cleaned
	route, show := "clean", printCopies
	if *leftovers {
		route, show = "leftovers", printLeftovers
	}
	path := fmt.Sprintf("/api/pools/%s/%s?remove=%v", url.PathEscape(pool), route, *yes)
	o.printCosts(stdout, *asJSON)
	if err := o.ask(ctx, http.MethodPost, path, &result); err != nil {
		return flags.Fail(err)
	}
	o.costs.print(result.Costs...)
	if *asJSON {
		err = json.NewEncoder(stdout).Encode(result)
	} else if len(result.Servers) > 0 && result.Servers[0].Strays {
		err = printStrays(stdout, pool, result.Servers, *yes)
	} else {
		err = show(stdout, result.Servers, *yes)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// printCopies prints how many old copies of keys each server of a pool has. Such a copy stayed on the server when
// its key moved to another server. removed is set if Ringmain has deleted these copies.
func printCopies(w io.Writer, servers []api.Copies, removed bool) error {
	return printKeys(w, servers, removed, beforeCleaning, notCleaned)
}

// printLeftovers is printCopies for --leftovers.
func printLeftovers(w io.Writer, servers []api.Copies, removed bool) error {
	return printKeys(w, servers, removed, beforeCleaningLeftovers, leftoversKept)
}

// printKeys prints the table of ringmain clean. notYet follows unless the keys are deleted. kept is the format for keys that
// Ringmain never deletes.
func printKeys(w io.Writer, servers []api.Copies, removed bool, notYet, kept string) error {
	total, unsure := 0, 0
	var unsureOn []string
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SERVER\tKEYS\tFOR EXAMPLE")
	for _, s := range servers {
		total, unsure = total+s.Keys, unsure+s.Unsure
		if s.Unsure > 0 {
			text := fmt.Sprintf("%d on %s", s.Unsure, printable(s.Node))
			if len(s.UnsureExamples) > 0 {
				text += " (such as " + printable(strings.Join(s.UnsureExamples, " ")) + ")"
			}
			unsureOn = append(unsureOn, text)
		}
		fmt.Fprintf(t, "%s\t%d\t%s\n", printable(s.Node), s.Keys, printable(strings.Join(s.Examples, " ")))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	end := ""
	switch {
	case total > 0 && removed:
		end = "\nThey are deleted.\n"
	case total > 0:
		end = notYet
	case unsure == 0:
		end = "\nThere is nothing to delete.\n"
	}
	if unsure > 0 {
		end += fmt.Sprintf(kept, strings.Join(unsureOn, ", "))
	}
	_, err := io.WriteString(w, end)
	return err
}

const (
	// beforeCleaning follows the list of old copies if they are not deleted yet.
	beforeCleaning = `
Nothing is deleted yet. Do not delete these keys, but use ringmain reload --force, in these cases:
- Another proxy already uses the new configuration.
- The server already has the current data, for example because it was a replica until now.
- The present configuration was a mistake, and no client has changed data with it.
Otherwise, add --yes to delete the keys.
`
	// notCleaned is about keys that Ringmain never deletes. %s says how many of them each server has.
	notCleaned = `
Other keys may be old copies, too: %s. Ringmain does not delete them, because clients may still use
them. If their values are current, use ringmain reload --force. Otherwise, first delete them yourself.
`
	// beforeCleaningLeftovers and leftoversKept take their places with --leftovers.
	beforeCleaningLeftovers = `
Nothing is deleted yet. Keys of other programs, in any database, and keys that scripts use without
declaring them also count as leftovers. If there are none, add --yes to delete the keys.
`
	leftoversKept = `
Other keys may be leftovers, too: %s. Ringmain keeps them, because they match a pattern of locks or
counters, or because it cannot identify the server that should store them.
`
)
