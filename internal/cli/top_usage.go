package cli

import (
	"fmt"
	"time"
)

// topUsage has a server's own figures from /api/stats. They are nil if it does not report them.
type topUsage struct {
	ReportedAt              time.Time `json:"reported_at"`
	Memory                  *float64  `json:"memory_bytes"`
	Limit                   *float64  `json:"memory_limit_bytes"`
	NotCounted              float64   `json:"memory_not_counted_bytes"`
	Keys                    *float64
	Hits, Misses, Evictions *float64

	hitPercent, evictionRate *float64 // between the server's last two reports
	readRate                 float64
}

// follow calculates the rates. Servers report less often than top asks, so the rates stand until the next report.
func (u *topUsage) follow(before topUsage) {
	if u.ReportedAt.Equal(before.ReportedAt) {
		u.hitPercent, u.evictionRate, u.readRate = before.hitPercent, before.evictionRate, before.readRate
		return
	}
	if hits, misses := growth(u.Hits, before.Hits), growth(u.Misses, before.Misses); hits >= 0 && misses >= 0 && hits+misses > 0 {
		u.hitPercent, u.readRate = new(100*hits/(hits+misses)), (hits+misses)/u.ReportedAt.Sub(before.ReportedAt).Seconds()
	}
	if n, seconds := growth(u.Evictions, before.Evictions), u.ReportedAt.Sub(before.ReportedAt).Seconds(); n >= 0 && seconds > 0 {
		u.evictionRate = new(n / seconds)
	}
}

// growth is negative if a counter is unknown or was reset.
func growth(now, before *float64) float64 {
	if now == nil || before == nil {
		return -1
	}
	return *now - *before
}

// memoryPercent is nil if the server has no limit.
func (u topUsage) memoryPercent() *float64 {
	if u.Memory == nil || u.Limit == nil {
		return nil
	}
	return new(100 * max(0, *u.Memory-u.NotCounted) / *u.Limit)
}

// orDash formats a figure that may be unknown.
func orDash(n *float64, format func(float64) string) string {
	if n == nil {
		return "-"
	}
	return format(*n)
}

func whole(n float64) string { return fmt.Sprintf("%.0f", n) }

func percentage(n float64) string { return short(n) + "%" }

// short formats a number in at most five characters: 9999, 12.3k, 456M.
func short(n float64) string {
	if n < 9999.5 {
		return whole(n)
	}
	return scaled(n/1000, 1000, "k", "M", "G", "T", "P", "E")
}

// shortBytes formats a size in at most six characters: 12.3Mi.
func shortBytes(n float64) string { return scaled(n/1024, 1024, "Ki", "Mi", "Gi", "Ti", "Pi", "Ei") }

func scaled(n, step float64, units ...string) string {
	for ; n >= 999.5 && len(units) > 1; units = units[1:] {
		n /= step
	}
	if n < 99.95 {
		return fmt.Sprintf("%.1f%s", n, units[0])
	}
	return whole(n) + units[0]
}
