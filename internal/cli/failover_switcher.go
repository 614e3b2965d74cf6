package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/kube/even"
)

// This file has what `failover --from` and `failover --balance` share. Both read the pools, and ask for ordinary failovers of single
// nodes, each with from and to. So an outdated reading can get a request refused, but cannot make it unsafe.

const (
	// switchPause is the time between two readings while the command waits.
	switchPause = 500 * time.Millisecond
	// maxSwitches is how often one command tries to promote the same server. Each attempt can hold the node's commands.
	maxSwitches = 3
)

// replicatedNode is a node of a pool with replicas. Its Replication is not nil.
type replicatedNode struct {
	api.ServerState
	pool string
	// isOutdated is set if the proxy has no permit, so that its fleet may have chosen another primary.
	isOutdated bool
}

// String returns the name for messages.
func (n replicatedNode) String() string { return n.pool + "/" + n.Node }

// unsettled returns a clause that says why it is not certain which server is the node's primary, or "".
func (n replicatedNode) unsettled() string {
	switch {
	case n.isOutdated:
		return "this proxy does not know the present plan of its fleet"
	case n.Replication.Heir != "":
		return "it is failing over to " + n.Replication.Heir
	case n.State != "up":
		return "it " + cmp.Or(n.Reason, "is "+n.State)
	}
	return ""
}

// unfit returns a clause that says why a replica cannot take over now, or "".
func (n replicatedNode) unfit(r api.Replica) string {
	if r.State != api.ReplicaInSync || r.Unsaved && !n.Replication.CannotSave { // no client waits for a disk
		return "replica " + r.Address + " " + cmp.Or(r.Reason, "is "+r.State)
	}
	for _, risk := range n.Replication.Risks {
		if risk.Kind == api.RiskUnproven && risk.Address == r.Address {
			return "replica " + r.Address + " " + risk.Text
		}
	}
	return ""
}

// choice returns the node for even.Primaries, with these servers as its options.
func (n replicatedNode) choice(addresses ...string) even.Node {
	c := even.Node{Pool: n.pool}
	for _, address := range addresses {
		c.Options = append(c.Options, even.Option{
			Address: address, Machine: config.MachineOf(address),
			IsPrimary: address == n.Address, IsConfigured: address == n.Replication.Configured,
		})
	}
	return c
}

// switcher changes the primaries of many nodes, for one command.
type switcher struct {
	*operator
	w io.Writer
	// pool and node limit it to one pool, or one node of it, unless they are "".
	pool, node string
	// patience is how long it waits for replicas in all, and deadline when that ends.
	patience time.Duration
	deadline time.Time
	// extends is set if the deadline moves on while a copy or a save makes progress. progress has that of the latest reading.
	extends  bool
	progress string

	// known and nodes are the latest reading. nodes has those within the limit that have keys.
	known    []api.PoolState
	nodes    []replicatedNode
	attempts map[serverOfNode]attempt
	switched int
}

type serverOfNode struct{ pool, node, address string }

// attempt is what has become of the requests to promote a server.
type attempt struct {
	count int
	// refusal is the error of the latest one, or "". isResting is set from then until the next pause.
	refusal   string
	isResting bool
}

func (o *operator) newSwitcher(pool, node string, patience time.Duration, w io.Writer) *switcher {
	o.printCosts(w, false)
	return &switcher{operator: o, w: w, pool: pool, node: node, patience: patience, deadline: time.Now().Add(patience),
		extends: !o.flags.Given("wait"), attempts: map[serverOfNode]attempt{}}
}

func (s *switcher) say(format string, args ...any) {
	fmt.Fprintln(s.w, printable(fmt.Sprintf(format, args...)))
}

// read renews known and nodes. It fails if there are no replicas within the limit.
func (s *switcher) read(ctx context.Context) error {
	var list api.PoolList
	if err := s.ask(ctx, http.MethodGet, "/api/pools", &list); err != nil {
		return err
	}
	s.known, s.nodes = list.Pools, nil
	names := map[string]bool{}
	for _, p := range s.known {
		names[p.Name] = true
		for _, n := range p.Servers {
			if s.covers(p.Name, n.Node) && n.Replication != nil && n.Word() != "drained" {
				s.nodes = append(s.nodes, replicatedNode{n, p.Name, p.View != nil && p.View.PermitSeconds <= 0})
			}
		}
	}
	s.noteProgress()
	switch {
	case len(s.nodes) > 0:
		return nil
	case s.pool == "":
		return errors.New("no pool has replicas that Ringmain could promote: see docs/durable.md")
	case !names[s.pool]:
		return api.NoPool(s.pool, names)
	case s.node != "":
		return fmt.Errorf("pool %q has no node %q with replicas: ringmain servers %[1]s lists its nodes", s.pool, s.node)
	}
	return fmt.Errorf("pool %q has no replicas that Ringmain could promote: see docs/durable.md", s.pool)
}

// noteProgress begins the patience anew if a server has got further since the previous reading.
func (s *switcher) noteProgress() {
	now := api.ProgressOfCopies(s.known)
	if s.extends && now != "" && now != s.progress {
		s.deadline = time.Now().Add(s.patience)
	}
	s.progress = now
}

func (s *switcher) covers(pool, node string) bool {
	return (s.pool == "" || s.pool == pool) && (s.node == "" || s.node == node)
}

// obstacle returns a clause that says why the command cannot promote a replica now, or "". mayPass is false if waiting is futile.
func (s *switcher) obstacle(n replicatedNode, r api.Replica) (why string, mayPass bool) {
	a := s.attempts[serverOfNode{n.pool, n.Node, r.Address}]
	switch {
	case a.count >= maxSwitches:
		return cmp.Or(a.refusal, r.Address+" loses the role again each time"), false
	case a.isResting:
		return a.refusal, true
	}
	return cmp.Or(n.unsettled(), n.unfit(r)), true
}

// promote gives s.nodes the primaries at these addresses, one after the other, and reports whether it has sent any request. A refusal
// is no error, but an obstacle from then on.
func (s *switcher) promote(ctx context.Context, primaries []string) (hasAsked bool, _ error) {
	for i, n := range s.nodes {
		if primaries[i] == n.Address {
			continue
		}
		hasAsked = true
		key := serverOfNode{n.pool, n.Node, primaries[i]}
		a := attempt{count: s.attempts[key].count + 1}
		result, err := s.requestFailover(ctx, n.pool, n.Node, api.Failover{From: n.Address, To: primaries[i]})
		s.costs.print(result.Costs...)
		switch status := statusOf(err); {
		case err == nil && result.Former != result.Primary:
			s.switched++
			s.say("%s: the primary is %s, in place of %s", n, result.Primary, result.Former)
		case err == nil: // somebody else was quicker
		case status == 0, denies(status):
			return true, err
		default:
			a.refusal, a.isResting = err.Error(), true
		}
		s.attempts[key] = a
	}
	return hasAsked, nil
}

func (s *switcher) isOverdue() bool { return !time.Now().Before(s.deadline) }

// run calls step with one reading after the other, until it is done. If step names something that it waits for, a pause follows.
func (s *switcher) run(ctx context.Context, step func(context.Context) (done bool, awaited string, err error)) (err error) {
	quiet := *s.operator // so that one report spans all requests
	quiet.flags = nil
	flags := s.flags
	s.operator = &quiet
	flags.waitFor(ctx, "a response of the Ringmain at "+s.address, func(ctx context.Context) {
		for done, awaited := false, ""; !done && err == nil; {
			if err = s.read(ctx); err != nil {
				return
			}
			if done, awaited, err = step(ctx); awaited != "" && err == nil {
				err = s.pause(ctx, awaited)
			}
		}
	})
	return err
}

func (s *switcher) pause(ctx context.Context, awaited string) error {
	progress.Set(ctx, awaited)
	for key, a := range s.attempts {
		a.isResting = false
		s.attempts[key] = a
	}
	select {
	case <-ctx.Done():
		return errors.New("interrupted: run the command again to go on")
	case <-time.After(switchPause):
		return nil
	}
}

// nameNodes returns a subject such as "node main/a" or "nodes main/a, main/b".
func nameNodes(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names, ", ")
}

// joinReasons joins clauses, of which the same can follow several times.
func joinReasons(clauses []string) string { return strings.Join(slices.Compact(clauses), "; ") }
