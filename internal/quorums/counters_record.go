package quorums

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/consensus/counter"
)

const (
	// counterRecordName is that of the text with a quorum's counterRecord.
	counterRecordName = "counters"
	// maxSettlements limits counterRecord.Settled.
	maxSettlements = 256
)

// counterRecord is what a quorum remembers about its patterns of counters, because proxies store nothing.
type counterRecord struct {
	// Settled has the latest entry last. It only counts while a pool cannot be asked, because a pattern may have been removed since.
	Settled []settlement `json:"settled,omitempty"`
	// Left describes the counters that no pattern gives to the quorum, and LeftSince is when they were first found, in Unix seconds.
	Left      string `json:"left,omitempty"`
	LeftSince int64  `json:"left_since,omitempty"`
	// Restored is set if the counters are from a backup.
	Restored bool `json:"restored,omitempty"`
}

// settlement says that some pools have had no number for the counters of a pattern to adopt.
type settlement struct {
	Placement string `json:"placement"` // see CounterPools
	Pattern   string `json:"pattern"`   // see counterKeys.id
	// InFleets is set if that includes the pools of fleets, which otherwise have a record of their own.
	InFleets bool `json:"in_fleets,omitempty"`
}

// id changes if the pattern can get further keys from the pools.
func (k *counterKeys) id() string {
	globs := []string{k.pattern.Keys}
	for _, other := range k.setup.cfg.Patterns()[:slices.Index(k.setup.counters, k)] {
		if other.Owner() && other.MayOverlap(k.pattern) {
			globs = append(globs, other.Keys)
		}
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", globs)))
}

// decodeCounterRecord parses a text from a quorum. An invalid text counts as empty.
func decodeCounterRecord(text string) *counterRecord {
	r := &counterRecord{}
	if json.Unmarshal([]byte(text), r) != nil {
		return &counterRecord{}
	}
	return r
}

func (r *counterRecord) encode() string {
	text, _ := json.Marshal(r) // cannot fail: it has only plain values
	return string(text)
}

func (r *counterRecord) settles(placement, pattern string, inFleets bool) bool {
	return slices.ContainsFunc(r.Settled, func(s settlement) bool {
		return s.Placement == placement && s.Pattern == pattern && (s.InFleets || !inFleets)
	})
}

func (r *counterRecord) settle(s settlement) {
	if !r.settles(s.Placement, s.Pattern, s.InFleets) {
		r.Settled = append(r.Settled[max(0, len(r.Settled)+1-maxSettlements):], s)
	}
}

// unsettle forgets the patterns of a placement for which isVoid returns true.
func (r *counterRecord) unsettle(placement string, isVoid func(pattern string) bool) {
	r.Settled = slices.DeleteFunc(r.Settled, func(s settlement) bool { return s.Placement == placement && isVoid(s.Pattern) })
}

// editRecord changes the record of a quorum, unless that is embedded or persists nothing. edit may be called several times.
func (all *Quorums) editRecord(ctx context.Context, q *runner, edit func(*counterRecord)) error {
	return all.editText(ctx, q, counterRecordName, func(text string) string {
		r := decodeCounterRecord(text)
		before := r.encode()
		if edit(r); r.encode() == before {
			return text
		}
		return r.encode()
	})
}

// editText is editRecord for any text. It writes nothing if edit returns its argument.
func (all *Quorums) editText(ctx context.Context, q *runner, name string, edit func(text string) string) error {
	const attempts = 5
	register := all.Text(q.name, name)
	if register == nil || q.embedded != nil {
		return nil
	}
	for range attempts {
		text, revision, err := register.Load(ctx)
		if err != nil {
			return err
		}
		next := edit(text)
		if next == text {
			return nil
		}
		if _, swapped, err := register.Swap(ctx, revision, next); swapped || err != nil {
			return err
		}
	}
	return errors.New("other proxies keep changing the quorum's record of counters")
}

// recordSettled records all patterns of counters as settled.
func (all *Quorums) recordSettled(ctx context.Context, s *setup, placement string, inFleets bool) error {
	for _, k := range s.counterPatterns() {
		if err := all.editRecord(ctx, k.quorum, func(r *counterRecord) { r.settle(settlement{placement, k.id(), inFleets}) }); err != nil {
			return err
		}
	}
	return nil
}

// voidRecords undoes recordSettled. If that fails, the first number that a search finds makes up for it.
func (all *Quorums) voidRecords(ctx context.Context, s *setup) {
	for _, k := range s.counterPatterns() {
		_ = all.editRecord(ctx, k.quorum, func(r *counterRecord) {
			r.unsettle(all.pools.Placement(), func(pattern string) bool { return pattern == k.id() })
		})
	}
}

// restoredRecord returns the key and the content of the register with the record of a restored quorum.
func restoredRecord() (key, content string) {
	return counter.RestoredText(counterRecordName, (&counterRecord{Restored: true}).encode())
}
