package api

import "context"

// Counters is about the counters that a change of the patterns hides. Any goroutine may call its methods.
type Counters interface {
	// HiddenCounters does not block.
	HiddenCounters() []HiddenCounters
	// AdoptCounters gives each unused counter the number in its ordinary key. It deletes nothing, and can be repeated after an error. Unless
	// force is set, it refuses if a proxy may lack the patterns, or a server cannot be searched. With force, it also accepts the
	// counters in Adoption.Behind as they are.
	AdoptCounters(ctx context.Context, force bool) (Adoption, error)
}

// HiddenCounters describes counters whose values are not where clients look for them. It has no keys, because anybody may read the status.
type HiddenCounters struct {
	// Unadopted has the patterns of Quorum with counters that are refused, because their ordinary keys have numbers.
	Unadopted []string
	// Behind has those with counters that are lower than their ordinary keys, and were not just lowered after their adoption.
	Behind []string
	// Left is how many counters Quorum has that no pattern gives to it any more.
	Left   int
	Quorum string
	// Pool is set instead of all others if its proxies have had counters lately, and this one has none.
	Pool string
	// Newcomer is set instead of all others if new counters are refused until a pool has adopted a server.
	Newcomer Newcomer
}

// Newcomer names a node with data that its pool has never used.
type Newcomer struct{ Pool, Node string }

// Adoption is the result of AdoptCounters.
type Adoption struct {
	// Adopted has the counters that have got their numbers, and Expiring those of them whose ordinary keys have a TTL.
	Adopted  SomeKeys `json:"adopted"`
	Expiring SomeKeys `json:"expiring"`
	// Used has the counters that were in use, and Behind those of them as in HiddenCounters.Behind.
	Used   SomeKeys `json:"used"`
	Behind SomeKeys `json:"behind"`
	// Others has the ordinary keys without an integer.
	Others SomeKeys `json:"others"`
	// Restored is set if some of Adopted are on a quorum that was restored from a backup.
	Restored bool `json:"restored,omitempty"`
	// Skipped is the first obstacle that force has overruled.
	Skipped string `json:"skipped,omitempty"`
}

// SomeKeys counts keys, and describes the first few.
type SomeKeys struct {
	Count    int      `json:"count"`
	Examples []string `json:"examples,omitempty"`
}
