package replset

import (
	"log/slog"
	"math"
	"time"

	"ringmain/internal/state"
)

// This file gives a joining replica another link if its present one has died silently, or cannot be opened. Redis would wait for its
// repl-timeout. An awaited replica is dropped for its lag first, so no reply waits for a link that is replaced.

const (
	// stallTime is how long a replica may get none of the bytes that it is due, or fail to connect.
	stallTime = 3 * time.Second
	// copyFactor multiplies stallTime if the next link needs a full copy, which the end of a short outage would spare the primary.
	copyFactor = 3
	// healTime replaces stallTime for a stream whose backlog may not last for backlogTime. TCP resumes such a stream after a short cut of
	// the network, whereas a new link would need a full copy.
	healTime, backlogTime = 15 * time.Second, time.Minute
	// rateTime is the time constant of a writeRate.
	rateTime = 3 * time.Second
	// maxDoublings limits how often fruitless replacements double that time. A new handshake costs less than a new stream or copy.
	maxDoublings, maxConnectDoublings = 4, 2
	// maxStallStep is the most that the time between two polls counts. So a server that is busy with a command adds little to a stall.
	maxStallStep = 500 * time.Millisecond
	// linkInterval is the least time between two ops InspectLink for a replica, or two ops Nudge.
	linkInterval = time.Second
	// smallBuffer is less than any replica buffers of the stream beside its copy, in bytes. With a full buffer, it stops reading.
	smallBuffer = 32 << 20
)

// LinkEnd is what a primary has of a replica's link. The zero value stands for unknown.
type LinkEnd uint8

// The results of InspectLink.
const (
	NoLink      LinkEnd = iota + 1
	OpenLink            // it takes more bytes
	BlockedLink         // its socket is full
)

// ConnectFailure describes a replica's failed attempt to reach its primary at one of several addresses, which it tries in turn.
type ConnectFailure struct {
	// Why has the code state.CannotConnect, or is zero if the cause is unknown.
	Why state.Condition
	// IsBestAddress is set if the address is the one most likely to work. Its cause replaces that of any other in the status.
	IsBestAddress bool
	// EndsRound is set if the next attempt starts over with the first address.
	EndsRound bool
}

// stall measures for how long some counters of a replica have stood still although they should have moved.
type stall struct {
	counters [3]int64
	polled   time.Time
	length   time.Duration
}

// observe notes a poll, and reports whether the counters are unchanged.
func (s *stall) observe(now time.Time, counters [3]int64, isDue bool) (isUnchanged bool) {
	isUnchanged = counters == s.counters && !s.polled.IsZero()
	if isUnchanged && isDue {
		s.length += min(now.Sub(s.polled), maxStallStep)
	} else {
		s.length = 0
	}
	s.counters, s.polled = counters, now
	return isUnchanged
}

// writeRate is a moving average of how fast a primary's stream grows while writes flow.
type writeRate struct {
	offset         int64
	polled         time.Time
	bytes, seconds float64
}

// observe notes the primary's offset. If isHeld is set, writes have waited or failed since the last call, so that time does not count.
func (r *writeRate) observe(now time.Time, offset int64, isHeld bool) {
	if !r.polled.IsZero() {
		if !isHeld {
			elapsed := now.Sub(r.polled).Seconds()
			weight := math.Exp(-elapsed / rateTime.Seconds())
			r.bytes, r.seconds = r.bytes*weight, r.seconds*weight+elapsed
		}
		r.bytes += float64(offset - r.offset)
	}
	r.offset, r.polled = offset, now
}

// exceeds reports whether the stream grows by more than room bytes within d.
func (r *writeRate) exceeds(room int64, d time.Duration) bool {
	return r.bytes*d.Seconds() > float64(room)*r.seconds
}

// linkWatch is what a node remembers about the link between two processes. Unlike a watch, it outlasts a drop.
type linkWatch struct {
	replica, primary string // run ids
	// stream is about the primary's writes, and opening about the handshake and the full copy.
	stream, opening stall
	// streamFrom is the primary's first offset after the replica has last received anything, or 0.
	streamFrom int64
	writes     writeRate
	// end is the latest result of InspectLink, and inspectFrom the earliest time for the next one.
	end         LinkEnd
	inspectFrom time.Time
	// doublings counts the replacements since the replica was last in sync. Attempts to connect count once for all addresses.
	doublings int
}

// route is an address at which a replica has got in sync with the process of a primary.
type route struct{ runID, upstream string }

// routeTo returns the Upstream with which the server at an address has last got in sync with this process, or "".
func (n *Node) routeTo(primary *Status, address string) string {
	if r := n.profileOf(address).routes[primary.Address]; r.runID == primary.RunID {
		return r.upstream
	}
	return ""
}

// watchLink updates the linkWatch of a replica with a poll.
func (n *Node) watchLink(e *evidence, polled time.Time) {
	p, found, primary := n.profileOf(e.entry.Address), e.found, e.primary
	l := &p.link
	if !found.answers() || found.Loading {
		l.stream, l.opening = stall{}, stall{}
		return
	}
	if l.replica != found.RunID || l.primary != primary.RunID {
		*l = linkWatch{replica: found.RunID, primary: primary.RunID}
	}
	if e.entry.State == state.ReplicaInSync && e.reached {
		l.doublings = 0
		p.routes[primary.Address] = route{primary.RunID, found.Upstream}
	}

	isDue := found.Linked && found.ReadOffset < primary.Offset
	if !found.Linked { // it has no offset yet in a stream that comes beside its copy
		isDue = l.streamFrom > 0 && l.streamFrom < primary.Offset && found.Buffered < smallBuffer
	}
	if isUnchanged := l.stream.observe(polled, [3]int64{found.Received, found.ReadOffset, found.Offset}, isDue); !isUnchanged {
		l.streamFrom = 0
	} else if l.streamFrom == 0 {
		l.streamFrom = primary.Offset
	}
	if found.Linked {
		e.stalledFor = l.stream.length
	}
	l.writes.observe(polled, primary.Offset, e.entry.IsAwaited() && !e.reached || e.record.RefusesWrites())

	if primary.Receivers == 0 {
		l.end = 0
	}
	isDue = !found.Linked && !found.MayAwaitDisk && !l.mayAwaitCopy(primary)
	l.opening.observe(polled, [3]int64{found.Copied, found.Offset, primary.FullCopies}, isDue)
}

// mayAwaitCopy reports whether a replica may get nothing because its primary has yet to fork, or to save the next part of its copy.
func (l *linkWatch) mayAwaitCopy(primary *Status) bool {
	switch {
	case primary.Receivers == 0, l.end == NoLink:
		return false
	case primary.Saving > 0 && l.end != BlockedLink:
		return true
	}
	return primary.Streaming > 0 && l.stream.length == 0
}

// hasEnd reports whether the primary may have a link of a replica that does not get the stream yet.
func (l *linkWatch) hasEnd(primary *Status) bool { return primary.Receivers > 0 && l.end != NoLink }

// patience returns how long an open link may stall before its first replacement.
func (l *linkWatch) patience(e *evidence) time.Duration {
	room := e.primary.BacklogSize - (e.primary.Offset - e.found.Offset)
	switch {
	case e.found.Linked && !e.record.RefusesWrites() && l.writes.exceeds(room, backlogTime):
		return healTime
	case e.found.Linked && e.found.Offset+1 >= e.primary.BacklogFrom:
		return stallTime
	}
	return stallTime * copyFactor
}

// tendLink takes the next step for the link of a joining replica that has not caught up.
func (n *Node) tendLink(e *evidence) {
	l, found := &n.profileOf(e.entry.Address).link, e.found
	if !found.answers() || !found.IsReplica {
		return
	}
	isOpen := found.Linked || found.Syncing || l.hasEnd(e.primary)
	stalled, patience := l.opening.length, stallTime<<min(l.doublings, maxConnectDoublings)
	if isOpen {
		patience = l.patience(e) << min(l.doublings, maxDoublings)
	}
	if found.Linked {
		stalled = l.stream.length
	}
	switch {
	case stalled >= patience:
		n.relink(e, isOpen)
	case !found.Linked && e.primary.Receivers > 0 && !n.now.Before(l.inspectFrom):
		l.inspectFrom = n.now.Add(linkInterval)
		n.ask(InspectLink{Replica: found.Address, Primary: e.primary.Address}, func(r Result) { l.end = r.End })
	}
}

// relink replaces the link of a joining replica. Unless isOpen is set, it has failed to connect.
func (n *Node) relink(e *evidence, isOpen bool) {
	address := e.entry.Address
	l := &n.profileOf(address).link
	op := Relink{Replica: *e.found, Primary: *e.primary, Route: n.routeTo(e.primary, address), IsOpen: isOpen}
	n.ask(op, func(r Result) {
		l.stream, l.opening, l.end = stall{}, stall{}, 0
		if r.Skipped {
			return
		}
		if isOpen || r.Err != nil || r.Failure.EndsRound {
			l.doublings++
		}
		switch entry := n.record.Replica(address); {
		case r.Err != nil:
			n.log(slog.LevelWarn, "a replica's link cannot be replaced", "replica", address, "cause", r.Err)
		case isOpen:
			n.log(slog.LevelWarn, "a replica's link has carried nothing for seconds, and is replaced", "replica", address, "to", op.Replica.Upstream)
		case entry.State == state.ReplicaJoining && !r.Failure.Why.IsZero() && (entry.Unconnected.IsZero() || r.Failure.IsBestAddress):
			if why := r.Failure.Why.Bounded(); why != entry.Unconnected {
				entry.Unconnected = why
				n.commitReplica(entry, func() {
					n.log(slog.LevelWarn, "replica has no link", "replica", address, "reason", "it "+n.clause(why))
				})
			}
		}
	})
}

// hasConnected reports whether Replica.Unconnected is outdated, because it has reached its primary.
func (n *Node) hasConnected(e *evidence) bool {
	end := n.profileOf(e.entry.Address).link.end
	return !e.entry.Unconnected.IsZero() && (e.found.Linked || e.found.Syncing || end == OpenLink)
}

// nudge moves the stream of a primary that has not heard from an awaited replica lately. In an idle node, a dead link would otherwise
// only show at the primary's next ping.
func (n *Node) nudge(primary *Status) {
	if primary.Followers < len(n.record.Awaited()) && !n.now.Before(n.nudgeFrom) && !n.isBusyWith(primary.Address) {
		n.nudgeFrom = n.now.Add(linkInterval)
		n.ask(Nudge{Primary: primary.Address}, ignore)
	}
}
