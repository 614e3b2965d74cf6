package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

// restore handles /api/pools/POOL/restore, which is for ringmain restore. Like that of rehome, its preview needs the token.
func (a *Admin) restore(w http.ResponseWriter, r *http.Request, pool string) {
	if !a.mayChange(w, r) {
		return
	}
	request, err := readRestore(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	logged := r.Clone(r.Context())
	query := logged.URL.Query()
	delete(query, "password")
	logged.URL.RawQuery = query.Encode()
	a.execute(w, logged, func(ctx context.Context) (any, error) {
		found, err := a.opt.Operator.Rehome(ctx, pool, request)
		return api.Rehomed{Done: !request.Preview, Strays: found}, err
	})
}

// readRestore parses the query of a request to restore files.
func readRestore(query string) (request api.Rehome, _ error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return request, errors.New("the query is invalid") // the error could repeat a part of the password
	}
	request.Files = &move.Files{
		Address: values.Get("address"), Certificate: values.Get("certificate"), Password: values.Get("password"), Names: values["file"],
	}
	if request.Rate, err = strconv.Atoi(values.Get("rate")); err != nil || request.Rate < 0 {
		return request, errors.New("rate: give a number of keys per second, or 0 for no limit")
	}
	for _, name := range []string{"address", "certificate", "password", "file", "rate"} {
		delete(values, name)
	}
	if request.Preview, err = onlyParameter(values.Encode(), []string{"preview"}); err != nil {
		return request, err
	}
	return request, request.Files.Check()
}
