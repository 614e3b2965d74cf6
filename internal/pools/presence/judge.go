package presence

import "time"

const (
	// freezeLimit is the pause of the process that ends a tenure.
	freezeLimit = time.Second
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
}

// cutOff returns why the proxy must give up its clients, or "".
func (j *judge) cutOff(r Reach, now time.Duration) string {
	if r.Serves {
		j.hasServed = true
		j.served = now
		return ""
	}
	unserved, isolated := now-j.served, r.Silent > 0 && r.Silent == r.Servers
	switch {
	case j.roll != nil && j.roll.outdoes(j.served, outdoneAfter):
		return "it can serve no keys, but another member can"
	case !j.hasServed: // no client can have been sent away, and operators need to connect
		return ""
	case j.roll == nil:
		if isolated || r.missesServers() && unserved > failoverGrace {
			return "it can serve no keys, and servers do not answer it"
		}
	case isolated && now-j.roll.read > storeLimit, unserved > permitGrace && now-j.roll.writtenAt > storeGrace:
		return "it can serve no keys, and does not reach the store"
	}
	return ""
}

// partlyCutOff reports whether a tenure that began at this time must end although the member may still serve some keys: the others are
// about to give it up, and commands wait for servers that can return before the store does. Later clients have reached it in the cut.
func (j *judge) partlyCutOff(r Reach, began, now time.Duration) bool {
	return j.roll != nil && j.roll.hasWrittenSince(began) && r.missesServers() && now-j.roll.writtenAt > storeGrace
}
