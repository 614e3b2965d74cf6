package coordination

import (
	"math"
	"slices"
	"time"

	"ringmain/internal/state"
)

// Follower learns the plan of a pool from the notices on its servers, and decides until when the proxy may use this plan.
//
// A new plan reaches a majority of the servers before it takes effect. So if a majority returns no newer plan, the
// Follower's plan was still in force when the proxy asked the first of these servers. From that moment, the proxy may use
// the plan for the time permit. Before keys move, the coordinator waits for a longer time. A proxy that cannot reach a
// majority stops serving the pool. Only the servers in the plan count for the majority.
//
// In a durable pool, some changes reach only the node that they concern. Such a node needs its own confirmation, see ConfirmsItself.
type Follower struct {
	own     state.Hashing
	refuge  int
	permit  time.Duration
	plan    *state.Plan
	foreign *state.Plan          // the result of the method Foreign
	answers map[string]answer    // the last answer of each server, by its address
	heads   map[string]shownHead // likewise, including the notices that are not valid
	// decoded is the plan in text, or nil if text is invalid. Most servers return the same text, so it is decoded only once.
	text    string
	decoded *state.Plan
}

// answer is a server's answer to a request for its notice.
type answer struct {
	plan  *state.Plan
	runID string        // of the process that has answered
	asked time.Duration // the time when the server was asked, for the latest answer that counts
	knew  uint64        // the epoch of the proxy's plan at that time
}

// Standing is what an answer says about the server's roster.
type Standing struct {
	// IsEntered is set if the server has shown the proxy's entry, or no roster, right before the notice.
	IsEntered bool
	// Knew is the proxy's latest plan at the time of the request, or nil.
	Knew *state.Plan
}

// maxAnswers limits the number of answers that are kept. Without it, there would be no limit, because the addresses come
// from plans that other proxies have made.
const maxAnswers = (state.MaxRecordedReplicas + 4) * state.MaxSlots

// NewFollower makes the Follower of a pool. own and refuge are the settings of this proxy. permit is how long the proxy may use
// a plan after it has asked the servers for it.
func NewFollower(own state.Hashing, refuge int, permit time.Duration) *Follower {
	return &Follower{own: own, refuge: refuge, permit: permit, answers: map[string]answer{}, heads: map[string]shownHead{}}
}

// Observe must be called with each notice that the proxy has read. address is the address of the server, and notice is
// the value of NoticeKey, or "" if there is none. runID is the run id of the process that has returned the notice.
// asked is the time of the request, on a clock that also runs while the machine sleeps. Observe reports whether there
// is a new plan. It disregards rosters, so a proxy that uses its permits must call ObserveAsHolder instead.
func (f *Follower) Observe(address string, asked time.Duration, runID, notice string) (changed bool) {
	return f.ObserveAsHolder(address, asked, runID, notice, Standing{IsEntered: true, Knew: f.read(notice, runID)})
}

// ObserveAsHolder is Observe for plans that may have rosters. An answer without an entry then brings its plan, but confirms nothing.
func (f *Follower) ObserveAsHolder(address string, asked time.Duration, runID, notice string, s Standing) (changed bool) {
	f.noteHead(address, asked, runID, notice)
	p := f.read(notice, runID)
	if p == nil {
		return false // keep the server's previous answer, because this one has no valid notice
	}
	if f.plan != nil && !state.HasAddress(f.plan.List(), address) && p.Identity().Differs(f.plan.Identity(), f.isDurable(), "") {
		return false // the address in the configuration leads to another pool
	}
	if !p.Suits(f.own, f.refuge) || voters(p.Servers) == 0 {
		f.foreign = p
		return false
	}
	if len(f.answers) >= maxAnswers {
		clear(f.answers)
	}
	f.answers[address] = f.answerOf(address, answer{plan: p, runID: runID, asked: asked}, s)
	if !f.replaces(p) {
		return false
	}
	// An earlier answer may have an even newer plan of the same fleet. The Follower did not use that plan if no majority had
	// a plan of this fleet yet.
	for _, a := range f.answers {
		if a.plan.Fleet == p.Fleet && a.plan.Epoch > p.Epoch {
			p = a.plan
		}
	}
	f.plan, f.foreign = p, nil
	return true
}

// answerOf completes a server's latest answer. If that does not count, it gets the times of the previous one.
func (f *Follower) answerOf(address string, a answer, s Standing) answer {
	if s.Knew != nil && s.Knew.Fleet == a.plan.Fleet {
		a.knew = s.Knew.Epoch
	}
	if s.IsEntered || !a.plan.HasRosters() {
		return a
	}
	a.asked, a.knew = -f.permit, 0
	if before, ok := f.answers[address]; ok && before.plan.Fleet == a.plan.Fleet {
		a.asked, a.knew = before.asked, before.knew
	}
	return a
}

// Learn takes the text of a plan from the store, if that is a later plan of the same fleet, or ends the present one. It confirms nothing.
func (f *Follower) Learn(text string) {
	p, err := state.DecodePlan(text)
	if err != nil || !p.Suits(f.own, f.refuge) || voters(p.Servers) == 0 {
		return
	}
	if f.plan != nil && (p.Fleet == f.plan.Fleet && p.Epoch > f.plan.Epoch || p.Ends(f.plan)) {
		f.plan = p
	}
}

// read returns the plan in the value of NoticeKey. It returns nil if the value is invalid, or if it was not written to the
// server process with this run id, or to the primary of this process.
func (f *Follower) read(notice, runID string) *state.Plan {
	run, text, ok := state.SplitNotice(notice)
	if !ok {
		return nil
	}
	if text != f.text {
		f.text = text
		f.decoded, _ = state.DecodePlan(text) // nil after an error
	}
	knowsReplica := func(p *state.Plan) bool { return p != nil && p.KnowsReplica(runID, run) }
	if run != runID && !knowsReplica(f.decoded) && !knowsReplica(f.plan) {
		return nil
	}
	return f.decoded
}

// replaces reports whether p replaces the current plan.
func (f *Follower) replaces(p *state.Plan) bool {
	switch {
	case f.plan == nil:
		return true
	case f.plan.Fleet == p.Fleet:
		return p.Epoch > f.plan.Epoch
	case p.Ends(f.plan):
		return true
	case f.plan.Ends(p): // even if all its servers are back
		return false
	}
	// p is from another fleet. The proxies of that fleet may be using a few servers of this pool by mistake. So p does
	// not replace the current plan until a majority of the nodes in p has a plan of that fleet. A quorum is enough for the
	// successor of this pool's fleet, which has lost its store.
	needed := Majority(voters(p.Servers))
	if p.ID != "" && p.ID == f.plan.ID && p.Epoch > f.plan.Epoch {
		needed = quorumOf(p, f.isDurable())
	}
	return f.nodesAsked(p, needed) != unanswered
}

// Foreign returns a plan that this proxy cannot use, because the proxy that made it has different settings for the placement
// of keys. It returns nil if there is no such plan, or if a usable plan has arrived since then.
func (f *Follower) Foreign() *state.Plan { return f.foreign }

// unanswered stands for the time of a request that has not been answered.
const unanswered time.Duration = math.MinInt64

// nodeAsked returns the time at which a node has confirmed the plan p, or unanswered. Its primary and each awaited replica must have shown a
// plan of the same fleet, so the coordinator needs to reach only one of them. The earliest of the requests counts.
func (f *Follower) nodeAsked(p *state.Plan, node *state.Planned) time.Duration {
	primary, ok := f.answers[node.Address]
	if !ok || node.Name == "" || primary.plan.Fleet != p.Fleet {
		return unanswered
	}
	asked := primary.asked
	if a := p.Arrival; a != nil && p.HasRosters() && a.Address == node.Address && primary.knew < a.Epoch {
		asked = -f.permit
	}
	for _, replica := range node.Replication.Awaited() {
		a, ok := f.answers[replica.Address]
		if !ok || a.plan.Fleet != p.Fleet || a.runID != replica.RunID {
			return unanswered
		}
		asked = min(asked, a.asked)
	}
	return asked
}

// nodesAsked returns the latest time at or after which a number of nodes have confirmed the plan p, or unanswered.
func (f *Follower) nodesAsked(p *state.Plan, needed int) time.Duration {
	times := make([]time.Duration, len(p.Servers))
	for i := range p.Servers {
		times[i] = f.nodeAsked(p, &p.Servers[i])
	}
	slices.Sort(times)
	return times[len(times)-needed]
}

func (f *Follower) isDurable() bool { return f.refuge == 0 }

// Plan returns the latest plan, or nil if none is known. The plan must not be changed.
func (f *Follower) Plan() *state.Plan { return f.plan }

// Until returns the time until which the proxy may use the plan, on the same clock as the times for Observe. It is 0 if there is no
// permit. The permit for a node can end earlier, see Permits.
func (f *Follower) Until() time.Duration {
	if f.plan == nil {
		return 0
	}
	return max(f.untilByNodes(), f.endOfPermit(f.votersAsked(f.plan)))
}

// untilByNodes is Until without the voters.
func (f *Follower) untilByNodes() time.Duration {
	return f.endOfPermit(f.nodesAsked(f.plan, quorumOf(f.plan, f.isDurable())))
}

func (f *Follower) endOfPermit(asked time.Duration) time.Duration {
	if asked == unanswered {
		return 0
	}
	return asked + f.permit
}

// Permits returns the result of Until, and for each slot of the plan the time until which the proxy may use its node.
func (f *Follower) Permits() (pool time.Duration, nodes []time.Duration) {
	if f.plan == nil {
		return 0, nil
	}
	pool, byNodes := f.Until(), f.untilByNodes()
	nodes = make([]time.Duration, len(f.plan.Servers))
	for i := range nodes {
		nodes[i] = min(pool, f.endOfPermit(f.nodeAsked(f.plan, &f.plan.Servers[i])))
		if !f.ConfirmsItself(i) {
			nodes[i] = max(nodes[i], byNodes)
		}
	}
	return pool, nodes
}

// ConfirmsItself reports whether the permit for the node in a slot of the plan needs this node's own confirmation.
func (f *Follower) ConfirmsItself(slot int) bool {
	return needsConfirmationBy(f.plan, slot, f.isDurable())
}
