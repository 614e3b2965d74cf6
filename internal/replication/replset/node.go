package replset

import (
	"fmt"
	"log/slog"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
)

// Phase says what a node is doing. DESIGN.md has a diagram.
type Phase string

// The phases, with the files that have their steps.
const (
	Starting  Phase = "starting"  // start.go: the pool finds the primary, and has yet to send Begin
	Serving   Phase = "serving"   // serving.go: the primary is in use, and its replicas are kept in sync
	Electing  Phase = "electing"  // election.go: the primary has gone out, and all servers are asked what they have
	Waiting   Phase = "waiting"   // election.go: an election has not brought the node back, so it is repeated
	Quiescing Phase = "quiescing" // switchover.go: commands wait, and the replicas get the last writes
	Promoting Phase = "promoting" // promotion.go: the candidate stops following the primary
	Fencing   Phase = "fencing"   // promotion.go: the permits for the former primary expire
	Attaching Phase = "attaching" // term.go: the new term is stored, and the other servers follow its primary
	Returning Phase = "returning" // term.go: the pool examines the primary, and puts it into use
	Retired   Phase = "retired"   // members.go: the node has no replicas any more
)

// Node is the state of one node with replicas. It is not safe for concurrent use.
type Node struct {
	phase Phase
	// now and effects belong to the present call of Step. view is that of the latest Tick.
	now     time.Time
	effects []Effect
	view    View

	requests
	records
	// inUse is set while the pool uses the primary, even if its commands wait.
	inUse bool
	// servesFrom is when it has last entered the phase Serving.
	servesFrom time.Time
	watches    map[string]*watch   // by address
	profiles   map[string]*profile // by address
	// primaryCounters has those of the primary at the latest poll, for its audit as a replica.
	primaryCounters state.Counters
	lastLook        lastLook

	// order is nil unless a switchover or a forced failover has been asked for, and has no answer yet.
	order *order
	// forced is the address that an operator has chosen, until that server is the primary.
	forced string
	// elected is the winner of the latest election, or nil once the node serves.
	elected *Status
	// abandoned counts the candidates that were given up since the node has last served.
	abandoned int
	// stopFrom is the earliest time for the next attempt to replace a primary that has announced its stop.
	stopFrom time.Time
	// relisting is nil unless a SetReplicas has no answer yet.
	relisting *relisting
	// rebuilds has the events Rebuild that have no answer yet.
	rebuilds []rebuild
	// counter is about the primary in use. answersSince is the time from which it has answered each poll promptly.
	counter      counterWatch
	answersSince time.Time
	// nudgeFrom is the earliest time for the next Nudge.
	nudgeFrom time.Time
	// foundReplica is set if Locate has chosen a server that is still a replica.
	foundReplica bool
}

// New returns a node with the servers of an entry, in the phase Starting. Its first event must be a Tick.
func New(entry state.Listed) *Node {
	n := &Node{phase: Starting, watches: map[string]*watch{}, profiles: map[string]*profile{}}
	n.entry = entry
	n.mayBeRead = true
	return n
}

// Step passes an event to the node, and returns what must be done. The caller owns the result. now must not decrease.
func (n *Node) Step(now time.Time, event Event) []Effect {
	n.now = now
	switch e := event.(type) {
	case Tick:
		n.view = e.View
		if !n.view.Down.IsZero() {
			n.primaryFails(n.view.Down)
		}
		n.runTimers()
	case Reply:
		n.takeReply(e)
	case ProcessChanged:
		n.primaryFails(state.Condition{Code: state.Restarted})
	case TakenOut:
		n.takenOut()
	case Order:
		n.takeOrder(e)
	case Rebuild:
		n.takeRebuild(e)
	case SetReplicas:
		n.setReplicas(e)
	case Withdraw:
		n.withdraw(e.Ticket)
	case Locate:
		n.locate(e)
	case Establish:
		n.establish(e.Ticket)
	case Join:
		n.join(e.Ticket)
	case Begin:
		n.begin(e)
	}
	effects := n.effects
	n.effects = nil
	return effects
}

// enter begins a phase. All that the previous one has asked for or planned is given up, so its replies are ignored.
func (n *Node) enter(phase Phase) {
	n.phase = phase
	n.abandonRequests()
	n.abandonEdits()
	n.abandonRelisting()
	n.abandonOrder()
	n.abandonRebuilds()
}

// Phase returns the present phase.
func (n *Node) Phase() Phase { return n.phase }

// IsBusy reports whether the node is getting a primary, has an Order, or is taking its first look at its replicas. A node that merely
// repeats its elections is not busy.
func (n *Node) IsBusy() bool {
	return n.order != nil || n.isFailingOver() || n.phase == Electing || n.phase == Returning || n.isTakingFirstLook()
}

// isFailingOver reports whether a candidate is being made the primary.
func (n *Node) isFailingOver() bool {
	return n.phase == Quiescing || n.phase == Promoting || n.phase == Fencing || n.phase == Attaching
}

// IsForced reports whether an operator has chosen the next primary, and has accepted lost writes.
func (n *Node) IsForced() bool { return n.forced != "" }

// Traits returns what the server at an address has last said about itself. Their RunID is "" if it has not been asked yet.
func (n *Node) Traits(address string) traits.Traits {
	if p := n.profiles[address]; p != nil {
		return p.traits
	}
	return traits.Traits{}
}

func (n *Node) emit(e Effect) { n.effects = append(n.effects, e) }

func (n *Node) log(level slog.Level, message string, args ...any) {
	n.emit(Log{Level: level, Message: message, Args: args})
}

// clause returns the words for a condition of this node or one of its servers.
func (n *Node) clause(c state.Condition) string {
	return advice.Clause(advice.Subject{Pool: n.view.Pool, Node: n.view.Name}, c)
}

// refusal returns a state.Refusal with a sentence about this node.
func (n *Node) refusal(format string, args ...any) error {
	return state.Refused(fmt.Sprintf("node %q ", n.view.Name) + fmt.Sprintf(format, args...))
}
