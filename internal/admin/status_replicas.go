package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
)

// checkCopies reports the nodes that lack copies. One whose primary is down has a graver finding.
func (d *poolFindings) checkCopies() {
	d.addForNodes(levelCritical, "too_few_copies", "fewer copies than `min_copies`: writes are refused", func(r *api.Replication) bool {
		return r.Copies < r.MinCopies
	})
	d.addForNodes(levelWarning, "one_copy", "only one copy: no replica can take over", func(r *api.Replication) bool {
		return r.Copies == 1 && r.MinCopies <= 1
	})
	d.addForNodes(levelWarning, "replica_out", "a replica that is out", func(r *api.Replication) bool {
		return r.Shortage() == "" && slices.ContainsFunc(r.Replicas, isOut)
	})
	d.addForNodes(levelNotice, "replica_joins", "a replica that is catching up", func(r *api.Replication) bool {
		return r.Shortage() == "" && !slices.ContainsFunc(r.Replicas, isOut) && r.Copies <= len(r.Replicas)
	})
}

func isOut(r api.Replica) bool { return r.State == api.ReplicaOut }

// addForNodes adds a finding if there are nodes in use for which has returns true. text follows their names and "has" or "have".
func (d *poolFindings) addForNodes(l level, kind, text string, has func(*api.Replication) bool) {
	nodes := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool {
		return s.Replication == nil || s.State != "up" || !has(s.Replication)
	})
	if len(nodes) == 0 {
		return
	}
	subject := fmt.Sprintf("Node %s of pool %s has ", nodes[0].Node, d.Name)
	if len(nodes) > 1 {
		subject = fmt.Sprintf("Nodes %s of pool %s have ", enumerate(nodesOf(nodes)), d.Name)
	}
	d.add(l, kind, subject+text+".", restoreCopies(nodes))
	d.list[len(d.list)-1].Nodes = nodesOf(nodes)
}

// restoreCopies returns the action for the first of these nodes that needs one.
func restoreCopies(nodes []api.ServerState) string {
	for _, s := range nodes {
		r := s.Replication
		if i := slices.IndexFunc(r.Replicas, isOut); i >= 0 {
			reason := cmp.Or(r.Replicas[i].Reason, "is out")
			text := sentence(fmt.Sprintf("replica %s of node %s %s", r.Replicas[i].Address, s.Node, reason))
			if strings.Contains(reason, ": ") { // it has advice of its own
				return text
			}
			return text + " Once it works, Ringmain attaches it again by itself."
		}
		if 1+len(r.Replicas) < max(2, r.MinCopies) {
			return fmt.Sprintf("Add a server to the `replicas` of node %s.", s.Node)
		}
	}
	return "Nothing to do: this ends when the replica has caught up."
}
