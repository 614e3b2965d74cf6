package fleet

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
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
	// A request to the store that takes lateAnswer longer than usual may have met an election, and so may the coordinator's.
	lateAnswer = 500 * time.Millisecond
)

// heartbeatWatch is what a member has seen of the heartbeat. Times are from backend.Clock, and 0 for never.
type heartbeatWatch struct {
	text     string
	revision uint64
	// since is when it has first seen this text.
	since time.Duration
	// claim is the text with which it has tried to replace this one, or "". A write that has been given up can still take effect.
	claim string
	// due is when it should look next, and late when it last did so too late.
	due, late time.Duration
	// outage is zero if the store has answered the latest request.
	outage outage
}

// showsClaim reports whether the heartbeat is this member's claim, whose answer it has missed.
func (w *heartbeatWatch) showsClaim() bool { return w.claim != "" && w.text == w.claim }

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
	asked := f.world.Clock()
	if w.due != 0 && asked-w.due > maxLateness {
		w.late = asked
	}
	text, revision, err := f.beats.Load(ctx)
	f.noteStore(asked, err)
	f.logOutage(ctx, &w.outage, err)
	now := f.world.Clock()
	if err != nil {
		return false
	}
	if text != w.text || w.since == 0 {
		w.text, w.since = text, now
		if text != w.claim {
			w.claim = ""
		}
	}
	w.revision = revision
	// A late answer may show an old heartbeat, but then the claim fails.
	hasPassed := func(d, since time.Duration) bool { return since == 0 || now-since > d }
	storeFailed, slowTimeout := time.Duration(f.storeFailed.Load()), hurriedTimeout+2*f.slack(now)
	switch {
	case w.showsClaim():
		return true
	case isBeatOf(text, f.deserted.Load()) && !f.isOutdone():
		return hasPassed(hurriedTimeout, w.since)
	case f.isCutOff():
		return hasPassed(max(cutOffTimeout, slowTimeout+cutOffTimeout-patientTimeout), w.since)
	case text == "":
		return true
	case f.awaited.Load() && hasPassed(starvedTime, w.late):
		return hasPassed(slowTimeout, w.since) && hasPassed(hurriedRecovery, storeFailed)
	}
	return hasPassed(max(patientTimeout, slowTimeout), w.since) && hasPassed(patientRecovery, storeFailed)
}

// slack returns how much later than on a calm machine the store can show what another member has written.
func (f *Fleet) slack(now time.Duration) time.Duration {
	return max(f.storeDelays.Slack(now), f.stalls.Slack(now))
}

// noteStore is called at the end of a request for the reports or the heartbeat, which was sent at the time asked.
func (f *Fleet) noteStore(asked time.Duration, err error) {
	now := f.world.Clock()
	f.noteStoreLoss(asked, err)
	if err != nil || now-asked > lateAnswer+f.slack(now) {
		f.storeFailed.Store(int64(now))
	}
	if err == nil {
		f.storeDelays.Note(now, now-asked)
	}
}

// isBeatOf reports whether a heartbeat is from the coordinator that has made a plan, which may be nil.
func isBeatOf(text string, p *state.Plan) bool {
	return p != nil && strings.HasPrefix(text, p.By[strings.LastIndex(p.By, "/")+1:])
}

// isDeserted reports whether a plan has servers on the machine of its coordinator, and all of them are silent.
func (f *Fleet) isDeserted(p *state.Plan) (deserted bool) {
	now := f.world.Clock()
	for _, s := range p.Servers {
		for _, address := range s.Servers() {
			if host, _, err := net.SplitHostPort(address); err != nil || host != p.Host {
				continue
			}
			if deserted = f.heard.isSilent(address, now); !deserted {
				return false
			}
		}
	}
	return deserted
}

// noteAwaited updates the fields awaited and deserted for the plan in use, which may be nil.
func (f *Fleet) noteAwaited(p *state.Plan) {
	needsDecision := func(s state.Planned) bool {
		isOut := s.Name != "" && s.Down != "" && !s.Rerouted
		return isOut || s.Replication != nil && (s.Replication.Candidate != "" || s.Replication.RefusesWrites())
	}
	awaited := p == nil || p.Change != nil || !f.hasAllPermits(p) || slices.ContainsFunc(p.Servers, needsDecision)
	if !awaited {
		own, silent := f.ownVotes(), f.silentReplicas()
		for i, s := range p.Servers {
			isSilent := func(replica state.Replica) bool { return slices.Contains(silent, replica.Address) }
			awaited = awaited || s.Down == "" && (!own[i].IsZero() || slices.ContainsFunc(s.Replication.Awaited(), isSilent))
		}
	}
	f.awaited.Store(awaited)
	if p != nil && awaited && f.isDeserted(p) {
		f.deserted.Store(p)
	} else {
		f.deserted.Store(nil)
	}
}

// nextHeartbeat returns a new text for the heartbeat.
func (f *Fleet) nextHeartbeat() string {
	return f.incarnation + " " + f.world.Now().Format(time.RFC3339Nano)
}

// claimHeartbeat replaces the heartbeat that w has seen last, and reports whether this member was the first to do so. w then has the
// revision of its own.
func (f *Fleet) claimHeartbeat(ctx context.Context, w *heartbeatWatch) bool {
	if w.claim == "" {
		w.claim = f.nextHeartbeat()
	}
	return w.showsClaim() || f.writeHeartbeat(ctx, &w.revision, w.claim)
}

// writeHeartbeat replaces the heartbeat with a revision, and reports whether this member was the first to do so. It then updates the revision.
func (f *Fleet) writeHeartbeat(ctx context.Context, revision *uint64, text string) bool {
	next, swapped, err := f.beats.Swap(ctx, *revision, text)
	if swapped && err == nil {
		*revision = next
	}
	return swapped && err == nil
}

// beat renews the heartbeat with a revision until ctx ends. The interval includes the time that the store needs.
func (f *Fleet) beat(ctx context.Context, revision uint64) {
	for due := f.world.Clock() + beatInterval; ; {
		if f.world.Wait(ctx, due, nil); ctx.Err() != nil {
			return
		}
		if due = f.world.Clock() + beatInterval; f.writeHeartbeat(ctx, &revision, f.nextHeartbeat()) {
			continue
		}
		if _, latest, err := f.beats.Load(ctx); err != nil || !f.writeHeartbeat(ctx, &latest, f.nextHeartbeat()) {
			due = f.world.Clock() + closeLookInterval
		} else {
			revision = latest
		}
	}
}

// farewellTime limits how long a proxy that stops waits for the store.
const farewellTime = 2 * time.Second

// endHeartbeat deletes this member's heartbeat, even if ctx has ended, so that another member takes over at once.
func (f *Fleet) endHeartbeat(ctx context.Context) {
	ctx, cancel := f.world.WithTimeout(context.WithoutCancel(ctx), farewellTime)
	defer cancel()
	if text, revision, err := f.beats.Load(ctx); err == nil && strings.HasPrefix(text, f.incarnation+" ") {
		_, _, _ = f.beats.Swap(ctx, revision, "") // otherwise, the others wait for their timeout
	}
}
