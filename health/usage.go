package health

import (
	"context"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/serverinfo"

	"github.com/redis/go-redis/v9"
)

// Unknown stands for a figure of Usage that the server does not report.
const Unknown = -1

// Usage has a server's own figures, from INFO. They cover all its databases and clients. Each number but NotCounted can be Unknown.
type Usage struct {
	// At is when the server reported them.
	At time.Time
	// Memory is used_memory, in bytes. MemoryLimit is maxmemory, and also Unknown if there is no limit.
	Memory, MemoryLimit int64
	// NotCounted is the part of Memory that MemoryLimit does not cover, such as buffers for replicas, or 0.
	NotCounted int64
	// Policy is maxmemory_policy, or "".
	Policy string
	Keys   int64
	// Hits, Misses and Evictions begin at 0 after a restart of the server, or CONFIG RESETSTAT.
	Hits, Misses, Evictions int64
}

// Usage returns the latest figures, see Target.UsageInterval. ok is false if the latest attempt to read them got none.
// It must not be called during a probe.
func (p *Prober) Usage() (u Usage, ok bool) { return p.usage, !p.usage.At.IsZero() }

// usageReplies are the sections of INFO with the figures. Redis 6 accepts only one section per command.
type usageReplies [3]*redis.StringCmd

// askUsage adds the requests for the figures to a probe if they are due, and otherwise returns nil.
func (p *Prober) askUsage(ctx context.Context, pipe redis.Pipeliner) *usageReplies {
	if p.target.UsageInterval <= 0 || time.Since(p.usageAnswered) < p.target.UsageInterval {
		return nil
	}
	return &usageReplies{pipe.Info(ctx, "memory"), pipe.Info(ctx, "stats"), pipe.Info(ctx, "keyspace")}
}

// learnUsage stores the figures in the replies to askUsage. Without a reply, they stay due.
func (p *Prober) learnUsage(replies *usageReplies) {
	if replies == nil {
		return
	}
	p.usage = readUsage(replies[0].Val(), replies[1].Val(), replies[2].Val())
	now := time.Now()
	if p.usage != noUsage {
		p.usage.At = now
	}
	if err := replies[0].Err(); err == nil || isReply(err) {
		p.usageAnswered = now
	}
}

var noUsage = Usage{Memory: Unknown, MemoryLimit: Unknown, Keys: Unknown, Hits: Unknown, Misses: Unknown, Evictions: Unknown}

// readUsage parses sections of INFO without allocating.
func readUsage(memory, stats, keyspace string) Usage {
	u := noUsage
	u.Memory, u.Keys = figure(memory, "\nused_memory:"), countKeys(keyspace)
	u.NotCounted, u.Policy = max(0, figure(memory, "\nmem_not_counted_for_evict:")), field(memory, "\nmaxmemory_policy:")
	if limit := figure(memory, "\nmaxmemory:"); limit > 0 {
		u.MemoryLimit = limit
	}
	u.Hits, u.Misses, u.Evictions = figure(stats, "\nkeyspace_hits:"), figure(stats, "\nkeyspace_misses:"), figure(stats, "\nevicted_keys:")
	return u
}

// countKeys adds up lines such as db0:keys=2,expires=0. An empty server sends only the heading.
func countKeys(keyspace string) (keys int64) {
	if !strings.Contains(keyspace, "# Keyspace") {
		return Unknown
	}
	for database := range serverinfo.Info(keyspace).Databases() {
		keys += database.Keys
		if database.Keys == serverinfo.Unknown || keys < 0 {
			return Unknown
		}
	}
	return keys
}

// field returns the value that follows label in text, or "".
func field(text, label string) string {
	_, rest, _ := strings.Cut(text, label)
	if end := strings.IndexAny(rest, ",\r\n"); end >= 0 {
		rest = rest[:end]
	}
	return rest
}

// figure returns the whole number that follows label in text, or Unknown.
func figure(text, label string) int64 {
	digits := field(text, label)
	if digits == "" { // ParseUint would allocate an error
		return Unknown
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return Unknown
	}
	return int64(n)
}
