package cli

import (
	"context"
	"slices"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
)

// awaitDisks waits while a planned failover of the switcher's node would be refused for lack of a first file. It reports no error: the
// request that follows meets the same one, and the node has the last word.
func (s *switcher) awaitDisks(ctx context.Context, f api.Failover) {
	_ = s.run(ctx, func(context.Context) (done bool, awaited string, _ error) {
		why := s.nodes[0].awaitedDisk(f)
		if why == "" || s.isOverdue() {
			return true, "", nil
		}
		return false, "node " + s.nodes[0].String() + ": " + why, nil
	})
}

// awaitedDisk returns a clause about the server whose first file a failover of the node needs, or "".
func (n replicatedNode) awaitedDisk(f api.Failover) string {
	if f.From != "" && !origin(f.From).has(n.Address) {
		return n.needsDiskOf(origin(f.From))
	}
	candidates := slices.DeleteFunc(slices.Clone(n.Replication.Replicas), func(r api.Replica) bool {
		return r.State != api.ReplicaInSync || f.To != "" && !origin(f.To).has(r.Address)
	})
	if len(candidates) == 0 || slices.ContainsFunc(candidates, func(r api.Replica) bool { return !r.Unsaved }) {
		return ""
	}
	return n.unfit(candidates[0])
}

// warnOfDisks repeats the findings with which a stop is unsafe even without primaries.
func (s *switcher) warnOfDisks(ctx context.Context) {
	v, _ := s.freshVerdict(ctx) // after an error, it has no findings
	for _, f := range v.Findings {
		if f.Kind == findings.KindStoreUnwritable || f.Kind == findings.KindNeedsRewrite {
			s.say("warning: %s See ringmain status before you stop anything.", f.Text)
		}
	}
}
