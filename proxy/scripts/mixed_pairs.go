package scripts

import (
	"maps"
	"sync"
	"sync/atomic"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/locate"
)

// Pair has two mixed keys that a request has used together, and that are on one server by luck. The Pair with only a Pool stands
// for uses whose keys are not all known.
type Pair struct{ Pool, First, Other string }

const (
	// maxPairs is how many pairs a Pairs keeps, and maxPairKey the length of their keys in bytes. Other uses count as unknown.
	maxPairs   = 128
	maxPairKey = 512
)

// Pairs collects pairs until Take is called. The zero value is ready. Any goroutine may use it. Only a new pair takes a lock.
type Pairs struct {
	mu   sync.Mutex                           // for changes of seen
	seen atomic.Pointer[map[Pair]MixedSource] // the map is immutable
}

// Take returns the pairs since the previous call, each with its first source.
func (p *Pairs) Take() map[Pair]MixedSource {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := p.load()
	p.seen.Store(nil)
	return taken
}

func (p *Pairs) load() map[Pair]MixedSource {
	if m := p.seen.Load(); m != nil {
		return *m
	}
	return nil
}

// add adds two keys, which are both nil if they are not known. It copies its arguments.
func (p *Pairs) add(pool string, first, other []byte, kind metric.Mixed, name []byte) {
	seen := p.load()
	if _, covered := seen[Pair{Pool: pool}]; covered {
		return
	}
	if _, known := seen[Pair{pool, string(first), string(other)}]; known {
		return
	}
	pair := Pair{Pool: pool}
	if len(seen) < maxPairs && max(len(first), len(other)) <= maxPairKey {
		pair = Pair{pool, string(first), string(other)}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next := map[Pair]MixedSource{pair: {pool, kind, string(name)}}
	maps.Copy(next, p.load())
	p.seen.Store(&next)
}

// pairKeys pairs first with each key of a request that has another hash tag and the same place.
func (c Checker) pairKeys(first []byte, cmd *command.Command, args [][]byte, kind metric.Mixed, name []byte) {
	pool, place := c.PoolName(first), c.Place(first)
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		if !c.Together(first, args[i]) && c.Place(args[i]) == place {
			c.Counter.List.Pairs.add(pool, first, args[i], kind, name)
		}
	}
	c.noteFamilies(first, cmd, args, kind, name)
	if c.hidesKeys(cmd, args) {
		c.noteFamily(first, kind, name)
		c.Counter.List.Pairs.add(pool, nil, nil, kind, name)
	}
}

// hidesKeys reports whether a request with mixed keys may use further ones, which no guard reports.
func (c Checker) hidesKeys(cmd *command.Command, args [][]byte) bool {
	switch {
	case ByText(cmd):
		script := c.Counter.Scripts.Keep(args[1])
		return script == nil || !script.proven(false)
	case ByDigest(cmd):
		script := c.Counter.Scripts.FindText(args[1])
		return script == nil || !script.proven(false)
	case locate.IsSort(cmd):
		option, _ := locate.FindPattern(args, func([]byte) bool { return true })
		return option != ""
	}
	return Runs(cmd.ID())
}
