package simtest

import (
	"context"
	"slices"
	"time"

	realfleet "ringmain/internal/pools/fleet"
)

// raftSilence is the constant silence of package raftstore. Members elect another leader after one to three times as long without theirs.
const raftSilence = 500 * time.Millisecond

// modelRaft gives the operations of a modelStore the delays of Raft. An operation goes to the leader, from there to a majority, and back,
// and each member only does its part while its process runs. The texts stay in modelStore, so this model cannot lose one.
type modelRaft struct {
	r       *progressRun
	members []*process
	leader  *process // or nil
	term    int
	// syncTime is how long the leader's disk takes for a sync, and syncEnd when the latest sync that is planned ends.
	syncTime, syncEnd time.Duration
}

// raftOperation is a kind of operation.
type raftOperation int

const (
	raftRead  raftOperation = iota // needs a majority that confirms the leader
	raftWrite                      // also needs a sync, and is never sent twice
)

// newModelRaft returns the model for the members of a fleet. Any of them leads.
func newModelRaft(r *progressRun) *modelRaft {
	members := slices.DeleteFunc(slices.Clone(r.processes), func(p *process) bool { return !p.member })
	return &modelRaft{r: r, members: members, leader: oneOf(r.failoverRun, members...)}
}

// do makes the current task of p wait for an operation. It calls effect at most once for a write, possibly after it has returned an error.
func (m *modelRaft) do(ctx context.Context, p *process, kind raftOperation, effect func()) error {
	const retryAfter = 20 * time.Millisecond
	answered, sentIn := make(chan struct{}, 1), -1
	for end := p.pace.Clock() + realfleet.StoreTimeout; ctx.Err() == nil && p.pace.Clock() < end; {
		if m.leader != nil && sentIn != m.term && p.storeCuts == 0 {
			if kind == raftWrite && sentIn >= 0 {
				break
			}
			sentIn = m.term
			m.begin(p, kind, m.r.w.Now()+end-p.pace.Clock(), effect, answered)
		}
		if p.pace.Wait(ctx, min(end, p.pace.Clock()+retryAfter), answered) {
			return nil
		}
	}
	return errStoreDown
}

// begin sends an operation to the leader, which ignores it from the time end on.
func (m *modelRaft) begin(p *process, kind raftOperation, end time.Duration, effect func(), answered chan<- struct{}) {
	leader, term := m.leader, m.term
	answer := func() {
		select {
		case answered <- struct{}{}:
			p.pace.wake()
		default:
		}
	}
	commit := func() {
		m.askMajority(leader, func() {
			if m.term == term {
				effect()
				m.send(leader, p, answer)
			}
		})
	}
	m.send(p, leader, func() {
		switch {
		case m.term != term || m.r.w.Now() >= end:
		case kind == raftWrite && m.syncTime > 0:
			leader.control.After(m.joinSync()-m.r.w.Now(), commit)
		default:
			commit()
		}
	})
}

// joinSync returns when a write that arrives now is on the leader's disk. Those that arrive during one sync share the next.
func (m *modelRaft) joinSync() time.Duration {
	if now := m.r.w.Now(); m.syncEnd-m.syncTime <= now {
		m.syncEnd = max(m.syncEnd, now) + m.syncTime
	}
	return m.syncEnd
}

// send calls f in the process to, as soon as that runs. The message is lost if the process has ended, or the link is cut.
func (m *modelRaft) send(from, to *process, f func()) {
	if to.runs && !m.r.homes[from.host].cut[m.r.homes[to.host]] {
		to.control.After(m.r.between(0, 200*time.Microsecond), f)
	}
}

// askMajority calls f in the process p once it has heard from a majority.
func (m *modelRaft) askMajority(p *process, f func()) {
	missing := len(m.members) / 2
	if missing == 0 {
		f()
	}
	for _, other := range m.members {
		if other == p {
			continue
		}
		m.send(p, other, func() {
			m.send(other, p, func() {
				if missing--; missing == 0 {
					f()
				}
			})
		})
	}
}

// misses is called when a process stands still or is gone for the time d from now on. The others replace a leader that takes too long.
func (m *modelRaft) misses(p *process, d time.Duration) {
	if p != m.leader || len(m.members) == 1 {
		return
	}
	if patience, term := m.r.between(raftSilence, 3*raftSilence), m.term; patience < d {
		m.r.chaos.After(patience, func() { m.elect(term) })
	}
}

// elect ends a term. The next leader is the first member that gets a majority twice, as for a pre-vote and a vote.
func (m *modelRaft) elect(term int) {
	if m.term != term {
		return
	}
	m.r.w.Logf("raft", "has no leader")
	m.leader = nil
	m.term++
	for _, p := range m.members {
		m.send(p, p, func() {
			m.askMajority(p, func() {
				m.askMajority(p, func() {
					if m.term == term+1 && m.leader == nil {
						m.r.w.Logf("raft", "%s leads", p.host)
						m.leader = p
					}
				})
			})
		})
	}
	m.r.chaos.After(10*raftSilence, func() {
		if m.leader == nil {
			m.elect(term + 1)
		}
	})
}
