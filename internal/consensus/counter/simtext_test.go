package counter

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/tier"
)

// textSeeds is the first seed of the simulations in which clients load and swap a text, instead of using counters.
const textSeeds = 1 << 32

// textCommand loads a text or swaps it. end is called after the reply.
func (s *sim) textCommand(p *simProxy, id int, name string, c *clientCall, end func()) {
	revision, known := s.revisions[id]
	if c.read = c.read || !known; c.read {
		s.load(p, id, name, c, end)
		return
	}
	s.lastID++
	c.from, c.text = int64(revision), fmt.Sprint("text ", s.lastID)
	delete(s.revisions, id)
	c.line = fmt.Sprintf("swap %d for %q", c.from, c.text)
	p.engine.Swap(name, revision, c.text, func(next uint64, err error) {
		switch {
		case err != nil:
			c.refused = err.Error()[0] == 'N' // NOQUORUM, not UNCERTAIN
		case next == 0:
			c.refused, c.lost = true, true
		default:
			c.n, c.answered = int64(next), true
			s.revisions[id] = next
			if next != uint64(c.from)+1 {
				s.fail("revision %d was replaced by %d", c.from, next)
			}
			s.found(c.n, c.text)
		}
		end()
	})
}

func (s *sim) load(p *simProxy, id int, name string, c *clientCall, end func()) {
	c.line = "load"
	p.engine.Load(name, func(text string, revision uint64, err error) {
		if err == nil {
			c.n, c.answered, c.text = int64(revision), true, text
			s.revisions[id] = revision
			s.found(c.n, text)
		}
		end()
	})
}

// found records the text of a revision, which must always be the same.
func (s *sim) found(revision int64, text string) {
	if known, ok := s.texts[revision]; ok && known != text {
		s.fail("revision %d is %q, but was %q before", revision, text, known)
	}
	s.texts[revision] = text
	if (text == "") != (revision == 0) {
		s.fail("revision %d is %q", revision, text)
	}
}

// checkTexts checks the swaps that had no effect. Their texts must never have been read. If a swap has found a
// different revision from the one that it expected, another swap must have replaced the expected one.
func (s *sim) checkTexts() {
	written := map[string]bool{}
	for _, text := range s.texts {
		written[text] = true
	}
	for _, c := range s.calls {
		if c.refused && written[c.text] {
			s.fail("%q was read, although its swap had no effect", c.text)
		}
		if !c.lost {
			continue
		}
		replacedByOther := slices.ContainsFunc(s.calls, func(other *clientCall) bool {
			return other != c && !other.read && !other.refused && other.from == c.from && other.sent <= c.ended
		})
		if !replacedByOther {
			s.fail("%q was not written, although nobody else has replaced revision %d", c.text, c.from)
		}
	}
}

func TestNoTextIsLostOrReplacedTwice(t *testing.T) {
	seeds := tier.Seeds(1500, 50_000)
	var swaps, lost, uncertain, repairs atomic.Int64
	runSeeds("", textSeeds+tier.FirstSeed(t), seeds, func(seed uint64, s *sim) bool {
		if s.violation != "" {
			t.Errorf("seed %d: %s (RINGMAIN_TRACE_SEED=%d shows it)", seed, s.violation, seed)
			return false
		}
		for _, c := range s.calls {
			swaps.Add(oneIf(!c.read && c.answered))
			lost.Add(oneIf(c.lost))
			uncertain.Add(oneIf(!c.read && !c.refused && !c.answered))
		}
		repairs.Add(int64(s.repaired))
		return true
	})
	t.Logf("%d texts were replaced, %d not because of another swap, %d perhaps; %d servers were repaired", swaps.Load(), lost.Load(), uncertain.Load(), repairs.Load())
	if n := int64(seeds); swaps.Load() < 5*n || lost.Load() < n || uncertain.Load() < n/10 || repairs.Load() < n/8 {
		t.Error("the simulations have too few swaps or faults for a meaningful test")
	}
}
