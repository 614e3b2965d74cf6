package replset

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
)

// This file checks and begins switchovers and forced failovers. The checks of a forced one only read, and go on across phases. So each
// of their steps looks at the phase again.

// stopInterval is the shortest time between two attempts to replace a primary that announces its stop. Each can hold its commands.
const stopInterval = 2 * time.Second

// order is an Order in progress. Its Ticket is 0 if the node has given it itself.
type order struct {
	Order
	// surveyed is set once all servers have been asked for a forced failover. deferred is set while it waits for the end of a phase.
	surveyed, deferred bool
	// primaryFault is why the primary can take no part in a forced failover by that survey, or zero.
	primaryFault state.Condition
	// begun is set once the checks have passed. The end of the failover then answers it.
	begun bool
}

// takeOrder refuses an order, or begins its checks.
func (n *Node) takeOrder(o Order) {
	reply := func(err error) { n.emit(Answer{Ticket: o.Ticket, Err: err}) }
	for _, address := range []string{o.From, o.To} {
		if address != "" && !n.entry.Has(address) {
			reply(n.refusal("has no server at %s, only at %s", address, strings.Join(n.entry.Servers(), ", ")))
			return
		}
	}
	isReplaced := o.From != "" && o.From != n.entry.Address
	switch {
	case n.order != nil || n.isFailingOver():
		reply(n.isJustChanging())
	case o.Force && !isReplaced && o.To == "":
		reply(state.Refused("--force needs --to with the address of the server whose data is to be used"))
	case o.Force && !isReplaced:
		n.order = &order{Order: o}
		n.askInAnyPhase(Inspect{Address: o.To}, n.checkChosen)
	case n.phase != Serving:
		reply(n.notInUse())
	case isReplaced && !o.Force:
		reply(n.mayStopReplica(o.From))
	case o.To == n.entry.Address, isReplaced:
		reply(nil)
	default:
		if o.To != "" {
			o.Among = []string{o.To}
		}
		n.order = &order{Order: o}
		n.chooseCandidate()
	}
}

func (n *Node) isJustChanging() error { return n.refusal("is just getting another primary: try again") }

// endOrder answers the order.
func (n *Node) endOrder(err error) {
	if ticket := n.order.Ticket; ticket != 0 {
		n.emit(Answer{Ticket: ticket, Err: err})
	}
	n.order = nil
}

// abandonOrder refuses a switchover whose checks have ended with the phase Serving.
func (n *Node) abandonOrder() {
	switch {
	case n.order == nil, n.order.begun, n.order.Force:
	case n.phase == Retired:
		n.endOrder(n.refusal("has no replicas any more"))
	default:
		n.endOrder(n.isJustChanging())
	}
}

// answer is called at each end of a failover. It answers the order that has begun it, if there is one.
func (n *Node) answer(err error) {
	n.forced = ""
	if n.order != nil && n.order.begun {
		n.endOrder(err)
	}
}

// chooseCandidate begins a switchover to the best replica in sync that the order allows.
func (n *Node) chooseCandidate() {
	addresses, err := n.promotable()
	if err != nil {
		n.endOrder(err)
		return
	}
	// The switchover itself finds out whether the servers answer.
	n.readTraits(append(addresses, n.entry.Address), func() {
		candidate, err := n.bestCandidate()
		if err != nil {
			n.endOrder(err)
			return
		}
		n.order.begun = true
		if n.Traits(n.entry.Address).StopsWrites {
			n.replaceUnwritable(candidate)
		} else {
			n.switchOver(candidate)
		}
	})
}

// promotable returns the replicas that the order allows, and that can take over now, or a state.Refusal.
func (n *Node) promotable() ([]string, error) {
	allowed := func(address string) bool { return n.order.Among == nil || slices.Contains(n.order.Among, address) }
	addresses, why := Promotable(n.record, n.view.Refusals, allowed)
	if len(addresses) == 0 {
		return nil, n.refusal("has no replica in sync to take over: %s", why)
	}
	return addresses, nil
}

// Promotable returns the addresses of the replicas in sync, without a gap or a refused role, for which counts returns true. If there
// are none, why has sentences for an operator.
func Promotable(r *state.Replication, refusals Refusals, counts func(address string) bool) (addresses []string, why string) {
	var reasons []string
	for _, entry := range r.ReplicasThat(func(entry state.Replica) bool { return counts(entry.Address) }) {
		if entry.State == state.ReplicaInSync && refusals.bars(r, entry.Address) {
			reasons = append(reasons, fmt.Sprintf("the server at %s %s: remove that as ringmain status says, or %s",
				entry.Address, advice.HasSavedRole, refusals.SavedRole))
			continue
		}
		if entry.State == state.ReplicaInSync && entry.Audit.Gap == state.NoGap && !r.HasUnconfirmed() {
			addresses = append(addresses, entry.Address)
		}
		reasons = append(reasons, "the server at "+entry.Address+" "+cmp.Or(entry.Reason, entry.Audit.Gap.Clause(), "is still catching up"))
	}
	if len(addresses) > 0 {
		return addresses, ""
	}
	return nil, cmp.Or(strings.Join(reasons, "; "), "try again in a moment")
}

// bestCandidate returns the best of the promotable replicas that serves as well as the primary, or a state.Refusal.
func (n *Node) bestCandidate() (string, error) {
	addresses, err := n.promotable()
	if err != nil {
		return "", err
	}
	primary := n.Traits(n.entry.Address)
	n.noteMemory(primary.Memory)
	primary.Memory = n.record.Memory
	var candidates []traits.Server
	var harms []string
	for _, address := range addresses {
		own := n.Traits(address)
		if harm := traits.HarmOf(own, primary); harm != traits.NoHarm {
			harms = append(harms, "the server at "+address+" "+harm.Explain(own))
		} else if n.awaitsDisks() && n.isUnsaved(address) {
			harms = append(harms, n.explainUnsaved(address))
		} else {
			candidates = append(candidates, traits.Server{Address: address, Traits: own})
		}
	}
	if len(candidates) == 0 {
		return "", n.refusal("keeps its primary: %s", strings.Join(harms, "; "))
	}
	return bestCandidates(n.record, candidates, primary, n.view.NeedRewrite)[0], nil
}

// heedStop begins a switchover because the primary announces its stop. Like an operator's, it waits for moves and slow commands. The
// server may stop once it has been dropped. Since a node takes both steps in turn, its last copy is never out, even if all announce.
// Without mustStop, the primary only yields, and so keeps its role if the others do the same.
func (n *Node) heedStop(mustStop bool) {
	if n.order != nil || awaits[Admit](n) || n.now.Before(n.stopFrom) || len(n.record.InSync()) == 0 {
		return
	}
	n.ask(Admit{}, func(r Result) {
		n.stopFrom = n.now.Add(stopInterval)
		if r.Err != nil || n.order != nil {
			return
		}
		n.order = &order{Order: Order{Among: []string{}}}
		stillStops := false
		asked := []string{n.entry.Address}
		for _, entry := range n.record.InSync() {
			asked = append(asked, entry.Address)
		}
		forAll(asked, func(_ int, address string, done func()) {
			n.ask(Poll{Address: address}, func(r Result) {
				if address == n.entry.Address {
					stillStops = r.Status.declinesRole()
				} else if !r.Status.AnnouncesStop && (!r.Status.Yields || mustStop) {
					n.order.Among = append(n.order.Among, address)
				}
				done()
			})
		}, func() {
			if stillStops {
				n.chooseCandidate()
			} else {
				n.endOrder(nil)
			}
		})
	})
}

// checkChosen takes the answer of the server that an operator wants as the primary, whatever writes it lacks.
func (n *Node) checkChosen(r Result) {
	if !r.Status.answers() {
		n.endOrder(state.Refused(fmt.Sprintf("the server at %s %s: bring it back, or choose another",
			n.order.To, advice.Clause(advice.Subject{}, r.Status.trouble()))))
		return
	}
	n.force()
}

// resumeOrder goes on with an order that has waited for the end of a phase.
func (n *Node) resumeOrder() {
	if n.order != nil && n.order.deferred {
		n.order.deferred = false
		n.force()
	}
}

// force makes the chosen server the primary on the operator's word. The data of all others may be replaced then.
func (n *Node) force() {
	o := n.order
	switch {
	case n.isFailingOver(), n.phase == Retired, !n.entry.Has(o.To):
		n.endOrder(n.isJustChanging())
		return
	case n.phase == Returning:
		o.deferred = true
		return
	case (n.phase == Starting || n.phase == Serving) && !o.surveyed: // no election follows at once
		n.survey(n.askInAnyPhase, n.surveyedForForce)
		return
	}
	n.log(slog.LevelWarn, "an operator chooses the primary, and accepts lost writes", "primary", o.To)
	n.forced = o.To
	o.begun = true
	switch {
	case n.phase == Starting: // the next Locate obeys
		n.endOrder(nil)
	case n.phase == Serving && !o.primaryFault.IsZero(): // its health checks may be excused, or lack a majority
		n.primaryFails(o.primaryFault)
	case n.phase == Serving:
		n.switchOver(o.To)
	case !awaits[TakeOut](n): // an election that has begun could bring the node back, and overwrite the chosen data
		n.enter(Electing)
		n.holdElection()
	}
}

// surveyedForForce makes sure that the new term is the latest, and that a start will not wait for a correction of the addresses. The
// restart that this needs would forget the operator's choice.
func (n *Node) surveyedForForce(servers []Status) {
	if mixed := n.disown(servers); mixed.waits != "" {
		n.endOrder(n.refusal("%s", n.clause(mixed.condition())))
		return
	}
	n.noteEpochs(servers)
	switch primary := &servers[0]; {
	case !primary.answers():
		n.order.primaryFault = primary.trouble()
	case primary.CannotSave:
		n.order.primaryFault = state.Condition{Code: state.CannotSave}
	}
	n.order.surveyed = true
	n.force()
}
