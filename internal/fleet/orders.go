package fleet

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
)

// order is a request from an operator. Only the coordinator can execute it. So the other proxies write the order into the
// store, and wait until the store has the answer.
type order struct {
	ID string `json:"id"`
	// Action also carries the claim while the order is executed.
	Action string `json:"action"`
	Server int    `json:"server"`
	// Node is the name of the server. The field Server has the index of the server, but if the list of servers has changed
	// since the operator's request, this index can belong to another server. So the coordinator also compares the name.
	Node   string            `json:"node,omitempty"`
	Change *state.ListChange `json:"change,omitempty"`
	// StrayOrder is the parameter of tendStrays, and Strays its result.
	StrayOrder *topology.StrayOrder `json:"stray_order,omitempty"`
	Strays     *move.Strays         `json:"strays,omitempty"`
	// Backup is the parameter of recordBackup.
	Backup *state.BackupEvent `json:"backup,omitempty"`
	// Beat grows while the sender waits for the answer, see orderWatch.
	Beat uint64 `json:"beat,omitempty"`
	// Started is stored before a coordinator executes the order, see claim. Nobody else executes it afterwards.
	Started bool `json:"started,omitempty"`
	// Primary is the address of the node's primary when a failover was claimed.
	Primary string `json:"primary,omitempty"`
	// Done is set once the coordinator has executed or refused the order. Refused is set if it has refused the order. Error is
	// empty if the order was executed without an error.
	Done    bool   `json:"done,omitempty"`
	Refused bool   `json:"refused,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Actions of orders. Their spellings are frozen, because the members of two releases share them during an upgrade.
const (
	drain      = "drain"
	undrain    = "undrain"
	adopt      = "adopt"
	adoptEmpty = "adopt empty"
	changeList = "change list"
	tendStrays = "tend strays"
	// tendSomeStrays is tendStrays with StrayOrder.Spare.
	tendSomeStrays = "tend some strays"
	// restoreFiles is tendStrays with StrayOrder.Files.
	restoreFiles = "restore files"
	// recordBackup carries order.Backup.
	recordBackup = "record backup"
	// rebuildReplica stands for changeList with state.Rebuild.
	rebuildReplica = "rebuild"
)

// orderFor returns the order that carries a change.
func orderFor(change state.ListChange) order {
	o := order{Action: changeList, Change: &change}
	if change.Action == state.Rebuild {
		o.Action = rebuildReplica
	}
	return o
}

const (
	// maxOrders is the maximum number of orders in the store for a pool.
	maxOrders = 100
	// keepAnswer is how long an answer stays in the store if the proxy that sent the order does not fetch it.
	keepAnswer = time.Minute
	// storePatience is how long a sender tries to store its order. It outlasts a slow disk or an election in the store. It must be far
	// below abandonedAfter, because an order whose first attempt has arrived shows no sign of life meanwhile.
	storePatience = 3 * time.Second
)

// Drain implements rerouting.Rerouter.
func (f *Fleet) Drain(ctx context.Context, server int) error {
	if err := f.checkKeepData(ctx); err != nil {
		return err
	}
	return f.request(ctx, order{Action: drain, Server: server, Node: f.nodeAt(server)})
}

// Undrain implements rerouting.Rerouter.
func (f *Fleet) Undrain(ctx context.Context, server int) error {
	return f.request(ctx, order{Action: undrain, Server: server, Node: f.nodeAt(server)})
}

// Adopt implements rerouting.Rerouter.
func (f *Fleet) Adopt(ctx context.Context, empty bool) error {
	if c := f.rivalry.present(); c.Code == state.RivalSilent && !empty {
		f.rivalry.isOverruled.Store(true)
		return nil
	} else if !c.IsZero() {
		return api.Refused("pool %q: there is nothing to adopt, because %s", f.pool, advice.Obstacle(advice.Subject{Pool: f.pool}, c))
	}
	if empty {
		return f.request(ctx, order{Action: adoptEmpty})
	}
	return f.request(ctx, order{Action: adopt})
}

// ChangeList implements rerouting.Rerouter. It waits until this proxy uses the new list, too. Otherwise, this proxy would still check
// the operator's next request against the old list.
func (f *Fleet) ChangeList(ctx context.Context, change state.ListChange) error {
	switch change.Action {
	case state.AddServer, state.RemoveServer, state.MoveServer, state.WeighServer:
		if err := f.checkKeepData(ctx); err != nil {
			return err
		}
	}
	err := f.request(ctx, orderFor(change))
	if err == nil {
		f.catchUp(ctx)
	}
	return err
}

// catchUp waits until this proxy uses the plan that is in the store now. It waits no longer than maxHold, because a proxy
// that is cut off from the servers does not get the plan.
func (f *Fleet) catchUp(ctx context.Context) {
	ctx, cancel := f.world.WithTimeout(ctx, maxHold)
	defer cancel()
	text, _, err := f.plans.Load(ctx)
	if err != nil {
		return
	}
	tick := pace.Every(f.world, askInterval/4)
	f.awaitOutcome(ctx)
	for latest := state.EpochOf(text); ctx.Err() == nil; {
		if p := f.applied.Load(); p != nil && p.Epoch >= latest {
			return
		}
		tick.Wait(ctx, nil)
	}
}

// nodeAt returns the name of the server in a slot, or "" if there is none.
func (f *Fleet) nodeAt(slot int) string {
	if list := f.List(); slot >= 0 && slot < len(list) {
		return list[slot].Name
	}
	return ""
}

// request makes the coordinator execute an order, and returns the result. The coordinator may be this proxy.
func (f *Fleet) request(ctx context.Context, o order) error { return f.submit(ctx, &o) }

// submit is request, and leaves the answer in o.
func (f *Fleet) submit(ctx context.Context, o *order) error {
	f.mu.Lock()
	c := f.controller
	f.mu.Unlock()
	switch {
	case c != nil:
		if err := f.execute(ctx, c, o); errors.Is(err, topology.ErrWithdrawn) {
			return api.Refused("pool %q: %v", f.pool, err)
		}
		if !o.Done && ctx.Err() == nil {
			return errors.New(outcomeUnknown)
		}
	case f.orders == nil:
		return f.onlyFollows()
	default:
		o.ID, o.Beat = rand.Text(), 1
		if err := f.send(ctx, o); err != nil {
			return err
		}
	}
	switch {
	case o.Refused:
		return api.Refused("pool %q: %s", f.pool, o.Error)
	case o.Error != "":
		return errors.New(o.Error)
	}
	return ctx.Err()
}

// execute lets the controller execute an order, and sets the answer. If ctx ends or the
// controller stops, there is no answer, and the error says why.
func (f *Fleet) execute(ctx context.Context, c *topology.Controller, o *order) (err error) {
	switch {
	case (o.Action == changeList || o.Action == rebuildReplica) && o.Change != nil:
		err = c.ChangeList(ctx, *o.Change)
	case (o.Action == drain || o.Action == undrain) && (o.Node == "" || f.nodeAt(o.Server) != o.Node):
		err = state.Refusal{Reason: "the list of servers has just changed: try again"}
	case o.Action == drain:
		err = f.nameNode(o.Server, c.Drain(ctx, o.Server))
	case o.Action == undrain:
		err = f.nameNode(o.Server, c.Undrain(ctx, o.Server))
	case o.Action == adopt, o.Action == adoptEmpty:
		err = c.Adopt(ctx, o.Action == adoptEmpty)
	case o.Action == recordBackup && o.Backup != nil:
		err = executeBackupOrder(ctx, c, o)
	case o.isAboutStrays() && o.StrayOrder != nil:
		o.Strays, err = c.TendStrays(ctx, *o.StrayOrder)
	default:
		err = state.Refusal{Reason: "the coordinator does not know the request: it runs another version. Upgrade all members first"}
	}
	if ctx.Err() != nil || errors.Is(err, state.ErrStopping) {
		return err
	}
	o.Done = true
	o.Refused = errors.As(err, new(state.Refusal))
	if err != nil {
		o.Error = err.Error()
	}
	return nil
}

// nameNode adds the name of the node to a Refusal of the controller.
func (f *Fleet) nameNode(server int, err error) error {
	if refusal := (state.Refusal{}); errors.As(err, &refusal) {
		refusal.Reason = fmt.Sprintf("node %q %s", f.nodeAt(server), refusal.Reason)
		return refusal
	}
	return err
}

// store writes a new order into the store, at most once. It tries again after errors until storePatience has passed.
func (f *Fleet) store(ctx context.Context, o *order) error {
	full := false
	add := func(list []order) []order {
		arrived := slices.ContainsFunc(list, func(stored order) bool { return stored.ID == o.ID }) // only the store's reply was lost
		if full = !arrived && len(list) >= maxOrders; arrived || full {
			return list
		}
		return append(list, *o)
	}
	tick, giveUp := pace.Every(f.world, askInterval), f.world.Clock()+storePatience
	err := f.changeOrders(ctx, add)
	for err != nil && f.world.Clock() < giveUp && tick.Wait(ctx, nil) {
		err = f.changeOrders(ctx, add)
	}
	if err != nil {
		return fmt.Errorf("the store did not answer, so the request may be executed or not: check with ringmain top: %w", err)
	}
	if full {
		return api.Refused("pool %q: too many requests are waiting: try again in a minute", f.pool)
	}
	return nil
}

// send passes an order to the coordinator, and waits for the answer. If ctx ends first, it withdraws the order.
func (f *Fleet) send(ctx context.Context, o *order) error {
	if err := f.store(ctx, o); err != nil {
		f.withdraw(ctx, o.ID)
		return err
	}
	tick := pace.Every(f.world, askInterval)
	for beat := o.Beat + 1; ; beat++ {
		if !tick.Wait(ctx, nil) {
			if f.withdraw(ctx, o.ID) {
				return api.Refused("pool %q: %v", f.pool, topology.ErrWithdrawn)
			}
			return ctx.Err()
		}
		found, err := f.changeOrder(ctx, o.ID, func(stored *order) {
			stored.Beat = beat
			*o = *stored
		})
		switch {
		case o.Done:
			f.withdraw(ctx, o.ID) // if this fails, the coordinator deletes the order later
			return nil
		case err == nil && !found:
			return errors.New("the answer was lost: check with ringmain top whether the request was executed")
		}
	}
}

// withdraw deletes an order from the store, even if ctx has ended. It returns true if the order has certainly not been begun.
func (f *Fleet) withdraw(ctx context.Context, id string) (notBegun bool) {
	ctx, cancel := f.world.WithTimeout(context.WithoutCancel(ctx), orderLease)
	defer cancel()
	err := f.changeOrders(ctx, func(list []order) []order {
		notBegun = slices.ContainsFunc(list, func(o order) bool { return o.ID == id && !o.Started })
		return slices.DeleteFunc(list, func(o order) bool { return o.ID == id })
	})
	return notBegun && err == nil
}

// changeOrder calls edit for an order in the store, perhaps several times. found is false if the order is no longer there.
func (f *Fleet) changeOrder(ctx context.Context, id string, edit func(*order)) (found bool, err error) {
	err = f.changeOrders(ctx, func(list []order) []order {
		i := slices.IndexFunc(list, func(o order) bool { return o.ID == id })
		if found = i >= 0; found {
			edit(&list[i])
		}
		return list
	})
	return found, err
}

// changeOrders replaces the list of orders in the store with the result of edit. It calls edit again if another proxy
// changes the orders at the same time.
func (f *Fleet) changeOrders(ctx context.Context, edit func([]order) []order) error {
	for {
		text, revision, err := f.orders.Load(ctx)
		if err != nil {
			return err
		}
		next, err := json.Marshal(edit(decodeOrders(text)))
		if err != nil {
			return err
		}
		if _, swapped, err := f.orders.Swap(ctx, revision, string(next)); err != nil || swapped {
			return err
		}
	}
}

// decodeOrders returns the orders in a text from the store. If the text is invalid, it returns nil.
func decodeOrders(text string) []order {
	var list []order
	if json.Unmarshal([]byte(text), &list) != nil {
		return nil
	}
	return list
}
