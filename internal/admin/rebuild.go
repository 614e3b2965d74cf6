package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// rebuild handles /api/pools/POOL/nodes/NODE/rebuild?address=ADDRESS. With preview=true, nothing changes.
func (a *Admin) rebuild(w http.ResponseWriter, r *http.Request, pool, node string) {
	if !a.mayChange(w, r) {
		return
	}
	address, preview, err := valueAndSwitch(r.URL.RawQuery, "address", "preview")
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		return a.opt.Operator.Rebuild(ctx, pool, node, address, preview)
	})
}

// valueAndSwitch reads a query that must have the parameter name, and may set the parameter option to true or false.
func valueAndSwitch(query, name, option string) (value string, set bool, _ error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return "", false, err
	}
	given := values[name]
	if len(given) != 1 || given[0] == "" {
		return "", false, errors.New("the parameter " + name + " is required, exactly once")
	}
	delete(values, name)
	set, err = onlyParameter(values.Encode(), []string{option})
	return given[0], set, err
}
