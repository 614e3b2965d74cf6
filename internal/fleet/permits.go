package fleet

import (
	"cmp"
	"context"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
	proxyservers "ringmain/proxy/servers"
)

// This file passes the permits of coordination.Follower on to the event loops, and decides what becomes of commands that have none.

// nodePermit is the permit to use the node in one slot.
type nodePermit struct {
	backend.Permit // event loops check it
	lapse
	// lapsed is set if the permit was not valid when reviewNodes last checked it, and refused if commands no longer wait for it.
	lapsed, refused bool
}

// lapse says from when a permit is overdue.
type lapse struct {
	// since is the end of the latest permit. It is later if permits keep arriving after their end, because the servers then answer, and are
	// only slow. For a node, it is also the latest moment at which that was out.
	since time.Duration
	// until is the end of the latest permit, and late is since when they have arrived after their end, or 0.
	until, late time.Duration
}

// renew takes the end of a permit that has just arrived. Late ones put since off for at most limit.
func (l *lapse) renew(until, now, limit time.Duration) {
	switch {
	case until <= l.until:
	case until > now+fleetMargin:
		l.late = 0
		l.since = max(l.since, until)
	default:
		l.late = cmp.Or(l.late, now)
		l.since = max(l.since, min(now, l.late+limit))
	}
	l.until = until
}

// renewPermits sets the permits for the latest plan of the follower. Event loops must use this plan, or none yet.
func (f *Fleet) renewPermits() {
	pool, nodes := f.follower.Permits()
	f.permit.Set(pool)
	now, limit := f.world.Clock(), max(maxHold, time.Duration(f.file().MaxWait()))
	f.lapse.renew(pool, now, limit)
	for i := range f.permits {
		until := pool // event loops use the next plan a moment before they get its permits
		if i < len(nodes) && f.follower.Plan().Servers[i].Name != "" {
			until = nodes[i]
		} else if f.isDurable() {
			until = 0 // the node that comes into this slot may have to confirm that plan itself
		}
		f.permits[i].Set(until)
		f.permits[i].renew(until, now, limit)
	}
}

// awaitFirstPermits gives commands as much time as if the first plan had come with its permits. After a start or a reload, that plan is
// from the server with the quickest handshake, and the others may need a few more rounds.
func (f *Fleet) awaitFirstPermits() {
	due := f.world.Clock() + fleetPermit
	f.lapse.since = max(f.lapse.since, due)
	for i := range f.permits {
		f.permits[i].since = max(f.permits[i].since, due)
		f.permits[i].Await(due) // until reviewNodes decides
	}
}

// excuseStall gives a cache's proxy a permit's time to get the next one, if it has stood still since it had one. Its first answers can be
// to requests from before the stall, or show a plan that it has yet to enter the rosters for.
func (f *Fleet) excuseStall(now time.Duration) {
	if f.usable && now-f.reviewed >= fleetPermit && !f.isDurable() {
		f.lapse.since = max(f.lapse.since, now)
		for i := range f.permits {
			f.permits[i].since = max(f.permits[i].since, now)
		}
	}
	f.reviewed = now
}

// revokePermits is for a plan that event loops cannot use.
func (f *Fleet) revokePermits() {
	f.permit.Set(0)
	for i := range f.permits {
		f.permits[i].Set(0)
	}
}

// hasAllPermits reports whether this proxy may use each node that a plan has in use.
func (f *Fleet) hasAllPermits(p *state.Plan) bool {
	for i, s := range p.Servers {
		if s.Name != "" && s.Down == "" && !f.permits[i].Valid() {
			return false
		}
	}
	return f.permit.Valid()
}

// reviewPermit decides whether commands wait or fail while the pool's permit is not valid, and logs each change.
func (f *Fleet) reviewPermit(ctx context.Context, p *state.Plan) {
	wasUsable, wasWaiting := f.usable, f.waiting
	f.usable = f.permit.Valid()
	patience, now := f.reviewNodes(ctx, p), f.world.Clock()
	f.waiting = !f.usable && now < patience
	if f.waiting {
		f.since = now // no change of the plan can end while most servers are busy
	}
	refusal := f.planConns.holder.refusal.Load()
	if f.usable {
		f.planConns.holder.refusal.Store(nil)
	}
	needsReason := !f.usable && !f.waiting && f.follower.Foreign() == nil // it can change while commands fail
	switch {
	case f.usable == wasUsable && f.waiting == wasWaiting && !needsReason:
	case f.usable:
		f.problem.Store(nil)
		f.log.Info("pool is served", "pool", f.pool, "epoch", p.Epoch)
	case f.waiting:
		f.log.Info("commands wait, because this proxy has stood still, or most of the pool's servers are busy or do not answer", "pool", f.pool)
	case f.heard.haveLostPlan(p, f.isDurable(), now):
		f.report("its servers answer, but too many have lost the plan, as in a restart. Only a member of the fleet writes it again: "+
			"check that one runs, and reaches its store", advice.NoSteps)
	case refusal != nil:
		f.report("its servers do not let this proxy write "+state.RosterKey+" ("+*refusal+"). "+
			"Give its account the permissions that ringmain check --acl prints", advice.NoSteps)
	case f.loss.lacksMajority.Load():
		f.reportLoss()
	case coordination.NodesStandAlone(p, f.isDurable()):
		f.report("no node confirms the fleet's plan to this proxy, so commands on its keys fail", advice.NoSteps)
	default:
		f.report("this proxy does not reach a majority of the pool's servers, so commands on its keys fail", advice.NoSteps)
	}
}

// reviewNodes decides for each node until when commands wait for its permit. It returns that time for the pool's permit.
func (f *Fleet) reviewNodes(ctx context.Context, p *state.Plan) (patience time.Duration) {
	now, alone := f.world.Clock(), coordination.NodesStandAlone(p, f.isDurable())
	patience, slack := f.vigil.Patience(), f.slack(now)
	var lapsed []int
	for i := range f.permits {
		permit := &f.permits[i]
		if i >= len(p.Servers) || p.Servers[i].Name == "" {
			permit.Await(afterReview(patience, now))
			permit.since = now
			continue
		}
		until := patience
		if p.Servers[i].Down != "" {
			permit.since = max(permit.since, now)
		} else if alone || f.usable && f.follower.ConfirmsItself(i) {
			until = max(permit.since+overdueAfter(&p.Servers[i], slack), f.vigil.PatienceWith(i))
		}
		if alone {
			patience = max(patience, until)
		}
		permit.Await(afterReview(until, now))
		valid := permit.Valid()
		if !valid && !permit.lapsed {
			lapsed = append(lapsed, i)
		}
		permit.lapsed = !valid
		permit.refused = !valid && now >= until
	}
	if lapsed != nil {
		f.host.OnLoops(ctx, func(s *proxyservers.Set) { // keys may move unnoticed, so clients must not use their cached values
			for _, i := range lapsed {
				s.Server(int32(f.first + i)).DrainTracking()
			}
		})
	}
	return patience
}

// afterReview returns until when event loops let commands wait that are meant to wait until a time. If further rounds come before that, it
// is much later. So after this process has stood still, no command fails before the servers have been asked again.
func afterReview(until, now time.Duration) time.Duration {
	if until > now+2*askInterval {
		return until + 2*maxHold
	}
	return until
}

func (f *Fleet) isDurable() bool { return f.refuge == 0 }

// overdueAfter returns how long commands wait for a node's own confirmation. That of a node with replicas may need the drop of one,
// which takes longer in a slow fleet. slack is the result of Fleet.slack.
func overdueAfter(node *state.Planned, slack time.Duration) time.Duration {
	if node.Replication != nil {
		return maxHold + 4*slack
	}
	return fleetPermit
}

// withUnconfirmed adds the nodes whose commands fail for lack of a permit to the findings of the health checks, in a copy.
func (f *Fleet) withUnconfirmed(findings map[int]state.Condition, p *state.Plan) map[int]state.Condition {
	all := map[int]state.Condition{}
	for i := range p.Servers {
		if !findings[i].IsZero() {
			all[i] = findings[i]
		} else if p.Servers[i].Name != "" && f.permits[i].refused {
			all[i] = state.Condition{Code: state.PlanUnconfirmed}
		}
	}
	return all
}
