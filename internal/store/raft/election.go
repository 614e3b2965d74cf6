package raftstore

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A member without a leader canvasses the others with Raft's pre-votes. When a majority would vote for it, it tells the library to begin
// an election. The library alone casts and counts the real votes, so nothing here matters for safety.

// election is the state of the canvass. Times are from peers.clock.
type election struct {
	mu        sync.Mutex
	term      uint64                   // at the last call of elect
	hadLeader bool                     // likewise
	round     uint64                   // grows whenever the pre-votes so far become void
	asked     map[string]time.Duration // when this member sent the requests of this round that are pending or granted, by address
	granted   map[string]bool
	waitUntil time.Duration // before this time, the member does not canvass
	yielded   uint64        // the latest term for which it has granted a pre-vote
}

// reset voids the pre-votes so far, and begins no new canvass before a time. mu must be locked.
func (e *election) reset(waitUntil time.Duration) {
	e.round++
	e.waitUntil = max(e.waitUntil, waitUntil)
	clear(e.asked)
	clear(e.granted)
}

// electionTime is how long an election that has begun is left in peace. A candidate needs two syncs before it asks for votes.
func (m *member) electionTime(disk diskReport) time.Duration { return m.peers.limit("") + 2*disk.Sync }

// elect takes the next step towards an election, unless there is a leader. disk describes this member's disk.
func (m *member) elect(ctx context.Context, r *raft.Raft, hasLeader bool, disk diskReport) {
	e, now, term := &m.election, m.peers.clock.Now(), r.CurrentTerm()
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case hasLeader:
		e.reset(0)
		e.waitUntil = 0
	case e.term != 0 && e.term != term, disk.isWriting: // an election is under way
		e.reset(now + m.electionTime(disk))
	case e.hadLeader && (disk.isSlow() || disk.failure != ""): // the others go first
		e.reset(now + 2*m.electionTime(disk))
	}
	e.term, e.hadLeader = term, hasLeader
	if suffrage, known := suffrageOf(r, m.set.Address); hasLeader || now < e.waitUntil || !known || suffrage != raft.Voter {
		return
	}
	maps.DeleteFunc(e.granted, func(address string, _ bool) bool { return now-e.asked[address] > raftTimeout+m.peers.limit(address) })
	voters, needed := m.otherVoters(r)
	if len(e.granted) >= needed {
		e.reset(now + m.electionTime(disk))
		m.start(errand{what: "stand"}, func() { m.stand(ctx, r, term) })
		return
	}
	for _, address := range voters {
		if round := e.round; !e.granted[address] {
			m.start(errand{"canvass", address}, func() { m.canvass(ctx, r, address, term, round) })
		}
	}
}

// canvass asks a member whether it would vote for this one in the term after the given one.
func (m *member) canvass(ctx context.Context, r *raft.Raft, address string, term, round uint64) {
	e := &m.election
	q := &raft.RequestPreVoteRequest{RPCHeader: headerOf(m.set.Address), Term: term + 1}
	q.LastLogIndex, q.LastLogTerm = m.journal.lastEntry()
	e.mu.Lock()
	e.asked[address] = m.peers.clock.Now()
	e.mu.Unlock()
	var a raft.RequestPreVoteResponse
	err := m.wire.call(ctx, address, raftPreVote, q, &a)
	if err == nil && a.Term > q.Term && a.Term > r.CurrentTerm() {
		m.followNobody(ctx, a.Term)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil || !a.Granted || e.round != round {
		delete(e.asked, address)
		return
	}
	e.granted[address] = true
	m.wake()
}

// stand makes the library begin an election, unless something has happened since the canvass in a term.
func (m *member) stand(ctx context.Context, r *raft.Raft, term uint64) {
	if r.CurrentTerm() != term || m.knownLeader() != "" {
		return
	}
	if r.State() == raft.Candidate { // only a later term ends its last election
		m.followNobody(ctx, term+1)
	}
	_, _ = m.wire.deliver(ctx, raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: headerOf("")}}) // if this fails, the canvass begins again
}

// followNobody gives the library a heartbeat without a sender. Unless its term is out of date, this member becomes a follower in that term, and
// knows no leader. Raft allows a member to do so at any time.
func (m *member) followNobody(ctx context.Context, term uint64) {
	_, _ = m.wire.deliver(ctx, raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: headerOf(""), Term: term}}) // only fails if the disk hangs or ctx ends
}

// receive executes a request of another member's library.
func (m *member) receive(ctx context.Context, rpc raft.RPC) (any, error) {
	r := m.raft.Load()
	if r == nil {
		return nil, errTryAgain
	}
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		m.hearLeader(r, string(q.Addr), q.Term, 0)
		if isLibraryHeartbeat(q) && q.Term == r.CurrentTerm() && r.State() == raft.Follower {
			return m.wire.deliverLibraryHeartbeat(ctx, rpc)
		}
	case *raft.RequestPreVoteRequest:
		return m.answerCanvass(ctx, r, q)
	case *raft.RequestVoteRequest:
		m.forgetSilentLeader(ctx, r)
	}
	return m.wire.deliver(ctx, rpc)
}

// forgetSilentLeader tells the library if this member has given up its leader. Until then, the library votes for no other member.
func (m *member) forgetSilentLeader(ctx context.Context, r *raft.Raft) {
	term := r.CurrentTerm()
	if leader, _ := r.LeaderWithID(); leader != "" && m.knownLeader() == "" {
		m.followNobody(ctx, term)
	}
}

// answerCanvass executes a request for a pre-vote. Members that stand still often wake up to each other's requests, and would split the vote
// again and again. So only one of two such members gets the other's pre-vote, and a member that grants one lets that candidate go first.
func (m *member) answerCanvass(ctx context.Context, r *raft.Raft, q *raft.RequestPreVoteRequest) (any, error) {
	// This member may be about to give up the leader, too. A refusal would cost the candidate another round trip.
	for c := m.contact.Load(); c.leader != "" && c.leader != string(q.Addr) && m.knownLeader() == c.leader && m.contact.Load() == c && pause(ctx); {
	}
	if leader := m.knownLeader(); leader != "" && leader != string(q.Addr) || m.goesBefore(q) {
		return &raft.RequestPreVoteResponse{RPCHeader: headerOf(m.set.Address), Term: r.CurrentTerm()}, nil
	}
	m.forgetSilentLeader(ctx, r)
	answer, err := m.wire.deliver(ctx, raft.RPC{Command: q})
	if a, _ := answer.(*raft.RequestPreVoteResponse); a != nil && a.Granted {
		e := &m.election
		e.mu.Lock()
		defer e.mu.Unlock()
		if q.Term > e.yielded { // only once, because the candidate may be unable to win
			e.yielded = q.Term
			e.reset(m.peers.clock.Now() + m.electionTime(m.journal.disk.report()))
		}
	}
	return answer, err
}

// goesBefore reports whether this member has just canvassed the sender of q, is as good a candidate, and comes first in alphabetical order.
func (m *member) goesBefore(q *raft.RequestPreVoteRequest) bool {
	e, other := &m.election, string(q.Addr)
	index, term := m.journal.lastEntry()
	e.mu.Lock()
	defer e.mu.Unlock()
	asked, hasAsked := e.asked[other]
	return hasAsked && m.peers.clock.Now()-asked < m.peers.limit(other) &&
		q.Term == e.term+1 && index == q.LastLogIndex && term == q.LastLogTerm && m.set.Address < other
}
