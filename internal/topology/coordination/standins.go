package coordination

import (
	"maps"
	"slices"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// A restarted voter may have forgotten a change that was read back from it, so it only confirms the plans that name its new process. A node
// that waits for a dead server names none, and after a power cut, that can leave the complete nodes without a majority. So the coordinator
// names such processes as *stand-ins*. Each was running before its plan was made, so no later plan was read back from a former process.

// shownHead is the head of the notice that the process runID has returned to a request at the time asked.
type shownHead struct {
	state.NoticeHead
	runID string
	asked time.Duration
}

// allows reports whether a stand-in with this notice confirms a plan. It does not matter to which process the notice was written.
func allows(head state.NoticeHead, p *state.Plan) bool {
	return head.Fleet == p.Fleet && head.Epoch <= p.Epoch
}

// noteHead has the parameters of Observe. A server without a notice confirms nothing, because it may have lost a later one.
func (f *Follower) noteHead(address string, asked time.Duration, runID, notice string) {
	head, ok := state.HeadOf(notice)
	if !ok {
		return
	}
	if len(f.heads) >= maxAnswers {
		clear(f.heads)
	}
	f.heads[address] = shownHead{head, runID, asked}
}

// standInsAsked returns the times at which the stand-ins of a plan have confirmed it, by address.
func (f *Follower) standInsAsked(p *state.Plan) map[string]time.Duration {
	confirmed := map[string]time.Duration{}
	for address, named := range p.StandIns {
		if shown, ok := f.heads[address]; ok && shown.runID == named && allows(shown.NoticeHead, p) {
			confirmed[address] = shown.asked
		}
	}
	return confirmed
}

// standInSearch is a Coordinator's search for stand-ins.
type standInSearch struct {
	began  time.Duration     // of the latest round
	asking map[string]bool   // by address
	found  map[string]string // the run ids that the next plan should have, by address
	// storing is set while a plan with other stand-ins is being stored.
	storing bool
}

// recordedProcess returns the run id with which a node's server confirms plans as its primary or as an awaited replica, or "".
func recordedProcess(node *state.Planned, address string) string {
	switch r := node.Replication; {
	case r == nil && address == node.Address:
		return node.RunID
	case r == nil:
		return ""
	case address == node.Address:
		return r.Primary
	case r.Replica(address).IsAwaited():
		return r.Replica(address).RunID
	}
	return ""
}

// needsStandIns reports whether too few nodes of a plan are sure to confirm it.
func needsStandIns(p *state.Plan) bool {
	sure := 0
	for _, node := range p.Servers {
		if node.Name != "" && node.Down == "" && (node.Replication == nil || !node.Replication.HasUnconfirmed()) {
			sure++
		}
	}
	return p.Voters != "" && sure < Majority(voters(p.Servers))
}

// standInsFor returns the stand-ins that a plan should have, with the processes that were found, or nil. Each stays until a record names it.
func standInsFor(p *state.Plan, found map[string]string) (standIns map[string]string) {
	if p.Voters == "" || len(p.StandIns)+len(found) == 0 {
		return nil
	}
	standIns = map[string]string{}
	for i := range p.Servers {
		for _, address := range p.Servers[i].Servers() {
			runID, isNew := found[address]
			if !isNew {
				runID = p.StandIns[address]
			}
			if runID != "" && runID != recordedProcess(&p.Servers[i], address) {
				standIns[address] = runID
			}
		}
	}
	return standIns
}

// tendStandIns takes the next step towards the stand-ins that the plan should have. It does not wait.
func (c *Coordinator) tendStandIns() {
	p, search := c.plan, &c.standIns
	if needsStandIns(p) && c.clock()-search.began >= c.set.Permit/2 {
		c.seekStandIns()
	}
	if search.storing || p.Change != nil {
		return
	}
	found := search.found
	search.found = map[string]string{}
	if maps.Equal(standInsFor(p, found), p.StandIns) {
		return
	}
	search.storing = true
	c.mon.Go(func() {
		c.storePlan(func(p *state.Plan) { p.StandIns = standInsFor(p, found) })
		search.storing = false
		c.sendNotices()
	})
}

// seekStandIns begins to ask the servers that are not in use.
func (c *Coordinator) seekStandIns() {
	search := &c.standIns
	search.began = c.clock()
	for _, node := range c.plan.Servers {
		if node.Name == "" || node.Foreign {
			continue
		}
		for _, address := range node.Servers() {
			if search.asking[address] || node.Down == "" && recordedProcess(&node, address) != "" {
				continue
			}
			search.asking[address] = true
			c.mon.Go(func() {
				if runID, err := c.enlist(address); err == nil { // otherwise, the next round asks again
					search.found[address] = runID
				}
				delete(search.asking, address)
			})
		}
	}
}

// enlist returns the run id of the server at an address, or "" if it cannot stand in. It only writes to a server whose files have no
// notice that will do.
func (c *Coordinator) enlist(address string) (runID string, err error) {
	ask := remote.Asker(func(args ...string) ([]byte, error) { return c.callAt(c.ctx, address, args) })
	text, err := ask.Text("INFO") // Redis 6 accepts only one section
	if err != nil {
		return "", err
	}
	info := serverinfo.Info(text)
	notice, err := ask.Text("GET", state.NoticeKey)
	if err != nil {
		return "", err
	}
	switch head, ok := state.HeadOf(notice); {
	case ok && allows(head, c.plan):
		return info.RunID(), nil
	case ok && head.Fleet == c.plan.Fleet: // the store has gone back, and this notice may be the only sign of that
		return "", nil
	}
	marker, err := ask.Text("GET", state.MarkerKey)
	if err != nil {
		return "", err
	}
	m, isMarked := state.ParseMarker(marker)
	isOurs := isMarked && m.ID != "" && m.ID == c.plan.ID
	if info.IsReplica() || !isOurs && info.AllKeys() > 0 || c.isHandingOver(address) {
		return "", nil
	}
	return info.RunID(), ask.Do(c.noticeCommand()...)
}

// isHandingOver reports whether the server at an address belongs to a node with a candidate. A write could cost it a full copy.
func (c *Coordinator) isHandingOver(address string) bool {
	slot := slices.IndexFunc(c.plan.Servers, func(s state.Planned) bool { return s.Has(address) })
	return slot >= 0 && hasCandidate(c.plan, slot)
}
