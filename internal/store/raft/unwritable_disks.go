package raftstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ringmain/internal/store"
)

// An idle cluster writes nothing, and so would only meet a full disk in the next failover. A member that is asked for its status has all
// members make a trial. It asks them directly, because members that cannot write may be unable to elect a leader.

const (
	// trialInterval is the minimum time between two requests for a member's trial.
	trialInterval = 400 * time.Millisecond
	// trialWait limits the wait for the answers. A later one counts in the next call.
	trialWait = 500 * time.Millisecond
)

// trialReply is the answer to askTrial.
type trialReply struct {
	Folder string
	// Failure is the result of journal.try.
	Failure string `json:",omitempty"`
}

// trials has the latest request for the trial of each member, including this one.
type trials struct {
	mu sync.Mutex
	by map[string]*trialRequest // by address
}

// trialRequest is guarded by trials.mu, apart from its channel.
type trialRequest struct {
	began time.Time
	ended chan struct{}
	// These fields are those of the request before, until this one has ended.
	reply        trialReply
	isUnanswered bool
}

// UnwritableDisks implements store.Disks.
func (m *member) UnwritableDisks() (list []store.UnwritableDisk) {
	for _, q := range m.requestTrials() {
		select {
		case <-q.ended:
		case <-time.After(trialWait - time.Since(q.began)):
		}
	}
	m.trials.mu.Lock()
	defer m.trials.mu.Unlock()
	for _, address := range slices.Sorted(slices.Values(m.set.Members)) {
		if a := m.trials.by[address].reply; a.Failure != "" {
			list = append(list, store.UnwritableDisk{Member: shownAddress(address), Folder: shortened(a.Folder), Cause: shortened(a.Failure)})
		}
	}
	return list
}

// requestTrials sends the requests that are due, and returns those that are worth waiting for.
func (m *member) requestTrials() (awaited []*trialRequest) {
	m.trials.mu.Lock()
	defer m.trials.mu.Unlock()
	for _, address := range m.set.Members {
		last := m.trials.by[address]
		if last == nil || time.Since(last.began) >= trialInterval {
			next := &trialRequest{began: time.Now(), ended: make(chan struct{})}
			if last != nil {
				next.reply, next.isUnanswered = last.reply, last.isUnanswered
			}
			if m.start(errand{"trial", address}, func() { m.requestTrial(address, next) }) {
				m.trials.by[address] = next
			}
		}
		// A dead machine must not delay each status, but one that has come back since the last counts at once.
		q := m.trials.by[address]
		if !q.isUnanswered || time.Since(last.began) > patience || !m.peers.isSilent(address) {
			awaited = append(awaited, q)
		}
	}
	return awaited
}

// requestTrial completes q. A member that does not answer is not known to have failed.
func (m *member) requestTrial(address string, q *trialRequest) {
	defer close(q.ended)
	var a trialReply
	var err error
	if address == m.set.Address {
		a = m.answerTrial(context.Background())
	} else if err = m.wire.call(context.Background(), address, askTrial, nil, &a); err != nil && !errors.Is(err, errSilent) {
		// The idle connection may have been to an earlier process. The first call has dropped the others.
		err = m.wire.call(context.Background(), address, askTrial, nil, &a)
	}
	m.trials.mu.Lock()
	defer m.trials.mu.Unlock()
	q.reply, q.isUnanswered = a, err != nil
}

// answerTrial executes askTrial.
func (m *member) answerTrial(ctx context.Context) trialReply {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	return trialReply{Folder: m.set.Data, Failure: m.journal.try(ctx)}
}

// retryDisk repeats the trial while the disk fails, so that this member recovers even if nobody asks.
func (m *member) retryDisk(ctx context.Context) {
	m.start(errand{what: "retry disk"}, func() {
		select {
		case <-ctx.Done():
		case <-time.After(usualPause):
			m.journal.try(ctx)
		}
	})
}
