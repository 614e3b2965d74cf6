package health

import (
	"context"
	"time"

	"ringmain/internal/serverinfo"

	"github.com/redis/go-redis/v9"
)

// Unknown stands for a figure of Usage that the server does not report.
const Unknown = serverinfo.Unknown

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
	// Saving is append_only, snapshots or nothing, or "" if the server does not tell. SaveFailed is about its latest attempt.
	Saving     string
	SaveFailed bool
}

// Usage returns the latest figures, see Target.UsageInterval. ok is false if the latest attempt to read them got none.
// It must not be called during a probe.
func (p *Prober) Usage() (u Usage, ok bool) { return p.usage, !p.usage.At.IsZero() }

// usageReplies have the figures. Redis 6 accepts only one section of INFO per command.
type usageReplies struct {
	memory, stats, keyspace, persistence *redis.StringCmd
	save                                 *redis.MapStringStringCmd // nil if the server refuses CONFIG GET
}

// askUsage adds the requests for the figures to a probe if they are due, and otherwise returns nil.
func (p *Prober) askUsage(ctx context.Context, pipe redis.Pipeliner) *usageReplies {
	if p.target.UsageInterval <= 0 || p.since(p.usageAnswered) < p.target.UsageInterval {
		return nil
	}
	replies := &usageReplies{
		memory: pipe.Info(ctx, "memory"), stats: pipe.Info(ctx, "stats"), keyspace: pipe.Info(ctx, "keyspace"),
		persistence: pipe.Info(ctx, "persistence"),
	}
	if !p.noConfig {
		replies.save = pipe.ConfigGet(ctx, "save")
	}
	return replies
}

// learnUsage stores the figures in the replies to askUsage. Without a reply, or during a load, they stay due.
func (p *Prober) learnUsage(replies *usageReplies) {
	if replies == nil {
		return
	}
	p.usage = readUsage(replies.memory.Val(), replies.stats.Val(), replies.keyspace.Val())
	var settings map[string]string
	if replies.save != nil {
		settings = replies.save.Val()
	}
	persistence := serverinfo.Info(replies.persistence.Val())
	p.usage.Saving, p.usage.SaveFailed = string(persistence.Saving(settings)), persistence.SaveFailed()
	now := p.world.Now()
	if p.usage != noUsage {
		p.usage.At = now
	}
	isLoading := persistence.Number("loading") == 1 // it then seems to have no append-only file
	if err := replies.memory.Err(); (err == nil || isReply(err)) && !isLoading {
		p.usageAnswered = now
	}
}

var noUsage = Usage{Memory: Unknown, MemoryLimit: Unknown, Keys: Unknown, Hits: Unknown, Misses: Unknown, Evictions: Unknown}

// readUsage parses sections of INFO without allocating.
func readUsage(memoryText, statsText, keyspace string) Usage {
	memory := serverinfo.Info(memoryText)
	stats := serverinfo.Info(statsText)
	u := Usage{
		Memory:      memory.Count("used_memory"),
		MemoryLimit: Unknown,
		NotCounted:  max(0, memory.Count("mem_not_counted_for_evict")),
		Policy:      memory.Text("maxmemory_policy"),
		Keys:        serverinfo.Info(keyspace).AllKeys(),
		Hits:        stats.Count("keyspace_hits"),
		Misses:      stats.Count("keyspace_misses"),
		Evictions:   stats.Count("evicted_keys"),
	}
	if limit := memory.Count("maxmemory"); limit > 0 {
		u.MemoryLimit = limit
	}
	return u
}
