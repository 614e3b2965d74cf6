package topology

import (
	"context"
	"slices"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// This file runs the effects of nodes. Each node has a *lane* for each of its servers, and one for the pool. A lane is a queue with a
// goroutine, which ends when the queue is empty.

// poolLane is the key of the lane for the ops without a server.
const poolLane = ""

// job is a Request in a lane, or else an Answer.
type job struct {
	replset.Request
	answer *replset.Answer
	ctx    context.Context
	cancel context.CancelFunc
}

// beginEffect carries out an effect, or puts it into its lane.
func (c *Controller) beginEffect(n *node, effect replset.Effect) {
	switch e := effect.(type) {
	case replset.Log:
		log := c.set.Log.With("pool", c.set.Pool, "node", n.view.Name, "address", n.machine.State().Primary)
		log.Log(c.ctx, e.Level, e.Message, e.Args...)
	case replset.Answer:
		c.enqueueJob(n, poolLane, &job{answer: &e})
	case replset.Request:
		if _, is := e.Op.(replset.Admit); is {
			c.requestAdmission(n, e.ID)
		} else {
			c.enqueueJob(n, e.Op.Server(), &job{Request: e})
		}
	case replset.Cancel:
		c.editJob(n, e.ID, func(j *job) { j.cancel() })
	case replset.Hurry:
		c.editJob(n, e.ID, func(j *job) { j.Urgent = true })
	}
}

// editJob changes the job for a request, unless it has ended.
func (c *Controller) editJob(n *node, id replset.ID, edit func(*job)) {
	for _, lane := range n.lanes {
		if k := slices.IndexFunc(lane, func(j *job) bool { return j.ID == id }); k >= 0 {
			edit(lane[k])
		}
	}
	c.mon.Changed()
}

func (c *Controller) enqueueJob(n *node, key string, j *job) {
	j.ctx, j.cancel = context.WithCancel(c.ctx)
	n.lanes[key] = append(n.lanes[key], j)
	switch {
	case len(n.lanes[key]) > 1 && key == poolLane:
		c.mon.Changed() // its wait for a share may have become urgent
	case len(n.lanes[key]) > 1:
	case key == poolLane:
		c.mon.Go(func() { c.runPoolLane(n) })
	default:
		c.mon.Go(func() { c.runServerLane(n, key) })
	}
}

// finishJob passes the result of a lane's first job to the node, which ignores it if it is late. The job leaves the lane only then,
// so that the same goroutine runs those that follow from it.
func (c *Controller) finishJob(n *node, key string, result replset.Result) {
	j := n.lanes[key][0]
	j.cancel()
	if j.answer == nil && c.ctx.Err() == nil {
		// An election can follow without a timer. With an outdated count, it would take a refused command for a skipped write.
		if n.stopped == nil && c.moduleRefusals(n) != n.view.ModuleRefusals {
			c.tickNode(n)
		}
		c.deliver(n, replset.Reply{ID: j.ID, Result: result})
	}
	if n.lanes[key] = n.lanes[key][1:]; len(n.lanes[key]) == 0 {
		delete(n.lanes, key)
	}
}

func (c *Controller) runServerLane(n *node, address string) {
	for len(n.lanes[address]) > 0 {
		j := n.lanes[address][0]
		var result replset.Result
		c.mon.Unlocked(func() { result = c.nodes.servers.Do(j.ctx, j.Op) })
		c.finishJob(n, address, result)
	}
}

// runPoolLane keeps its share for as long as any job in the lane needs one. So no task gets between a Store and its Publish.
func (c *Controller) runPoolLane(n *node) {
	hasShare := false
	needsShare := func(j *job) bool { return c.needsShare(n, j) }
	for len(n.lanes[poolLane]) > 0 {
		j := n.lanes[poolLane][0]
		if !hasShare && needsShare(j) {
			hasShare = c.turns.share(func() bool { return needsShare(j) }, func() bool { return c.isUrgent(n) })
		}
		var result replset.Result
		switch {
		case j.ctx.Err() != nil:
			result.Err = j.ctx.Err()
		case j.answer != nil:
			c.passAnswer(n, *j.answer)
		default:
			result = c.runPoolOp(j.ctx, n, j.Op, hasShare)
		}
		if hasShare && n.stopped == nil {
			c.brief(n, c.nodeIdentity())
		}
		c.finishJob(n, poolLane, result)
		if hasShare && !slices.ContainsFunc(n.lanes[poolLane], needsShare) {
			hasShare = false
			c.turns.unshare()
			c.addNews()
		}
	}
	if s := &c.servers[n.slot]; s.node == n && n.machine.Phase() == replset.Retired {
		c.stopNode(n, state.Refused("the node has no replicas any more"))
		s.node = nil
	}
}

// needsShare reports whether a job is going to change what plans or markers say.
func (c *Controller) needsShare(n *node, j *job) bool {
	if j.ctx.Err() != nil {
		return false
	}
	switch op := j.Op.(type) {
	case replset.Publish, replset.Keep, replset.Store, replset.TakeOut, replset.Install:
		return true
	case replset.Return:
		return op.Promoted || c.mayReturnPrimary(n)
	}
	return false
}

// isUrgent reports whether clients wait for a node's pool lane. A return that keeps failing must not keep interrupting the tasks.
func (c *Controller) isUrgent(n *node) bool {
	return slices.ContainsFunc(n.lanes[poolLane], func(j *job) bool {
		op, returns := j.Op.(replset.Return)
		isRetry := returns && !op.Promoted && c.servers[n.slot].trouble != ""
		return j.Urgent && j.ctx.Err() == nil && !isRetry
	})
}

func (c *Controller) passAnswer(n *node, a replset.Answer) {
	if c.agreement.lost() {
		a.Err = state.ErrStopping // another coordinator may have taken over before it took effect
	}
	n.answers[a.Ticket].finish(a.Err)
	delete(n.answers, a.Ticket)
	c.mon.Changed()
}

// requestAdmission queues an Admit like an operator's switchover. It replaces an earlier one, which the node has given up.
func (c *Controller) requestAdmission(n *node, id replset.ID) {
	c.withdraw(n.admission)
	n.admission = newRequest(func(c *Controller) error {
		c.deliver(n, replset.Reply{ID: id})
		return nil
	}, false)
	n.admission.node = n.view.Name
	c.enqueue(n.admission)
}
