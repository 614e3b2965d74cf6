package cli

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/wording"
)

// quorumKey is the output of `ringmain explain` for the key of a lock or a counter. Such a key belongs to a quorum, not
// to a pool.
type quorumKey struct {
	Key    string `json:"key"` // printable text, like the field Key of type explanation
	KeyHex string `json:"key_hex"`
	// Kind is lock or counter.
	Kind string `json:"kind"`
	// Pattern is the pattern that the key matches. PatternPath is the path of this pattern in the
	// configuration, such as locks[0].
	Pattern     string `json:"pattern"`
	PatternPath string `json:"pattern_path"`
	Quorum      string `json:"quorum"`
	// Servers has the addresses of the quorum's servers. If these servers are embedded, the list is empty. Majority is the
	// number of servers that must agree.
	Servers  []string `json:"servers"`
	Majority int      `json:"majority"`
}

// patternOf returns the first pattern that a key matches, from the patterns of all locks and counters.
func patternOf(cfg *config.Config, key []byte) (p config.Pattern, found bool) {
	patterns := cfg.Patterns()
	i := slices.IndexFunc(patterns, func(p config.Pattern) bool { return command.NewGlob(p.Keys).Matches(key) })
	if i < 0 {
		return p, false
	}
	return patterns[i], true
}

func quorumKeyOf(cfg *config.Config, p config.Pattern, key []byte) *quorumKey {
	q := cfg.Quorums[p.Quorum]
	return &quorumKey{
		Key: escape(key), KeyHex: hex.EncodeToString(key), Kind: p.Kind, Pattern: escape([]byte(p.Keys)), PatternPath: p.Path,
		Quorum: p.Quorum, Servers: append([]string{}, q.Nodes...), Majority: q.Servers()/2 + 1,
	}
}

// print writes the output as text.
func (k *quorumKey) print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "key\t\"%s\"\n", k.Key)
	fmt.Fprintf(t, "%s\tby %s \"%s\"\n", k.Kind, k.PatternPath, k.Pattern)
	fmt.Fprintf(t, "quorum\t%s\t%s\n", k.Quorum, cmp.Or(strings.Join(k.Servers, ", "), "embedded"))
	fmt.Fprintf(t, "majority\t%s\n", wording.Count(k.Majority, "server"))
	return t.Flush()
}

// quorumSummary returns the numbers of quorums and patterns as text, for example ", 1 quorum, 2 lock patterns". If there
// are no quorums, it returns "".
func quorumSummary(cfg *config.Config) string {
	text := ""
	for _, part := range []struct {
		n     int
		thing string
	}{{len(cfg.Quorums), "quorum"}, {len(cfg.Locks), "lock pattern"}, {len(cfg.Counters), "counter pattern"}} {
		if part.n > 0 {
			text += ", " + wording.Count(part.n, part.thing)
		}
	}
	return text
}

// printQuorums prints a line for each quorum. The line contains the patterns of the quorum, and hashes of its settings.
// All proxies that use the quorum must have the same hashes.
func printQuorums(w io.Writer, cfg *config.Config) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Quorums)) {
		q := cfg.Quorums[name]
		var uses []string
		for _, p := range cfg.Patterns() {
			if p.Quorum == name {
				uses = append(uses, p.Name())
			}
		}
		if cfg.Topology.Quorum == name {
			uses = append(uses, "topology.store")
		}
		fmt.Fprintf(w, "quorum: %s: %d of %s must agree on %s; all proxies must show the same hashes: servers %s, settings %s\n",
			name, q.Servers()/2+1, wording.Count(q.Servers(), "server"), cmp.Or(strings.Join(uses, ", "), "nothing"), q.SetHash(), cfg.SettingsHash(name))
	}
}
