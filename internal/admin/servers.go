package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// servers sends the list of a pool's servers.
func (a *Admin) servers(w http.ResponseWriter, r *http.Request, pool string) {
	if !allow(w, r, http.MethodGet, http.MethodHead) {
		return
	}
	list, err := a.opt.Operator.Servers(pool)
	if err != nil {
		var p *problem
		if errors.As(err, &p) {
			refuse(w, p.status, p)
		} else {
			refuse(w, http.StatusInternalServerError, err)
		}
		return
	}
	reply(w, http.StatusOK, list)
}

// changeServers changes the list of a pool's servers, and sends which keys have moved. If the
// request only asks for a preview, changeServers changes nothing, and sends which keys would move.
func (a *Admin) changeServers(w http.ResponseWriter, r *http.Request, pool string, change ServerChange) {
	if !a.mayChange(w, r) {
		return
	}
	preview, err := change.read(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		moves, err := a.opt.Operator.ChangeServers(ctx, pool, change, preview)
		return map[string]any{"done": !preview, "moves": moves}, err
	})
}

// read sets the address and the weight of c from the query of a request. The result preview says
// whether the request only asks for a preview.
func (c *ServerChange) read(query string) (preview bool, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return false, err
	}
	for name, given := range values {
		valid := len(given) == 1
		switch name {
		case "address":
			c.Address = given[0]
		case "weight":
			c.Weight, err = strconv.Atoi(given[0])
			valid = valid && err == nil && c.Weight > 0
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

// EditInstead returns the refusal of c for a pool whose list is in the configuration. It spells out the edit.
func (c ServerChange) EditInstead(pool string) error {
	nodes := "pools." + pool + ".nodes"
	edit := "change " + nodes
	switch c.Action {
	case "add":
		weight := ""
		if c.Weight > 1 {
			weight = fmt.Sprint(", weight: ", c.Weight)
		}
		edit = fmt.Sprintf("add {name: %q, address: %q%s} to %s", c.Name, c.Address, weight, nodes)
	case "remove":
		edit = fmt.Sprintf("remove node %q from %s", c.Name, nodes)
	case "weight":
		edit = fmt.Sprintf("set weight: %d for node %q in %s", c.Weight, c.Name, nodes)
	case "move":
		edit = fmt.Sprintf("set address: %q for the node with name: %q in %s", c.Address, c.Name, nodes)
	}
	return Refused("the servers of pool %q are in the configuration: %s, then run ringmain reload", pool, edit)
}
