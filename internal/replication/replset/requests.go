package replset

import (
	"cmp"
	"slices"
	"time"
)

// requests has what a node waits for. Each wait names the step that follows it.
type requests struct {
	lastID  ID
	pending []pending
	timers  []timer
}

// pending is a Request without a Reply.
type pending struct {
	id   ID
	op   Op
	then func(Result)
	// about is the address of the server whose step it belongs to, if that is not op.Server.
	about string
	// outlastsPhase is set if it only reads, and its next step looks at the phase by itself.
	outlastsPhase bool
}

type timer struct {
	due  time.Time
	then func()
}

// asker is Node.ask or Node.askInAnyPhase.
type asker func(op Op, then func(Result))

// ask requests an op, and calls then with its result, unless the node has entered another phase by then.
func (n *Node) ask(op Op, then func(Result)) {
	n.send(pending{op: op, then: then}, n.isUrgent())
}

// maxUrgentCandidates is how many promotions in a row may fail before the next ones wait for the pool's other work. Futile attempts
// would otherwise keep an operator from removing the node.
const maxUrgentCandidates = 3

// isUrgent reports whether the requests of the present phase bring the node's clients their primary.
func (n *Node) isUrgent() bool {
	switch n.phase {
	case Starting, Serving, Waiting, Retired:
		return false
	case Promoting, Fencing:
		return n.abandoned < maxUrgentCandidates || n.forced != ""
	}
	return true
}

// askInAnyPhase is ask for the questions that a forced failover needs.
func (n *Node) askInAnyPhase(op Op, then func(Result)) {
	n.send(pending{op: op, then: then, outlastsPhase: true}, false)
}

func (n *Node) send(p pending, urgent bool) {
	n.lastID++
	p.id = n.lastID
	n.pending = append(n.pending, p)
	n.emit(Request{ID: p.id, Op: p.op, Urgent: urgent})
}

func ignore(Result) {}

// takeReply takes the step that has waited for a reply. A late reply finds none.
func (n *Node) takeReply(r Reply) {
	k := slices.IndexFunc(n.pending, func(p pending) bool { return p.id == r.ID })
	if k < 0 {
		return
	}
	then := n.pending[k].then
	n.notePollResult(n.pending[k].op, &r.Status)
	n.pending = slices.Delete(n.pending, k, k+1)
	then(r.Result)
}

// abandonRequests forgets the requests and timers of the phase that has ended.
func (n *Node) abandonRequests() {
	n.timers = nil
	n.pending = slices.DeleteFunc(n.pending, func(p pending) bool {
		if p.outlastsPhase {
			return false
		}
		switch p.op.(type) {
		case Publish, Keep, TakeOut, Install: // the pool must learn each state
		default:
			n.emit(Cancel{ID: p.id})
		}
		return true
	})
}

// awaits reports whether a request for an op of the type O is pending.
func awaits[O Op](n *Node) bool {
	return slices.ContainsFunc(n.pending, func(p pending) bool {
		_, is := p.op.(O)
		return is
	})
}

// isBusyWith reports whether an earlier step for the server at an address has yet to end.
func (n *Node) isBusyWith(address string) bool {
	return n.isAsking(address) || slices.ContainsFunc(n.edits, func(e edit) bool { return e.about == address })
}

// isAsking reports whether a step for the server at an address waits for a server.
func (n *Node) isAsking(address string) bool {
	return slices.ContainsFunc(n.pending, func(p pending) bool { return cmp.Or(p.about, p.op.Server()) == address && !p.outlastsPhase })
}

// at calls then at a time, unless the node has entered another phase by then.
func (n *Node) at(due time.Time, then func()) { n.timers = append(n.timers, timer{due, then}) }

func (n *Node) runTimers() {
	for {
		k := slices.IndexFunc(n.timers, func(t timer) bool { return !n.now.Before(t.due) })
		if k < 0 {
			return
		}
		then := n.timers[k].then
		n.timers = slices.Delete(n.timers, k, k+1)
		then()
	}
}

// Due returns when the node needs its next Tick. ok is false if it only waits for replies.
func (n *Node) Due() (due time.Time, ok bool) {
	if len(n.timers) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(n.timers, func(a, b timer) int { return a.due.Compare(b.due) }).due, true
}

// poll asks the server at an address for its status.
func (n *Node) poll(address string, then func(*Status)) {
	n.ask(Poll{Address: address, WithFailures: n.hasModules()}, func(r Result) { then(&r.Status) })
}

// forAll begins a step for each element at once, and calls then when each step has called done.
func forAll[E any](list []E, step func(k int, element E, done func()), then func()) {
	left := len(list) + 1
	done := func() {
		if left--; left == 0 {
			then()
		}
	}
	for k, element := range list {
		step(k, element, done)
	}
	done()
}
