package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"ringmain/internal/api"
)

// failOver makes another server the primary of a node.
func (a *Admin) failOver(w http.ResponseWriter, r *http.Request, pool, node string) {
	if !a.mayChange(w, r) {
		return
	}
	request, err := readFailover(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		result, err := a.opt.Operator.FailOver(ctx, pool, node, request)
		result.Costs = api.ToldCosts(ctx)
		return result, err
	})
}

// readFailover reads the query of a request for a failover.
func readFailover(query string) (f api.Failover, _ error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return f, err
	}
	for name, given := range values {
		valid := len(given) == 1 && given[0] != ""
		switch name {
		case "from":
			f.From = given[0]
		case "to":
			f.To = given[0]
		case "force":
			f.Force = given[0] == "true"
			valid = valid && (f.Force || given[0] == "false")
		default:
			valid = false
		}
		if !valid {
			return f, errors.New("a parameter is unknown, is given twice, or has an invalid value")
		}
	}
	return f, nil
}
