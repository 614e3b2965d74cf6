package api

import (
	"strings"
	"time"
)

// Figures are the counters that the dashboard and top show. They count from the start of the process.
type Figures struct {
	Version string `json:"version"`
	// At is the time at which the counters were read.
	At time.Time `json:"at"`
	// Protected is set if only operators with the token can see what clients do.
	Protected bool `json:"activity_needs_token"`
	// HasToken is set if a token is configured. Without one, nothing that needs it can be had over HTTP.
	HasToken bool `json:"has_token"`
	// TokenFile is the path of the token, if it comes from a file.
	TokenFile string `json:"token_file,omitempty"`
	Clients   struct {
		Connected int    `json:"connected"`
		Accepted  uint64 `json:"accepted"`
		Refused   uint64 `json:"refused"`
	} `json:"clients"`
	Commands struct {
		Results  map[string]uint64 `json:"results"`
		Duration Durations         `json:"duration"`
	} `json:"commands"`
	Buffers struct {
		Bytes int `json:"bytes"`
		Limit int `json:"limit_bytes"`
	} `json:"buffers"`
	// Bounds are the upper bounds of Durations.Buckets, in seconds. The last bucket has no upper bound.
	Bounds  []float64       `json:"latency_bounds_seconds"`
	Servers []ServerFigures `json:"servers"`
}

// ServerFigures are the counters of a server.
type ServerFigures struct {
	Pool     string    `json:"pool"`
	Node     string    `json:"node"`
	Requests Durations `json:"requests"`
	// Replies is the server's own part of Requests, and Replicas has that of each replica in use.
	Replies  Durations        `json:"replies"`
	Replicas []ReplicaFigures `json:"replicas,omitempty"`
	// Errors counts the commands that failed on the server, and Causes splits them by metric.Failure.
	Errors uint64            `json:"errors"`
	Causes map[string]uint64 `json:"errors_by_cause"`
	// ConnectionErrors also grows while no client sends anything.
	ConnectionErrors uint64 `json:"connection_errors"`
	InFlight         int    `json:"in_flight"`
	// ClientHits and ClientMisses are the node's metric.Lookups, whereas Usage has the server's own counts.
	ClientHits   uint64 `json:"client_hits"`
	ClientMisses uint64 `json:"client_misses"`
	// Full is set if the server has reached its limit, and does not evict.
	Full bool `json:"full,omitempty"`
	// Waits has the longest wait first.
	Waits []Wait `json:"waits,omitempty"`
	// Outage is nil unless commands have waited for the server in the last 15 minutes.
	Outage *Outage `json:"outage,omitempty"`
	Usage
}

// ReplicaFigures is a metric.Replica for JSON.
type ReplicaFigures struct {
	Address string    `json:"address"`
	Delay   Durations `json:"delay"`
}

// Wait describes the commands of this proxy that have waited for a node for a second or more, with the same cause.
type Wait struct {
	// Cause is a metric.WaitCause. If it is "replica", Replica is the address of the one whose confirmation is missing.
	Cause    string `json:"cause"`
	Replica  string `json:"replica,omitempty"`
	Commands int    `json:"commands"`
	// Seconds is how long the oldest has waited.
	Seconds float64 `json:"seconds"`
}

// Outage sums up the latest waits of this proxy's commands for a node that had failed or was silent.
type Outage struct {
	// Began is when the first wait began, and Ended when the latest one ended.
	Began          time.Time `json:"began"`
	Ended          time.Time `json:"ended"`
	Commands       uint64    `json:"commands"`
	LongestSeconds float64   `json:"longest_seconds"`
	// Of the commands, Failed have got an error, and Forgotten were plain writes that have succeeded without the node.
	Failed    uint64 `json:"failed"`
	Forgotten uint64 `json:"forgotten"`
}

// Durations is a metric.Histogram of durations, for JSON.
type Durations struct {
	Count   uint64   `json:"count"`
	Seconds float64  `json:"seconds"`
	Buckets []uint64 `json:"buckets"`
}

// Usage is a health.Usage for JSON. A figure is nil if the server does not report it.
type Usage struct {
	ReportedAt  time.Time `json:"reported_at,omitzero"`
	Memory      *int64    `json:"memory_bytes,omitempty"`
	MemoryLimit *int64    `json:"memory_limit_bytes,omitempty"`
	NotCounted  int64     `json:"memory_not_counted_bytes,omitempty"`
	Policy      string    `json:"memory_policy,omitempty"`
	Keys        *int64    `json:"keys,omitempty"`
	Hits        *int64    `json:"hits,omitempty"`
	Misses      *int64    `json:"misses,omitempty"`
	Evictions   *int64    `json:"evictions,omitempty"`
	Persistence
}

// Persistence says whether a server saves its data.
type Persistence struct {
	// Saving is append_only, snapshots or nothing, or "" if the server does not tell.
	Saving string `json:"saving,omitempty"`
	// SaveFailed is set if its latest attempt has failed.
	SaveFailed bool `json:"save_failed,omitempty"`
}

// HasAppendOnlyFile reports whether the server is known to save each write.
func (p Persistence) HasAppendOnlyFile() bool { return p.Saving == "append_only" }

// EvictsAnyKey reports whether the server's policy always finds room.
func (u Usage) EvictsAnyKey() bool { return strings.HasPrefix(u.Policy, "allkeys-") }

// Fill returns the part of the limit that the server uses, as it counts itself. ok is false if it has no limit, or EvictsAnyKey.
func (u Usage) Fill() (part float64, ok bool) {
	if u.Memory == nil || u.MemoryLimit == nil || u.EvictsAnyKey() {
		return 0, false
	}
	return float64(max(0, *u.Memory-u.NotCounted)) / float64(*u.MemoryLimit), true
}

// Reaches reports whether the server uses this part of its limit, and is not known to make room by itself. With a volatile
// or unknown policy, only evictions show that it does.
func (u Usage) Reaches(part float64) bool {
	fill, ok := u.Fill()
	return ok && fill >= part && (u.Policy == "noeviction" || u.Evictions == nil || *u.Evictions == 0)
}

// KeyList has two lists of keys: the keys with the most commands, and the keys with the most bytes.
type KeyList struct {
	// Seconds is the length of the period in which commands and bytes were counted.
	Seconds    int         `json:"seconds"`
	ByCommands []KeyCounts `json:"by_commands"`
	ByBytes    []KeyCounts `json:"by_bytes"`
}

// KeyCounts says how many commands used a key, and how many bytes these commands and their replies had.
type KeyCounts struct {
	// Key is the key as printable text (with escapes as in Go or C). If the key is long, its end is cut off, and MoreBytes
	// is the number of missing bytes.
	Key       string `json:"key"`
	MoreBytes int    `json:"more_bytes,omitempty"`
	Commands  int64  `json:"commands"`
	Bytes     int64  `json:"bytes"`
}
