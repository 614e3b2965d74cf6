package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"ringmain/internal/api"
)

// where handles /api/where?key=KEY. It asks no server, so it does not tell whether the key exists.
func (a *Admin) where(w http.ResponseWriter, r *http.Request) {
	if a.opt.Locate == nil {
		notFound(w)
		return
	}
	if !allow(w, r, http.MethodGet, http.MethodHead) || !a.mayWatch(w, r) {
		return
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || len(query) != 1 || len(query["key"]) != 1 {
		refuse(w, http.StatusBadRequest, errors.New("give one key, as /api/where?key=KEY"))
		return
	}
	key := []byte(query.Get("key"))
	ctx, cancel := context.WithTimeout(r.Context(), activityTimeout)
	defer cancel()
	places, err := a.opt.Locate(ctx, key)
	if err != nil {
		refuse(w, http.StatusServiceUnavailable, err)
		return
	}
	for _, pool := range a.opt.Operator.Pools() {
		for i := range places {
			p := &places[i]
			if k := slices.IndexFunc(pool.Servers, func(s api.ServerState) bool { return s.Node == p.Node }); k >= 0 && pool.Name == p.Pool {
				p.Address, p.State = pool.Servers[k].Address, pool.Servers[k].Here().Word()
			}
		}
	}
	for i := range places {
		places[i].Hashed = escaped([]byte(places[i].Hashed))
	}
	reply(w, http.StatusOK, map[string]any{"key": escaped(key), "places": places})
}
