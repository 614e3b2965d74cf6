package replset

import (
	"log/slog"

	"ringmain/internal/pools/state"
)

// This file tells operators why a node has no primary.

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
	c := state.Condition{Code: o.waits}
	if o.about != nil {
		c.Address = o.about.Address
		c.Detail = o.about.trouble().Detail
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
