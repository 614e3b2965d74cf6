package simtest

import (
	"context"
	"errors"
	"time"

	realfleet "ringmain/internal/fleet"
	"ringmain/internal/store"
)

// modelStore is the store of a fleet.
type modelStore struct {
	texts     map[string]string
	revisions map[string]uint64
	down      int // the number of outages in progress
	// stored, if set, is called with each new plan and the process that has written it, before its notices are written.
	stored func(by *process, plan string)
	// ordered, if set, is called once when the orders have changed, before the writer has the reply.
	ordered func()
	// loaded, if set, is called when a process reads a register, before it has the reply.
	loaded func(by *process, name string)
	// raft, if set, makes each operation take its way through the members. Otherwise, the store is quick whenever it works.
	raft *modelRaft
}

// storeClient is the store as one process sees it. It implements store.Store.
type storeClient struct{ p *process }

func (c storeClient) Register(name string) store.Register { return modelRegister{c.p, name} }
func (storeClient) Close() error                          { return nil }

// modelRegister implements store.Register.
type modelRegister struct {
	p    *process
	name string
}

var errStoreDown = errors.New("the store does not answer")

// reach takes the time that a request or a reply needs. So an outage can also lose the reply to a request that was executed.
func (m modelRegister) reach(ctx context.Context) error {
	if m.p.pace.sleep(m.p.r.between(0, time.Millisecond)); m.p.r.store.down > 0 || m.p.storeCuts > 0 {
		m.p.pace.Wait(ctx, m.p.pace.Clock()+realfleet.StoreTimeout, nil)
		return errStoreDown
	}
	return ctx.Err()
}

func (m modelRegister) Load(ctx context.Context) (string, uint64, error) {
	s := &m.p.r.store
	var text string
	var revision uint64
	load := func() {
		if text, revision = s.texts[m.name], s.revisions[m.name]; s.loaded != nil {
			s.loaded(m.p, m.name)
		}
	}
	if s.raft != nil {
		if err := s.raft.do(ctx, m.p, raftInMemory, load); err != nil {
			return "", 0, err
		}
		return text, revision, nil
	}
	if err := m.reach(ctx); err != nil {
		return "", 0, err
	}
	load()
	return text, revision, nil
}

func (m modelRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	var swapped bool
	var err error
	if m.p.r.store.raft != nil {
		swapped, err = m.swapInRaft(ctx, revision, text)
	} else if err = m.reach(ctx); err == nil {
		if swapped = m.replace(revision, text); swapped {
			err = m.reach(ctx)
		}
	}
	if err != nil || !swapped {
		return 0, false, err
	}
	return revision + 1, true, nil
}

// swapInRaft is Swap with a modelRaft. If the leader changes after the Swap has taken effect, its outcome is unknown.
func (m modelRegister) swapInRaft(ctx context.Context, revision uint64, text string) (swapped bool, err error) {
	s, kind, attempts := &m.p.r.store, raftOnDisk, 0
	if s.raft.keepsInMemory(m.name) && text != "" && s.texts[m.name] != "" {
		kind = raftInMemory
	}
	err = s.raft.do(ctx, m.p, kind, func() {
		attempts++
		swapped = m.replace(revision, text)
	})
	if attempts > 1 && !swapped {
		err = errStoreDown
	}
	return swapped, err
}

// replace is the effect of Swap.
func (m modelRegister) replace(revision uint64, text string) (swapped bool) {
	s := &m.p.r.store
	if s.revisions[m.name] != revision {
		return false
	}
	s.texts[m.name], s.revisions[m.name] = text, revision+1
	if s.stored != nil && m.name == "plan/main" {
		s.stored(m.p, text)
	}
	if m.name == "orders/main" {
		callOnce(&s.ordered)
	}
	return true
}
