package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"ringmain/internal/api"
)

// servers sends the list of a pool's servers.
func (a *Admin) servers(w http.ResponseWriter, r *http.Request, pool string) {
	if !allow(w, r, http.MethodGet, http.MethodHead) {
		return
	}
	list, err := a.opt.Operator.Servers(pool)
	if err != nil {
		var p *api.Problem
		if errors.As(err, &p) {
			refuse(w, statusOf(p), p)
		} else {
			refuse(w, http.StatusInternalServerError, err)
		}
		return
	}
	reply(w, http.StatusOK, list)
}

// changeServers changes the list of a pool's servers, and sends which keys have moved. If the
// request only asks for a preview, changeServers changes nothing, and sends which keys would move.
func (a *Admin) changeServers(w http.ResponseWriter, r *http.Request, pool string, change api.ServerChange) {
	if !a.mayChange(w, r) {
		return
	}
	preview, err := readChange(&change, r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		moves, err := a.opt.Operator.ChangeServers(ctx, pool, change, preview)
		return api.Moves{Done: !preview, Moves: moves, Costs: api.ToldCosts(ctx)}, err
	})
}

// readChange sets the addresses, the weight and Force in c from the query of a request. The result preview says
// whether the request only asks for a preview.
func readChange(c *api.ServerChange, query string) (preview bool, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return false, err
	}
	for name, given := range values {
		valid := len(given) == 1
		switch name {
		case "address":
			c.Address = given[0]
		case "replica":
			c.Replicas = given
			valid = true
		case "weight":
			c.Weight, err = strconv.Atoi(given[0])
			valid = valid && err == nil && c.Weight > 0
		case "force":
			c.Force = given[0] == "true"
			valid = valid && (c.Force || given[0] == "false")
		case "preview":
			preview = given[0] == "true"
			valid = valid && (preview || given[0] == "false")
		default:
			valid = false
		}
		if !valid {
			return false, errors.New("a parameter is unknown, is given twice, or has an invalid value")
		}
	}
	return preview, nil
}
