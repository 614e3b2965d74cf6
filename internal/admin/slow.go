package admin

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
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
	// A replica needs no slow peers if it adds lateReplica seconds and slowFactor times what its primary takes, because all replicas can
	// be on one slow machine.
	lateReplica = 0.075
	// slowCall is the mean time of a call to the store, in seconds, from which a sample is slow.
	slowCall = 0.150
)

// speedWatch finds the servers that are much slower than the others of their pool, the replicas that delay their primaries' replies, and
// a slow store. A starved machine delays all servers alike. Blocking commands are not in the durations. Any goroutine may call its methods.
type speedWatch struct {
	mu      sync.Mutex
	at      time.Time // of the reading that has ended the latest sample
	servers map[speedName]*serverSpeed
	store   serverSpeed
}

// speedName identifies a node's own server, or with an address one of its replicas.
type speedName struct {
	api.Server
	replica string
}

type serverSpeed struct {
	address string           // of the node's own server
	total   metric.Histogram // at speedWatch.at
	samples []speedSample    // the newest last
	slow    bool
}

// speedSample is the verdict on a span in which a server has had requests.
type speedSample struct {
	at   time.Time
	slow bool
	findings.Slowness
}

// load is what a server has done during a sample.
type load struct {
	requests float64
	// In seconds: the mean of all replies, and lower bounds for the sum and the mean of those that have taken more than stallReply.
	mean, stalled, stall float64
}

// advance returns the load since the previous total.
func (s *serverSpeed) advance(total metric.Histogram) (l load) {
	stalls := 0.0
	for i := range total.Buckets {
		n := findings.Growth(s.total.Buckets[i], total.Buckets[i])
		l.requests += n
		if i > 0 && metric.Bound(i-1) >= stallReply {
			stalls += n
			l.stalled += n * metric.Bound(i-1)
		}
	}
	l.mean = findings.Growth(s.total.Sum, total.Sum) / max(1, l.requests)
	l.stall = l.stalled / max(1, stalls)
	s.total = total
	return l
}

// observe takes a sample if one is due, and adds the verdicts to r.
func (w *speedWatch) observe(r *findings.Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if span := r.At.Sub(w.at); span >= sampleSpan {
		next := map[speedName]*serverSpeed{}
		for _, p := range r.Pools {
			w.sample(r, p, span, next)
		}
		if r.StoreCalls != nil {
			calls := w.store.advance(*r.StoreCalls)
			w.store.add(r, span, calls, speedSample{slow: calls.mean >= slowCall})
		}
		w.at, w.servers = r.At, next
	}
	if w.store.slow {
		r.SlowStore = w.store.latestSlowness()
	}
	for name, speed := range w.servers {
		s := r.Servers[name.Server]
		if !speed.slow || s.Word != "up" || s.Address != speed.address {
			continue
		}
		switch {
		case name.replica == "":
			s.Slow = speed.latestSlowness()
		case s.SlowReplicas == nil:
			s.SlowReplicas = map[string]*findings.Slowness{name.replica: speed.latestSlowness()}
		default:
			s.SlowReplicas[name.replica] = speed.latestSlowness()
		}
		r.Servers[name.Server] = s
	}
}

// speedGroup has servers that are compared with each other, and their loads during a sample.
type speedGroup struct {
	speeds []*serverSpeed
	loads  []load
}

// sample adds the servers of a pool to next. One that has been down or out, or whose node has another address, begins anew.
func (w *speedWatch) sample(r *findings.Reading, p api.PoolState, span time.Duration, next map[speedName]*serverSpeed) {
	join := func(g *speedGroup, name speedName, total metric.Histogram) load {
		speed, address := w.servers[name], r.Servers[name.Server].Address
		if speed == nil || speed.address != address {
			speed = &serverSpeed{address: address, total: total}
		}
		next[name] = speed
		l := speed.advance(total)
		g.speeds, g.loads = append(g.speeds, speed), append(g.loads, l)
		return l
	}
	var servers, replicas speedGroup
	var primaries []load // of each of the replicas
	for _, state := range p.Servers {
		name := speedName{Server: api.Server{Pool: p.Name, Node: state.Node}}
		s := r.Servers[name.Server]
		if s.Word != "up" || next[name] != nil {
			continue
		}
		own := join(&servers, name, s.Replies)
		for _, replica := range s.Replicas {
			join(&replicas, speedName{name.Server, replica.Address}, histogramOf(replica.Delay))
			primaries = append(primaries, own)
		}
	}
	for i, speed := range servers.speeds {
		speed.add(r, span, servers.loads[i], judge(servers.loads, i, span))
	}
	for i, speed := range replicas.speeds {
		speed.add(r, span, replicas.loads[i], judgeReplica(replicas.loads, i, primaries[i], span))
	}
}

// judge compares loads[i] with the others of its pool.
func judge(loads []load, i int, span time.Duration) (sample speedSample) {
	own := loads[i]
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
	sample.Peers = means[(len(means)-1)/2] // the lower median, so that two slow servers of three do not hide each other
	sample.slow = own.mean >= slowFactor*sample.Peers
	return sample
}

// judgeReplica compares the replica loads[i] with the others of its pool, and with its primary. A primary that stalls between a reply
// and its replication makes some echoes late, but far more of its own replies.
func judgeReplica(loads []load, i int, primary load, span time.Duration) speedSample {
	own := loads[i]
	lags := own.mean >= lateReplica && own.mean >= slowFactor*primary.mean
	stalls := own.stalled >= stalledPart*span.Seconds() && own.stalled >= slowFactor*primary.stalled
	standsOut := judge(loads, i, span).slow && own.mean >= primary.mean/2
	return speedSample{slow: lags || stalls || standsOut, Slowness: findings.Slowness{Peers: primary.mean}}
}

// add completes the sample of the load l, which covers the span before r, and sets s.slow. A delay that this proxy's own stalls can
// explain is not held against anybody else.
func (s *serverSpeed) add(r *findings.Reading, span time.Duration, l load, sample speedSample) {
	if l.requests > 0 {
		sample.at, sample.Own, sample.Stall = r.At, l.mean, l.stall
		sample.slow = sample.slow && !r.Stalls.Explains(findings.Seconds(max(l.mean, l.stall)), span+findings.FiguresAge)
		s.samples = append(s.samples, sample)
	}
	s.decide(r.At)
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
func (s *serverSpeed) latestSlowness() *findings.Slowness {
	for _, sample := range slices.Backward(s.samples) {
		if sample.slow {
			return &sample.Slowness
		}
	}
	return nil
}

// isSlow reports the latest verdict on a node's own server.
func (w *speedWatch) isSlow(name api.Server) bool { return w.isReplicaSlow(name, "") }

// isReplicaSlow reports the latest verdict on the replica of a node at an address.
func (w *speedWatch) isReplicaSlow(node api.Server, address string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	speed := w.servers[speedName{node, address}]
	return speed != nil && speed.slow
}

// isStoreSlow reports the latest verdict on the calls to the store.
func (w *speedWatch) isStoreSlow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.store.slow
}
