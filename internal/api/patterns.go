package api

// Patterns says which keys a fleet keeps on quorums, and who disagrees.
type Patterns struct {
	Planned []Pattern `json:"planned,omitempty"`
	// Unfollowed is set if a sidecar from URLs has found these in a plan that it does not follow.
	Unfollowed bool `json:"unfollowed,omitempty"`
	// Unshared has the patterns of this proxy that the plan lacks, or that other proxies may not heed yet.
	Unshared []Pattern `json:"unshared,omitempty"`
	// Ignorers has up to three hosts of proxies that may ignore the patterns, and Objectors of those that still have one that is leaving.
	Ignorers  []string `json:"ignorers,omitempty"`
	Objectors []string `json:"objectors,omitempty"`
}

// Pattern is a pattern of locks or counters.
type Pattern struct {
	// Kind is "lock" or "counter".
	Kind string `json:"kind"`
	Keys string `json:"keys"`
	// Except has the earlier patterns that take some of these keys elsewhere.
	Except []string `json:"except,omitempty"`
	Quorum string   `json:"quorum"`
	Nodes  []string `json:"nodes"`
	// Initialised is set if the fleet has seen an identity on these servers.
	Initialised bool `json:"-"`
	// Settled is set once locks and new counters no longer depend on the pool.
	Settled bool `json:"settled,omitempty"`
	// Leaving is set once the members have removed the pattern from their files.
	Leaving bool `json:"leaving,omitempty"`
	// Refused is set if this proxy refuses the keys: it lacks a planned pattern or its quorum, or waits for the fleet to heed an unshared one.
	Refused bool `json:"refused,omitempty"`
	// Part is a text such as `"counter:rate:*" within "counter:*"` if Leaving and Refused concern only the keys of new exceptions.
	Part string `json:"-"`
}
