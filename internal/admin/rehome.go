package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"ringmain/internal/api"
)

// rehome handles /api/pools/POOL/rehome. Its preview needs the token, too: it names keys, and logs in at the given addresses.
func (a *Admin) rehome(w http.ResponseWriter, r *http.Request, pool string) {
	if !a.mayChange(w, r) {
		return
	}
	request, err := readRehome(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		strays, err := a.opt.Operator.Rehome(ctx, pool, request)
		return api.Rehomed{Done: !request.Preview, Strays: strays}, err
	})
}

// readRehome parses the query of a request to bring strays home.
func readRehome(query string) (request api.Rehome, _ error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return request, err
	}
	if values.Has("withdraw") {
		if request.Withdraw, err = onlyParameter(query, []string{"withdraw"}); err == nil && !request.Withdraw {
			err = errors.New("withdraw: leave it out, or set it to true")
		}
		return request, err
	}
	request.From = values["from"]
	delete(values, "from")
	request.ScriptKeys, err = onlyParameter(url.Values{"script_keys": values["script_keys"]}.Encode(), []string{"script_keys"})
	if err != nil {
		return request, err
	}
	delete(values, "script_keys")
	request.Preview, err = onlyParameter(values.Encode(), []string{"preview"})
	if err != nil {
		return request, err
	}
	if len(request.From) > api.MaxSources {
		return request, fmt.Errorf("from: give at most %d servers at a time", api.MaxSources)
	}
	if slices.Contains(request.From, "") {
		return request, errors.New("from: give the address of a server, such as 10.0.0.9:6379")
	}
	return request, nil
}
