package admin

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"ringmain/internal/api"
)

// addressParameters are the parameters of requests that name servers.
var addressParameters = []string{"address", "replica", "from", "to"}

// labelledName matches a name such as cache@eu-1, which a new node may have.
var labelledName = regexp.MustCompile(`^[^:=]*@[^=@]*$`)

// checkNoLogin returns an error if a request may have a password in place of an address or a name. Such a request must go no
// further, because errors, the log and a fleet's store repeat its arguments.
func (a *Admin) checkNoLogin(path []string, query url.Values) error {
	if a.opt.MayHaveLogin == nil {
		return nil
	}
	for _, name := range addressParameters {
		if slices.ContainsFunc(query[name], a.opt.MayHaveLogin) {
			return fmt.Errorf("%s: write HOST:PORT, without a URL or a login: Ringmain uses that of the pool", name)
		}
	}
	adds := path[len(path)-1] == "add"
	for _, name := range path {
		if a.opt.MayHaveLogin(name) && !(adds && labelledName.MatchString(name)) && !a.hasNode(name) {
			return errors.New("a name in the request looks like a URL or a login: write it as ringmain servers lists it")
		}
	}
	return nil
}

// hasNode reports whether any pool has a node with this name.
func (a *Admin) hasNode(name string) bool {
	return slices.ContainsFunc(a.opt.Operator.Pools(), func(p api.PoolState) bool {
		return slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return s.Node == name })
	})
}
