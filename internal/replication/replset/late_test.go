package replset

import (
	"fmt"
	"slices"
	"testing"
)

// transitions has each change of the phase that one step can make.
var transitions = map[Phase][]Phase{
	Starting:  {Serving, Electing, Quiescing, Promoting},
	Serving:   {Electing, Quiescing, Retired},
	Electing:  {Waiting, Promoting, Returning},
	Waiting:   {Electing, Promoting, Returning},
	Quiescing: {Serving, Promoting},
	Promoting: {Fencing, Serving, Waiting},
	Fencing:   {Attaching, Serving, Waiting},
	Attaching: {Returning},
	Returning: {Serving, Waiting, Electing},
}

func TestLateRepliesChangeNothing(t *testing.T) {
	seen := map[[2]Phase]bool{}
	runScenarios(t, func(w *world, from Phase, earlier []Request, open []*job) {
		seen[[2]Phase{from, w.node.Phase()}] = true
		replyLate(w, from, earlier, open)
	})
	for from, list := range transitions {
		for _, to := range list {
			if !seen[[2]Phase{from, to}] {
				t.Errorf("no scenario goes from %s to %s", from, to)
			}
		}
	}
}

// replyLate gives a node that has just changed its phase a success and a failure for each earlier request. Only the questions of a
// forced failover may go on.
func replyLate(w *world, from Phase, earlier []Request, open []*job) {
	n := w.node
	goesOn := func(r Request) bool {
		_, onlyReads := r.Op.(Inspect)
		isForced := n.order != nil && n.order.Force
		return onlyReads && isForced && slices.ContainsFunc(n.pending, func(p pending) bool { return p.id == r.ID && p.outlastsPhase })
	}
	snapshot := func() string {
		return fmt.Sprint(n.phase, n.State(), n.published, n.inUse, n.order, n.effective, len(n.edits), len(n.pending), len(n.timers))
	}
	before := snapshot()
	for _, r := range earlier {
		if goesOn(r) {
			continue
		}
		success := Result{Effective: w.now}
		if address := r.Op.Server(); address != "" {
			success.Status = w.server(address).Status
		}
		for _, result := range []Result{success, failure(r.Op, Status{Address: r.Op.Server(), Err: errSilent})} {
			if effects := n.Step(w.now, Reply{ID: r.ID, Result: result}); len(effects) > 0 {
				w.fatalf("a reply to %s from before the end of %s has the effects %+v", nameOf(r.Op), from, effects)
			}
		}
	}
	if snapshot() != before {
		w.fatalf("a reply from before the end of %s changes the node", from)
	}
	for _, j := range open {
		if !j.cancelled && !mustRun(j.Op) && !goesOn(j.Request) {
			w.fatalf("%s is not cancelled at the end of %s", nameOf(j.Op), from)
		}
	}
}
