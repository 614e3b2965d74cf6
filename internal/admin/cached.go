package admin

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// maxAge is the maximum age of cached metrics.
const maxAge = time.Second

// cached keeps the metrics of a collector, and reads them again only if they are older than maxAge. Ringmain uses it
// for the metrics of the process, which come from files of the kernel. Reading these files takes longer than collecting
// all other metrics, above all if there are many clients. The collector must create new metrics for each call, because
// cached still uses the earlier ones.
type cached struct {
	prometheus.Collector

	mu   sync.Mutex
	read time.Time
	last []prometheus.Metric
}

// Collect implements prometheus.Collector.
func (s *cached) Collect(out chan<- prometheus.Metric) {
	for _, m := range s.metrics() {
		out <- m
	}
}

// metrics returns the cached metrics. If these are too old, it returns new metrics.
func (s *cached) metrics() []prometheus.Metric {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last != nil && time.Since(s.read) < maxAge {
		return s.last
	}
	all, last := make(chan prometheus.Metric), []prometheus.Metric{}
	go func() {
		defer close(all)
		s.Collector.Collect(all)
	}()
	for m := range all {
		last = append(last, m)
	}
	s.read, s.last = time.Now(), last
	return last
}
