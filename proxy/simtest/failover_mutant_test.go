package simtest

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// failoverMutant breaks a rule, by what a process gets to see of its servers. Its functions may be nil.
type failoverMutant struct {
	// sends returns the request that a server gets in place of args.
	sends func(c *wire, args []string) []string
	// gets passes a reply on, or something else. request is nil for an echo.
	gets func(c *wire, request []string, reply []byte)
}

func (m failoverMutant) isSet() bool { return m.sends != nil || m.gets != nil }

func is(request []string, words ...string) bool {
	return len(request) >= len(words) && slices.Equal(request[:len(words)], words)
}

// asBarrier returns the SPUBLISH that a request executes, or nil if it is no barrier.
func asBarrier(request []string) []string {
	switch {
	case is(request, "SPUBLISH"):
		return request
	case is(request, "EVAL", backend.RaiseCounter):
		return []string{"SPUBLISH", request[4], request[5] + "+"}
	}
	return nil
}

// echo gives the process the echo of a barrier, which is a request.
func (c *wire) echo(barrier []string) {
	if !c.closed && c.channel == barrier[1] && !slices.ContainsFunc(c.pending, func(args []string) bool { return is(args, "SSUBSCRIBE") }) {
		c.Handler.Data(resp.AppendCommand(nil, "smessage", barrier[1], barrier[2]))
	}
}

// echoAll is echo for all replicas.
func (r *failoverRun) echoAll(barrier []string) {
	for _, c := range slices.Clone(r.wires) {
		c.echo(barrier)
	}
}

// barrierOf returns the request whose echo a reply is.
func barrierOf(reply []byte) []string { return append([]string{"SPUBLISH"}, elements(reply)[1:]...) }

// withPermit calls f while the process's clock is so early that it has every permit.
func (p *process) withPermit(f func()) {
	const early = 30 * time.Second
	p.pace.offset -= early
	f()
	p.pace.offset += early
}

func needsNoEcho() failoverMutant {
	return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
		c.Handler.Data(reply)
		if barrier := asBarrier(request); barrier != nil {
			c.r.echoAll(barrier)
		}
	}}
}

func takesAnyEcho() failoverMutant {
	return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
		if request == nil && c.kind == forEchoes {
			c.r.echoAll(barrierOf(reply))
		} else {
			c.Handler.Data(reply)
		}
	}}
}

// barrierLog has all barriers, in the order in which they were sent.
type barrierLog [][]string

func (l *barrierLog) note(_ *wire, args []string) []string {
	if barrier := asBarrier(args); barrier != nil {
		*l = append(*l, barrier)
	}
	return args
}

// countsAllConnectionsAsOne lets an echo confirm the earlier barriers of other connections, too.
func countsAllConnectionsAsOne() failoverMutant {
	var log barrierLog
	return failoverMutant{sends: log.note, gets: func(c *wire, request []string, reply []byte) {
		if request == nil && c.kind == forEchoes {
			k := slices.IndexFunc(log, func(barrier []string) bool { return slices.Equal(barrier, barrierOf(reply)) })
			for _, earlier := range log[:max(k, 0)] {
				c.echo(earlier)
			}
		}
		c.Handler.Data(reply)
	}}
}

// passesReads echoes each barrier by itself, unless a write is pending on its connection.
func passesReads() failoverMutant {
	writes := map[*wire][]*appended{}
	return failoverMutant{sends: func(c *wire, args []string) []string {
		if is(args, "APPEND") {
			writes[c] = append(writes[c], c.r.byToken[args[2]])
		}
		if is(args, "SPUBLISH") && !slices.ContainsFunc(writes[c], func(w *appended) bool { return w.kept == 0 }) {
			c.loop.After(0, func() { c.r.echoAll(args) })
		}
		return args
	}}
}

func repliesWithoutPermit() failoverMutant {
	return failoverMutant{gets: func(c *wire, _ []string, reply []byte) {
		if c.kind == forClients || c.kind == forEchoes {
			c.p.withPermit(func() { c.Handler.Data(reply) })
		} else {
			c.Handler.Data(reply)
		}
	}}
}

// passesRepliesOfOldTerm passes the held replies on, instead of failing them, when a proxy reads of a failover.
func passesRepliesOfOldTerm() failoverMutant {
	var log barrierLog
	return failoverMutant{sends: log.note, gets: func(c *wire, _ []string, reply []byte) {
		if c.kind == forNotices && strings.Contains(string(reply), `"heir"`) {
			for _, link := range slices.Clone(c.r.wires) {
				for _, barrier := range log {
					if link.p == c.p {
						c.p.withPermit(func() { link.echo(barrier) })
					}
				}
			}
		}
		c.Handler.Data(reply)
	}}
}

// skipsWait lets the coordinator's clock jump by a permit after each notice, while the victim's record meets a condition.
func skipsWait(while func(*state.Replication) bool) func() failoverMutant {
	return func() failoverMutant {
		return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
			g := c.r.victim
			hasBegun := c.r.values > 0 && g.planned != nil
			if is(request, "EVAL", state.PutNotice) && c.to.group == g && hasBegun && while(g.planned) {
				c.r.chaos.After(20*time.Millisecond, func() { c.p.pace.offset += 1200 * time.Millisecond })
			}
			c.Handler.Data(reply)
		}}
	}
}

func awaitsMerely(r *state.Replication) bool { return len(r.Awaited()) > len(r.InSync()) }
func hasHeir(r *state.Replication) bool      { return r.Candidate != "" }

// skipsNotice gives a follower the primary's notice in place of that of an awaited replica, if this has one of some states in its plan.
func skipsNotice(states ...state.ReplicaState) func() failoverMutant {
	return func() failoverMutant {
		type source struct {
			p     *process
			runID string
		}
		notices := map[source][]byte{}
		readsAll := func(c *wire, args []string) []string { // so that each reply is a whole notice
			if is(args, "GETRANGE", state.NoticeKey) {
				return []string{"GET", state.NoticeKey}
			}
			return args
		}
		return failoverMutant{sends: readsAll, gets: func(c *wire, request []string, reply []byte) {
			if c.kind == forNotices && !c.p.member && is(request, "GET", state.NoticeKey) {
				notices[source{c.p, c.to.RunID()}] = slices.Clone(reply)
				for _, status := range c.p.statuses {
					for _, entry := range status.Replication.Awaited() {
						notice := notices[source{c.p, status.Replication.Primary}]
						if entry.Address == c.to.Address() && slices.Contains(states, entry.State) && notice != nil {
							reply = notice
						}
					}
				}
			}
			c.Handler.Data(reply)
		}}
	}
}

// misreads changes the replies to INFO on one kind of connections. The function gets the record of the server's node.
func misreads(kind wireKind, change func(c *wire, record *state.Replication, info string) string) func() failoverMutant {
	return func() failoverMutant {
		return failoverMutant{gets: func(c *wire, request []string, reply []byte) {
			if info, ok := resp.Bulk(reply); ok && c.kind == kind && is(request, "INFO") && c.to.group.marked != nil {
				text := change(c, c.to.group.marked, string(info))
				reply = fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text)
			}
			c.Handler.Data(reply)
		}}
	}
}

var (
	offsetLine  = regexp.MustCompile(`slave_repl_offset:\d+`)
	historyLine = regexp.MustCompile(`(master_replid2?):\w+`)
)

func hasCaughtUp(_ *wire, _ *state.Replication, info string) string {
	return offsetLine.ReplaceAllString(info, "slave_repl_offset:999999999")
}

func hasKeptTheStream(c *wire, record *state.Replication, info string) string {
	if !slices.ContainsFunc(record.InSync(), func(entry state.Replica) bool { return entry.RunID == c.to.RunID() }) {
		return info
	}
	return historyLine.ReplaceAllString(info, "$1:"+record.ReplID)
}

func isSameProcess(c *wire, record *state.Replication, info string) string {
	if slices.ContainsFunc(record.Replicas, func(entry state.Replica) bool { return entry.Address == c.to.Address() }) {
		return info
	}
	return runIDLine.ReplaceAllString(info, "run_id:"+record.Primary)
}

// omits replaces the controller's commands that begin with these words.
func omits(words ...string) func() failoverMutant {
	return func() failoverMutant {
		return failoverMutant{sends: func(c *wire, args []string) []string {
			if c.kind == forControl && is(args, words...) {
				return []string{"DBSIZE"}
			}
			return args
		}}
	}
}

// failoverHunt is a mutant, the runs in which it does harm, and what the audit must then find.
type failoverHunt struct {
	name   string
	mutant func() failoverMutant
	fleet  bool
	scene  failoverScene
	needs  func(*failoverCase) // may be nil
	harm   error
}

func failoverHunts() []failoverHunt {
	const sole, fleet = false, true
	twoReplicas := func(c *failoverCase) { c.replicas = 2 }
	return []failoverHunt{
		{"replies need no echo", needsNoEcho, sole, lateBatch, nil, errLostWrite},
		{"the echo of any replica is enough", takesAnyEcho, sole, lateBatch, twoReplicas, errLostWrite},
		{"all connections share one counter", countsAllConnectionsAsOne, sole, lateBatch, nil, errLostWrite},
		{"reads are not held", passesReads, sole, lateBatch, nil, errLostWrite},
		{"a reply needs no permit", repliesWithoutPermit, fleet, unseenJoin, nil, errLostWrite},
		{"a reply outlives its term", passesRepliesOfOldTerm, fleet, strandedPrimary, nil, errLostWrite},
		{"a join does not wait for permits", skipsWait(awaitsMerely), fleet, unseenJoin, nil, errLostWrite},
		{"a joining replica need not catch up", misreads(forControl, hasCaughtUp), sole, slowJoin, nil, errLostWrite},
		{"a drop does not wait for permits", skipsWait(awaitsMerely), fleet, unseenDrop, nil, errOldValue},
		{"a promotion does not wait for permits", skipsWait(hasHeir), fleet, strandedPrimary, nil, errOldValue},
		{"proxies only ask the primary", skipsNotice(state.ReplicaAwaited, state.ReplicaInSync), fleet, strandedPrimary, nil, errOldValue},
		{"proxies do not ask a joining replica", skipsNotice(state.ReplicaAwaited), fleet, strandedJoin, nil, errOldValue},
		{"replicas have no account of their own", omits("CONFIG", "SET", "masteruser"), sole, unseenRestart, nil, errOverwritten},
		{"the heir's stream is not checked", misreads(forControl, hasKeptTheStream), sole, savedUser, nil, errLostWrite},
		{"connections do not check the run id", misreads(forClients, isSameProcess), sole, unseenRestart, readsPass, errOldValue},
		// Both a demotion and the return of a node close them, and either is enough.
		{"a former primary keeps its connections", omits("CLIENT", "KILL"), fleet, lateWriteOfATerm, nil, errLateWrite},
		{"a coordinator has no fence", omits("CLIENT", "KILL", "ID"), fleet, lateMarker, nil, errLateWrite},
	}
}

func (h failoverHunt) runs() failoverCase {
	c := failoverCase{proxies: 1, nodes: 1, replicas: 1, minCopies: 1, reads: "primary", request: time.Second}
	if h.fleet {
		c.proxies = 2
		c.members = 1
	}
	if h.needs != nil {
		h.needs(&c)
	}
	return h.scene.with(c)
}

// make test runs the first mutant of each list: one loses a write, and one promotes a replica that has skipped a command.
func TestMistakesWithReplicasAreCaught(t *testing.T) {
	for _, hunts := range [][]failoverHunt{failoverHunts(), skipHunts()} {
		catchFailoverMutants(t, hunts)
	}
}

// catchFailoverMutants runs a subtest for each hunt.
func catchFailoverMutants(t *testing.T, hunts []failoverHunt) {
	for i, h := range hunts {
		t.Run(h.name, func(t *testing.T) {
			if i > 0 {
				tier.Long(t)
			}
			seed, err := firstFailure(200, func(seed uint64, trace io.Writer) error {
				c := h.runs()
				c.mutant = h.mutant()
				if _, err := runFailover(seed, trace, c); errors.Is(err, h.harm) {
					return err
				}
				return nil
			})
			if !errors.Is(err, h.harm) {
				t.Fatalf("the mistake is not found: %v", err)
			}
			t.Logf("seed %d: %.200v", seed, err)
			if _, err := runFailover(seed, nil, h.runs()); err != nil {
				t.Errorf("seed %d also fails without the mistake: %v", seed, err)
			}
		})
	}
}
