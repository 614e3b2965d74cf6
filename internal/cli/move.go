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
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/wording"
)

var moveCommand = Command{
	Name: "move", Arguments: "[POOL] [--wait | --cancel | --rate N] [--json] [--config FILE]",
	Summary: "Show or steer the move of a pool's keys",
	Details: `Prints how far the present move has got, or how the latest one has ended. Moves begin with
ringmain reload, servers, drain, undrain and rehome.

--cancel leaves all keys where they were. After a reload, the pool then keeps its earlier servers
until you reload again: with the same file to take the move up, or with the earlier one. --rate
replaces moves.rate until this move ends. --wait exits with 1 unless the move succeeds.` + poolDetails + operatorDetails,
}

// runMove runs `ringmain move`.
func runMove(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(moveCommand, stdout, stderr)
	file := flags.Config()
	wait := flags.Bool("wait", false, "show the progress until the move ends")
	cancel := flags.Bool("cancel", false, "give the move up")
	rate := flags.Int("rate", 0, "copy `N` keys per second, or as fast as possible with 0")
	asJSON := flags.Bool("json", false, "print JSON")
	rest, code, done := flags.Parse(args)
	query := ""
	switch {
	case done:
		return code
	case len(rest) > 1:
		return flags.Unexpected(rest[1])
	case *cancel && (*wait || flags.Given("rate")):
		return flags.UsageError("--cancel takes neither --wait nor --rate")
	case *rate < 0 || *rate > config.MaxRate:
		return flags.UsageError("--rate must be 0 to %d, is %d", config.MaxRate, *rate)
	case *cancel:
		query = "?cancel=true"
	case flags.Given("rate"):
		query = "?rate=" + strconv.Itoa(*rate)
	}
	connect := newReader
	if query != "" {
		connect = newOperator
	}
	o, err := connect(flags, file)
	if err != nil {
		return flags.Fail(err)
	}
	if len(rest) == 0 && query == "" && !*wait && !*asJSON {
		if managed := slices.DeleteFunc(o.pools(ctx), func(p api.PoolState) bool { return !p.Managed }); len(managed) > 1 {
			for _, p := range managed {
				printMove(stdout, p.Name, p.Move)
			}
			return ExitOK
		}
	}
	pool, err := o.pool(ctx, rest, isManaged, hasMove, isMoving)
	if err != nil {
		return flags.Fail(err)
	}
	path := "/api/pools/" + url.PathEscape(pool) + "/move"
	if query != "" {
		err = o.ask(ctx, http.MethodPost, path+query, nil)
	}
	var status *move.Status
	if err == nil {
		status, err = o.watchMove(ctx, pool, path, *wait)
	}
	switch {
	case err != nil:
		return flags.Fail(err)
	case *asJSON:
		_ = json.NewEncoder(stdout).Encode(map[string]any{"move": status})
	default:
		printMove(stdout, pool, status)
	}
	if *wait && status != nil && status.Phase != move.Done {
		return ExitError
	}
	return ExitOK
}

// printMove prints a line about a pool's move. status is nil if there has been none.
func printMove(w io.Writer, pool string, status *move.Status) {
	if status == nil {
		fmt.Fprintf(w, "pool %s: no keys have moved since Ringmain was started\n", printable(pool))
		return
	}
	fmt.Fprintln(w, printable(describeMove(pool, status)))
}

// watchMove returns the status of a pool's move. If wait is set, it first waits for its end.
func (o *operator) watchMove(ctx context.Context, pool, path string, wait bool) (status *move.Status, err error) {
	o.flags.waitFor(ctx, "a response of the Ringmain at "+o.address, func(ctx context.Context) {
		for err == nil {
			var answer struct{ Move *move.Status }
			err = o.exchange(ctx, route{}, http.MethodGet, path, &answer)
			if status = answer.Move; !wait || !status.Active() {
				return
			}
			progress.Set(ctx, progress.Bar(pool, status))
			select {
			case <-ctx.Done():
			case <-time.After(progress.Interval / 4):
			}
		}
	})
	return status, err
}

// describeMove says how far a move has got, or how it has ended.
func describeMove(pool string, s *move.Status) string {
	text := fmt.Sprintf("pool %s: %s: ", pool, s.Change)
	switch s.Phase {
	case move.Done:
		if s.OnlyCounts() || s.Change == move.DeleteStrays {
			return text + "done"
		}
		text += fmt.Sprintf("done, copied %s (%s)", wording.Count(int(s.Copied), "key"), wording.Size(s.Bytes))
		if s.Forgotten > 0 {
			text += fmt.Sprintf(", forgot %d", s.Forgotten)
		}
	case move.Cancelled, move.Failed:
		text += string(s.Phase)
	default:
		return progress.Bar(pool, s)
	}
	if s.Note != "" {
		text += ": " + s.Note
	}
	return text
}

// movesSince describes the moves that have begun since the pools had the states before.
func movesSince(before, now []api.PoolState) (lines []string) {
	began := map[string]time.Time{}
	for _, p := range before {
		if p.Move != nil && !p.Move.Active() {
			began[p.Name] = p.Move.Since
		}
	}
	for _, p := range now {
		if p.Move != nil && !p.Move.Since.Equal(began[p.Name]) && p.Move.Change != move.OnlySweep && !p.Move.IsAboutStrays() {
			lines = append(lines, describeMove(p.Name, p.Move))
		}
	}
	return lines
}

// pools returns the states of the pools, or nil if the running Ringmain does not tell them.
func (o *operator) pools(ctx context.Context) []api.PoolState {
	var known api.PoolList
	_ = o.exchange(ctx, route{}, http.MethodGet, "/api/pools", &known) // the request that matters reports the error
	return known.Pools
}
