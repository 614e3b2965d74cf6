package raftstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// execute executes a request if this member is the leader.
func (m *member) execute(ctx context.Context, q *request) (*outcome, error) {
	if len(q.Name) > maxName || len(q.Text) > maxText {
		return nil, fmt.Errorf("a text of %d bytes for a name of %d bytes is too long", len(q.Text), len(q.Name))
	}
	ctx, cancel := context.WithTimeout(ctx, min(q.Within, longestWait))
	defer cancel()
	r := m.raft.Load()
	if r == nil {
		return nil, errTryAgain
	}
	term, leads := termOf(r)
	if !leads || !m.hasMajority(r) || !m.awaitOffice(ctx, r, term) {
		return nil, errTryAgain
	}
	if q.Swap && (!q.InMemory || !m.memory.fits(q)) {
		return m.write(ctx, r, term, q)
	}
	if !m.confirm(ctx, r, term, q.Witness) {
		return nil, errTryAgain
	}
	for {
		o, err := m.memory.execute(term, q)
		if !errors.Is(err, errBeingWritten) {
			return o, err
		}
		if !pause(ctx) {
			return nil, errTryAgain
		}
	}
}

// write executes a Swap through the log.
func (m *member) write(ctx context.Context, r *raft.Raft, term uint64, q *request) (*outcome, error) {
	if m.yielding.Load() > 0 || ctx.Err() != nil {
		return nil, errTryAgain
	}
	revision, err := m.memory.beginWrite(term, q)
	if err != nil {
		return nil, err
	}
	command, within := encodeCommand(q.Name, q.Text, revision), max(q.Within, retryAfter) // for Apply, 0 means that there is no limit
	var f raft.ApplyFuture
	err = m.wait(ctx, func() raft.Future {
		defer m.memory.endWrite(q)
		f = r.Apply(command, within)
		_ = f.Error() // wait gets the same result
		return f
	})
	if err != nil {
		return nil, err
	}
	return f.Response().(*outcome), nil
}

// hasMajority reports whether a majority of the configured members has a vote. Until this is the case, the cluster must
// not acknowledge changes, because it could lose them.
func (m *member) hasMajority(r *raft.Raft) bool {
	voters := 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters > len(m.set.Members)/2
}

// office is an attempt of a new leader to get ready for requests, which all of them share.
type office struct {
	term    uint64
	ended   chan struct{}
	isReady bool // valid when ended is closed
}

// awaitOffice reports whether this member, as the leader in a term, has applied all changes of earlier terms, and has taken over the memos.
func (m *member) awaitOffice(ctx context.Context, r *raft.Raft, term uint64) bool {
	o := m.office.Load()
	if o == nil || o.term < term {
		next := &office{term: term, ended: make(chan struct{})}
		if !m.office.CompareAndSwap(o, next) {
			return m.awaitOffice(ctx, r, term)
		}
		o = next
		m.work.Go(func() {
			defer close(next.ended)
			if next.isReady = m.takeOffice(r, term); !next.isReady {
				m.office.CompareAndSwap(next, nil)
			}
		})
	}
	select {
	case <-o.ended:
		return o.isReady && o.term == term
	case <-ctx.Done():
		return false
	}
}

// takeOffice does the work of awaitOffice. The question for the memos travels together with the first entry of the term.
func (m *member) takeOffice(r *raft.Raft, term uint64) bool {
	voters, needed := m.otherVoters(r)
	replies := m.ask(voters, &statusRequest{Memos: true, Cluster: m.cluster.Load()})
	for !m.hasEarlierChanges(r, term) {
		if m.knownLeader() != m.set.Address || r.CurrentTerm() != term {
			return false
		}
		time.Sleep(retryAfter)
	}
	for left := len(voters); needed > 0 || len(replies) > 0; left-- {
		if left < needed {
			return false
		}
		if a := <-replies; a.err == nil && a.status.Cluster == m.cluster.Load() {
			needed--
			for _, seen := range a.status.Memos {
				m.memory.remember(seen)
			}
		}
	}
	if now, leads := termOf(r); !leads || now != term {
		return false
	}
	m.memory.begin(term)
	return true
}

// hasEarlierChanges reports whether the machine has all changes from before a term. A leader begins its term with an empty entry, which commits
// them. The library's barrier would cost a second entry, and so a second round trip.
func (m *member) hasEarlierChanges(r *raft.Raft, term uint64) bool {
	var committed raft.Log
	return m.journal.GetLog(r.CommitIndex(), &committed) == nil && committed.Term == term &&
		m.machine.lastApplied() >= m.journal.lastCommand(committed.Index)
}

// confirm reports whether this member was still the leader in a term at some moment after an operation began. w is nil, or from that operation.
//
// Another leader would have a later term, and a majority of the voters would know this term. So if a majority still had the same term as this
// member after the operation began, no other leader had acknowledged anything by then.
func (m *member) confirm(ctx context.Context, r *raft.Raft, term uint64, w *witness) bool {
	voters, needed := m.otherVoters(r)
	if w != nil && w.Cluster == m.cluster.Load() && w.Term == term && slices.Contains(voters, w.Address) {
		voters = slices.DeleteFunc(voters, func(address string) bool { return address == w.Address })
		needed--
	}
	if needed > 0 {
		voters = slices.DeleteFunc(voters, m.peers.isSilent) // each question would cost a connection; the heartbeats show when they are back
		replies := m.ask(voters, nil)
		for left := len(voters); needed > 0 && left >= needed; left-- {
			select {
			case a := <-replies:
				if a.err == nil && a.status.Cluster == m.cluster.Load() && a.status.Term == term {
					needed--
				}
			case <-ctx.Done():
				return false
			}
		}
	}
	now, leads := termOf(r)
	return needed <= 0 && leads && now == term
}

// wait calls begin, which may block, and waits until its future has a result or ctx has ended.
func (m *member) wait(ctx context.Context, begin func() raft.Future) error {
	ended := make(chan error, 1)
	m.work.Go(func() { ended <- begin().Error() })
	select {
	case err := <-ended:
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) {
			return errTryAgain // Raft has not proposed the change
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("the Raft cluster did not answer in time: %w", ctx.Err())
	}
}
