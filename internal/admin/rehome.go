package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"ringmain/internal/admin/api"
)

// rehome handles /api/pools/POOL/rehome. Its preview needs the token, too: it names keys, and logs in at the given addresses.
func (a *Admin) rehome(w http.ResponseWriter, r *http.Request, pool string) {
	if !a.mayChange(w, r) {
		return
	}
	from, preview, err := readRehome(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		strays, err := a.opt.Operator.Rehome(ctx, pool, from, preview)
		return api.Rehomed{Done: !preview, Strays: strays}, err
	})
}

// readRehome parses the query of a request to bring strays home.
func readRehome(query string) (from []string, preview bool, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, false, err
	}
	from = values["from"]
	delete(values, "from")
	preview, err = onlyParameter(values.Encode(), []string{"preview"})
	if err != nil {
		return nil, false, err
	}
	if len(from) > api.MaxSources {
		return nil, false, fmt.Errorf("from: give at most %d servers at a time", api.MaxSources)
	}
	if slices.Contains(from, "") {
		return nil, false, errors.New("from: give the address of a server, such as 10.0.0.9:6379")
	}
	return from, preview, nil
}
