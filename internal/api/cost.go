package api

import (
	"context"
	"strings"
	"sync"
)

// Cost is a consequence of a change for the data or the clients of a pool.
type Cost struct {
	// Pool is "" if the cost concerns a quorum.
	Pool string `json:"pool"`
	// Kind is one of the constants below.
	Kind string `json:"kind"`
	// Text has whole sentences, and names no keys and no clients. Detail continues it, and may name them.
	Text   string `json:"text"`
	Detail string `json:"detail,omitempty"`
	// Confirm is the command for which the pool waits before it accepts this cost, or "".
	Confirm string `json:"confirm,omitempty"`
	// TextWithoutPool is what follows "Pool NAME: " in Text, for refusals. It can be "" if the cost has no Confirm.
	TextWithoutPool string `json:"-"`
	// TextIfClientsAccepted replaces Text once an operator has agreed to leave direct clients behind. It is "" if that changes nothing.
	TextIfClientsAccepted string `json:"-"`
}

// The kinds of a Cost, beginning with the gravest.
const (
	CostDeleted    = "deleted"
	CostLost       = "lost"
	CostMissing    = "missing"
	CostParted     = "parted"
	CostEnded      = "ended"
	CostOutsiders  = "outsiders"
	CostLeaves     = "leaves"
	CostWeaker     = "weaker_server"
	CostUncompared = "uncompared"
	CostOneMachine = "one_machine"
	CostClock      = "clock"
	CostScripts    = "scripts"

	CostEarlierPassword = "earlier_password"
)

// The kinds of a Cost that clients bear. They have no Pool, and never stop a reload.
const (
	CostListener     = "listener"
	CostLogin        = "login"
	CostSentinelName = "sentinel_name"
)

// String returns the cost for an operator who may see keys and clients.
func (c Cost) String() string {
	text := strings.TrimSpace(c.Text + " " + c.Detail)
	if c.Confirm != "" {
		text += " To accept this, run " + c.Confirm + "."
	}
	return text
}

// CostHeader carries a Cost as JSON, escaped as in a query, in a response with the status 102.
const CostHeader = "Ringmain-Cost"

type costsKey struct{}

// costs are those that the work on a request has told.
type costs struct {
	mu     sync.Mutex
	list   []Cost
	listen func(Cost)
}

// WatchCosts returns a context for the work on a request. TellCosts calls listen with each cost.
func WatchCosts(ctx context.Context, listen func(Cost)) context.Context {
	return context.WithValue(ctx, costsKey{}, &costs{listen: listen})
}

// TellCosts passes costs on to the operator, who need not wait for the end of the request to see them. Unless ctx comes from
// WatchCosts, it does nothing. Do not call it after the request has returned.
func TellCosts(ctx context.Context, list []Cost) {
	told, ok := ctx.Value(costsKey{}).(*costs)
	if !ok {
		return
	}
	told.mu.Lock()
	defer told.mu.Unlock()
	told.list = append(told.list, list...)
	for _, c := range list {
		told.listen(c)
	}
}

// ToldCosts returns all that TellCosts has got for a context.
func ToldCosts(ctx context.Context) []Cost {
	told, ok := ctx.Value(costsKey{}).(*costs)
	if !ok {
		return nil
	}
	told.mu.Lock()
	defer told.mu.Unlock()
	return told.list
}
