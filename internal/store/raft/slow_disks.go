package raftstore

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ringmain/internal/store"
)

// An idle cluster does not use its disks. When there is a reason, the leader begins a round, in which all members probe their disks at the same
// time and in the same way. So it can tell one slow disk from a slow hour.

const (
	// roundInterval is the usual minimum time between two rounds.
	roundInterval = 5 * time.Second
	// muchSlower is the factor by which the leader's disk must be slower than those of a majority before it gives up the lead.
	muchSlower = 4
)

// disks is a member's part in the rounds. Times are from peers.clock.
type disks struct {
	asked  atomic.Bool               // SlowDisks was called, here or on a follower, and this has not been passed on or led to a round
	told   atomic.Pointer[toldDisks] // the latest list of a leader, which may be this member
	probed atomic.Uint64             // the latest round for which this member has begun a probe

	// Only the method attend uses these fields.
	round   uint64
	began   time.Duration // of the round
	wasSlow bool          // this member's disk, at the last review
	slow    int           // the number of slow disks, likewise
	gaveUp  uint64        // the latest round in which this member has tried to give up the lead
}

type toldDisks struct {
	slow []store.SlowDisk // immutable
	at   time.Duration
}

// SlowDisks implements store.Disks.
func (m *member) SlowDisks() []store.SlowDisk {
	m.disks.asked.Store(true)
	report := m.journal.disk.report()
	own := m.slowDisk(m.set.Address, report)
	var list []store.SlowDisk
	if told := m.disks.told.Load(); told != nil && m.peers.clock.Now()-told.at < patience {
		list = slices.DeleteFunc(slices.Clone(told.slow), func(d store.SlowDisk) bool { return d.Member == own.Member })
	}
	if report.staysSlow() {
		list = append(list, own)
	}
	slices.SortFunc(list, func(a, b store.SlowDisk) int { return cmp.Compare(a.Member, b.Member) })
	return list
}

func (m *member) slowDisk(address string, r diskReport) store.SlowDisk {
	return store.SlowDisk{Member: shownAddress(address), Folder: shortened(r.Folder), Sync: r.Sync}
}

// shownAddress returns a member's address as in its configuration.
func shownAddress(address string) string {
	if address == alone {
		return ""
	}
	return address
}

// shortened bounds a text from another member.
func shortened(text string) string { return text[:min(len(text), maxName)] }

// probe measures the disk, unless this member has done so for the round, or its last probe still hangs.
func (m *member) probe(round uint64) {
	if round != 0 && m.disks.probed.Load() != round {
		m.start(errand{what: "probe"}, func() {
			m.disks.probed.Store(round)
			if err := m.journal.disk.probe(round); err != nil {
				m.journal.noteTrial(err)
			}
		})
	}
}

// reviewDisks begins a round if one is due, and gives up the lead if the last one calls for this. It returns the latest round, and the disks
// that stay slow. own describes the disk of this member, which leads.
func (m *member) reviewDisks(ctx context.Context, r *raft.Raft, own diskReport) (round uint64, slow []store.SlowDisk) {
	d, now := &m.disks, m.peers.clock.Now()
	suspects := 0
	for _, s := range r.GetConfiguration().Configuration().Servers {
		address, disk := string(s.Address), own
		if address != m.set.Address {
			disk = m.peers.diskOf(address)
		}
		if disk.isSlow() {
			suspects++
		}
		if disk.staysSlow() {
			slow = append(slow, m.slowDisk(address, disk))
		}
	}
	d.told.Store(&toldDisks{slow, now})
	isWanted := d.asked.Swap(false) || suspects > 0
	if own.isSlow() && !d.wasSlow || suspects > d.slow || isWanted && (d.round == 0 || now-d.began >= roundInterval) {
		d.round, d.began = rand.Uint64()|1, now
	} else if own.Probe >= slowSync && d.gaveUp != d.round {
		m.yieldToQuickDisks(ctx, r, own)
	}
	d.wasSlow, d.slow = own.isSlow(), suspects
	if now-d.began >= roundInterval { // a member that hears of it only now need not take part
		return 0, slow
	}
	m.probe(d.round)
	return d.round, slow
}

// yieldToQuickDisks gives up the lead if the others can make a majority without this member, and were much quicker in the latest round.
// Otherwise, each write would wait for a slow disk anyway.
func (m *member) yieldToQuickDisks(ctx context.Context, r *raft.Raft, own diskReport) {
	d := &m.disks
	voters, needed := m.otherVoters(r)
	quick := slices.DeleteFunc(voters, func(address string) bool {
		other := m.peers.diskOf(address)
		return m.peers.isSilent(address) || d.round == 0 || other.Round != d.round || muchSlower*other.Probe > own.Probe
	})
	if len(quick) <= needed {
		return
	}
	d.gaveUp = d.round
	m.start(errand{what: "hand over"}, func() {
		m.set.Log.Warn("this proxy gives up the lead of the Raft cluster, because its disk is much slower than the others'",
			"folder", m.set.Data, "sync", own.Probe.Round(time.Millisecond))
		m.handOver(ctx, r, quick)
	})
}
