package admin

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/metric"
)

const (
	// A sample covers at least sampleSpan. Of a server's latest maxSamples within sampleAge, slowSamples make it slow, and it stays so
	// until no more than recoveredSamples are slow. So one stall, however long, is no finding.
	sampleSpan, sampleAge                     = 1500 * time.Millisecond, 40 * time.Second
	maxSamples, slowSamples, recoveredSamples = 8, 6, 3

	// In a slow sample, replies take slowFactor times as long as those of the server's peers, and at least slowReply seconds.
	slowFactor, slowReply = 10, 0.020
	// aloneReply takes the place of both if the server has no peers. Long pipelines alone can exceed slowReply.
	aloneReply = 0.250
	// A client that waits for each reply sends nothing during a stall, which keeps the mean low. So a sample need not reach slowReply if
	// replies of more than stallReply seconds add up to stalledPart of its time.
	stallReply, stalledPart = 0.060, 0.25
	// Peers are the pool's other servers with at least peerPart of the server's requests. An idle one would be faster anyway.
	peerPart = 0.1
)

// speedWatch finds the servers that are much slower than the others of their pool. A starved machine or proxy delays all of them alike.
// Blocking commands are not in the durations. Any goroutine may call its methods.
type speedWatch struct {
	mu      sync.Mutex
	at      time.Time // of the reading that has ended the latest sample
	servers map[api.Server]*serverSpeed
}

type serverSpeed struct {
	address string
	total   metric.Histogram // at speedWatch.at
	samples []speedSample    // the newest last
	slow    bool
}

// speedSample is the verdict on a span in which a server has had requests.
type speedSample struct {
	at   time.Time
	slow bool
	slowness
}

// slowness has the mean times of replies, in seconds. peers is 0 if there are none.
type slowness struct{ own, peers float64 }

// load is what a server has done during a sample.
type load struct {
	requests      float64
	mean, stalled float64 // seconds
}

func loadBetween(before, after *metric.Histogram) (l load) {
	for i := range after.Buckets {
		n := growth(before.Buckets[i], after.Buckets[i])
		l.requests += n
		if i > 0 && metric.Bound(i-1) >= stallReply {
			l.stalled += n * metric.Bound(i-1)
		}
	}
	l.mean = growth(before.Sum, after.Sum) / max(1, l.requests)
	return l
}

// observe takes a sample if one is due, and sets serverReading.slow in r.
func (w *speedWatch) observe(r *reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.at.Sub(w.at) >= sampleSpan {
		next := map[api.Server]*serverSpeed{}
		for _, p := range r.pools {
			w.sample(r, p, next)
		}
		w.at, w.servers = r.at, next
	}
	for name, speed := range w.servers {
		if s := r.servers[name]; speed.slow && s.word == "up" && s.address == speed.address {
			s.slow = speed.latestSlowness()
			r.servers[name] = s
		}
	}
}

// sample adds the servers of a pool to next. One that has been down or has another address begins anew.
func (w *speedWatch) sample(r *reading, p api.PoolState, next map[api.Server]*serverSpeed) {
	var speeds []*serverSpeed
	var loads []load
	for _, state := range p.Servers {
		name := api.Server{Pool: p.Name, Node: state.Node}
		s := r.servers[name]
		if s.word != "up" || next[name] != nil {
			continue
		}
		speed := w.servers[name]
		if speed == nil || speed.address != s.address {
			speed = &serverSpeed{address: s.address, total: s.duration}
		}
		speeds = append(speeds, speed)
		loads = append(loads, loadBetween(&speed.total, &s.duration))
		speed.total = s.duration
		next[name] = speed
	}
	for i, speed := range speeds {
		if loads[i].requests > 0 {
			sample := judge(loads, i, r.at.Sub(w.at))
			sample.at = r.at
			speed.samples = append(speed.samples, sample)
		}
		speed.decide(r.at)
	}
}

// judge compares loads[i] with the others of its pool.
func judge(loads []load, i int, span time.Duration) speedSample {
	own := loads[i]
	sample := speedSample{slowness: slowness{own: own.mean}}
	if own.mean < slowReply && own.stalled < stalledPart*span.Seconds() {
		return sample
	}
	var means []float64
	for k, peer := range loads {
		if k != i && peer.requests >= peerPart*own.requests {
			means = append(means, peer.mean)
		}
	}
	if len(means) == 0 {
		sample.slow = own.mean >= aloneReply
		return sample
	}
	slices.Sort(means)
	sample.peers = means[(len(means)-1)/2] // the lower median, so that two slow servers of three do not hide each other
	sample.slow = own.mean >= slowFactor*sample.peers
	return sample
}

// decide drops old samples, and sets s.slow.
func (s *serverSpeed) decide(now time.Time) {
	for len(s.samples) > maxSamples || len(s.samples) > 0 && now.Sub(s.samples[0].at) > sampleAge {
		s.samples = s.samples[1:]
	}
	slow := 0
	for _, sample := range s.samples {
		if sample.slow {
			slow++
		}
	}
	s.slow = slow >= slowSamples || s.slow && slow > recoveredSamples
}

// latestSlowness returns the figures of the latest slow sample, or nil.
func (s *serverSpeed) latestSlowness() *slowness {
	for _, sample := range slices.Backward(s.samples) {
		if sample.slow {
			return &sample.slowness
		}
	}
	return nil
}

// isSlow reports the latest verdict on a server.
func (w *speedWatch) isSlow(name api.Server) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	speed := w.servers[name]
	return speed != nil && speed.slow
}
