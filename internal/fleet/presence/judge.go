package presence

import "time"

const (
	// freezeLimit is the pause of the process that ends a tenure, and awayLimit takes its place while the member is patient.
	freezeLimit = time.Second
	awayLimit   = 3 * time.Second
	// A patient member that may be cut off drops its clients dropMargin before the others can give it up.
	dropMargin = time.Second
	// quarantine is how long the proxy must run well before the next tenure. Meanwhile, it empties the kernel's queue of connections.
	quarantine = 500 * time.Millisecond
	// A member that cannot serve is cut off if its store is silent: after storeLimit if its servers are, too, and otherwise after
	// storeGrace, which covers an election.
	storeLimit = time.Second
	storeGrace = 3 * time.Second
	// permitGrace is how long a permit may be missing while only the store is down.
	permitGrace = time.Second
	// outdoneAfter is how long another member must serve while this one cannot. Members learn of a failover at different times.
	outdoneAfter = 2 * time.Second
	// failoverGrace is how long a proxy without a store may be unable to serve while it reaches a part of the servers, or waits for
	// a slow command.
	failoverGrace = 6 * time.Second
)

// Reach is what a proxy can do with a pool.
type Reach struct {
	// Serves is set if it can serve any key.
	Serves bool
	// Of the pool's Servers, Silent have neither answered nor refused a connection lately. Excused are silent, too, but may be executing
	// a slow command of this proxy.
	Servers, Silent, Excused int
}

func (r Reach) missesServers() bool { return r.Silent+r.Excused > 0 }

// judge decides whether this proxy is cut off, or only shares the trouble of all others.
type judge struct {
	roll      *roll // nil without a store
	hasServed bool
	served    time.Duration // when it could last serve, or else the start
	complete  time.Duration // when it last reached all servers
	// stalled is how long it has stood still since it could last serve, and unheard how long it has run since the store last answered.
	stalled, unheard time.Duration
}

// pass is called before each review, with the times for which the proxy has run and stood still since the last one.
func (j *judge) pass(r Reach, ran, stalled, now time.Duration) {
	j.stalled += stalled
	j.unheard += ran
	if r.Serves {
		j.hasServed = true
		j.served, j.stalled = now, 0
	}
	if !r.missesServers() {
		j.complete = now
	}
	if j.roll != nil {
		j.roll.pledges.slowness = max(j.roll.pledges.slowness, min(stalled, maxWait))
	}
}

// cutOff returns why the proxy must give up its clients, or "".
func (j *judge) cutOff(r Reach, isPatient bool, now time.Duration) string {
	if r.Serves {
		return ""
	}
	const noStore = "it can serve no keys, and does not reach the store"
	since := j.served
	if isPatient { // while it stood still, it could not ask for a permit
		since += j.stalled
	}
	unserved, isolated := now-since, r.Silent > 0 && r.Silent == r.Servers
	switch {
	case j.roll != nil && j.roll.outdoes(since, outdoneAfter):
		return "it can serve no keys, but another member can"
	case !j.hasServed: // no client can have been sent away, and operators need to connect
		return ""
	case j.roll == nil:
		if isolated || r.missesServers() && unserved > failoverGrace {
			return "it can serve no keys, and servers do not answer it"
		}
	case isPatient:
		if isolated && unserved > permitGrace && j.unheard > permitGrace+storeLimit || j.isOverdue(j.served, now) {
			return noStore
		}
	case isolated && now-j.roll.read > storeLimit, unserved > permitGrace && now-j.roll.writtenAt > storeGrace:
		return noStore
	}
	return ""
}

// partlyCutOff reports whether a tenure that began at this time must end although the member may still serve some keys: the others are
// about to give it up, and commands wait for servers that can return before the store does. Later clients have reached it in the cut.
func (j *judge) partlyCutOff(r Reach, isPatient bool, began, now time.Duration) bool {
	if j.roll == nil || !j.roll.hasWrittenSince(began) || !r.missesServers() {
		return false
	}
	if isPatient {
		return j.isOverdue(j.complete, now)
	}
	return now-j.roll.writtenAt > storeGrace
}

// isOverdue reports whether the others are about to give up a patient member, which has been in trouble since a time. The trouble shows
// when the permit ends, so by then it has lasted for awayLimit.
func (j *judge) isOverdue(since, now time.Duration) bool {
	return now-since > awayLimit-permitGrace && now > j.roll.pledges.deadline-dropMargin
}

// leaseEnd returns the time to which a tenure is extended. Patience ends when the others can give the member up.
func (j *judge) leaseEnd(isPatient bool, now time.Duration) time.Duration {
	if isPatient {
		return max(now+freezeLimit, min(now+awayLimit, j.roll.pledges.deadline))
	}
	return now + freezeLimit
}
