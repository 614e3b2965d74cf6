package topology

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/pools/record"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
	"ringmain/router"
)

// recordWalk is a fleetWalk whose proxies keep records. Besides the usual faults, servers evict or refuse records, clients
// flush the pool, connections stall, and proxies of an earlier release come and go.
type recordWalk struct {
	*fleetWalk
	own     *rand.Rand
	calm    bool     // nothing fails unless the test says so
	refuses bool     // servers refuse every record.Add
	kept    int      // returns at which a server has only lost the recorded keys
	lines   []string // the log
	// plan is decoded from text, see stored.
	text string
	plan *Plan
}

// walkPart is the part of a record in one refuge.
type walkPart struct {
	names []string // never changed in place
	lost  string
}

func newRecordWalk(seed uint64, mutant string) *recordWalk {
	w := newFleetWalk(seed, mutant)
	if seed%8 == 2 {
		w = newMovedFleetWalk(seed/2, mutant)
	}
	w.records = &recordWalk{fleetWalk: w, own: rand.New(rand.NewPCG(seed, 4))}
	w.trace = func(format string, args ...any) {
		if format == "%s" {
			w.records.logged(string(args[0].([]byte)))
		}
	}
	return w.records
}

func (w *recordWalk) isCalm() bool { return w != nil && w.calm }

// stored returns the plan in the store, which must have one.
func (w *recordWalk) stored() *Plan {
	if w.text != w.value {
		w.text = w.value
		w.plan, _ = decodePlan(w.text)
	}
	return w.plan
}

func (w *recordWalk) logged(line string) {
	w.lines = append(w.lines, line)
	if strings.Contains(line, "old values are deleted") {
		w.kept++
	}
	if strings.Contains(line, "keys of another application") {
		w.lie = "a record was taken for foreign data: " + line
	}
}

func (w *recordWalk) run(steps int) {
	mixed := w.own.IntN(4) == 0 // an upgrade is under way
	for w.now = 1; w.now <= steps && w.lie == ""; w.now++ {
		w.step()
		w.disturb(mixed)
	}
	w.end()
}

func (w *recordWalk) end() {
	for _, p := range w.proxies {
		p.halt()
	}
}

// disturb lets one of the events happen that only concern records.
func (w *recordWalk) disturb(mixed bool) {
	r := w.own
	at, s := r.IntN(len(w.proxies)), w.servers[r.IntN(w.all)]
	switch d := dice(r.IntN(40_000)); {
	case d.is(3):
		clear(s.data.parts)
	case d.is(w.kind.flushes):
		if p := w.proxies[at]; !p.asleep {
			p.flush()
		}
	case d.is(60): // an outage with writes and a return need many steps without a fault
		w.calmDown()
	case d.is(60):
		if c := w.proxies[at].controller; c != nil && len(c.requests) == 0 {
			c.post(w.toggleDrain)
		}
	case d.is(20):
		w.stall(s)
	case d.is(100):
		w.release()
	case d.is(8) && mixed:
		w.kill(w.proxies[at])
		w.proxies[at].earlier = r.IntN(3) == 0
	}
}

// toggleDrain ends a drain that has lasted long enough for some writes, or drains a server.
func (w *recordWalk) toggleDrain(c *Controller) error {
	if i := slices.IndexFunc(c.servers, func(s server) bool { return s.drained }); i < 0 {
		return c.drain(w.own.IntN(len(c.servers)))
	} else if c.world.Now().Sub(c.servers[i].since) > fleetPermit/2 {
		return c.undrain(i)
	}
	return nil
}

// stall delays the clients' commands that are on their way to a server. Later ones on their connections wait behind them.
func (w *recordWalk) stall(s *walkServer) {
	for _, c := range s.conns {
		if slices.ContainsFunc(c.queue, func(m walkMessage) bool { return m.op != nil }) {
			c.stalled = true
		}
	}
}

func (w *recordWalk) release() {
	for _, c := range w.servers[w.own.IntN(w.all)].conns {
		c.stalled = false
	}
}

// understands returns the text of a plan as this proxy reads it.
func (p *fleetProxy) understands(plan string) string {
	switch {
	case !p.earlier:
		return plan
	case p.w.mutant == "earlier releases reroute recorded keys":
		return strings.ReplaceAll(plan, `"recorded":true`, `"rerouted":true`)
	}
	return strings.ReplaceAll(plan, `,"recorded":true`, "")
}

// recorded returns the message m of a client's command, preceded by record.Add if the plan asks for it.
func (p *fleetProxy) recorded(o *walkOp, place router.Place, m walkMessage) walkMessage {
	if !o.write || !place.Rerouted {
		return m
	}
	owner := int(p.snapshot.Home(0, []byte(o.key)).Server)
	if !p.uses[owner].Recorded || p.w.mutant == "writes not recorded" {
		return m
	}
	write := m.do
	refused := p.w.records.own.IntN(40) == 0 && !p.w.records.calm || p.w.records.refuses
	m.do = func(s *walkServer) any {
		part, exists := s.data.parts[record.Key(owner)]
		if !refused && (exists || p.w.mutant == "writes create records") && !slices.Contains(part.names, o.key) {
			part.names = append(slices.Clone(part.names), o.key)
			s.data.parts[record.Key(owner)] = part
		}
		return write(s)
	}
	if refused && p.w.mutant != "refused records ignored" {
		m.then = func(any) { p.close(o.conn) }
	}
	return m
}

// flush executes a client's FLUSHALL, if all its connections are ready.
func (p *fleetProxy) flush() {
	places, used := p.snapshot.PlacesToFlush(0), p.snapshot.UsedPlaces(0, false)
	var targets []router.Place
	for i := range places.Count {
		targets = append(targets, places.Place(i))
	}
	var keys []string
	for slot, u := range p.uses {
		if u.Recorded {
			keys = append(keys, record.Key(slot))
		}
	}
	if len(keys) > 0 && p.w.mutant != "flushes not fenced" {
		if used.Count == 0 || !used.Place(used.Count-1).Rerouted {
			return
		}
		targets = append(targets, used.Place(used.Count-1))
	}
	var conns []*walkConn
	for _, place := range targets {
		slot := int(place.Server)
		if slot >= len(p.uses) || slot == p.held || p.uses[slot].Down != "" || p.clock >= p.until {
			return
		}
		c, ready := p.connTo(walkSlot{p.w.serverAt(p.uses[slot].Address), place.Rerouted, false})
		if !ready {
			return
		}
		conns = append(conns, c)
	}
	p.sendFlush(conns, keys)
}

// sendFlush sends the parts of a flush. For the checker, it writes every key, with a value that no read returns.
func (p *fleetProxy) sendFlush(conns []*walkConn, records []string) {
	w, left, until := p.w, len(conns), p.until
	var ops []*walkOp
	for _, key := range walkKeys {
		o := &walkOp{key: key, write: true, value: w.id(), start: w.now}
		ops, w.writes[key] = append(ops, o), append(w.writes[key], o)
	}
	for _, c := range conns {
		o := &walkOp{conn: c, start: w.now}
		w.open = append(w.open, o)
		m := walkMessage{what: "a client's FLUSHALL", op: o, do: func(s *walkServer) any {
			parts := s.data.parts
			if !c.refuge {
				s.data.home, s.data.refuge, s.data.parts = map[string]int{}, map[string]int{}, map[string]walkPart{}
			}
			for _, key := range records {
				if _, exists := parts[key]; exists {
					s.data.parts[key] = walkPart{lost: record.Flushed}
				}
			}
			return 0
		}, then: func(any) {
			if o.done {
				return
			}
			o.done = true
			if left--; left == 0 {
				for _, x := range ops {
					x.end, x.over = w.now, w.now
				}
			}
		}}
		p.send(&fleetMessage{conn: c, message: m, allowed: func() bool { return w.now < until }, dropped: func() { o.done = true }})
	}
}

// mutate changes the settings of a new Controller as the mutant requires.
func (w *recordWalk) mutate(set *Settings, c *Coordinator) {
	if w != nil && w.mutant == "interrupted returns rerouted at once" && set.Fleet.Resume != nil {
		set.Fleet.Resume = c.plan.Servers
	}
}

// execute is the model of a server for the coordinator's commands on records. It returns "" for all others.
func (w *recordWalk) execute(s *walkServer, args []string) (reply string) {
	if w == nil {
		return ""
	}
	isRecord := len(args) > 1 && strings.HasPrefix(args[1], strings.TrimSuffix(record.Key(0), "0"))
	switch {
	case args[0] == "EVAL" && args[1] == record.Begin:
		s.data.parts[args[3]] = walkPart{}
		return ":1\r\n"
	case args[0] == "EVAL" && args[1] == FlushRefuge:
		maps.DeleteFunc(s.data.parts, func(key string, _ walkPart) bool { return !slices.Contains(args[5:], key) })
	case args[0] == "INFO" && args[1] == "server" && w.mutant == "restarts not noticed":
		if p := w.stored(); p.Held() >= 0 {
			return string(walkBulk("run_id:" + p.Servers[w.serverAt(s.name)].RunID + "\r\n"))
		}
	case args[0] == "DBSIZE":
		return fmt.Sprintf(":%d\r\n", len(s.data.refuge)+len(s.data.parts)+2)
	case isRecord:
		return w.executeOnPart(s, args)
	}
	return ""
}

func (w *recordWalk) executeOnPart(s *walkServer, args []string) (reply string) {
	part, exists := s.data.parts[args[1]]
	if w.mutant == "evictions not noticed" {
		exists = true
	}
	switch {
	case args[0] == "UNLINK":
		delete(s.data.parts, args[1])
		return ":1\r\n"
	case args[0] == "HSCAN" && part.lost == "":
		var fields []string
		for _, name := range part.names {
			fields = append(fields, name, "")
		}
		return string(resp.AppendCommand([]byte("*2\r\n$1\r\n0\r\n"), fields...))
	case !exists:
		return "$-1\r\n"
	case args[0] == "GET" && part.lost != "":
		return string(walkBulk(part.lost))
	case args[0] == "HGET" && part.lost == "":
		return string(walkBulk(strconv.Itoa(maxRecord - len(part.names))))
	}
	return "-WRONGTYPE the key holds another kind of value\r\n"
}

func TestFleetsWithRecordsHaveNoStaleReads(t *testing.T) {
	seeds := tier.Seeds(60, 20_000)
	kept := 0
	for seed := range uint64(seeds) {
		w := newRecordWalk(seed, "")
		if w.run(fleetSteps); w.lie != "" {
			t.Fatalf("seed %d: %s", seed, w.lie)
		}
		kept += w.kept
	}
	t.Logf("%d servers have only lost the recorded keys in %d walks", kept, seeds)
	if kept <= seeds/10 {
		t.Error("too few for a meaningful test")
	}
}

// The other mutants need a rare order of events, so they have scenes instead, see outageScenes.
func TestWalksNoticeWritesThatAreNotRecorded(t *testing.T) {
	tier.Long(t)
	const most = 200
	for seed := range uint64(most) {
		w := newRecordWalk(seed, "writes not recorded")
		if w.run(fleetSteps); w.lie != "" {
			t.Logf("seed %d: %s", seed, w.lie)
			return
		}
	}
	t.Errorf("no stale read in %d walks", most)
}
