package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"ringmain/internal/admin/api"
	"ringmain/internal/config"
)

var failoverCommand = Command{
	Name: "failover", Arguments: "[POOL] NODE [--from ADDRESS] [--to ADDRESS [--force]] [--config FILE]",
	Summary: "Make a replica the primary of its node",
	Details: `Ringmain holds the node's commands for a moment, promotes a replica in sync, and attaches the former
primary as a replica. No command fails, and the configuration need not change. POOL is only needed
if several pools have a node of this name.

With --from, nothing changes unless that server is the primary. Run this before you stop a server.

With --to and --force, the node goes on with the data of that server, even if it lacks acknowledged
writes. These are lost: the other servers get a copy of its data in place of theirs. Use it if a
node waits for you, because no server is known to have all writes. For a replica that stays out
beside a primary that serves, use ringmain rebuild instead.` + operatorDetails,
}

// failOver runs `ringmain failover`.
func failOver(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(failoverCommand, stdout, stderr)
	file := flags.Config()
	from := flags.String("from", "", "the server at `ADDRESS` must no longer be the primary")
	to := flags.String("to", "", "the server at `ADDRESS` must become the primary")
	force := flags.Bool("force", false, "with --to: also if that server may lack acknowledged writes")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument NODE")
	case len(rest) > 2:
		return flags.UsageError("unexpected argument %q", rest[2])
	case flags.Given("from") && *from == "", flags.Given("to") && *to == "": // perhaps an unset variable of a script
		return flags.UsageError("--from and --to need an address")
	case config.MayHaveLogin(*from), config.MayHaveLogin(*to):
		return flags.UsageError("--from and --to: %v", config.ErrLogin)
	case *force && *to == "":
		return flags.UsageError("--force requires --to, with the server whose data is to stay")
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	if err := o.failOver(ctx, rest, api.Failover{From: *from, To: *to, Force: *force}, stdout); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// failOver sends a request for a failover, and prints the result. names has a node, which can follow its pool.
func (o *operator) failOver(ctx context.Context, names []string, f api.Failover, w io.Writer) (err error) {
	pool := names[0]
	node := names[len(names)-1]
	if len(names) == 1 {
		if pool, node, err = o.find(ctx, node); err != nil {
			return err
		}
	}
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
	o.printCosts(w, false)
	var result api.FailedOver
	path := "/api/pools/" + url.PathEscape(pool) + "/nodes/" + url.PathEscape(node) + "/failover?" + query.Encode()
	if err := o.ask(ctx, http.MethodPost, path, &result); err != nil {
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
