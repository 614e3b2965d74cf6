package replset

import (
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/state"
)

// This file tells operators why a node has no primary.

// pollResult is what the latest question to a server has shown.
type pollResult struct {
	// isHindered is set if it runs, but cannot be asked. silentSince is zero unless it shows no life.
	isHindered  bool
	silentSince time.Time
}

// notePollResult is called with the result of each op.
func (n *Node) notePollResult(op Op, found *Status) {
	switch op.(type) {
	case Poll, Inspect:
	default:
		return
	}
	switch p := &n.profileOf(op.Server()).lastPoll; {
	case found.answers() || found.trouble().ShowsLife():
		*p = pollResult{isHindered: !found.answers()}
	case p.silentSince.IsZero():
		*p = pollResult{silentSince: n.now}
	}
}

// mayReturn reports whether it is too early to give up the data of the servers that cannot be asked.
func (n *Node) mayReturn() bool {
	return slices.ContainsFunc(n.entry.Servers(), func(address string) bool {
		p := n.profileOf(address).lastPoll
		return p.isHindered || !p.silentSince.IsZero() && n.now.Sub(p.silentSince) < state.LastingSilence
	})
}

// withTrouble returns a condition with the reason why the server that it waits for cannot be asked, unless that is silence.
func withTrouble(c state.Condition, awaited *Status) state.Condition {
	if trouble := awaited.trouble(); trouble.ShowsLife() {
		c.Trouble, c.Detail = trouble.Code, trouble.Detail
	}
	return c
}

// notInUse returns the refusal of a node that is not in use.
func (n *Node) notInUse() error {
	why := n.view.Out
	if !n.waits.IsZero() {
		why = n.waits
	}
	return n.refusal("is not in use: it %s", n.clause(why))
}

// explainWait tells operators why an election has found no primary.
func (n *Node) explainWait(found outcome) {
	n.waits = found.condition()
	if n.mayReturn() {
		n.waits.MayReturn = true
		n.waits.Choice, n.waits.Keys = "", 0
	}
	if entry, has := n.record.OnlyCopyWithGap(); has {
		n.waits.GapAt = entry.Address
		n.waits.Gap = entry.Audit.Gap
	}
	if n.waits = n.waits.Bounded(); n.waits != n.view.Out {
		n.published.Waits = state.Condition{} // the pool may have replaced it by a reason of its own
		n.log(slog.LevelError, "the node is not in use: it "+n.clause(n.waits))
	}
}

// condition returns why the node waits after an election without a winner.
func (o outcome) condition() state.Condition {
	c := state.Condition{Code: o.waits, Detail: o.detail}
	if o.about != nil {
		c.Address = o.about.Address
		c = withTrouble(c, o.about)
	}
	if o.other != nil {
		c.Other = o.other.Address
	}
	if o.choice != nil {
		c.Choice = o.choice.Address
		c.Keys = o.choice.Keys
	}
	return c
}
