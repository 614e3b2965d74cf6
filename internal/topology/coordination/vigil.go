package coordination

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// Vigil tells a busy server from one that hangs, for one proxy of a fleet. Both are silent. Only the proxy that has sent a slow
// command knows the reason, and it may have no store. So it *claims* the server in the names of its connections to the other
// servers, where all proxies can read the claim with CLIENT LIST.
//
// A Vigil only delays decisions and errors. It never extends a permit, so a wrong claim cannot cause an old value.
//
// All times are on the clock of Follower. Any goroutine may call the methods.
type Vigil struct {
	permit time.Duration
	// durable is set in a durable pool, where a few nodes need no majority.
	durable bool

	mu      sync.Mutex
	slow    time.Duration // timeouts.slow
	servers []watched     // by server slot
	// outvoted is the latest time at which no majority answered. Claims may not have got through then.
	outvoted time.Duration
	// askedClaims and readClaims are the times of the latest request for the claims, and of the latest reply.
	askedClaims, readClaims time.Duration
	witness                 int           // the slot that was asked last
	hopeful                 time.Duration // see Patience
	// waits is set while commands of this proxy wait. waited is the latest time at which those of any proxy were known to.
	waits  bool
	waited time.Duration
}

// watched is what a Vigil knows about a server.
type watched struct {
	address string        // "" for an empty slot
	inUse   bool          // by the plan
	heard   time.Duration // the latest answer or rebuff
	busy    time.Duration // the latest time at which it has answered BUSY
	rebuffs bool          // the server is neither busy nor hangs, but cannot be used: for example, it refuses connections
	missed  int           // rounds of requests since then
	claimed bool          // by this proxy
	// claimLimit is the silence at which the claim ends, unless a slow command is still pending.
	claimLimit time.Duration
	// excused is the latest time at which the server was claimed, or has ended a silence; 0 if there is none.
	excused time.Duration
	hopeful time.Duration // see PatienceWith
	// In a cache: late is from SetLate, and recovered is the end of the latest silence, however short.
	late      Late
	recovered time.Duration
	// replicas has the addresses of the node's awaited replicas. deputy is the one that has answered last, at the time deputyHeard. It
	// shows the claims in place of a silent primary.
	replicas    []string
	deputy      string
	deputyHeard time.Duration
}

// Late is about a server of a cache whose answer is late, although it may not count as silent yet.
type Late struct {
	// Since is the beginning of that silence, or 0 if there is none.
	Since time.Duration
	// IsClaimed is set if a slow command of this proxy explains it.
	IsClaimed bool
}

// claimRounds is how many rounds of requests a server can have missed when a claim begins.
const claimRounds = 3

// maxClaimIdle limits the field idle of a connection whose claims count, in seconds. So the claims of a frozen proxy end.
const maxClaimIdle = 2

// NewVigil returns a Vigil without servers. permit has the same meaning as in NewFollower. The proxy must ask each server
// for the plan four times per permit.
func NewVigil(permit time.Duration, durable bool) *Vigil {
	return &Vigil{permit: permit, durable: durable}
}

// grace is how long an excuse lasts. It is enough for all proxies to reconnect, claim servers and withdraw their votes.
func (v *Vigil) grace() time.Duration { return 2 * v.permit }

// silent reports whether a server has missed a request for the plan.
func (v *Vigil) silent(s *watched, now time.Duration) bool {
	return s.address != "" && !s.rebuffs && now-s.heard >= v.silence()
}

// silence is the time without an answer in which a server has missed a request.
func (v *Vigil) silence() time.Duration { return v.permit * 3 / 8 }

// Heard is called when a server has answered a request in time, or has rebuffed it (backend.Failure.Rebuffed).
func (v *Vigil) Heard(address string, rebuffed bool, now time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.servers {
		s := &v.servers[i]
		if !rebuffed && slices.Contains(s.replicas, address) {
			s.deputy = address
			s.deputyHeard = now
		}
		if s.address != address {
			continue
		}
		if !rebuffed && !s.rebuffs && now-s.heard >= v.permit {
			s.excused = now
			v.hope(s, now)
		}
		if !rebuffed && !v.durable && v.silent(s, now) {
			s.recovered = now
		}
		s.heard, s.rebuffs, s.claimed, s.missed = now, rebuffed, false, 0
	}
}

// Unasked is called for a server that has answered all requests. It has had none since, so the time up to the last round is no silence.
// That only matters if this process has stood still.
func (v *Vigil) Unasked(address string, now time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	lastRound := now - v.permit/4
	for i := range v.servers {
		s := &v.servers[i]
		if s.deputy == address {
			s.deputyHeard = max(s.deputyHeard, lastRound)
		}
		if s.address == address {
			s.heard = max(s.heard, lastRound)
		}
	}
}

// HeardBusy is called when a server has answered that it runs a long script. It still counts as silent.
func (v *Vigil) HeardBusy(address string, now time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.servers {
		if v.servers[i].address == address {
			v.servers[i].busy = now
		}
	}
}

// Update is called after each round of requests, with the plan in use and the end of its permit. slow is timeouts.slow, and
// excuse returns backend.Facts.Excuse for the server in a slot.
func (v *Vigil) Update(p *state.Plan, until, now, slow time.Duration, excuse func(slot int) time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slow = slow
	v.servers = append(v.servers, make([]watched, max(0, len(p.Servers)-len(v.servers)))...)[:len(p.Servers)]
	answering := 0
	for i, planned := range p.Servers {
		s := &v.servers[i]
		if s.address != planned.Address {
			*s = watched{address: planned.Address, heard: now}
		}
		s.inUse = planned.Name != "" && planned.Down == "" && (p.Change == nil || p.Change.Down == "" || p.Change.Server != i)
		s.replicas = s.replicas[:0]
		for _, replica := range planned.Replication.Awaited() {
			s.replicas = append(s.replicas, replica.Address)
		}
		if s.address != "" && !s.rebuffs && now-s.heard < v.permit || s.deputy != "" && now-s.deputyHeard < v.permit {
			answering++
		}
		if !s.inUse || !v.silent(s, now) {
			s.claimed = false
			continue
		}
		// A command that was sent long after the silence began is not its cause. A claim outlasts its command, because the next
		// slow command, of any proxy, can begin before the server answers anybody else.
		s.missed++
		silence := now - max(s.heard, s.busy)
		pending := silence < excuse(i)
		if pending && (!s.claimed || excuse(i) > s.claimLimit) {
			s.claimLimit = min(excuse(i), slow)
		}
		s.claimed = pending && (s.claimed || s.missed <= claimRounds) || s.claimed && now-s.heard < slow && silence < s.claimLimit
		if s.claimed {
			s.excused = now
		}
		if s.claimed || pending {
			v.hope(s, now)
		}
	}
	if answering < Quorum(voters(p.Servers), v.durable) {
		v.outvoted = now
	}
	v.hopeful = max(v.hopeful, until+v.permit)
}

// ConnName returns the name for the connections on which this proxy asks for the plan.
func (v *Vigil) ConnName() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	words := peers.Words{Waits: v.waits}
	for i := range v.servers {
		if s := &v.servers[i]; s.claimed || s.late.IsClaimed && s.inUse {
			words.Claims = append(words.Claims, i)
		}
	}
	return peers.PlansName + words.String()
}

// SetLate replaces the late servers, by slot.
func (v *Vigil) SetLate(late map[int]Late) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.servers {
		v.servers[i].late = late[i]
	}
}

// claimsDue returns from when the names show each claim on a silent server. A cache's proxy claims one as soon as it is late.
func (v *Vigil) claimsDue(s *watched) time.Duration {
	if s.late.Since == 0 {
		return s.heard + v.permit
	}
	return min(s.heard+v.permit, s.late.Since+v.permit/2)
}

// LacksClaims reports whether the coordinator should not wait for the end of a round to read the claims.
func (v *Vigil) LacksClaims(now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(v.servers, func(s watched) bool {
		due := v.claimsDue(&s)
		return s.inUse && s.late.Since != 0 && now >= due && v.askedClaims < due
	})
}

// SetWaiting says whether commands of this proxy wait for a server of a cache.
func (v *Vigil) SetWaiting(waits bool, now time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.waits = waits; waits {
		v.waited = now
	}
}

// HarmsNobody reports whether the server in a slot has been silent for less than limit, and no proxy has shown waiting commands since then.
func (v *Vigil) HarmsNobody(slot int, limit, now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slot >= len(v.servers) {
		return false
	}
	s := &v.servers[slot]
	return s.inUse && v.silent(s, now) && now-s.heard < limit && v.waited <= s.heard
}

// Witness returns the address of a server whose CLIENT LIST the proxy must now pass to ReadClaims, or "". Only the coordinator
// (decides) and proxies without a permit need the claims, and only while a server is silent.
func (v *Vigil) Witness(decides, permitted bool, now time.Duration) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	due := decides || !permitted && now-v.askedClaims >= v.permit*3/8
	if !due || !slices.ContainsFunc(v.servers, func(s watched) bool { return s.inUse && v.silent(&s, now) }) {
		return ""
	}
	for range v.servers { // in turn, because the claiming proxy may not reach every server
		v.witness = (v.witness + 1) % len(v.servers)
		switch s := &v.servers[v.witness]; {
		case s.address != "" && !s.rebuffs && !v.silent(s, now):
			v.askedClaims = now
			return s.address
		case s.deputy != "" && now-s.deputyHeard < v.silence():
			v.askedClaims = now
			return s.deputy
		}
	}
	return ""
}

// ReadClaims takes the reply to CLIENT LIST. Pass "" if the server refuses the command.
func (v *Vigil) ReadClaims(clientList string, now time.Duration) {
	var claimed [state.MaxSlots]bool
	mayWait := clientList == ""
	for conn := range serverinfo.Clients(clientList) {
		if conn.Idle > maxClaimIdle {
			continue
		}
		words := peers.Parse(conn.Name).Words
		mayWait = mayWait || words.Waits
		for _, slot := range words.Claims {
			if slot < state.MaxSlots {
				claimed[slot] = true
			}
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.readClaims = now; mayWait {
		v.waited = now
	}
	for i := range v.servers {
		if s := &v.servers[i]; claimed[i] && v.silent(s, now) {
			s.excused = now
			v.hope(s, now)
		}
	}
}

// AssumeClaims replaces ReadClaims if so many proxies would send CLIENT LIST that it would overload the server.
func (v *Vigil) AssumeClaims(now time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.servers {
		if s := &v.servers[i]; s.inUse && v.silent(s, now) && now-s.heard < v.slow {
			v.hope(s, now)
		}
	}
}

// hope lets commands wait for a permit a while longer, because a slow command explains the silence of a server.
func (v *Vigil) hope(s *watched, now time.Duration) {
	s.hopeful = now + v.grace()
	v.hopeful = max(v.hopeful, s.hopeful)
}

// PatienceWith is Patience for a node that must confirm the plan itself. It is in the future while a slow command explains its silence.
func (v *Vigil) PatienceWith(slot int) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slot >= len(v.servers) {
		return 0
	}
	return v.servers[slot].hopeful
}

// Patience returns the time until which commands should wait for a permit instead of failing. It is in the future while slow
// commands explain why no majority answers, and for a moment after each permit, until the claims are known.
func (v *Vigil) Patience() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	all, possible := 0, 0
	for i := range v.servers {
		if s := &v.servers[i]; s.address != "" {
			if all++; !s.rebuffs || len(s.replicas) > 0 {
				possible++
			}
		}
	}
	if possible < Quorum(all, v.durable) {
		return 0
	}
	return v.hopeful
}

// Refutes reports whether this proxy must ignore its own health checks, which have found the server in a slot silent. They need
// seconds to notice that a slow command has ended, and meanwhile their vote would take a healthy server out.
func (v *Vigil) Refutes(slot int, now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slot >= len(v.servers) {
		return false
	}
	s := &v.servers[slot]
	return s.inUse && !s.rebuffs && (s.claimed || now-s.heard < v.permit)
}

// Excuses reports whether the coordinator must leave the server in a slot in use, although the members find it silent.
func (v *Vigil) Excuses(slot int, now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slot < len(v.servers) && v.excuses(&v.servers[slot], now)
}

func (v *Vigil) excuses(s *watched, now time.Duration) bool {
	if !s.inUse || s.rebuffs {
		return false
	}
	isRecent := func(at time.Duration) bool { return at > 0 && now-at < v.grace() }
	if isRecent(s.excused) || isRecent(v.outvoted) && now-s.heard < 2*v.slow {
		return true
	}
	if !v.silent(s, now) && (s.excused > 0 && now-s.excused < v.slow || isRecent(s.recovered)) {
		return true // it answers again, but votes can lag behind a slow store
	}
	// A claim needs time to appear, and a new coordinator has not read the claims yet. If no server returns
	// them, the coordinator decides without them once the command would have timed out.
	known := v.readClaims >= v.claimsDue(s) && now-v.readClaims < v.grace()
	return v.silent(s, now) && !known && now-s.heard < v.slow
}

// Busy reports whether a server may be executing a slow command, see FleetSettings.Busy.
func (v *Vigil) Busy(now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(v.servers, func(s watched) bool { return v.silent(&s, now) && v.excuses(&s, now) })
}
