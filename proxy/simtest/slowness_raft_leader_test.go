package simtest

import (
	"fmt"
	"math"
	"strings"
	"time"

	"ringmain/internal/pools/store/delay"
)

// This file is about how the members of a modelRaft keep and elect their leader.

// raftSilence is the constant silence of package raftstore.
const raftSilence = 500 * time.Millisecond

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
	// extra is what recent delays add to raftSilence.
	extra time.Duration
	// canvassAt is the earliest time of its next attempt to lead.
	canvassAt time.Duration
}

func (v *raftView) limit() time.Duration { return raftSilence + v.extra }

// hear notes a sign of life in a term.
func (v *raftView) hear(term int) {
	if v.heardTerm == term {
		v.extra = max(v.extra, min(v.ran-v.heard, 5*time.Second)-raftSilence/2)
	}
	if term >= v.heardTerm {
		v.heard, v.heardTerm = v.ran, term
	}
}

// isInTouch reports whether a member hears the leader, or leads and hears a majority.
func (m *modelRaft) isInTouch(p *raftMember) bool {
	return m.leader != nil && p.heardTerm == m.term && p.ran-p.heard < p.limit() && p.storeCuts == 0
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

// tick makes the leader send pulses, and a member without a leader canvass.
func (m *modelRaft) tick(p *raftMember) {
	const halfLife = 10 * time.Second
	gap := m.r.w.Now() - p.ticked
	p.ticked += gap
	p.ran += min(gap, delay.Tick+delay.Tick/5)
	p.extra = max(time.Duration(float64(p.extra)*math.Exp2(-float64(gap)/float64(halfLife))), min((gap-delay.Tick)/2, raftSilence))
	if p == m.leader {
		m.pulse(p)
	} else if !m.isInTouch(p) && p.ran >= p.canvassAt {
		m.canvass(p)
	}
	p.control.After(delay.Tick, func() { m.tick(p) })
}

func (m *modelRaft) pulse(leader *raftMember) {
	term := m.term
	hear := func(on *raftMember, answer func()) {
		on.hear(term)
		answer()
	}
	m.askMajority(leader, hear, func() { leader.hear(term) })
}

// canvass asks for pre-votes, which only members without a leader give. If p gets a majority, it begins the next term. It leads once the
// votes and its first entry are on the disks.
func (m *modelRaft) canvass(p *raftMember) {
	term := m.term
	leaveInPeace := func(member *raftMember) { member.canvassAt = member.ran + member.limit() + 6*m.syncTime }
	preVote := func(on *raftMember, answer func()) {
		if m.term == term && on != m.leader && !m.isInTouch(on) {
			leaveInPeace(on)
			answer()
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
	p.hear(term)
	m.pulse(p)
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
