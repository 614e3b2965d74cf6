package cli

import (
	"context"
	"encoding/json"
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
	"ringmain/internal/move"
	"ringmain/internal/wording"
)

var rehomeCommand = Command{
	Name: "rehome", Arguments: "[POOL] [--from ADDRESS]... [--script-keys] [--yes | --withdraw] [--json] [--config FILE]",
	Summary: "Bring the strays of a durable pool to their servers",
	Details: `A stray is a key on a server where the pool does not look for it, for example after a restore.
Clients do not see it. The command prints how many strays each server has, and where they belong.
With --yes, it moves them there while clients use the pool. Keys that were deleted since may return.

No key is overwritten: a stray stays if its key exists with another value. Of two strays, the one
from the server with the newer record of the pool goes home.

A script that uses keys without declaring them finds them only on its own server. So the strays of
a node stay if such a script may have run there, unless you add --script-keys.

--from also copies all keys of a server that is not in the pool. Ringmain logs in there as on the
pool's servers, and changes nothing. Stop the clients that write to it first.

ringmain clean spares the strays that this command could not bring home, until it is run again.
--withdraw takes the request back instead.

Ctrl-C leaves the work running, and ringmain move steers it. After a failure, run the command again.
It exits with 1 if a server is out, and so has kept or not got its keys, or if strays stay for a script.` + poolDetails + operatorDetails,
}

// rehome runs `ringmain rehome`.
func rehome(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(rehomeCommand, stdout, stderr)
	file := flags.Config()
	yes := flags.Bool("yes", false, "move the keys")
	scriptKeys := flags.Bool("script-keys", false, "also move the strays that a script may use where they are")
	withdraw := flags.Bool("withdraw", false, "let ringmain clean delete the strays that could not be brought home")
	asJSON := flags.Bool("json", false, "print JSON")
	query := url.Values{}
	flags.Func("from", "also copy the keys of the server at `ADDRESS`; can be repeated", func(address string) error {
		query.Add("from", address)
		return nil
	})
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q: write --from before each address", rest[1])
	case *withdraw && (*yes || *scriptKeys || query.Has("from")):
		return flags.UsageError("--withdraw moves no keys: leave out --yes, --from and --script-keys")
	}
	for _, address := range query["from"] {
		if err := config.CheckServer("from", address); err != nil || address == "" {
			return flags.UsageError("--from takes an address such as 10.0.0.9:6379, without a login: Ringmain uses that of the pool")
		}
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	pool, err := o.pool(ctx, rest, isDurable)
	if err != nil {
		return flags.Fail(err)
	}
	query.Set("preview", strconv.FormatBool(!*yes))
	if *scriptKeys {
		query.Set("script_keys", "true")
	}
	if *withdraw {
		query = url.Values{"withdraw": {"true"}}
	}
	result := api.Rehomed{Strays: &move.Strays{}}
	if err := o.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(pool)+"/rehome?"+query.Encode(), &result); err != nil {
		return flags.Fail(err)
	}
	if *asJSON {
		err = json.NewEncoder(stdout).Encode(result)
	} else {
		_, err = io.WriteString(stdout, describeRehomed(printable(pool), result))
	}
	if err != nil {
		return flags.Fail(err)
	}
	if *yes && (result.Total().Waiting > 0 || result.Total().Spared > 0 || len(result.Unsearched) > 0) {
		return ExitError
	}
	return ExitOK
}

// describeRehomed returns the output of ringmain rehome.
func describeRehomed(pool string, r api.Rehomed) string {
	if r.Withdrawn {
		return fmt.Sprintf("pool %s: ringmain clean no longer spares any strays\n", pool)
	}
	var b strings.Builder
	total := r.Total()
	if total.Keys == 0 {
		fmt.Fprintf(&b, "pool %s: no strays were found\n", pool)
	} else {
		printSources(&b, r)
		fmt.Fprintln(&b)
	}
	var homes []string
	for _, home := range r.Homes {
		if !home.Out {
			homes = append(homes, fmt.Sprintf("%d to %s", home.Keys, printable(home.Node)))
		}
	}
	switch {
	case total.Copied > 0 && r.Done:
		fmt.Fprintf(&b, "Brought %s home: %s.\n", countKeys(total.Copied), strings.Join(homes, ", "))
	case total.Copied > 0:
		fmt.Fprintf(&b, "%s would go home: %s.\n", countKeys(total.Copied), strings.Join(homes, ", "))
		fmt.Fprintln(&b, "Keys that were deleted since these copies were made may return.")
	}
	printKept(&b, pool, r)
	if !r.Done && total.Copied+total.Equal > 0 {
		fmt.Fprintln(&b, "Nothing has changed yet: add --yes to bring the keys home.")
	}
	return b.String()
}

func countKeys(n int64) string { return wording.Count(int(n), "key") }

func printSources(b *strings.Builder, r api.Rehomed) {
	t := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	moved := "TO MOVE"
	if r.Done {
		moved = "MOVED"
	}
	fmt.Fprintf(t, "SERVER\tSTRAYS\t%s\tEQUAL AT HOME\tCONFLICTS\n", moved)
	for _, s := range r.Sources {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\n", printable(s.Node), s.Keys, s.Copied, s.Equal, s.Conflicts)
	}
	_ = t.Flush() // a Builder does not fail
}

// printKept says which strays stay, and what to do about them.
func printKept(b *strings.Builder, pool string, r api.Rehomed) {
	const mostExamples = 5
	if total := r.Total(); total.Conflicts > 0 {
		examples := total.Examples[:min(len(total.Examples), mostExamples)]
		fmt.Fprintf(b, "%s, such as %s: such a key has another value at home, so its stray stays.\n",
			wording.Count(int(total.Conflicts), "conflict"), printable(strings.Join(examples, " ")))
	}
	isOwnConflict := func(s move.StraySource) bool { return !s.Outside && s.Conflicts > 0 }
	if r.Done && slices.ContainsFunc(r.Sources, isOwnConflict) {
		fmt.Fprintf(b, "To use a stray's value, delete its key through Ringmain, and run this command again.\n"+
			"To keep the present values, run ringmain clean %s --leftovers, which first shows what it would delete.\n", pool)
	}
	for _, s := range r.Sources {
		if s.Spared > 0 {
			fmt.Fprintf(b, "Node %s keeps %s, because a script or function may use undeclared keys there, and would miss them.\n",
				printable(s.Node), wording.Count(int(s.Spared), "stray"))
		}
	}
	if r.Total().Spared > 0 {
		fmt.Fprintln(b, "ringmain plan names the scripts that a proxy has seen. Once none of them needs these keys, add --script-keys.")
	}
	for _, home := range r.Homes {
		if home.Out {
			fmt.Fprintf(b, "Node %s is out, so its strays stay (%s): run this command again when it is in use, replaced or removed.\n",
				printable(home.Node), countKeys(home.Keys))
		}
		if home.Out && r.Done {
			fmt.Fprintf(b, "They no longer stop a change that gives node %s up. Clients may then see them.\n", printable(home.Node))
		}
	}
	for _, node := range r.Unsearched {
		fmt.Fprintf(b, notSearched, printable(node))
	}
}

const notSearched = "Node %s is out, and was not searched for strays.\n"

// printStrays is printCopies for the strays of a durable pool.
func printStrays(w io.Writer, pool string, servers []api.Copies, removed bool) error {
	var searched []api.Copies
	total := 0
	out := ""
	for _, s := range servers {
		if s.Out {
			out += fmt.Sprintf(notSearched, printable(s.Node))
			continue
		}
		searched = append(searched, s)
		total += s.Keys
		if s.Scripts && s.Keys > 0 {
			out += fmt.Sprintf("A script or function may use undeclared keys on node %s, and miss these strays.\n", printable(s.Node))
		}
		if s.Waiting > 0 {
			out += fmt.Sprintf(sparedStrays, printable(s.Node), wording.Count(s.Waiting, "stray"), printable(pool))
		}
	}
	notYet := fmt.Sprintf(beforeCleaningStrays, printable(pool), wording.Count(total, "key"))
	if err := printKeys(w, searched, removed, notYet, ""); err != nil {
		return err
	}
	_, err := io.WriteString(w, out)
	return err
}

const sparedStrays = "Node %s keeps %s that ringmain rehome has yet to bring home: run it again, or give up with ringmain rehome %s --withdraw.\n"

const beforeCleaningStrays = `
Nothing is deleted yet. These are strays, and may be the only copies of their keys.
To keep them, run ringmain rehome %s, which brings them to their servers.
Otherwise, add --yes, which deletes %s for good.
`
