package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/wording"
)

var rebuildCommand = Command{
	Name: "rebuild", Arguments: "[POOL] NODE ADDRESS [--yes] [--config FILE]",
	Summary: "Replace the data of a replica by a copy of its primary's",
	Details: `Use it for a replica that stays out because it may have writes that the primary lacks. These are
deleted, so save them first if you need them. The primary's data is not touched. Without --yes,
the command only shows what it would do. With --yes, it returns when the copy has begun. POOL is
only needed if several pools have a node of this name.` + operatorDetails,
}

// rebuild runs `ringmain rebuild`.
func rebuild(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(rebuildCommand, stdout, stderr)
	file := flags.Config()
	yes := flags.Bool("yes", false, "delete the replica's data, instead of only showing what would happen")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument NODE")
	case len(rest) == 1, rest[len(rest)-1] == "":
		return flags.UsageError("missing argument ADDRESS")
	case len(rest) > 3:
		return flags.UsageError("unexpected argument %q", rest[3])
	case config.MayHaveLogin(rest[len(rest)-1]):
		return flags.UsageError("ADDRESS: %v", config.ErrLogin)
	}
	o, err := newOperator(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	if err := o.rebuild(ctx, rest[:len(rest)-1], rest[len(rest)-1], *yes, stdout); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// rebuild sends the request, and prints the result. names has a node, which can follow its pool.
func (o *operator) rebuild(ctx context.Context, names []string, address string, apply bool, w io.Writer) (err error) {
	pool, node := names[0], names[len(names)-1]
	if len(names) == 1 {
		if pool, node, err = o.findFitting(ctx, node, hasReplicas); err != nil {
			return err
		}
	}
	query := url.Values{"address": {address}, "preview": {strconv.FormatBool(!apply)}}
	var result api.Rebuilt
	path := "/api/pools/" + url.PathEscape(pool) + "/nodes/" + url.PathEscape(node) + "/rebuild?" + query.Encode()
	if err := o.ask(ctx, http.MethodPost, path, &result); err != nil {
		return err
	}
	for _, line := range describeRebuild(node, result) {
		if _, err := fmt.Fprintln(w, printable(line)); err != nil {
			return err
		}
	}
	return nil
}

// describeRebuild returns the lines that ringmain rebuild prints.
func describeRebuild(node string, r api.Rebuilt) []string {
	copies := "only one copy"
	if r.CopiesMeanwhile > 1 {
		copies = fmt.Sprintf("%d copies", r.CopiesMeanwhile)
	}
	meanwhile := fmt.Sprintf("Until the replica is in sync, node %s has %s, as before", node, copies)
	if r.CopiesMeanwhile < r.Copies {
		meanwhile = fmt.Sprintf("Until the replica is in sync, node %s has %s instead of %d", node, copies, r.Copies)
	}
	if r.CopiesMeanwhile < r.MinCopies {
		meanwhile += fmt.Sprintf(", and refuses writes, because min_copies is %d", r.MinCopies)
	}
	meanwhile += "."
	if r.Done {
		return []string{fmt.Sprintf("Replica %s is getting a copy of %s: ringmain servers shows its state.", r.Replica, r.Primary), meanwhile}
	}
	loss := fmt.Sprintf("Replica %s does not answer this proxy, so its keys cannot be counted. It would lose them all, and get a copy of the primary's.", r.Replica)
	if r.Keys != nil {
		loss = fmt.Sprintf("Replica %s would lose its %s, and get a copy of the primary's.", r.Replica, wording.Count(int(*r.Keys), "key"))
	}
	return []string{
		loss, fmt.Sprintf("The data of the primary, %s, is not touched.", r.Primary), meanwhile,
		"Nothing has changed yet: add --yes to rebuild the replica.",
	}
}
