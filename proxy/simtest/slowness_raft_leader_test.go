package simtest

import (
	"fmt"
	"math"
	"strings"
	"time"

	"ringmain/internal/store/delay"
)

// This file is about how the members of a modelRaft keep and elect their leader.

// These are the constants silence and readingTime of package raftstore.
const (
	raftSilence     = 500 * time.Millisecond
	raftReadingTime = 15 * time.Millisecond
)

// raftMember is a member of a modelRaft.
type raftMember struct {
	*process
	syncEnd time.Duration // when the latest sync that is planned ends
	raftView
}

// raftView is what a member's present process has seen. Unless stated otherwise, times only count while it runs.
type raftView struct {
	of     *simPace      // that process
	ran    time.Duration // by its latest tick
	ticked time.Duration // the world's time of that tick
	// heard is when it has last heard the leader of heardTerm. As the leader, it is when it has last heard a majority.
	heard     time.Duration
	heardTerm int
	heardAt   time.Duration // the same moment in the world's time
	gaveUp    bool          // since then, by the world's time
	// standstill is the longest of its recent ones.
	standstill time.Duration
	// extra is what recent delays add to raftSilence.
	extra time.Duration
	// canvassAt is the earliest time of its next attempt to lead.
	canvassAt time.Duration
}

func (v *raftView) limit() time.Duration { return raftSilence + v.extra }

// hear notes a sign of life in a term, at a time of the world.
func (v *raftView) hear(term int, now time.Duration) {
	if v.heardTerm == term {
		v.extra = max(v.extra, min(v.ran-v.heard, 5*time.Second)-raftSilence/2)
	}
	if term >= v.heardTerm {
		v.heard, v.heardTerm, v.heardAt, v.gaveUp = v.ran, term, now, false
	}
}

// isInTouch reports whether a member hears the leader, or leads and hears a majority.
func (m *modelRaft) isInTouch(p *raftMember) bool {
	return m.leader != nil && p.heardTerm == m.term && p.ran-p.heard < p.limit() && !p.gaveUp && p.storeCuts == 0
}

// noticeStarts makes each new process of a member tick, from now on.
func (m *modelRaft) noticeStarts() {
	for _, p := range m.members {
		if p.runs && p.of != p.pace {
			if p.of != nil && p == m.leader {
				m.leader = nil
			}
			p.raftView = raftView{of: p.pace, ticked: m.r.w.Now()}
			p.control.After(0, func() { m.tick(p) })
		}
	}
	m.r.chaos.After(delay.Tick, m.noticeStarts)
}

// tick makes the leader send heartbeats, and a member without a leader canvass.
func (m *modelRaft) tick(p *raftMember) {
	const halfLife = 10 * time.Second
	gap := m.r.w.Now() - p.ticked
	p.ticked += gap
	p.ran += min(gap, delay.Tick+delay.Tick/5)
	decayed := func(d time.Duration) time.Duration {
		return time.Duration(float64(d) * math.Exp2(-float64(gap)/float64(halfLife)))
	}
	p.standstill = max(decayed(p.standstill), gap-delay.Tick)
	p.extra = max(decayed(p.extra), min(p.standstill/2, raftSilence))
	if p == m.leader {
		m.heartbeat(p)
	} else {
		p.control.After(raftReadingTime, func() { m.follow(p) })
	}
	p.control.After(delay.Tick, func() { m.tick(p) })
}

// follow makes a member that has read what has arrived give up a silent leader, and canvass.
func (m *modelRaft) follow(p *raftMember) {
	if p == m.leader {
		return
	}
	p.gaveUp = p.gaveUp || m.r.w.Now()-p.heardAt >= max(p.limit(), raftSilence+p.standstill)
	if !m.isInTouch(p) && p.ran >= p.canvassAt {
		m.canvass(p)
	}
}

func (m *modelRaft) heartbeat(leader *raftMember) {
	term := m.term
	hear := func(on *raftMember, answer func()) {
		on.hear(term, m.r.w.Now())
		answer()
	}
	m.askMajority(leader, hear, func() { leader.hear(term, m.r.w.Now()) })
}

// canvass asks for pre-votes, which only members without a leader give. If p gets a majority, it begins the next term. It leads once the
// votes and its first entry are on the disks.
func (m *modelRaft) canvass(p *raftMember) {
	term := m.term
	leaveInPeace := func(member *raftMember) { member.canvassAt = member.ran + member.limit() + 6*m.syncTime }
	var preVote func(on *raftMember, answer func())
	preVote = func(on *raftMember, answer func()) {
		switch heardAt := on.heardAt; {
		case m.term != term || on == m.leader:
		case !m.isInTouch(on):
			leaveInPeace(on)
			answer()
		default: // it answers when it hears the leader again, or gives it up
			on.control.After(raftReadingTime, func() {
				if on.heardAt == heardAt {
					preVote(on, answer)
				}
			})
		}
	}
	m.askMajority(p, preVote, func() {
		if m.term != term {
			return
		}
		m.r.w.Logf("raft", "%s begins an election", p.host)
		m.leader = nil
		m.term++
		leaveInPeace(p)
		vote := func(on *raftMember, answer func()) {
			leaveInPeace(on)
			m.sync(on, answer)
		}
		m.sync(p, func() {
			m.askMajority(p, vote, func() {
				leaveInPeace(p)
				m.sync(p, func() { m.askMajority(p, vote, func() { m.takeOffice(p, term+1) }) })
			})
		})
	})
}

// takeOffice makes p the leader, unless a later term has begun. The texts in memory get new revisions, and leases count as renewed.
func (m *modelRaft) takeOffice(p *raftMember, term int) {
	if m.term != term {
		return
	}
	m.r.w.Logf("raft", "%s leads", p.host)
	m.leader = p
	p.hear(term, m.r.w.Now())
	m.heartbeat(p)
	s := &m.r.store
	for _, name := range []string{beatRegister, reportRegister} {
		if s.texts[name] == "" || !m.keepsInMemory(name) {
			continue
		}
		s.revisions[name]++
		if name == beatRegister {
			const remark = " (assumed in term "
			holder, _, _ := strings.Cut(s.texts[name], remark)
			s.texts[name] = fmt.Sprint(holder, remark, term, ")")
		}
	}
}
