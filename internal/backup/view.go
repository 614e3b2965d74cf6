package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// view is a pool at rest: no keys move, and each node with keys has a primary. The running Ringmain names the primaries. Their markers
// prove the rest, because a member of a fleet hears of a move a moment after it has begun.
type view struct {
	nodes []*node
	// moveSince is the beginning of the latest move or work on strays, or zero.
	moveSince time.Time
}

// node is what the primary of a node says, with the connection on which it has said so.
type node struct {
	name, address string
	emptiedAt     time.Time // as in api.ServerState
	conn          *primary
	info          serverinfo.Info
	marker        *state.Marker
	keys          int64 // without Ringmain's own
}

// visit connects to the primary, and asks it.
func (n *node) visit(ctx context.Context, target health.Target, pool string) (err error) {
	if n.conn, err = connect(ctx, target); err != nil {
		return err
	}
	if n.info, n.marker, err = n.conn.describe(pool); err != nil {
		return err
	}
	own, err := n.conn.countOwnKeys()
	n.keys = max(0, n.info.AllKeys()-own)
	return err
}

func (n *node) about(err error) error { return fmt.Errorf("node %q at %s: %w", n.name, n.address, err) }

// close closes the connections. Any goroutine may call it, also again.
func (v *view) close() {
	for _, n := range v.nodes {
		if n.conn != nil {
			n.conn.close()
		}
	}
}

// look returns a view of the pool, which the caller must close, or an error that says why the pool is not at rest.
func (j *Job) look(ctx context.Context) (*view, error) {
	pool, err := j.State(ctx)
	switch {
	case err != nil:
		return nil, err
	case pool.View != nil && pool.Fleet == nil:
		return nil, lasting{errors.New("this proxy only follows its fleet, and does not know of all work on the pool: run the command on a member")}
	case pool.View != nil && pool.View.PermitSeconds <= 0:
		return nil, errors.New("this proxy has no contact with the coordinator of its fleet")
	case pool.Move.Active() && !pool.Move.OnlyCounts():
		return nil, fmt.Errorf("keys are moving (%s, %.0f %% done)", pool.Move.Change, 100*pool.Move.Progress())
	}
	v := &view{}
	if pool.Move != nil {
		v.moveSince = pool.Move.Since
	}
	for _, s := range pool.Servers {
		if !s.Replica && s.Here().State == "up" {
			v.nodes = append(v.nodes, &node{name: s.Node, address: s.Address, emptiedAt: s.EmptiedAt})
		}
	}
	err = j.visit(ctx, v)
	if err == nil {
		err = v.check(&pool)
	}
	if err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

// visit connects to the primaries.
func (j *Job) visit(ctx context.Context, v *view) error {
	errs := make([]error, len(v.nodes))
	var work sync.WaitGroup
	for i, n := range v.nodes {
		work.Go(func() {
			if err := n.visit(ctx, j.Target(n.address), j.Manifest.Pool); err != nil {
				errs[i] = n.about(err)
			}
		})
	}
	work.Wait()
	return cmp.Or(errs...)
}

// placementOf changes with the place of any key, and with each attempt to move keys, before the first one is copied.
func placementOf(m *state.Marker) string { return m.ID + " " + m.Placement + " " + m.Moves.Latest() }

// check returns an error unless the markers agree on one layout, and the view has all nodes that have keys in it.
func (v *view) check(pool *api.PoolState) error {
	if len(v.nodes) == 0 {
		return errors.New("no node is up")
	}
	first := v.nodes[0].marker
	for _, n := range v.nodes {
		m := n.marker
		if m.Phase != state.Settled || m.Leftovers && !m.Strays || placementOf(m) != placementOf(first) {
			return fmt.Errorf("a move has not ended on node %q", n.name)
		}
	}
	for slot, listed := range first.Layout.Servers {
		isSeen := slices.ContainsFunc(v.nodes, func(n *node) bool { return n.marker.Node().Name == listed.Name && n.marker.Self == slot })
		if first.Layout.HasKeys(slot) && !isSeen {
			return fmt.Errorf("node %q %s", listed.Name, reasonOf(pool, listed.Name))
		}
	}
	return nil
}

// reasonOf returns a clause that says why a node is not up.
func reasonOf(pool *api.PoolState, name string) string {
	for _, s := range pool.Servers {
		if s.Node == name && !s.Replica && s.Here().Reason != "" {
			return s.Here().Reason
		}
	}
	return "is not up"
}
