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

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/move"
)

// previewAndCopy checks that the pool can take the keys behind the gate, copies them if --yes is given, and prints the result.
func (r *restore) previewAndCopy(ctx context.Context) error {
	preview, err := r.preview(ctx)
	if err != nil {
		return unchanged(ctx, err)
	}
	result := preview
	if r.yes {
		r.gate.GrantOverdrafts(preview.Homes)
		if result, err = r.copyForGood(ctx); err != nil {
			return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), poolIsIncomplete)
		}
	}
	_, err = io.WriteString(r.flags.stdout, describeRestore(r.pool, r.inputs, result, preview.Homes, r.doubts(result.Total().Keys), r.yes))
	return err
}

// preview divides the files into batches, and counts their keys. It fails unless the pool can take them.
func (r *restore) preview(ctx context.Context) (*move.Strays, error) {
	nothing, err := r.gate.OfferNothing(ctx)
	if err == nil {
		_, err = r.request(ctx, nothing, true)
	}
	if err != nil {
		return nil, err
	}
	r.flags.waitFor(ctx, "the check of the files", func(ctx context.Context) { r.batches = r.inputs.Batches(ctx, int64(r.memory)) })
	found, err := r.copyAll(ctx, true)
	if err == nil && !r.force {
		err = r.checkRoom(ctx, found.Homes)
	}
	if err != nil {
		return nil, err
	}
	return found, checkOut(found.Homes)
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
	for i, batch := range r.batches {
		if len(r.batches) > 1 {
			r.operator.step = fmt.Sprintf(" (part %d of %d)", i+1, len(r.batches))
		}
		var files move.Files
		var err error
		r.flags.waitFor(ctx, "a local server", func(ctx context.Context) {
			files, err = r.gate.Offer(ctx, batch, func(text string) { progress.Set(ctx, text) })
		})
		if err != nil {
			return nil, err
		}
		found, err := r.request(ctx, files, preview)
		if err != nil {
			return nil, err
		}
		all.Add(found)
	}
	return all, nil
}

// request is copyAll for the files that the gate offers now.
func (r *restore) request(ctx context.Context, files move.Files, preview bool) (*move.Strays, error) {
	query := url.Values{
		"preview": {strconv.FormatBool(preview)}, "rate": {strconv.Itoa(r.rate)},
		"address": {files.Address}, "certificate": {files.Certificate}, "password": {files.Password}, "file": files.Names,
	}
	result := api.Rehomed{Strays: &move.Strays{}}
	err := r.operator.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(r.pool.Name)+"/restore?"+query.Encode(), &result)
	return result.Strays, err
}

func checkOut(homes []move.StrayHome) error {
	if k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return home.Out }); k >= 0 {
		return fmt.Errorf("node %q is out, and cannot take its %s: bring it back or replace it, as ringmain status says", homes[k].Node, countKeys(homes[k].Keys))
	}
	return nil
}
