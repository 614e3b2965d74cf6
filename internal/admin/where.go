package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
)

// KeyPlace is where commands for a key go now. A key has several places if listeners are bound to different pools.
type KeyPlace struct {
	// For a lock or a counter on a quorum, only Quorum and Pattern are set.
	Quorum  string `json:"quorum,omitempty"`
	Pattern string `json:"pattern,omitempty"`

	Pool string `json:"pool,omitempty"`
	// Hashed is the part of the key that is hashed.
	Hashed string `json:"hashed,omitempty"`
	// Node is empty if no server has the key's hash slot. Admin adds Address and State.
	Node    string `json:"node,omitempty"`
	Address string `json:"address,omitempty"`
	State   string `json:"state,omitempty"`
	// Home is the key's own server, if Node stands in for it.
	Home string `json:"home,omitempty"`
}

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
			if k := slices.IndexFunc(pool.Servers, func(s ServerState) bool { return s.Node == p.Node }); k >= 0 && pool.Name == p.Pool {
				p.Address, p.State = pool.Servers[k].Address, pool.Servers[k].here().word()
			}
		}
	}
	for i := range places {
		places[i].Hashed = escaped([]byte(places[i].Hashed))
	}
	reply(w, http.StatusOK, map[string]any{"key": escaped(key), "places": places})
}
