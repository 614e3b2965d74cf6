package admin

import (
	"cmp"
	"net/http"
	"runtime"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/metric"
	"ringmain/internal/move"
)

// maxScrapes is how many requests for metrics can run at the same time. Further requests get an
// error.
const maxScrapes = 4

// metrics is the handler for /metrics.
func (a *Admin) metrics() http.Handler {
	a.registry.MustRegister(
		collectors.NewGoCollector(),
		&cached{Collector: collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})},
		newCollector(&a.opt, a.reader, &a.speeds, &a.stalls))
	return promhttp.HandlerFor(a.registry, promhttp.HandlerOpts{
		// There is no ErrorLog, because clients that disconnect early could fill this log.
		MaxRequestsInFlight: maxScrapes,
		// Compression costs more than it saves on a local network.
		DisableCompression: true,
	})
}

// collector passes the counters of the event loops to Prometheus.
type collector struct {
	opt    *Options
	loops  *reader[loopCounters]
	speeds *speedWatch
	stalls *stallWatch
	labels []string // the label of each loop
}

func newCollector(opt *Options, loops *reader[loopCounters], speeds *speedWatch, stalls *stallWatch) *collector {
	c := &collector{opt: opt, loops: loops, speeds: speeds, stalls: stalls}
	for i := range loops.all {
		c.labels = append(c.labels, strconv.Itoa(i))
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range descs.all {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	readings, fresh := c.loops.read()
	e := emitter{out}
	e.gauge(descs.build, 1, c.opt.Version, runtime.Version())
	if c.opt.Process != nil {
		e.process(c.opt.Process())
	}
	e.certificates(c.opt.certificates())
	e.stalls(c.stalls.report())
	e.store(c.opt, c.speeds.isStoreSlow())
	for i, r := range readings {
		e.loop(r, fresh[i], c.labels[i])
		if r != nil {
			for k := range r.Quorums {
				e.quorum(&r.Quorums[k])
			}
		}
	}
	servers := c.opt.Servers()
	total := sum(readings, len(c.opt.Families), len(servers))
	e.clients(&total)
	if c.opt.Operator != nil {
		for _, p := range c.opt.Operator.Pools() {
			e.gauge(descs.poolInfo, 1, strings.ToValidUTF8(p.Name, "?"), p.Setup)
			e.gauge(descs.dissent, oneIf(len(p.Dissenters) > 0), strings.ToValidUTF8(p.Name, "?"))
			e.view(&p, strings.ToValidUTF8(p.Name, "?"))
			e.move(&p, strings.ToValidUTF8(p.Name, "?"))
			e.backups(&p, strings.ToValidUTF8(p.Name, "?"))
			if p.Fleet != nil {
				e.gauge(descs.passwordsDiffer, oneIf(p.Fleet.HasMissedRotation()), strings.ToValidUTF8(p.Name, "?"))
			}
			e.replication(&p, strings.ToValidUTF8(p.Name, "?"))
			e.cluster(&p, strings.ToValidUTF8(p.Name, "?"))
		}
	}
	for i, family := range c.opt.Families {
		e.commands(&total.Commands[i], family)
	}
	usages := c.opt.usages()
	for i, s := range servers {
		if s.Node != "" {
			// Labels must be valid UTF-8. The name of a server can be the path of a Unix socket, and such a path can
			// contain any bytes.
			name := api.Server{Pool: strings.ToValidUTF8(s.Pool, "?"), Node: strings.ToValidUTF8(s.Node, "?")}
			e.server(&total.Servers[i], name)
			e.usage(usages[s], name)
			e.gauge(descs.slow, oneIf(c.speeds.isSlow(s)), name.Pool, name.Node)
			for _, r := range total.Servers[i].Replicas {
				e.replicaSpeed(&r, c.speeds.isReplicaSlow(s, r.Address), name)
			}
		}
	}
}

// emitter converts counters to metrics.
type emitter struct{ out chan<- prometheus.Metric }

func (e emitter) gauge(d *prometheus.Desc, v float64, labels ...string) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (e emitter) counter(d *prometheus.Desc, v uint64, labels ...string) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func (e emitter) process(p ProcessStats) {
	e.counter(descs.accepted, p.Accepted)
	for i, n := range p.Refused {
		e.counter(descs.refused, n, metric.Refusal(i).String())
	}
	e.counter(descs.failedUpgrades, p.FailedUpgrades)
	e.gauge(descs.bufferLimit, float64(p.BufferLimit))
	e.gauge(descs.nearBytes, float64(p.NearBytes))
	e.counter(descs.nearInvalidated, p.NearInvalidated)
	e.counter(descs.reloads, p.Reloads.Applied, "applied")
	e.counter(descs.reloads, p.Reloads.Refused, "refused")
	e.gauge(descs.reloadFailed, oneIf(p.Reloads.LastFailed))
	e.gauge(descs.configSince, float64(p.Reloads.Since.Unix()))
	e.counter(descs.traces, p.Traces.Sent, "sent")
	e.counter(descs.traces, p.Traces.Dropped, "dropped")
	e.counter(descs.traces, p.Traces.Failed, "failed")
}

func (e emitter) stalls(r findings.StallReport) {
	e.gauge(descs.proxySlow, oneIf(r.Slow))
	e.out <- prometheus.MustNewConstMetric(descs.stalled, prometheus.CounterValue, r.Total.Seconds())
}

func (e emitter) loop(r *loopCounters, fresh bool, label string) {
	if r == nil {
		r = &loopCounters{}
	}
	e.gauge(descs.loopUp, oneIf(fresh), label)
	e.counter(descs.iterations, r.Iterations, label)
	e.gauge(descs.posted, float64(r.Posted), label)
	e.histogram(descs.lag, &r.lag, coarse, label)
}

func (e emitter) clients(total *LoopStats) {
	e.gauge(descs.connected, float64(total.Connected))
	e.counter(descs.clientReceived, total.Received)
	e.counter(descs.clientSent, total.Sent)
	e.counter(descs.authFailures, total.AuthFailures)
	for i, n := range total.MixedKeys {
		e.counter(descs.mixedKeys, n, metric.Mixed(i).String())
	}
	for i, n := range total.Cut {
		e.counter(descs.cut, n, metric.Cut(i).String())
	}
	e.gauge(descs.buffers, float64(total.Buffers))
	e.counter(descs.nearReads, total.Near.Hits, "hit")
	e.counter(descs.nearReads, total.Near.Shared, "shared")
	e.counter(descs.nearReads, total.Near.Misses, "miss")
}

func (e emitter) commands(c *metric.Commands, family string) {
	for i, n := range c.Results {
		e.counter(descs.commands, n, family, metric.Result(i).String())
	}
	e.histogram(descs.commandDuration, &c.Duration, coarse, family)
}

func (e emitter) server(s *ServerStats, name api.Server) {
	e.gauge(descs.up, oneIf(!s.Down), name.Pool, name.Node)
	e.gauge(descs.inFlight, float64(s.InFlight), name.Pool, name.Node)
	e.waits(s.Waits, name)
	e.waited(&s.Waited, name)
	e.gauge(descs.queued, float64(s.Queued), name.Pool, name.Node)
	e.gauge(descs.dedicated, float64(s.Dedicated), name.Pool, name.Node)
	e.counter(descs.reconnects, s.Reconnects, name.Pool, name.Node)
	e.counter(descs.serverReceived, s.Received, name.Pool, name.Node)
	e.counter(descs.serverSent, s.Sent, name.Pool, name.Node)
	e.counter(descs.clientHits, s.Lookups.Hits, name.Pool, name.Node)
	e.counter(descs.clientMisses, s.Lookups.Misses, name.Pool, name.Node)
	for i, n := range s.Errors {
		e.counter(descs.serverErrors, n, name.Pool, name.Node, metric.ServerError(i).String())
	}
	for i, n := range s.Failed {
		e.counter(descs.serverFailed, n, name.Pool, name.Node, metric.Failure(i).String())
	}
	e.histogram(descs.serverDuration, &s.Duration, fine, name.Pool, name.Node)
	e.histogram(descs.replyDuration, &s.Replies, coarse, name.Pool, name.Node)
	if h := &s.Hedges; h.On {
		e.counter(descs.hedges, h.Sent, name.Pool, name.Node)
		e.counter(descs.hedgesWon, h.Won, name.Pool, name.Node)
		e.counter(descs.hedgesRefused, h.Refused, name.Pool, name.Node)
	}
}

func (e emitter) usage(u api.Usage, name api.Server) {
	emit := func(d *prometheus.Desc, kind prometheus.ValueType, figure *int64) {
		if figure != nil {
			e.out <- prometheus.MustNewConstMetric(d, kind, float64(*figure), name.Pool, name.Node)
		}
	}
	emit(descs.memory, prometheus.GaugeValue, u.Memory)
	emit(descs.memoryLimit, prometheus.GaugeValue, u.MemoryLimit)
	if part, ok := u.Fill(); ok {
		e.gauge(descs.fill, part, name.Pool, name.Node)
	}
	emit(descs.keys, prometheus.GaugeValue, u.Keys)
	emit(descs.hits, prometheus.CounterValue, u.Hits)
	emit(descs.misses, prometheus.CounterValue, u.Misses)
	emit(descs.evictions, prometheus.CounterValue, u.Evictions)
}

func (e emitter) view(p *api.PoolState, pool string) {
	v := p.View
	if v == nil {
		return
	}
	e.gauge(descs.epoch, float64(v.Epoch), pool)
	e.gauge(descs.decides, oneIf(v.Decides), pool)
	e.gauge(descs.permit, v.PermitSeconds, pool)
	e.gauge(descs.differs, oneIf(p.Differs != ""), pool)
}

func (e emitter) move(p *api.PoolState, pool string) {
	if !p.Managed && p.Move == nil {
		return
	}
	m := cmp.Or(p.Move, &move.Status{Phase: move.Done})
	e.gauge(descs.moveActive, oneIf(m.Active()), pool)
	e.gauge(descs.moveFailed, oneIf(m.Phase == move.Failed), pool)
	e.gauge(descs.moveProgress, m.Progress(), pool)
	e.gauge(descs.moveKeys, float64(m.Copied), pool, "copied")
	e.gauge(descs.moveKeys, float64(m.Forgotten), pool, "forgotten")
	strays := map[string]int{} // while a node gets another server, both have its name
	for _, s := range p.Servers {
		strays[s.Node] += s.Strays
	}
	for node, n := range strays {
		e.gauge(descs.strays, float64(n), pool, node)
	}
}

func (e emitter) cluster(p *api.PoolState, pool string) {
	c := p.Cluster
	if c == nil {
		return
	}
	e.gauge(descs.mapAge, c.MapAgeSeconds, pool)
	for kind, n := range c.Redirects {
		e.counter(descs.redirects, n, pool, kind)
	}
	for _, s := range p.Servers {
		if s.HashSlots != nil {
			e.gauge(descs.hashSlots, float64(*s.HashSlots), pool, s.Node)
		}
	}
}

func (e emitter) quorum(q *api.QuorumStats) {
	for i := range q.Servers {
		s := &q.Servers[i]
		node := strings.ToValidUTF8(s.Name, "?")
		for _, state := range quorumStates {
			e.gauge(descs.quorumState, oneIf(s.State == state), q.Name, node, state)
		}
		for outcome, n := range s.Calls {
			e.counter(descs.quorumCalls, n, q.Name, node, outcomes[outcome])
		}
		e.gauge(descs.quorumInFlight, float64(s.InFlight), q.Name, node)
		e.counter(descs.quorumJumps, s.Jumps, q.Name, node)
		e.quorumLimits(q, s, node)
	}
	e.gauge(descs.quorumEpochs, float64(q.Counters.Epochs)/voting.MaxEpochs, q.Name)
	e.gauge(descs.quorumDiffers, oneIf(q.Difference != "" || len(q.Lagging) > 0), q.Name)
	e.gauge(descs.quorumFirstQuarantine, oneIf(q.FirstQuarantine), q.Name)
	e.counter(descs.quorumRepairs, q.Repaired, q.Name)
	e.counter(descs.lockAcquisitions, q.Locks.Granted, q.Name, "granted")
	e.counter(descs.lockAcquisitions, q.Locks.Held, q.Name, "held")
	e.counter(descs.lockAcquisitions, q.Locks.Failed, q.Name, "failed")
	e.counter(descs.lockSplits, q.Locks.Splits, q.Name)
	e.counter(descs.lockExtended, q.Locks.Extended, q.Name)
	e.counter(descs.lockReleased, q.Locks.Released, q.Name)
	e.gauge(descs.lockWaiting, float64(q.Locks.Waiting), q.Name)
	e.counter(descs.counterCommands, q.Counters.Commands, q.Name)
	e.counter(descs.counterRounds, q.Counters.Rounds, q.Name)
	e.counter(descs.counterConflicts, q.Counters.Conflicts, q.Name)
	e.counter(descs.counterFailures, q.Counters.NoQuorum, q.Name, "noquorum")
	e.counter(descs.counterFailures, q.Counters.Uncertain, q.Name, "uncertain")
	e.gauge(descs.counterWaiting, float64(q.Counters.Waiting), q.Name)
}

func (e emitter) quorumLimits(q *api.QuorumStats, s *voting.ServerStatus, node string) {
	fill := func(name string, used, limit int64) {
		if limit > 0 && s.State != voting.StateDown {
			e.gauge(descs.quorumFill, float64(used)/float64(limit), q.Name, node, name)
		}
	}
	fill("maxmemory", s.Usage.Memory, s.Usage.MaxMemory)
	fill("maxclients", s.Usage.Clients, s.Usage.MaxClients)
	fill("max_keys", s.Usage.Keys, int64(q.Counters.MaxKeys))
	if s.Obstacle != "" {
		e.gauge(descs.quorumRefuses, 1, q.Name, node, string(s.Obstacle))
	}
	e.gauge(descs.quorumUnsaved, oneIf(s.Usage.Unsaved), q.Name, node)
	e.gauge(descs.quorumSlow, oneIf(s.Lag > 0), q.Name, node)
}

var (
	quorumStates = []string{voting.StateVotes, voting.StateQuarantine, voting.StateRepair, voting.StateBarred, voting.StateDown}
	outcomes     = [...]string{voting.Done: "done", voting.NotDone: "not_done", voting.Unknown: "unknown"}
)

// Prometheus stores a time series for each bucket of each Ringmain process. To limit the number of time series, the
// metrics can join buckets of a metric.Histogram. The constants fine and coarse say how many buckets become one.
const (
	fine   = 1 // each bound is twice the previous bound
	coarse = 2 // each bound is four times the previous bound
)

// histogram reports cumulative buckets, as Prometheus expects them. step is fine or coarse.
func (e emitter) histogram(d *prometheus.Desc, h *metric.Histogram, step int, labels ...string) {
	buckets := make(map[float64]uint64, metric.Bounded)
	n := uint64(0)
	for i, b := range h.Buckets[:metric.Bounded] {
		n += b
		if i%step == 0 {
			buckets[metric.Bound(i)] = n
		}
	}
	e.out <- prometheus.MustNewConstHistogram(d, h.Count(), h.Sum, buckets, labels...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
