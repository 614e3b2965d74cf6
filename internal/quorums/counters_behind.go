package quorums

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/fleet/patterns"
	"ringmain/internal/wording"
)

// While a pattern is away, as during a rollback, clients count in the ordinary keys. A counter that is behind its ordinary key afterwards
// gives numbers twice. Clients may also lower a counter on purpose, so the quorum remembers the ordinary numbers that are accounted for.

const (
	// accountedName is that of the text with the results of counterPair.digest for these numbers, the latest last, separated by spaces.
	accountedName = "accounted"
	// maxAccounted limits them. A number that is forgotten can only cause a needless warning.
	maxAccounted = 50_000
)

func (c *counterPair) isBehind() bool {
	return c.err == nil && c.register.Exists && c.number.Found && c.register.N < c.number.N
}

// digest identifies the ordinary key with its present number.
func (c *counterPair) digest() string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%d %s", c.number.N, c.name)))
}

// withAccounted returns a text with further digests.
func withAccounted(text string, digests []string) string {
	list := strings.Fields(text)
	known := setOf(list)
	for _, digest := range digests {
		if !known[digest] {
			list = append(list, digest)
		}
	}
	return strings.Join(list[max(0, len(list)-maxAccounted):], " ")
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, s := range list {
		set[s] = true
	}
	return set
}

// byQuorum calls f for each quorum with its part of a list, until it fails.
func byQuorum(list []*counterPair, f func(q *runner, own []*counterPair) error) error {
	for len(list) > 0 {
		q := list[0].keys.quorum
		var own, others []*counterPair
		for _, c := range list {
			if c.keys.quorum == q {
				own = append(own, c)
			} else {
				others = append(others, c)
			}
		}
		if err := f(q, own); err != nil {
			return err
		}
		list = others
	}
	return nil
}

// account records that the present ordinary numbers of some counters are no reason for a warning.
func (all *Quorums) account(ctx context.Context, list []*counterPair) error {
	return byQuorum(list, func(q *runner, own []*counterPair) error {
		var digests []string
		for _, c := range own {
			digests = append(digests, c.digest())
		}
		return all.editText(ctx, q, accountedName, func(text string) string { return withAccounted(text, digests) })
	})
}

// findBehind returns the counters of a list that are behind a number that is not accounted for.
func (all *Quorums) findBehind(ctx context.Context, list []*counterPair) (behind []*counterPair, _ error) {
	list = slices.DeleteFunc(slices.Clone(list), func(c *counterPair) bool { return !c.isBehind() })
	err := byQuorum(list, func(q *runner, own []*counterPair) error {
		return all.editText(ctx, q, accountedName, func(text string) string { // called once, because it changes nothing
			known := setOf(strings.Fields(text))
			behind = append(behind, slices.DeleteFunc(own, func(c *counterPair) bool { return known[c.digest()] })...)
			return text
		})
	})
	return behind, err
}

// noteBehind remembers the results of findBehind for the status.
func (all *Quorums) noteBehind(ctx context.Context, list []*counterPair) error {
	behind, err := all.findBehind(ctx, list)
	h := all.hidden
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range behind {
		if len(h.behind) == maxUnadopted || slices.Contains(h.behind, c.name) {
			continue
		}
		if h.behind = append(h.behind, c.name); len(h.behind) == 1 {
			all.Log.Warn("counters are lower than their ordinary keys, and may give numbers twice: ringmain quorum adopt names them",
				"example", wording.LoggedText(all.Log, describeKey(c.name)), "counter", c.register.N, "ordinary", c.number.N)
			signal(h.news)
		}
	}
	return err
}

// behind returns the names that noteBehind has remembered.
func (all *Quorums) behind() []string {
	all.hidden.mu.Lock()
	defer all.hidden.mu.Unlock()
	return slices.Clone(all.hidden.behind)
}

// recheckBehind forgets the remembered counters that have caught up, or whose numbers are accounted for.
func (all *Quorums) recheckBehind(ctx context.Context) {
	names := all.behind()
	list, err := all.compare(ctx, all.current.Load(), names, patterns.AllPools)
	if err != nil {
		return
	}
	behind, err := all.findBehind(ctx, list)
	if err != nil {
		return
	}
	remains := map[string]bool{}
	var caughtUp []*counterPair
	for _, c := range list {
		remains[c.name] = slices.Contains(behind, c) || cmp.Or(c.err, c.number.Err) != nil
		if !remains[c.name] && c.number.Found && !c.isBehind() {
			caughtUp = append(caughtUp, c)
		}
	}
	_ = all.account(ctx, caughtUp) // it only spares a warning if they are lowered later
	h := all.hidden
	h.mu.Lock()
	defer h.mu.Unlock()
	h.behind = slices.DeleteFunc(h.behind, func(name string) bool { return !remains[name] && slices.Contains(names, name) })
}
