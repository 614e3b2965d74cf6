package simtest

import (
	"context"
	"time"

	realfleet "ringmain/internal/fleet"
)

// modelRaft gives the operations of a modelStore the delays of package raftstore. An operation goes to the leader, from there to a
// majority, and back, and each member only does its part while its process runs. The texts stay in modelStore, so this model loses none.
type modelRaft struct {
	r       *progressRun
	members []*raftMember
	leader  *raftMember // or nil
	term    int
	// syncTime is how long each disk takes for a sync.
	syncTime time.Duration
	// syncsAll makes heartbeats and reports go to the disks, too, as in etcd.
	syncsAll bool
	// givesUp, if set, decides whether the caller gives a write up after StoreTimeout, as with etcd. It takes effect all the same.
	givesUp func() bool
}

// raftOperation is a kind of operation.
type raftOperation int

const (
	raftInMemory raftOperation = iota // needs a majority that confirms the leader
	raftOnDisk                        // needs a sync on the leader, and then on a majority
)

// These registers are from store.Lease and store.InMemory. A process has its store by way of topology.store: quorum, which hides that.
const beatRegister, reportRegister = "coordinator/main", "reports/main"

// keepsInMemory reports whether a register needs no sync.
func (m *modelRaft) keepsInMemory(name string) bool {
	return !m.syncsAll && (name == beatRegister || name == reportRegister)
}

// newModelRaft returns the model for the members of a fleet. Any of them leads.
func newModelRaft(r *progressRun) *modelRaft {
	m := &modelRaft{r: r}
	for _, p := range r.processes {
		if p.member {
			m.members = append(m.members, &raftMember{process: p})
		}
	}
	m.leader = oneOf(r.failoverRun, m.members...)
	m.noticeStarts()
	return m
}

// do makes the current task of p wait for an operation. It can call effect again after a change of the leader, and also after it has
// returned an error.
func (m *modelRaft) do(ctx context.Context, p *process, kind raftOperation, effect func()) error {
	const retryAfter, longestWait = 20 * time.Millisecond, 20 * time.Second
	caller, answered, sentIn := m.memberOf(p), make(chan struct{}, 1), -1
	end := p.pace.Clock() + longestWait
	if kind == raftOnDisk && m.givesUp != nil && m.givesUp() {
		end = p.pace.Clock() + realfleet.StoreTimeout
	}
	for outOfTouch := time.Duration(0); ctx.Err() == nil && p.pace.Clock() < end && outOfTouch <= realfleet.StoreTimeout; {
		if outOfTouch += retryAfter; m.isInTouch(caller) {
			outOfTouch = 0
			if sentIn != m.term {
				sentIn = m.term
				m.begin(caller, kind, effect, answered)
			}
		}
		if p.pace.Wait(ctx, p.pace.Clock()+retryAfter, answered) {
			return nil
		}
	}
	return errStoreDown
}

func (m *modelRaft) memberOf(p *process) *raftMember {
	return bestFirst(m.members, func(member *raftMember) bool { return member.process == p })[0]
}

// begin sends an operation to the leader.
func (m *modelRaft) begin(caller *raftMember, kind raftOperation, effect func(), answered chan<- struct{}) {
	leader, term := m.leader, m.term
	commit := func() {
		if m.term != term {
			return
		}
		effect()
		m.send(leader, caller, func() {
			select {
			case answered <- struct{}{}:
				caller.pace.wake()
			default:
			}
		})
	}
	m.send(caller, leader, func() {
		switch {
		case kind == raftOnDisk:
			m.replicate(leader, commit)
		case caller != leader && len(m.members) <= 3: // the request itself shows that a majority follows
			commit()
		default:
			m.askMajority(leader, atOnce, commit)
		}
	})
}

// atOnce is the work of a member that answers without delay.
func atOnce(_ *raftMember, answer func()) { answer() }

// replicate calls f on a member once that has synced a change, and then a majority has.
func (m *modelRaft) replicate(from *raftMember, f func()) {
	m.sync(from, func() { m.askMajority(from, m.sync, f) })
}

// sync calls f on a member once a change is on its disk. Those that arrive during one sync share the next.
func (m *modelRaft) sync(on *raftMember, f func()) {
	now := m.r.w.Now()
	if on.syncEnd-m.syncTime <= now {
		on.syncEnd = max(on.syncEnd, now) + m.syncTime
	}
	on.control.After(on.syncEnd-now, f)
}

// send calls f on the member to, as soon as that runs. The message is lost if the process has ended, or the link is cut.
func (m *modelRaft) send(from, to *raftMember, f func()) {
	if to.runs && from.storeCuts+to.storeCuts == 0 && !m.r.homes[from.host].cut[m.r.homes[to.host]] {
		to.control.After(m.r.between(0, 200*time.Microsecond), f)
	}
}

// askMajority makes each other member do some work, and calls f on the member from once a majority has answered.
func (m *modelRaft) askMajority(from *raftMember, work func(on *raftMember, answer func()), f func()) {
	missing := len(m.members) / 2
	if missing == 0 {
		f()
	}
	count := func() {
		if missing--; missing == 0 {
			f()
		}
	}
	for _, other := range m.members {
		if other != from {
			m.send(from, other, func() { work(other, func() { m.send(other, from, count) }) })
		}
	}
}
