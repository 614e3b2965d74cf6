package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

// config sends the configuration in force.
func (a *Admin) config(w http.ResponseWriter, r *http.Request) {
	if a.opt.Configuration == nil {
		refuse(w, http.StatusNotFound, errors.New(api.UnknownRequest))
	} else if allow(w, r, http.MethodGet, http.MethodHead) {
		state := a.opt.Configuration.Config()
		if last := state.Attempt; last != nil {
			state.Attempt = &api.ReloadAttempt{At: last.At, Error: move.WithoutKeys(last.Error), Warnings: last.Warnings}
		}
		reply(w, http.StatusOK, state)
	}
}

// reload makes Ringmain read its configuration again.
func (a *Admin) reload(w http.ResponseWriter, r *http.Request) {
	a.withParameter(w, r, "force", func(force bool) {
		a.execute(w, r, func(ctx context.Context) (any, error) {
			defer a.lastStatus.expire() // the next step of a change depends on the findings
			changes, err := a.opt.Configuration.Reload(ctx, force)
			if err != nil {
				return nil, err
			}
			state := a.opt.Configuration.Config()
			warnings := state.Warnings
			if state.Attempt != nil {
				warnings = slices.Concat(warnings, state.Attempt.Warnings)
			}
			return withCosts(ctx, map[string]any{"done": true, "changes": notNil(changes), "warnings": notNil(warnings)}), nil
		})
	})
}

// withCosts adds the costs that the work with this context has told to its result.
func withCosts(ctx context.Context, result map[string]any) map[string]any {
	if costs := api.ToldCosts(ctx); len(costs) > 0 {
		result["costs"] = costs
	}
	return result
}

// notNil returns list, or an empty list instead of nil. In JSON, nil would be null.
func notNil[E any](list []E) []E { return append([]E{}, list...) }

// clean counts or deletes keys with the given method of the Configuration.
func (a *Admin) clean(w http.ResponseWriter, r *http.Request, pool string, method func(api.Configuration, context.Context, string, bool) ([]api.Copies, error)) {
	a.withParameter(w, r, "remove", func(remove bool) {
		a.execute(w, r, func(ctx context.Context) (any, error) {
			found, err := method(a.opt.Configuration, ctx, pool, remove)
			return api.Cleaned{Done: remove, Servers: found, Costs: api.ToldCosts(ctx)}, err
		})
	})
}

// withParameter checks whether r is a valid request for a change of the configuration. If so, it calls f with
// the value of the URL parameter that has the given name. If r is invalid, withParameter sends an error.
func (a *Admin) withParameter(w http.ResponseWriter, r *http.Request, name string, f func(value bool)) {
	if a.opt.Configuration == nil {
		refuse(w, http.StatusNotFound, errors.New(api.UnknownRequest))
		return
	}
	if !a.mayChange(w, r) {
		return
	}
	value, err := onlyParameter(r.URL.RawQuery, []string{name})
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	f(value)
}
