package pools

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/replication/aof"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/state/traits"
)

// This file shows operators the replicas that Ringmain sets up. Only package aof decides anything by these readings.

// replicaWatch counts the failovers of a pool's nodes, and has the latest readings of their servers. Any goroutine may use it.
type replicaWatch struct {
	changed chan struct{} // wakes pool.watchReplicas
	files   *aof.Watch

	mu       sync.Mutex
	reigns   map[string]reign         // by the name of the node
	readings map[string]streamReading // by address
}

// reign is what a replicaWatch remembers of a node's primary.
type reign struct {
	term      uint64
	failovers uint64
	since     time.Time          // when a replica last took over, or zero
	record    *state.Replication // the latest one
}

// streamReading is what a server says about itself. lag is in bytes, and nil unless it replicates the node's primary.
type streamReading struct {
	zone        string
	lag         *int64
	persistence api.Persistence
	traits      traits.Traits
	// saved is the progress of a save, or "".
	saved     string
	lastProbe lastProbe
	// clockError is as from serverinfo.ClockError.
	clockError time.Duration
}

func newReplicaWatch(files *aof.Watch) *replicaWatch {
	return &replicaWatch{changed: make(chan struct{}, 1), files: files, reigns: map[string]reign{}}
}

// note is called with each new record of a node.
func (w *replicaWatch) note(node string, r *state.Replication) {
	w.mu.Lock()
	defer w.mu.Unlock()
	latest, known := w.reigns[node]
	if known && r.Term > latest.term {
		latest.failovers++
		if isPromoted(latest.record, r.Primary) {
			latest.since = time.Now().UTC()
		}
	}
	latest.term = r.Term
	latest.record = r
	w.reigns[node] = latest
	w.wakeUp()
}

// wakeUp makes pool.watchReplicas connect anew, and read the servers.
func (w *replicaWatch) wakeUp() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// isPromoted reports whether the new primary with this run id was a replica in the record before. A term also begins when the
// primary restarts, or when the node gets other servers.
func isPromoted(before *state.Replication, runID string) bool {
	return slices.ContainsFunc(before.Replicas, func(r state.Replica) bool {
		return r.Address == before.Candidate || r.RunID != "" && r.RunID == runID
	})
}

// replicatedNodes returns the nodes in use that have replicas.
func (p *pool) replicatedNodes() []state.Listed {
	return slices.DeleteFunc(slices.Clone(p.rerouter.Layout().Servers), func(s state.Listed) bool { return s.Replicas == "" })
}

// watchesReplicas reports whether watchReplicas runs beside the pool.
func (p *pool) watchesReplicas() bool { return p.Config().MayReplicate() && p.all.clients != nil }

// watchReplicas reads the servers of nodes with replicas after each change and every usageInterval, until ctx ends.
func (p *pool) watchReplicas(ctx context.Context) {
	clients := map[string]redisconn.Client{} // by address
	keep := func(nodes []state.Listed) {
		maps.DeleteFunc(clients, func(address string, client redisconn.Client) bool {
			if slices.ContainsFunc(nodes, func(s state.Listed) bool { return s.Has(address) }) {
				return false
			}
			_ = client.Close() // an error does not matter, because no request is pending
			return true
		})
	}
	defer keep(nil)
	for due := p.all.world.Clock() + progressInterval; ; { // a pool that cannot start has no records
		changed := p.all.world.Wait(ctx, due, p.replicas.changed)
		if ctx.Err() != nil {
			return
		}
		if changed { // a server may be back, and a client that has failed would miss that
			keep(nil)
		}
		nodes := p.replicatedNodes()
		keep(nodes)
		for _, node := range nodes {
			for _, address := range node.Servers() {
				if clients[address] == nil {
					clients[address] = redisconn.New(p.access.Load().Target(address))
				}
			}
		}
		p.readStreams(ctx, nodes, clients)
		due = pace.Never
		if len(nodes) > 0 {
			due = p.all.world.Clock() + p.readingInterval()
		}
	}
}

// progressInterval replaces usageInterval while operators may be waiting for a server.
const progressInterval = time.Second

// readingInterval returns the pause until the next readings.
func (p *pool) readingInterval() time.Duration {
	isBusy := func(r api.Replica) bool { return r.Unsaved || r.State != api.ReplicaInSync }
	for slot, r := range p.replication() {
		if r.Unsaved || slices.ContainsFunc(r.Replicas, isBusy) || p.checks.status(slot).label() != "up" {
			return progressInterval
		}
	}
	return usageInterval
}

// addLastProbes adds the last probes of the servers at some addresses. w may be nil.
func (w *replicaWatch) addLastProbes(lastProbes map[string]lastProbe, addresses []string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, address := range addresses {
		lastProbes[address] = w.readings[address].lastProbe
	}
}

// addLastProbe gives a replica that is not in sync what this proxy sees of it, unless its own condition says more.
func addLastProbe(replica *api.Replica, s lastProbe) {
	c := s.refresh(replica.Condition)
	if s.isHindered() && (c.IsZero() || c.Code == state.NotAttached) {
		c = s.condition
	}
	if c != replica.Condition {
		replica.Condition, replica.Reason = c, advice.Clause(advice.Subject{}, c) // it names no command
	}
}

// unsaved returns why a restart would not bring back the data of the server at an address, or zero. w.mu must be locked.
func (w *replicaWatch) unsaved(address string, record *state.Replication) state.Condition {
	switch r := w.readings[address]; {
	case !record.IsUnsaved(address):
		return w.files.Condition(address)
	case r.persistence.SaveFailed && r.saved == "":
		return state.Condition{Code: state.FirstFileFails}
	default:
		return state.Condition{Code: state.WritesFirstFile, Progress: r.saved}
	}
}

// readStreams replaces the readings of the pool. It asks each primary before its replicas, so that writes in between are no lag.
func (p *pool) readStreams(ctx context.Context, nodes []state.Listed, clients map[string]redisconn.Client) {
	var mu sync.Mutex
	readings := map[string]streamReading{}
	p.replicas.mu.Lock()
	earlier := p.replicas.readings
	p.replicas.mu.Unlock()
	direct.Each(p.all.world, nodes, func(i int) {
		var primary serverinfo.Info
		for k, address := range nodes[i].Servers() {
			asked := time.Now()
			text, err := clients[address].Info(ctx, "server", "replication", "persistence", "errorstats").Result()
			info, reason := serverinfo.Info(text), "" // empty after an error
			if err != nil {
				reason = health.ReasonOf(err)
			}
			var settings map[string]string
			if k == 0 {
				primary = info
			} else if info.Text("aof_enabled") == "0" {
				settings = clients[address].ConfigGet(ctx, "save").Val()
			}
			reading := streamReading{zone: info.Text("availability_zone"), lag: lagOf(info, primary)}
			reading.persistence = api.Persistence{Saving: string(info.Saving(settings)), SaveFailed: info.SaveFailed()}
			reading.lastProbe = earlier[address].lastProbe.after(reason, info, time.Now())
			reading.saved = info.SaveProgress()
			reading.clockError = info.ClockError(asked, time.Now())
			if info != "" {
				ask := direct.AskerOf(ctx, clients[address])
				p.tendFile(address, asked, info, ask)
				reading.traits, _ = traits.ReadAll(ask, earlier[address].traits) // unknown after an error
			}
			mu.Lock()
			readings[address] = reading
			mu.Unlock()
		}
	})
	p.replicas.mu.Lock()
	defer p.replicas.mu.Unlock()
	p.replicas.readings = readings
}

// lagOf returns how many bytes of its primary's replication stream a replica lacks, or nil if it has another stream.
func lagOf(replica, primary serverinfo.Info) *int64 {
	history := primary.Text("master_replid")
	if history == "" || replica.Text("master_replid") != history || replica.Text("slave_repl_offset") == "" {
		return nil
	}
	return new(max(0, primary.Count("master_repl_offset")-replica.Count("slave_repl_offset")))
}

// replication describes the nodes for operators, by server slot. It is nil unless some node has replicas or needs them: then one
// without replicas is worth showing, too.
func (p *pool) replication() map[int]*api.Replication {
	cfg := p.Config()
	if p.rerouter == nil || !cfg.MayReplicate() || len(p.replicatedNodes()) == 0 && cfg.MinCopies <= 1 {
		return nil
	}
	configured := map[string]string{}
	for _, n := range cfg.Nodes {
		configured[cmp.Or(n.Name, n.Address)] = n.Address
	}
	nodes := map[int]*api.Replication{}
	for slot, s := range p.rerouter.Layout().Servers {
		if s.Replicas == "" && cfg.MinCopies <= 1 && cfg.Moves.KeepsData(s.Address) { // it is about to leave, so it needs no replica
			continue
		}
		if s.Weight > 0 || s.Replicas != "" { // also while a node joins or leaves
			nodes[slot] = p.replicas.describe(s, p.checks.status(slot), cfg.ZoneOf)
			nodes[slot].Configured = configured[s.Name]
			nodes[slot].OneMachine = config.SoleMachine(s.Servers())
		}
	}
	return nodes
}

// describe returns the state of a node. Its record can be nil, and can lack servers that have just been listed.
func (w *replicaWatch) describe(node state.Listed, s status, zoneOf func(address string) string) *api.Replication {
	w.mu.Lock()
	defer w.mu.Unlock()
	record := cmp.Or(s.replication, &state.Replication{})
	zone := func(address string) string { return cmp.Or(zoneOf(address), w.readings[address].zone) }
	shown := &api.Replication{
		Copies: 1, MinCopies: max(1, record.MinCopies), Failovers: w.reigns[node.Name].failovers, FailedOverAt: w.reigns[node.Name].since,
		CountsWrites: record.Counts(), Heir: record.Candidate, Zone: zone(node.Address), Replicas: []api.Replica{},
	}
	for _, address := range node.Replicas.List() {
		replica := api.Replica{Address: address, State: api.ReplicaOut, Zone: zone(address)}
		replica.Condition.Code = state.NotAttached
		replica.Reason = advice.Clause(advice.Subject{}, replica.Condition)
		replica.Persistence = w.readings[address].persistence
		if priority := w.readings[address].traits.Priority; priority != nil {
			replica.LastResort = *priority == 0
		}
		if entry := record.Replica(address); entry.State != "" {
			replica.State, replica.Reason, replica.Condition = string(entry.State), entry.Reason, entry.Condition
			if entry.State == state.ReplicaJoining && !entry.Unconnected.IsZero() {
				replica.Reason, replica.Condition = advice.Clause(advice.Subject{}, entry.Unconnected), entry.Unconnected
			}
			if replica.Stalls = stalls(entry); replica.Stalls { // the record may still call it in sync
				replica.State = api.ReplicaAwaited
			}
			if replica.State != api.ReplicaInSync {
				replica.Setbacks = setbacksOf(entry.Setbacks)
			}
		}
		if c := w.unsaved(address, record); !c.IsZero() && replica.Condition.IsZero() {
			replica.Unsaved, replica.Condition, replica.Reason = true, c, advice.Clause(advice.Subject{}, c)
		}
		if !replica.Unsaved && w.readings[address].lastProbe.condition.Code == state.AnswersAgain || s.label() == "down" {
			replica.AppendOnlyFile = w.files.Condition(address)
		}
		if replica.State != api.ReplicaOut {
			replica.LagBytes = w.readings[address].lag
		} else if s.label() == "down" { // nobody tends it meanwhile, so its reason may be outdated
			replica.Reason, replica.Condition = "", state.Condition{}
		}
		if replica.State != api.ReplicaInSync || s.label() == "down" {
			addLastProbe(&replica, w.readings[address].lastProbe)
		}
		if replica.State == api.ReplicaInSync {
			shown.Copies++
		}
		shown.Replicas = append(shown.Replicas, replica)
	}
	var servers []traits.Server
	for _, address := range node.Servers() {
		servers = append(servers, traits.Server{Address: address, Traits: w.readings[address].traits})
	}
	if c := w.unsaved(node.Address, record); !c.IsZero() && s.label() == "up" {
		shown.Unsaved, shown.Condition, shown.Reason = true, c, advice.Clause(advice.Subject{}, c)
	}
	shown.CannotSave = w.readings[node.Address].traits.StopsWrites
	shown.Risks = risksOf(servers, record)
	return shown
}

// stalls reports whether commands wait for a replica that has failed, because it cannot be dropped.
func stalls(entry state.Replica) bool {
	code := entry.Condition.Code
	return entry.IsAwaited() && (code == state.DropUnstored || code == state.UnconfirmedSilent || code == state.UnconfirmedRestarted)
}

// setbacksOf converts a replica's setbacks for the API. It returns nil if there are none.
func setbacksOf(s state.Setbacks) *api.Setbacks {
	if s.Count == 0 {
		return nil
	}
	return &api.Setbacks{Count: s.Count, Reason: advice.Clause(advice.Subject{}, s.Last), Condition: s.Last, PauseSeconds: s.Pause.Seconds()}
}

// replicationFields returns the fields about a node's replicas for its line in INFO. r can be nil.
func replicationFields(r *api.Replication) string {
	if r == nil {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, ",copies=%d,failovers=%d", r.Copies, r.Failovers)
	for i, replica := range r.Replicas {
		fmt.Fprintf(&text, ",replica%d=%s,replica%[1]d_state=%[3]s", i, replica.Address, replica.State)
		if replica.LagBytes != nil {
			fmt.Fprintf(&text, ",replica%d_lag_bytes=%d", i, *replica.LagBytes)
		}
	}
	return text.String()
}
