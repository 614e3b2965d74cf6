package raftstore

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/store"
	"ringmain/internal/store/delay"
)

// The library's timers count the time in which a process stood still, and cannot follow the delays. So they are set too long to matter,
// and the members find out by themselves whether the leader lives. DESIGN.md has the reasons.

const (
	// libraryTimeout is the library's timeout for heartbeats, elections and the leader's lease.
	libraryTimeout = 10 * time.Second
	// doubt is the silence after which a follower asks its leader whether it still leads.
	doubt = silence / 2
	// maxDoubts is how many such questions in a row a leader may answer without sending anything by itself. It then does not reach the follower.
	maxDoubts = 10
	// readingTime is how long a process needs after a standstill to read what has arrived.
	readingTime = 15 * time.Millisecond
	// handOverTimeout limits an attempt to hand over the lead.
	handOverTimeout = time.Second
)

// contact is the latest sign of life of another member that leads. It is immutable.
type contact struct {
	leader string // "" if it is known to lead no longer
	term   uint64
	heard  time.Duration // on peers.clock
	at     time.Time     // the same moment
	doubts int           // how many of the latest signs were only answers to this member
}

// heartbeat is what the leader sends to each member at each delay.Tick. Members answer it without their disks.
// The library has a heartbeat of its own: see isLibraryHeartbeat.
type heartbeat struct {
	Leader  string
	Cluster uint64
	Term    uint64
	// Round changes whenever all members should measure their disks. 0 means never.
	Round uint64           `json:",omitempty"`
	Slow  []store.SlowDisk `json:",omitempty"`
}

type heartbeatReply struct {
	Term uint64
	Disk diskReport
	// Asked is set if somebody has asked this member for the slow disks.
	Asked bool `json:",omitempty"`
}

// errand identifies a task of the method attend, of which only one runs at a time.
type errand struct {
	what    string
	address string // of the member that it concerns, or ""
}

// wakefulness is what the method attend knows of the standstills of this process.
type wakefulness struct {
	now        time.Time     // when the current step began
	woke       time.Time     // when the latest standstill ended
	standstill time.Duration // its length
}

// advance begins a step, which is due at most delay.Tick after the last one.
func (w *wakefulness) advance() {
	last := w.now
	if w.now = time.Now(); w.now.Sub(last) > delay.Tick+readingTime {
		w.woke, w.standstill = w.now, w.now.Sub(last)-delay.Tick
	}
}

// isReading reports whether messages from the time of the standstill may still be unread.
func (w *wakefulness) isReading() bool { return w.now.Sub(w.woke) < readingTime }

// attend does what the role of this member requires, at each delay.Tick, until ctx ends. It never waits for a disk or another member.
func (m *member) attend(ctx context.Context) {
	tick := time.NewTicker(delay.Tick)
	defer tick.Stop()
	for w := (wakefulness{now: time.Now()}); ctx.Err() == nil; {
		m.peers.clock.Now()
		var hasRead <-chan time.Time
		if w.advance(); w.isReading() {
			m.peers.standstill.Note(w.standstill)
			hasRead = time.After(readingTime)
		}
		disk := m.journal.disk.report()
		if disk.failure != "" {
			m.retryDisk(ctx)
		}
		var elected <-chan bool
		if r := m.raft.Load(); r != nil {
			elected = r.LeaderCh()
			leader := m.knownLeader()
			switch leader {
			case "":
			case m.set.Address:
				m.lead(ctx, r, disk)
			default:
				m.follow(ctx, w)
			}
			m.elect(ctx, r, leader != "", disk)
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-hasRead:
		case <-elected:
			signal(m.changed)
		case <-m.news:
		}
	}
}

// wake ends the pause of the method attend.
func (m *member) wake() { signal(m.news) }

// signal puts a value in a channel, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// start calls f on a goroutine of its own, unless the same errand is still running.
func (m *member) start(e errand, f func()) (hasStarted bool) {
	_, isRunning := m.errands.LoadOrStore(e, nil)
	if !isRunning {
		m.work.Go(func() {
			defer m.errands.Delete(e)
			f()
		})
	}
	return !isRunning
}

// termOf returns the current term, and whether this member leads in it, as far as the library knows.
func termOf(r *raft.Raft) (term uint64, leads bool) {
	term = r.CurrentTerm()
	return term, r.State() == raft.Leader && r.CurrentTerm() == term
}

// knownLeader returns the address of this member if it leads, or that of a leader that it hears, or "". While the disk hangs, the library
// cannot store a new term, so a heartbeat of a later term overrules it.
func (m *member) knownLeader() string {
	r := m.raft.Load()
	if r == nil {
		return ""
	}
	c := m.contact.Load()
	switch term, leads := termOf(r); {
	case leads && c.term <= term:
		return m.set.Address
	case c.term >= term && m.peers.clock.Now()-c.heard < m.peers.limit(c.leader):
		return c.leader
	}
	return ""
}

// isInTouch reports whether this member hears a leader, or leads and hears a majority.
func (m *member) isInTouch() bool {
	leader := m.knownLeader()
	if leader != m.set.Address {
		return leader != ""
	}
	voters, needed := m.otherVoters(m.raft.Load())
	return len(slices.DeleteFunc(voters, m.peers.isSilent)) >= needed
}

// otherVoters returns the other members with a vote, and how many of them make a majority together with this one.
func (m *member) otherVoters(r *raft.Raft) (voters []string, needed int) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.Address) != m.set.Address {
			voters = append(voters, string(s.Address))
		}
	}
	return voters, (len(voters) + 1) / 2
}

// hearLeader notes that another member has just claimed to lead in a term. It returns false if that is out of date. doubts is as in contact.
func (m *member) hearLeader(r *raft.Raft, address string, term uint64, doubts int) bool {
	if address == "" || address == m.set.Address || len(address) > maxName {
		return false
	}
	m.peers.hear(address, nil)
	for {
		old := m.contact.Load()
		if term < max(old.term, r.CurrentTerm()) {
			return false
		}
		if m.contact.CompareAndSwap(old, &contact{address, term, m.peers.clock.Now(), time.Now(), doubts}) {
			m.hint.Store(nil)
			return true
		}
	}
}

// lead sends a heartbeat to each member, and gives up the lead if the disk is to blame. own describes this member's disk.
func (m *member) lead(ctx context.Context, r *raft.Raft, own diskReport) {
	term, leads := termOf(r)
	if !leads {
		return
	}
	p := &heartbeat{Leader: m.set.Address, Cluster: m.cluster.Load(), Term: term}
	p.Round, p.Slow = m.reviewDisks(ctx, r, own)
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if address := string(s.Address); address != m.set.Address {
			m.start(errand{"heartbeat", address}, func() {
				// After a late answer, the next heartbeat is overdue, and this process may stand still again before the next tick.
				if began := time.Now(); m.sendHeartbeat(ctx, address, p) && time.Since(began) > delay.Tick {
					m.sendHeartbeat(ctx, address, p)
				}
			})
		}
	}
}

// sendHeartbeat sends a heartbeat to a member, and reports whether that has answered. A member with an earlier term must store the new one
// before it can confirm this leader, so it also gets the library's heartbeat.
func (m *member) sendHeartbeat(ctx context.Context, address string, p *heartbeat) bool {
	var a heartbeatReply
	if m.wire.call(ctx, address, askHeartbeat, p, &a) != nil {
		return false
	}
	m.peers.hear(address, func(known *peer) { known.disk = a.Disk })
	if a.Asked {
		m.disks.asked.Store(true)
	}
	if a.Term < p.Term {
		m.start(errand{"library heartbeat", address}, func() {
			q := &raft.AppendEntriesRequest{RPCHeader: headerOf(m.set.Address), Term: p.Term}
			_ = m.wire.call(ctx, address, raftAppend, q, &raft.AppendEntriesResponse{}) // the next heartbeat leads to another attempt
		})
	}
	return true
}

// answerHeartbeat executes a heartbeat.
func (m *member) answerHeartbeat(p *heartbeat) (*heartbeatReply, error) {
	r := m.raft.Load()
	if r == nil || p.Cluster != m.cluster.Load() {
		return nil, errTryAgain
	}
	if m.hearLeader(r, p.Leader, p.Term, 0) {
		m.disks.told.Store(&toldDisks{p.Slow, m.peers.clock.Now()})
		m.probe(p.Round)
	}
	return &heartbeatReply{Term: r.CurrentTerm(), Disk: m.journal.disk.report(), Asked: m.disks.asked.Swap(false)}, nil
}

// follow asks a leader that has fallen silent whether it still leads. The time of its answer also shows how late it can be. If its process has
// ended, there is no need to wait for the limit.
//
// A process that mostly stands still would take many seconds to run for that limit. But once it has read what has arrived, the whole silence
// is the leader's. So follow gives the leader up if that exceeds the longest standstill, which the leader may have shared.
func (m *member) follow(ctx context.Context, w wakefulness) {
	c := m.contact.Load()
	silent := w.now.Sub(c.at)
	if c.leader == "" || w.isReading() || silent < doubt {
		return
	}
	if silent >= max(m.peers.limit(c.leader), m.peers.silence+max(w.standstill, m.peers.standstill.Value())) {
		m.giveUp(c)
		return
	}
	m.start(errand{"doubt", c.leader}, func() {
		var s status
		err := m.wire.call(ctx, c.leader, askStatus, nil, &s)
		switch {
		case err == nil && s.Leader == c.leader && s.Cluster == m.cluster.Load() && c.doubts < maxDoubts:
			m.hearLeader(m.raft.Load(), c.leader, s.Term, c.doubts+1)
		case err == nil || errors.Is(err, syscall.ECONNREFUSED):
			m.giveUp(c)
		}
	})
}

// giveUp forgets a leader, unless it has been heard again.
func (m *member) giveUp(c *contact) {
	m.contact.CompareAndSwap(c, &contact{term: c.term})
	m.wake()
}

// handOver makes one of the heirs the leader, as soon as it has all entries, and waits for the result. Unlike the library's method, it works while
// this member's disk hangs. If it fails, this member goes on, or the others elect a leader a little later.
func (m *member) handOver(ctx context.Context, r *raft.Raft, heirs []string) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	m.yielding.Add(1)
	defer m.yielding.Add(-1)
	heir := m.awaitHeir(ctx, r, heirs)
	if heir == "" {
		return
	}
	if m.wire.call(ctx, heir, raftTimeoutNow, &raft.TimeoutNowRequest{RPCHeader: headerOf(m.set.Address)}, &raft.TimeoutNowResponse{}) != nil {
		return
	}
	for slices.Contains([]string{"", m.set.Address}, m.knownLeader()) && pause(ctx) {
	}
}

// awaitHeir returns the first of the heirs that has all entries. It returns "" if none answers, if ctx ends, or if this member no longer leads.
func (m *member) awaitHeir(ctx context.Context, r *raft.Raft, heirs []string) string {
	for m.knownLeader() == m.set.Address {
		anyAnswers := false
		replies := m.ask(heirs, nil)
		for range heirs {
			select {
			case <-ctx.Done():
				return ""
			case a := <-replies:
				if a.err != nil || a.status.Cluster != m.cluster.Load() {
					continue
				}
				if a.status.Term == r.CurrentTerm() && a.status.Last >= r.LastIndex() {
					return a.address
				}
				anyAnswers = true
			}
		}
		if !anyAnswers || !pause(ctx) {
			break
		}
	}
	return ""
}
