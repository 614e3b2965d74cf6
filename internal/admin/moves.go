package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

// maxRate is the highest rate of a move, as in the configuration.
const maxRate = 10_000_000

// steerMove handles /api/pools/POOL/move. GET sends the status of the pool's present or latest move, and POST cancels it or sets its rate.
func (a *Admin) steerMove(w http.ResponseWriter, r *http.Request, pool string) {
	if r.Method != http.MethodPost {
		pools := a.opt.Operator.Pools()
		switch i := slices.IndexFunc(pools, func(p api.PoolState) bool { return p.Name == pool }); {
		case !allow(w, r, http.MethodGet, http.MethodHead, http.MethodPost):
		case i < 0:
			refuse(w, http.StatusNotFound, api.NotFound("there is no pool %q: /api/pools lists them", pool))
		default:
			reply(w, http.StatusOK, map[string]any{"move": pools[i].Move})
		}
		return
	}
	if !a.mayChange(w, r) {
		return
	}
	order, err := readOrder(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		return map[string]bool{"done": true}, a.opt.Operator.SteerMove(ctx, pool, order)
	})
}

// readOrder parses the query of a request to steer a move.
func readOrder(query string) (move.Order, error) {
	values, err := url.ParseQuery(query)
	rate, invalid := strconv.Atoi(values.Get("rate"))
	switch {
	case err != nil || len(values) != 1:
	case slices.Equal(values["cancel"], []string{"true"}):
		return move.Order{Cancel: true}, nil
	case len(values["rate"]) == 1 && invalid == nil && rate >= 0 && rate <= maxRate:
		return move.Order{Rate: &rate}, nil
	}
	return move.Order{}, errors.New("give either cancel=true, or rate= with 0 to 10000000 keys per second")
}

// activeMove returns the first pool whose keys are moving, or nil. Unless only is "", other pools do not count.
func activeMove(pools []api.PoolState, only string) *api.PoolState {
	if i := slices.IndexFunc(pools, func(p api.PoolState) bool { return p.Move.Active() && (only == "" || p.Name == only) }); i >= 0 {
		return &pools[i]
	}
	return nil
}
