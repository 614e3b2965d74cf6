package admin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
)

// maxGone limits the lines of servers that have left their pools, because DNS can bring new names without end.
const maxGone = 32

// series has the latest points at one resolution, and a line for each server. Its owner serialises the calls.
type series struct {
	step, span time.Duration
	points     []point // the newest last
	lines      map[api.Server]*line
}

// line has a server's samples for the last len(samples) points of its series.
type line struct {
	samples []sample
	absent  int // the number of points since the server has left
}

// sample is the part of a server's point that the charts draw.
type sample struct{ commands, errors, slowest, hitRate, keys, memory gauge }

var noSample = sample{unknown, unknown, unknown, unknown, unknown, unknown}

func (s *series) add(total point, servers []serverPoint) {
	limit := int(s.span / s.step)
	s.points = push(s.points, total, limit)
	if s.lines == nil {
		s.lines = map[api.Server]*line{}
	}
	for _, l := range s.lines {
		l.samples = push(l.samples, noSample, limit)
		l.absent++
	}
	for _, p := range servers {
		name := api.Server{Pool: p.Pool, Node: p.Node}
		if s.lines[name] == nil {
			s.lines[name] = &line{samples: push(nil, noSample, limit)}
		}
		l := s.lines[name]
		l.samples[len(l.samples)-1] = sample{p.Commands, p.Errors, p.Slowest, p.HitRate, p.Keys, p.Memory}
		l.absent = 0
	}
	s.forgetGone(limit)
}

// forgetGone drops the lines that have no sample left, and the oldest ones beyond maxGone.
func (s *series) forgetGone(limit int) {
	var gone []api.Server
	for name, l := range s.lines {
		if l.absent > 0 {
			gone = append(gone, name)
		}
	}
	slices.SortFunc(gone, func(a, b api.Server) int { return cmp.Compare(s.lines[a].absent, s.lines[b].absent) })
	for i, name := range gone {
		if i >= maxGone || s.lines[name].absent >= limit {
			delete(s.lines, name)
		}
	}
}

// lineReport is a line for JSON. Each list has a value for each point of the report, under the name that it has in a point.
type lineReport struct {
	Pool     string  `json:"pool"`
	Node     string  `json:"node"`
	Commands []gauge `json:"commands_per_second"`
	Errors   []gauge `json:"errors_per_second"`
	Slowest  []gauge `json:"latency_p99_seconds"`
	HitRate  []gauge `json:"hit_rate"`
	Keys     []gauge `json:"keys"`
	Memory   []gauge `json:"memory_bytes"`
}

// after returns copies of the points after a Unix time in milliseconds, and the lines of the servers in them, sorted by name.
func (s *series) after(at int64) ([]point, []lineReport) {
	n := 0
	for n < len(s.points) && s.points[len(s.points)-1-n].At > at {
		n++
	}
	names := slices.SortedFunc(maps.Keys(s.lines), func(a, b api.Server) int {
		return cmp.Or(cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Node, b.Node))
	})
	lines := []lineReport{}
	for _, name := range names {
		if l := s.lines[name]; l.absent < n {
			lines = append(lines, l.report(name, n))
		}
	}
	return append([]point{}, s.points[len(s.points)-n:]...), lines
}

// report returns the last n samples. Those from before the server has joined are unknown.
func (l *line) report(name api.Server, n int) lineReport {
	r := lineReport{Pool: name.Pool, Node: name.Node}
	for i := len(l.samples) - n; i < len(l.samples); i++ {
		one := noSample
		if i >= 0 {
			one = l.samples[i]
		}
		r.Commands = append(r.Commands, one.commands)
		r.Errors = append(r.Errors, one.errors)
		r.Slowest = append(r.Slowest, one.slowest)
		r.HitRate = append(r.HitRate, one.hitRate)
		r.Keys = append(r.Keys, one.keys)
		r.Memory = append(r.Memory, one.memory)
	}
	return r
}
