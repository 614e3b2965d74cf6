package state

import (
	"slices"
	"strings"
	"time"
)

// Patterns says which keys of a fleet are locks and counters. It has no secrets, because any account that follows the plan can read it.
// It is immutable once it is in a plan. Package patterns has the rules.
type Patterns struct {
	// List has the oldest pattern first. The first one that has a key decides its quorum.
	List []Pattern `json:"list,omitempty"`
	// Ignorers has some hosts of proxies that may ignore the patterns, and Objectors some of those that still have one that is Leaving.
	Ignorers  []string `json:"ignorers,omitempty"`
	Objectors []string `json:"objectors,omitempty"`
}

// MaxPatterns limits Patterns.List.
const MaxPatterns = 1024

// All returns the list. p may be nil.
func (p *Patterns) All() []Pattern {
	if p == nil {
		return nil
	}
	return p.List
}

// IsRestoring reports whether a restore of the pool has begun, and is neither complete nor dismissed.
func (p *Plan) IsRestoring() bool { return p.Backups != nil && len(p.Backups.Restores) > 0 }

// UnsettleCounters takes the patterns of counters back to StageBinding in a plan that is about to replace another one, if a restore or
// an adopted server may bring ordinary keys.
func (p *Plan) UnsettleCounters(before *Plan) {
	getsKeys := p.IsRestoring()
	for i := range min(len(before.Servers), len(p.Servers)) {
		if before.Servers[i].Condition.Code == Stranger && !p.Servers[i].Leftovers { // it has left, or was emptied
			continue
		}
		getsKeys = getsKeys || before.Servers[i].Condition.AwaitsAdoption() && !p.Servers[i].Condition.AwaitsAdoption()
	}
	if !getsKeys || p.Patterns == nil {
		return
	}
	next := *p.Patterns
	next.List = slices.Clone(next.List)
	for i, one := range next.List {
		if !one.IsLock() {
			next.List[i].Stage = min(one.Stage, StageBinding)
		}
	}
	p.Patterns = &next
}

// Pattern puts keys on a quorum. Unlike an entry of a file, it does not depend on the entries before it.
type Pattern struct {
	// ID names the pattern for as long as it is in the plan. It has only hexadecimal digits.
	ID string `json:"id"`
	// Keys is a glob. Except has the sorted globs of the keys that the file has given to a pool or to another quorum before.
	Keys   string   `json:"keys"`
	Except []string `json:"except,omitempty"`
	Quorum Quorum   `json:"quorum"`
	// MaxTTL is the longest max_ttl that the locks have had. It is 0 for counters.
	MaxTTL time.Duration `json:"max_ttl,omitempty"`
	// Added is when the pattern came into the plan, in Unix seconds.
	Added int64 `json:"added,omitempty"`
	Stage Stage `json:"stage,omitempty"`
	// Leaving is set once the members have removed the pattern from their files. It still applies.
	Leaving bool `json:"leaving,omitempty"`
}

// IsLock reports whether the keys are locks, and not counters.
func (p Pattern) IsLock() bool { return p.MaxTTL > 0 }

// Stage says how far a fleet can rely on a Pattern.
type Stage uint8

// The stages. Their numbers are part of the format.
const (
	StageAnnounced Stage = iota // proxies may still have permits from plans without the pattern
	StageBinding                // they have none, but clients may hold its keys as ordinary keys
	StageSettled                // no client does, and no number awaits its adoption by a counter, so its keys need no pool
)

// Quorum identifies the servers of a Pattern.
type Quorum struct {
	// Name is that in the file of one member, and only for operators.
	Name string `json:"name"`
	// Nodes has the addresses in their normal form.
	Nodes []string `json:"nodes"`
	// ID is the random name in the identities of its servers, or "" if that is unknown.
	ID string `json:"id,omitempty"`
}

// IsSame also recognises a quorum whose servers were replaced or renamed. Its servers then refuse the proxies with the wrong list.
func (q Quorum) IsSame(other Quorum) bool {
	shared := 0
	for i := range min(len(q.Nodes), len(other.Nodes)) {
		if q.Nodes[i] == other.Nodes[i] {
			shared++
		}
	}
	return 2*shared > max(len(q.Nodes), len(other.Nodes)) || q.ID != "" && q.ID == other.ID
}

// HasOriginOf reports whether two quorums are the same, or follow each other through restores. A restore keeps the ID up to its first dot.
func (q Quorum) HasOriginOf(other Quorum) bool {
	own, _, _ := strings.Cut(q.ID, ".")
	theirs, _, _ := strings.Cut(other.ID, ".")
	return own != "" && own == theirs
}

// IsValid checks patterns from outside. p may be nil.
func (p *Patterns) IsValid() bool {
	return len(p.All()) <= MaxPatterns && !slices.ContainsFunc(p.All(), func(one Pattern) bool { return !one.isValid() })
}

func (p Pattern) isValid() bool {
	const maxID, longestTTL = 32, 24 * time.Hour
	isOther := func(c byte) bool { return (c < '0' || c > '9') && (c < 'a' || c > 'f') }
	return p.ID != "" && len(p.ID) <= maxID && !slices.ContainsFunc([]byte(p.ID), isOther) && p.MaxTTL >= 0 && p.MaxTTL <= longestTTL
}
