package raftstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/pools/store"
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
}

// outcome is the answer to a request. For Load, it has the text and its revision. For Swap, it has the new revision.
type outcome struct {
	Text     []byte
	Revision uint64
	Swapped  bool
	// Refused is the reason why the text cannot be stored.
	Refused string
}

// errTryAgain means that a request has certainly not been executed. The caller may send it again.
var errTryAgain = errors.New("the Raft cluster has no leader")

// retryAfter is the pause between two attempts.
const retryAfter = 20 * time.Millisecond

// register implements store.Register.
type register struct {
	*member
	name string
}

// Register implements store.Store.
func (m *member) Register(name string) store.Register { return &register{m, name} }

// Load implements store.Register.
func (r *register) Load(ctx context.Context) (string, uint64, error) {
	o, err := r.do(ctx, &request{Name: []byte(r.name)})
	if err != nil {
		return "", 0, err
	}
	return string(o.Text), o.Revision, nil
}

// Swap implements store.Register. After the timeout, the leader no longer proposes the change to the other members. But
// if it has already proposed the change and then loses its majority, the next leader can still complete the change
// after the timeout, unless the text has changed in the meantime.
func (r *register) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	if len(text) > maxText || len(r.name) > maxName {
		return 0, false, fmt.Errorf("a text of %d bytes is too long: the Raft cluster stores at most %d", len(text), maxText)
	}
	o, err := r.do(ctx, &request{Name: []byte(r.name), Swap: true, Revision: revision, Text: []byte(text)})
	switch {
	case err != nil:
		return 0, false, err
	case o.Refused != "":
		return 0, false, errors.New(o.Refused)
	}
	return o.Revision, o.Swapped, nil
}

// do lets the leader execute a request. While there is no leader, it tries again until the timeout.
func (m *member) do(ctx context.Context, r *request) (*outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, m.set.Timeout)
	defer cancel()
	for {
		o, err := m.try(ctx, r)
		if err == nil || r.Swap && !errors.Is(err, errTryAgain) { // a Swap that may have been executed is not sent again
			return o, err
		}
		select {
		case <-ctx.Done():
			if why := m.trouble.Load(); why != nil && *why != "" {
				err = fmt.Errorf("%w (%s)", err, *why)
			}
			return nil, err
		case <-time.After(retryAfter):
		}
	}
}

func (m *member) try(ctx context.Context, r *request) (*outcome, error) {
	end, _ := ctx.Deadline()
	r.Within = time.Until(end)
	switch leader := m.leader(); leader {
	case "":
		return nil, errTryAgain
	case m.set.Address:
		return m.execute(ctx, r)
	default:
		return m.forward(ctx, leader, r)
	}
}

// forward lets another member execute a request. It gives up as soon as a third one leads, because a leader whose machine has died
// would keep it waiting for the whole timeout.
func (m *member) forward(ctx context.Context, leader string, r *request) (*outcome, error) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		tick := time.NewTicker(retryAfter)
		defer tick.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-tick.C:
				if now := m.leader(); now != "" && now != leader {
					cancel()
				}
			}
		}
	})
	o := &outcome{}
	return o, m.wire.call(ctx, leader, askRegister, r, o)
}

// execute executes a request if this member is the leader.
func (m *member) execute(ctx context.Context, q *request) (*outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, min(q.Within, m.set.Timeout))
	defer cancel()
	r := m.raft.Load()
	if r == nil || r.State() != raft.Leader || !m.hasMajority(r) {
		return nil, errTryAgain
	}
	if !q.Swap {
		if err := m.confirm(ctx, r); err != nil {
			return nil, err
		}
		text, revision := m.machine.load(string(q.Name))
		return &outcome{Text: text, Revision: revision}, nil
	}
	command, err := encodeCommand(q)
	if err != nil {
		return nil, err
	}
	end, _ := ctx.Deadline()
	left := time.Until(end)
	if left <= 0 { // do not call r.Apply, for which 0 means that there is no limit
		return nil, errTryAgain
	}
	f := r.Apply(command, left)
	if err := m.wait(ctx, f); err != nil {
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

// confirm checks that a read on this member returns the latest text. It returns nil if this member was still the leader
// at some moment during the call, and has applied all changes that were acknowledged before that moment.
func (m *member) confirm(ctx context.Context, r *raft.Raft) error {
	term := r.CurrentTerm()
	if m.barrier.Load() != term {
		if err := m.wait(ctx, r.Barrier(m.set.Timeout)); err != nil {
			return err
		}
		m.barrier.Store(term)
	}
	// Another leader would have a later term, and a majority of the voters would know this term. So if a majority still
	// has the same term as this member, this member is still the leader.
	var voters []string
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.Address) != m.set.Address {
			voters = append(voters, string(s.Address))
		}
	}
	replies := m.ask(voters)
	missing := (len(voters) + 1) / 2 // answers needed from others, because this member is part of the majority
	for range voters {
		if missing <= 0 {
			break
		}
		select {
		case a := <-replies:
			if a.err == nil && a.status.Cluster == m.cluster.Load() && a.status.Term == term {
				missing--
			}
		case <-ctx.Done():
			return errTryAgain
		}
	}
	if missing > 0 || r.State() != raft.Leader || r.CurrentTerm() != term {
		return errTryAgain
	}
	return nil
}

// wait waits until f has a result or ctx has ended.
func (m *member) wait(ctx context.Context, f raft.Future) error {
	ended := make(chan error, 1)
	m.work.Go(func() { ended <- f.Error() })
	select {
	case err := <-ended:
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout) {
			return errTryAgain // Raft has not proposed the change
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("the Raft cluster did not answer in time: %w", ctx.Err())
	}
}
