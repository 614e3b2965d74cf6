package raftstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ringmain/internal/store"
)

// request is an operation on a register. Any member can begin an operation. It sends the request to the leader, and the
// leader executes it.
type request struct {
	Name []byte
	// If Swap is true, the leader replaces the register's text with Text, but only if the register still has this Revision.
	// If Swap is false, the leader returns the register's text.
	Swap     bool
	Revision uint64
	Text     []byte
	// Within is how much longer the caller waits for the answer.
	Within time.Duration

	// InMemory and Lease say which method of store.Memory has returned the register. Lease implies InMemory.
	InMemory bool `json:",omitempty"`
	Lease    bool `json:",omitempty"`
	// Witness saves the leader the question to the sender whether it still leads.
	Witness *witness `json:",omitempty"`
}

// witness is the state of the member that has begun an operation, at a moment after it began.
type witness struct {
	Address       string
	Cluster, Term uint64
}

// outcome is the answer to a request. For Load, it has the text and its revision. For Swap, it has the new revision.
type outcome struct {
	Text     []byte
	Revision uint64
	Swapped  bool
	// Refused is the reason why the text cannot be stored.
	Refused string
	// Memo is set if the text is only in memory.
	Memo *origin `json:",omitempty"`
}

// errTryAgain means that a request has certainly not been executed. The caller may send it again.
var errTryAgain = errors.New("the Raft cluster has no leader")

// errNoMajority means that this member has given up a request, because it has lost touch with the cluster.
var errNoMajority = errors.New("the Raft cluster has no leader that reaches a majority")

const (
	// retryAfter is the pause between two attempts.
	retryAfter = 20 * time.Millisecond
	// longestWait limits each operation and each request, even if the other members are alive.
	longestWait = 20 * time.Second
)

// pause waits for retryAfter. It returns false if ctx has ended.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryAfter):
		return true
	}
}

// register implements store.Register.
type register struct {
	*member
	name            string
	inMemory, lease bool
}

// Register implements store.Store.
func (m *member) Register(name string) store.Register { return &register{member: m, name: name} }

// InMemory implements store.Memory.
func (m *member) InMemory(name string) store.Register {
	return &register{member: m, name: name, inMemory: true}
}

// Lease implements store.Memory.
func (m *member) Lease(name string) store.Register {
	return &register{member: m, name: name, inMemory: true, lease: true}
}

// Reign implements store.Memory. While this member's disk hangs, only the heartbeats show the term.
func (m *member) Reign() uint64 {
	term := m.contact.Load().term
	if r := m.raft.Load(); r != nil {
		term = max(term, r.CurrentTerm())
	}
	return term
}

// Load implements store.Register.
func (r *register) Load(ctx context.Context) (string, uint64, error) {
	o, err := r.do(ctx, &request{Name: []byte(r.name), Lease: r.lease})
	if err != nil {
		return "", 0, err
	}
	r.remember(o, o.Text)
	return string(o.Text), o.Revision, nil
}

// Swap implements store.Register. After an error, the cluster can still complete the change, unless the text has changed in the meantime.
func (r *register) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	if len(text) > maxText || len(r.name) > maxName {
		return 0, false, fmt.Errorf("a text of %d bytes is too long: the Raft cluster stores at most %d", len(text), maxText)
	}
	q := &request{Name: []byte(r.name), Swap: true, Revision: revision, Text: []byte(text), InMemory: r.inMemory, Lease: r.lease}
	o, err := r.do(ctx, q)
	switch {
	case err != nil:
		return 0, false, err
	case o.Refused != "":
		return 0, false, errors.New(o.Refused)
	}
	r.remember(o, q.Text)
	return o.Revision, o.Swapped, nil
}

// remember keeps the text of an outcome for the next leader, if it is only in memory.
func (r *register) remember(o *outcome, text []byte) {
	if o.Memo != nil {
		r.memory.remember(memo{Name: []byte(r.name), Text: text, Revision: o.Revision, origin: *o.Memo})
	}
}

// do lets the leader execute a request. It waits for an attempt as long as this member is in touch with the cluster. If attempts fail, it
// tries again until the pauses between them add up to Settings.Timeout.
//
// A Swap that may have been executed is sent again, too, because at most one attempt finds its revision. But if that is not the last
// attempt, the outcome stays unknown.
func (m *member) do(ctx context.Context, q *request) (*outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	var unknown error // of the first attempt of a Swap that may have been executed
	for paused := time.Duration(0); ; paused += retryAfter {
		o, err := m.try(ctx, q)
		switch {
		case err == nil && (unknown == nil || o.Swapped):
			return o, nil
		case err == nil:
			return nil, unknown
		case q.Swap && unknown == nil && !errors.Is(err, errTryAgain):
			unknown = err
		}
		if errors.Is(err, errNoMajority) || paused >= m.set.Timeout || !pause(ctx) {
			if why := m.trouble.Load(); why != nil && *why != "" {
				err = fmt.Errorf("%w (%s)", err, *why)
			}
			return nil, err
		}
	}
}

// try makes one attempt.
func (m *member) try(ctx context.Context, q *request) (o *outcome, err error) {
	leader := m.leader()
	if leader == "" {
		return nil, errTryAgain
	}
	end, _ := ctx.Deadline()
	q.Within, q.Witness = time.Until(end), nil
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() { cancel(m.awaitFutility(ctx, leader)) })
	if leader == m.set.Address {
		o, err = m.execute(ctx, q)
	} else {
		if r := m.raft.Load(); r != nil {
			q.Witness = &witness{m.set.Address, m.cluster.Load(), r.CurrentTerm()}
		}
		o = &outcome{}
		err = m.wire.call(ctx, leader, askRegister, q, o)
	}
	if err != nil && errors.Is(context.Cause(ctx), errNoMajority) {
		err = errNoMajority
	}
	return o, err
}

// awaitFutility returns when it is pointless to wait for a leader's answer: nil if another member leads or ctx has ended, and errNoMajority if this
// member has been out of touch for Settings.Timeout.
func (m *member) awaitFutility(ctx context.Context, leader string) error {
	for outOfTouch := time.Duration(0); pause(ctx); {
		switch now := m.knownLeader(); {
		case now != "" && now != leader:
			return nil
		case m.isInTouch():
			outOfTouch = 0
		case outOfTouch >= m.set.Timeout:
			return errNoMajority
		default:
			outOfTouch += retryAfter
		}
	}
	return nil
}
