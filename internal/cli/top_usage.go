package cli

import (
	"fmt"

	"ringmain/internal/api"
)

// topUsage has a server's own figures, and the rates that follow from them.
type topUsage struct {
	api.Usage
	usageRates
}

// usageRates are the rates between a server's last two reports. They are nil if they are not known.
type usageRates struct {
	evictionRate *float64
}

// follow calculates the rates. Servers report less often than top asks, so the rates stand until the next report.
func (u *topUsage) follow(before topUsage) {
	if u.ReportedAt.Equal(before.ReportedAt) {
		u.usageRates = before.usageRates
		return
	}
	if n, seconds := growth(u.Evictions, before.Evictions), u.ReportedAt.Sub(before.ReportedAt).Seconds(); n >= 0 && seconds > 0 {
		u.evictionRate = new(n / seconds)
	}
}

// growth is negative if a counter is unknown or was reset.
func growth(now, before *int64) float64 {
	if now == nil || before == nil {
		return -1
	}
	return float64(*now - *before)
}

// memoryPercent is nil if the server has no limit.
func (u topUsage) memoryPercent() *float64 {
	if u.Memory == nil || u.MemoryLimit == nil {
		return nil
	}
	return new(100 * float64(max(0, *u.Memory-u.NotCounted)) / float64(*u.MemoryLimit))
}

// orDash formats a figure that may be unknown.
func orDash[N int64 | float64](n *N, format func(float64) string) string {
	if n == nil {
		return "-"
	}
	return format(float64(*n))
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
