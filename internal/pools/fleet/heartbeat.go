package fleet

import (
	"context"
	"slices"
	"strings"
	"time"

	"ringmain/internal/pools/state"
)

// The coordinator keeps changing its heartbeat in the store, and another member takes over when that stops. A needless takeover
// costs no data, but a permit's time without decisions. So a member only hurries while clients wait, and while it runs on time itself.

const (
	beatInterval = fleetPermit / 3
	// A member that hurries takes over when the heartbeat has not changed for hurriedTimeout. The store must have worked for hurriedRecovery,
	// so that a coordinator which lives has had its chance.
	hurriedTimeout  = 3*beatInterval + fleetMargin
	hurriedRecovery = beatInterval
	// These two are for all other cases.
	patientTimeout  = 4 * fleetPermit
	patientRecovery = 2 * fleetPermit
	// cutOffTimeout is for a member that does not reach a server which others reach. So one that reaches all takes over first.
	cutOffTimeout = 6 * fleetPermit

	// A member looks at the heartbeat every lookInterval, and every closeLookInterval once that has missed a beat or the store has failed.
	lookInterval      = beatInterval * 3 / 4
	closeLookInterval = 50 * time.Millisecond
	// A member that wakes up later than maxLateness counts as starved of processor time for starvedTime. The coordinator may be, too.
	maxLateness = 200 * time.Millisecond
	starvedTime = 10 * time.Second
)

// heartbeatWatch is what a member has seen of the heartbeat. Times are from backend.Clock, and 0 for never.
type heartbeatWatch struct {
	text     string
	revision uint64
	// since is when it has first seen this text.
	since time.Duration
	// due is when it should look next, and late when it last did so too late.
	due, late time.Duration
	// outage is zero if the store has answered the latest request.
	outage outage
}

// nextLook returns when to look again.
func (w *heartbeatWatch) nextLook(now time.Duration) time.Duration {
	w.due = now + lookInterval
	if age := now - w.since; w.since != 0 && age > 2*beatInterval && age < patientTimeout {
		w.due = now + closeLookInterval
	}
	return w.due
}

// coordinatorIsMissing reads the heartbeat, and reports whether this proxy should try to become the coordinator. If the store does not
// answer, the result is false.
func (f *Fleet) coordinatorIsMissing(ctx context.Context, w *heartbeatWatch) bool {
	if now := f.world.Clock(); w.due != 0 && now-w.due > maxLateness {
		w.late = now
	}
	text, revision, err := f.beats.Load(ctx)
	switch fails := err != nil && ctx.Err() == nil; {
	case fails && w.outage.isNews(err.Error()):
		f.log.Warn("the topology.store does not answer, so no server is taken out of service or put back into service", "pool", f.pool, "cause", err)
	case !fails && w.outage.hasBegun():
		w.outage = outage{}
		f.log.Info("the topology.store answers again", "pool", f.pool)
	}
	now := f.world.Clock()
	if err != nil {
		f.storeFailed.Store(int64(now))
		return false
	}
	if text != w.text || w.since == 0 {
		w.text, w.since = text, now
	}
	w.revision = revision
	hasPassed := func(d, since time.Duration) bool { return since == 0 || now-since > d }
	storeFailed := time.Duration(f.storeFailed.Load())
	switch {
	case f.isCutOff():
		return hasPassed(cutOffTimeout, w.since)
	case text == "":
		return true
	case f.awaited.Load() && hasPassed(starvedTime, w.late):
		return hasPassed(hurriedTimeout, w.since) && hasPassed(hurriedRecovery, storeFailed)
	}
	return hasPassed(patientTimeout, w.since) && hasPassed(patientRecovery, storeFailed)
}

// noteAwaited updates the field awaited for the plan in use, which may be nil.
func (f *Fleet) noteAwaited(p *state.Plan) {
	needsDecision := func(s state.Planned) bool {
		isOut := s.Name != "" && s.Down != "" && !s.Rerouted
		return isOut || s.Replication != nil && (s.Replication.Candidate != "" || s.Replication.RefusesWrites())
	}
	awaited := p == nil || p.Change != nil || !f.hasAllPermits(p) || slices.ContainsFunc(p.Servers, needsDecision)
	if !awaited {
		own, silent := f.ownFindings(), f.silentReplicas()
		for i, s := range p.Servers {
			isSilent := func(replica state.Replica) bool { return slices.Contains(silent, replica.Address) }
			awaited = awaited || s.Down == "" && (!own[i].IsZero() || slices.ContainsFunc(s.Replication.Awaited(), isSilent))
		}
	}
	f.awaited.Store(awaited)
}

// nextHeartbeat returns a new text for the heartbeat.
func (f *Fleet) nextHeartbeat() string {
	return f.incarnation + " " + f.world.Now().Format(time.RFC3339Nano)
}

// claimHeartbeat replaces the heartbeat with a revision, and reports whether this member was the first to do so.
func (f *Fleet) claimHeartbeat(ctx context.Context, revision uint64) bool {
	_, swapped, err := f.beats.Swap(ctx, revision, f.nextHeartbeat())
	return swapped && err == nil
}

// beat renews the heartbeat until ctx ends.
func (f *Fleet) beat(ctx context.Context) {
	for pause := beatInterval; ; {
		if f.world.Wait(ctx, f.world.Clock()+pause, nil); ctx.Err() != nil {
			return
		}
		pause = closeLookInterval
		if _, revision, err := f.beats.Load(ctx); err == nil && f.claimHeartbeat(ctx, revision) {
			pause = beatInterval
		}
	}
}

// endHeartbeat deletes this member's heartbeat, even if ctx has ended, so that another member takes over at once.
func (f *Fleet) endHeartbeat(ctx context.Context) {
	ctx, cancel := f.world.WithTimeout(context.WithoutCancel(ctx), StoreTimeout)
	defer cancel()
	if text, revision, err := f.beats.Load(ctx); err == nil && strings.HasPrefix(text, f.incarnation+" ") {
		_, _, _ = f.beats.Swap(ctx, revision, "") // otherwise, the others wait for their timeout
	}
}
