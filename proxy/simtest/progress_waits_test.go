package simtest

import (
	"slices"
	"time"

	"ringmain/internal/state"
)

// This file has the waits that the check of progress allows although the node has all that it needs. The manual's table has the others:
// healNeeds ends these.

// scriptExcuse is for a silent primary that has been sent a script. It may be running that script until its busy-reply-threshold.
var scriptExcuse = exempt("the node's primary is silent while a script is pending",
	"docs/durable.md", "While a script is pending, the failover first waits for the server's `busy-reply-threshold`, and a second more.")

// scriptTime is that wait for a model server.
const scriptTime = 6 * time.Second

// lostDial is for a replica that min_copies needs, and whose kernel doubles the pause before each attempt to reach the primary.
var lostDial = exempt("a replica has been attached while its link to the primary was cut",
	"docs/guarantees.md", "A replica whose link was cut can need as long again to reconnect")

// timeToNextDial returns how long the victim's replicas may need to connect to their primary.
func (r *progressRun) timeToNextDial() (longest time.Duration) {
	const firstPause = time.Second
	for _, s := range r.victim.listed {
		if lostDial.when(!s.down && s.DialingFor() > firstPause) {
			longest = max(longest, s.DialingFor()+firstPause)
		}
	}
	return longest
}

// keptCopy is for a replica that keeps writes which exist nowhere else.
var keptCopy = exempt("the server has an acknowledged write that the node's restarted primary lacks",
	"docs/durable.md", "The node serves, but a replica stays out because it may have writes that the primary has lost.")

// A move can have brought keys with such a marker, and it raises no write counter.
var laterMarker = exempt("the server has a later marker than the file from which the node's primary has restarted",
	"docs/guarantees.md", replicaMayHaveMore)

// unorderedCopy is for a replica that may have such writes, and may also have skipped others.
var unorderedCopy = exempt("the primary has lost its promotion in a crash, and a server that has never been a replica has the later term",
	"docs/guarantees.md", replicaMayHaveMore)

// keepsOnlyCopy reports whether a node in use leaves a server out that really has more than its primary.
func (r *progressRun) keepsOnlyCopy(g *replicaGroup) bool {
	status := r.witness.statuses[g.key]
	return status.InUse && slices.ContainsFunc(status.Replication.Replicas, func(entry state.Replica) bool {
		if !entry.Diverged {
			return false
		}
		// The ledger has no scripts, but any of them may write.
		hasMore := r.scripts && g == r.victim && entry.Fork.Writes != 0 && r.serverAt(entry.Address).counter() > entry.Fork.Writes
		r.eachWrite(g, func(w *appended) {
			hasMore = hasMore || w.isOn(r.serverAt(entry.Address)) && !w.isOn(g.primary())
		})
		text, _ := r.serverAt(entry.Address).Get(0, state.MarkerKey)
		m, ok := state.ParseMarker(text)
		hasLaterTerm := ok && m.Replication != nil && entry.Fork.Term != 0 && m.Replication.Term > entry.Fork.Term
		own := state.ProgressOf(&m, 0)
		hasLaterMarker := own.Term == entry.Fork.Term && (own.Epoch > entry.Fork.Epoch || own.Serial > entry.Fork.Serial)
		return keptCopy.when(hasMore) || laterMarker.when(ok && entry.Fork.Term != 0 && hasLaterMarker) ||
			unorderedCopy.when(hasLaterTerm && entry.Audit.RunID == "")
	})
}
