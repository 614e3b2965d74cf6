package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"ringmain/internal/admin/api"
	"ringmain/internal/admin/progress"
	"ringmain/internal/pools/move"
)

// previewAndCopy checks that the pool can take the keys behind the gate, copies them if --yes is given, and prints the result.
func (r *restore) previewAndCopy(ctx context.Context) error {
	preview, err := r.copyAll(ctx, true)
	if err == nil {
		err = checkHomes(preview.Homes)
	}
	if err != nil {
		return unchanged(ctx, err)
	}
	result := preview
	if r.yes {
		if result, err = r.copyForGood(ctx); err != nil {
			return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), poolIsIncomplete)
		}
	}
	_, err = io.WriteString(r.flags.stdout, describeRestore(r.pool.Name, r.inputs, result, r.yes))
	return err
}

// copyForGood copies the keys, and checks that the pool still has them. The running Ringmain only watches its servers during each request.
func (r *restore) copyForGood(ctx context.Context) (*move.Strays, error) {
	before, err := r.operator.poolByFlag(ctx, r.pool.Name)
	if err != nil {
		return nil, err
	}
	r.recordBeginning(ctx)
	result, err := r.copyAll(ctx, false)
	if err != nil {
		return nil, err
	}
	after, err := r.operator.poolByFlag(ctx, r.pool.Name)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkOut(result.Homes), checkNoLoss(before, after)); err != nil {
		return nil, err
	}
	r.recordCompletion(ctx)
	return result, nil
}

// checkNoLoss returns an error if a node may have lost keys between two states of its pool.
func checkNoLoss(before, after api.PoolState) error {
	for _, was := range before.Servers {
		for _, is := range after.Servers {
			if is.Node == was.Node && (is.EmptiedAt.After(was.EmptiedAt) || is.RestartedAt.After(was.RestartedAt)) {
				return fmt.Errorf("node %q has been restarted meanwhile, and may have lost keys", is.Node)
			}
		}
	}
	return nil
}

// copyAll has the running Ringmain copy the keys of all files, or only count them, and adds its reports up.
func (r *restore) copyAll(ctx context.Context, preview bool) (*move.Strays, error) {
	all := &move.Strays{}
	batches := r.inputs.Batches()
	for i, batch := range batches {
		if len(batches) > 1 {
			r.operator.step = fmt.Sprintf(" (file %d of %d)", i+1, len(batches))
		}
		var files move.Files
		var err error
		r.flags.waitFor(ctx, "a local server", func(ctx context.Context) {
			files, err = r.gate.Offer(ctx, batch, func(text string) { progress.Set(ctx, text) })
		})
		if err != nil {
			return nil, err
		}
		query := url.Values{
			"preview": {strconv.FormatBool(preview)}, "rate": {strconv.Itoa(r.rate)},
			"address": {files.Address}, "certificate": {files.Certificate}, "password": {files.Password}, "file": files.Names,
		}
		result := api.Rehomed{Strays: &move.Strays{}}
		if err := r.operator.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(r.pool.Name)+"/restore?"+query.Encode(), &result); err != nil {
			return nil, err
		}
		all.Add(result.Strays)
	}
	return all, nil
}

// checkHomes returns an error if a node cannot take its keys.
func checkHomes(homes []move.StrayHome) error {
	for _, home := range homes {
		if home.Room != nil && home.Bytes > *home.Room {
			return fmt.Errorf("node %q has room for %s, but would get about %s: give its servers more memory and raise their maxmemory, or add a node",
				home.Node, move.Size(*home.Room), move.Size(home.Bytes))
		}
	}
	return checkOut(homes)
}

func checkOut(homes []move.StrayHome) error {
	if k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return home.Out }); k >= 0 {
		return fmt.Errorf("node %q is out, and cannot take its %s: bring it back or replace it, as ringmain status says", homes[k].Node, countKeys(homes[k].Keys))
	}
	return nil
}
