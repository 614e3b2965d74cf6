package raftstore

import (
	"cmp"
	"math"
	"sync"
	"time"

	"ringmain/internal/store/delay"
)

const (
	// silence is how long a member may be silent on a calm machine before the others go on without it.
	silence = 500 * time.Millisecond
	// never is the silence of a member that this process has not heard yet.
	never = time.Duration(math.MaxInt64)
	// maxPeers bounds the members that a process remembers. Their addresses come from the leader.
	maxPeers = 64
)

// peers is what this member has measured of the others. All its times are those in which this process has run. Any goroutine may use it.
type peers struct {
	clock      delay.Clock
	standstill delay.Peak // of this process
	silence    time.Duration

	mu sync.Mutex
	by map[string]*peer // by address
}

type peer struct {
	heard time.Duration
	delay delay.Peak // of the answers that need no disk
	disk  diskReport
}

func newPeers(set *Settings) *peers {
	return &peers{silence: cmp.Or(set.silence, silence), by: map[string]*peer{}}
}

// hear notes that a message of a member has just arrived. If change is not nil, hear calls it with the lock held.
func (p *peers) hear(address string, change func(*peer)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by[address] == nil {
		if len(p.by) >= maxPeers {
			clear(p.by)
		}
		p.by[address] = &peer{}
	}
	p.by[address].heard = p.clock.Now()
	if change != nil {
		change(p.by[address])
	}
}

// silentFor returns the time since the last message of a member, or never.
func (p *peers) silentFor(address string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.by[address]; known != nil {
		return p.clock.Now() - known.heard
	}
	return never
}

// limit returns how long a member may be silent at present. It grows with the recent delays of this member. It also grows a little while
// this process stands still itself, because the others probably do so, too.
func (p *peers) limit(address string) time.Duration {
	extra := min(p.standstill.Value()/2, silence)
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.by[address]; known != nil {
		extra = max(extra, known.delay.Value())
	}
	return p.silence + extra
}

// isSilent reports whether a member has exceeded its limit.
func (p *peers) isSilent(address string) bool { return p.silentFor(address) >= p.limit(address) }

// diskOf returns the latest report of a member, or the zero report if the member has been silent for long.
func (p *peers) diskOf(address string) diskReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.by[address]; known != nil && p.clock.Now()-known.heard < patience {
		return known.disk
	}
	return diskReport{}
}
