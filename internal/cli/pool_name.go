package cli

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"ringmain/internal/api"
)

// poolDetails is for the help of commands with an optional POOL.
const poolDetails = `

POOL is only needed if several pools could be meant.`

// usageError is an error in the command line that only shows when the running Ringmain has answered.
type usageError string

// Error implements error.
func (e usageError) Error() string { return string(e) }

// pool returns the pool that a command is for: the first of its arguments or, without any, the only pool. A name is never replaced,
// not even an empty or unknown one, so that a mistake selects nothing.
//
// Each of the tests narrows several pools down, until one would leave none. Commands that delete keys give no test.
func (o *operator) pool(ctx context.Context, args []string, tests ...func(api.PoolState) bool) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	var known api.PoolList
	if err := o.ask(ctx, http.MethodGet, "/api/pools", &known); err != nil {
		return "", err
	}
	pools := known.Pools
	for _, fits := range tests {
		fitting := slices.DeleteFunc(slices.Clone(pools), func(p api.PoolState) bool { return !fits(p) })
		if len(fitting) == 0 {
			break
		}
		pools = fitting
	}
	var names []string
	for _, p := range pools {
		names = append(names, p.Name)
	}
	return onlyPool(names)
}

func isDurable(p api.PoolState) bool { return p.Setup == api.SetupDurable }
func isManaged(p api.PoolState) bool { return p.Managed }
func hasMove(p api.PoolState) bool   { return p.Move != nil }
func isMoving(p api.PoolState) bool  { return p.Move.Active() }

func awaitsAdoption(p api.PoolState) bool {
	return p.Condition.SuggestsAdoption() || slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return s.Condition.SuggestsAdoption() })
}

func hasReplicas(s api.ServerState) bool {
	return s.Replication != nil && len(s.Replication.Replicas) > 0
}

func (o *operator) poolNames(ctx context.Context) (names []string, err error) {
	var known api.PoolList
	err = o.ask(ctx, http.MethodGet, "/api/pools", &known)
	for _, p := range known.Pools {
		names = append(names, p.Name)
	}
	return names, err
}

func onlyPool(names []string) (string, error) {
	switch len(names) {
	case 0:
		return "", usageError("the running Ringmain has no pool")
	case 1:
		return names[0], nil
	}
	return "", usageError("missing argument POOL: write " + printable(strings.Join(names, " or ")))
}

// splitServersArguments splits the arguments of ringmain servers into the pool's name, if any, and the action with its arguments.
// A pool can be called like an action. So the name only counts as left out if the command line would be incomplete otherwise.
// The action reset needs no argument, so alone it only counts with yes.
func splitServersArguments(args []string, yes bool) (name, action []string) {
	isAction := func(i int) bool { return i < len(args) && len(actionArguments[args[i]]) > 0 }
	if len(args) == 0 || yes && slices.Equal(args, []string{api.ResetServers}) || len(args) > 1 && isAction(0) && !isAction(1) {
		return nil, args
	}
	return args[:1], args[1:]
}

// serversPool is pool for the results of splitServersArguments. It refuses a word that could be a pool as well as an action.
func (o *operator) serversPool(ctx context.Context, name, action []string) (string, error) {
	args := slices.Concat(name, action)
	if len(args) == 0 || actionArguments[args[0]] == nil {
		return o.pool(ctx, name)
	}
	names, err := o.poolNames(ctx)
	switch isPool := slices.Contains(names, args[0]); {
	case err != nil:
		return "", err
	case isPool && len(name) == 0:
		return "", usageError(args[0] + " is also the name of a pool: write both POOL and ACTION")
	case len(name) == 0:
		return onlyPool(names)
	case isPool:
		return args[0], nil
	case len(action) == 0 && args[0] == api.ResetServers:
		return "", usageError("missing argument POOL: write " + printable(strings.Join(names, " or ")) + " before " + args[0])
	case len(action) == 0:
		return "", usageError(args[0] + ": missing argument NAME")
	}
	return "", usageError("there is no pool " + args[0] + ": for a node called " + args[1] + ", write POOL before the action")
}
