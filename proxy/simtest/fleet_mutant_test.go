package simtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/ioloop"
	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
	"ringmain/router"
)

// alteredWorld is a topology.World with mistakes. Each function that is not nil replaces the method
// of the driver with a similar name. Only takeOut is called in addition to the method, before it.
type alteredWorld struct {
	*driver
	call    func(server, database int, args []string) ([]byte, error)
	takeOut func(server int, reason string)
	hold    func(server int, prepared router.View, left []topology.Vacated)
	serve   func(view router.View, uses []topology.Use)
	take    func(server int) topology.Missed
}

func (t *alteredWorld) Call(server, database int, args ...string) ([]byte, error) {
	if t.call != nil {
		return t.call(server, database, args)
	}
	return t.driver.Call(server, database, args...)
}

func (t *alteredWorld) TakeOut(server int, reason string) {
	if t.takeOut != nil {
		t.takeOut(server, reason)
	}
	t.driver.TakeOut(server, reason)
}

func (t *alteredWorld) Hold(server int, prepared router.View, left []topology.Vacated) {
	if t.hold != nil {
		t.hold(server, prepared, left)
		return
	}
	t.driver.Hold(server, prepared, left)
}

func (t *alteredWorld) Serve(view router.View, uses []topology.Use) {
	if t.serve != nil {
		t.serve(view, uses)
		return
	}
	t.driver.Serve(view, uses)
}

func (t *alteredWorld) TakeMissed(server int) topology.Missed {
	if t.take != nil {
		return t.take(server)
	}
	return t.driver.TakeMissed(server)
}

// alter returns a function for fleetMutant.world. change sets the functions of the alteredWorld.
func alter(change func(*alteredWorld)) func(*driver) topology.World {
	return func(s *driver) topology.World {
		t := &alteredWorld{driver: s}
		change(t)
		return t
	}
}

// These functions recognise the controller's commands.
func writesMarker(args []string) bool { return args[0] == "SET" && args[1] == topology.MarkerKey }
func readsMarker(args []string) bool  { return args[0] == "GET" && args[1] == topology.MarkerKey }
func flushesRefuge(args []string) bool {
	return args[0] == "EVAL" && args[1] == topology.FlushRefuge
}

// editMarker changes fields of a marker.
func editMarker(text string, fields map[string]any) string {
	m := map[string]json.RawMessage{}
	if json.Unmarshal([]byte(text), &m) != nil {
		return text
	}
	for name, value := range fields {
		b, err := json.Marshal(value)
		if err != nil {
			panic(err)
		}
		m[name] = b
	}
	// The fields must be in the same order as in the controller's own markers, because it compares whole markers.
	out := "{"
	for i, name := range []string{"pool", "epoch", "incarnation", "run_id", "servers"} {
		if i > 0 {
			out += ","
		}
		out += strconv.Quote(name) + ":" + string(m[name])
	}
	return out + "}"
}

func epochOf(text string) (epoch uint64) {
	var m struct {
		Epoch uint64 `json:"epoch"`
	}
	_ = json.Unmarshal([]byte(text), &m)
	return m.Epoch
}

// forgeMarkers changes the markers that the controller reads.
func forgeMarkers(fields func(t *alteredWorld, server int) map[string]any) func(*driver) topology.World {
	return alter(func(t *alteredWorld) {
		t.call = func(server, database int, args []string) ([]byte, error) {
			reply, err := t.driver.Call(server, database, args...)
			text, ok := resp.Bulk(reply)
			if err != nil || !readsMarker(args) || !ok || len(text) == 0 {
				return reply, err
			}
			forged := editMarker(string(text), fields(t, server))
			return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(forged), forged), nil
		}
	})
}

// fakeReplies answers the calls for which applies returns true with reply. These calls never reach the server.
func fakeReplies(reply string, applies func(t *alteredWorld, server int, args []string) bool) func(*driver) topology.World {
	return alter(func(t *alteredWorld) {
		t.call = func(server, database int, args []string) ([]byte, error) {
			if applies(t, server, args) {
				return []byte(reply), nil
			}
			return t.driver.Call(server, database, args...)
		}
	})
}

// harmlessKills returns a function for fleetMutant.tap. The tap makes CLIENT KILL ineffective for
// the connections for which applies returns true.
func harmlessKills(applies func(f *fleet, on *server, id int64) bool) func(*fleet) tap {
	return func(f *fleet) tap {
		return func(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
			i := slices.IndexFunc(f.servers, func(s *server) bool { return s.Address() == address })
			return rewrite(func(b []byte) []byte {
				return killID.ReplaceAllFunc(b, func(kill []byte) []byte {
					id, _ := strconv.ParseInt(string(idDigits.Find(kill)), 10, 64)
					if applies(f, f.servers[i], id) {
						return harmless(kill)
					}
					return kill
				})
			})(loop, address, h)
		}
	}
}

var idDigits = regexp.MustCompile(`[0-9]+$`)

func everyKill(*fleet, *server, int64) bool { return true }

// namesInList begins the names of proxies' connections in CLIENT LIST.
var namesInList = []byte("name=" + topology.NamePrefix)

// lateMarkers writes the markers of a failover only after the new view is served.
func lateMarkers(t *alteredWorld) {
	var late []func()
	holding, epoch, served := false, uint64(0), uint64(0)
	t.hold = func(server int, prepared router.View, left []topology.Vacated) {
		holding = true
		t.driver.Hold(server, prepared, left)
	}
	t.call = func(server, database int, args []string) ([]byte, error) {
		if !writesMarker(args) {
			return t.driver.Call(server, database, args...)
		}
		if epoch = epochOf(args[2]); holding || !t.served || epoch <= served {
			return t.driver.Call(server, database, args...)
		}
		late = append(late, func() { _, _ = t.driver.Call(server, database, args...) })
		return []byte("+OK\r\n"), nil
	}
	t.serve = func(view router.View, uses []topology.Use) {
		holding, served = false, epoch
		t.driver.Serve(view, uses)
		for _, write := range late {
			write()
		}
		late = nil
	}
}

// earlyMarkers writes the markers for a returning server before the loops have stopped using the old places.
func earlyMarkers(t *alteredWorld) {
	last, uses := "", []topology.Use(nil)
	t.call = func(server, database int, args []string) ([]byte, error) {
		if writesMarker(args) {
			last = args[2]
		}
		return t.driver.Call(server, database, args...)
	}
	t.serve = func(view router.View, u []topology.Use) {
		uses = u
		t.driver.Serve(view, u)
	}
	t.hold = func(server int, prepared router.View, left []topology.Vacated) {
		for i, use := range uses {
			if i != server && use.Down != "" {
				continue
			}
			text := editMarker(last, map[string]any{"epoch": epochOf(last) + 1, "run_id": t.p.f.servers[i].RunID()})
			_, _ = t.driver.Call(i, refuge, "SET", topology.MarkerKey, text)
		}
		t.driver.Hold(server, prepared, left)
	}
}

// ownMarkerFirst writes the marker of the returning server before those of the others.
func ownMarkerFirst(t *alteredWorld) {
	held := -1
	t.hold = func(server int, prepared router.View, left []topology.Vacated) {
		held = server
		t.driver.Hold(server, prepared, left)
	}
	t.call = func(server, database int, args []string) ([]byte, error) {
		if writesMarker(args) && held >= 0 && held != server {
			text := editMarker(args[2], map[string]any{"run_id": t.p.f.servers[held].RunID()})
			if reply, err := t.driver.Call(held, database, "SET", topology.MarkerKey, text); err != nil {
				return reply, err
			}
		}
		if writesMarker(args) {
			held = -1
		}
		return t.driver.Call(server, database, args...)
	}
}

// skipsNewerMarkers skips a step of a failed return. If the returning server does not confirm its marker, it may still
// have stored it, so the other servers must get a newer one. This mutant does not send these newer markers, but tells the
// controller that the servers have stored them.
func skipsNewerMarkers(t *alteredWorld) {
	held, skipping := -1, false
	t.hold = func(server int, prepared router.View, left []topology.Vacated) {
		held, skipping = server, false
		t.driver.Hold(server, prepared, left)
	}
	t.serve = func(view router.View, uses []topology.Use) {
		held = -1
		t.driver.Serve(view, uses)
	}
	t.takeOut = func(int, string) { skipping = false }
	t.call = func(server, database int, args []string) ([]byte, error) {
		if writesMarker(args) && skipping {
			return []byte("+OK\r\n"), nil
		}
		reply, err := t.driver.Call(server, database, args...)
		skipping = skipping || err != nil && writesMarker(args) && server == held
		return reply, err
	}
}

// keptRefuges writes the new marker but does not flush the refuge.
func keptRefuges(t *alteredWorld) {
	t.call = func(server, database int, args []string) ([]byte, error) {
		if !flushesRefuge(args) || args[4] == "" {
			return t.driver.Call(server, database, args...)
		}
		_, err := t.driver.Call(server, database, "SET", topology.MarkerKey, args[4])
		return []byte(":1\r\n"), err
	}
}

// forgetsDirty forgets which servers are dirty when another server fails. It makes the flush of a
// refuge fail often, so that servers stay dirty for longer.
func forgetsDirty(t *alteredWorld) {
	var before router.View
	forgotten := map[int]bool{}
	change := func(view router.View) router.View {
		var dirty []int
		for i := range t.p.f.servers {
			switch {
			case !view.Dirty.Has(i):
				delete(forgotten, i)
			case before.Dirty.Has(i) && countOut(view) > countOut(before):
				forgotten[i] = true
			}
			if view.Dirty.Has(i) && !forgotten[i] {
				dirty = append(dirty, i)
			}
		}
		view.Dirty = router.NewServerSet(dirty...)
		return view
	}
	t.hold = func(server int, prepared router.View, left []topology.Vacated) {
		t.driver.Hold(server, change(prepared), left)
	}
	t.serve = func(view router.View, uses []topology.Use) {
		changed := change(view)
		before = view
		t.driver.Serve(changed, uses)
	}
	t.call = func(server, database int, args []string) ([]byte, error) {
		switch {
		case !flushesRefuge(args) || args[4] == "":
			return t.driver.Call(server, database, args...)
		case forgotten[server]:
			_, err := t.driver.Call(server, database, "SET", topology.MarkerKey, args[4])
			return []byte(":1\r\n"), err
		case t.p.f.w.Rand().IntN(4) > 0:
			return nil, errStopped
		}
		return t.driver.Call(server, database, args...)
	}
}

// hastyEnd puts all servers back into use at once when rerouting ends. Without this mistake, their keys are served nowhere
// until their owners have returned to service.
func hastyEnd(t *alteredWorld) {
	var before router.View
	wereRerouted := map[int]bool{} // servers that were rerouted when rerouting ended, and have not returned
	t.serve = func(view router.View, uses []topology.Use) {
		uses = slices.Clone(uses)
		var out []int
		for i, host := range t.p.f.servers {
			servedNowhere := view.Out.Has(i) && !view.Rerouted.Has(i)
			wereRerouted[i] = servedNowhere && (wereRerouted[i] || before.Rerouted.Has(i))
			if wereRerouted[i] {
				uses[i] = topology.Use{RunID: host.RunID()}
			} else if view.Out.Has(i) {
				out = append(out, i)
			}
		}
		before = view
		view.Out = router.NewServerSet(out...)
		t.driver.Serve(view, uses)
	}
}

// protocolMutant is a way to break the rerouting protocol.
type protocolMutant struct {
	name string
	// seed is one that has shown the mistake before. rare is set if few other seeds show it.
	seed uint64
	rare bool
	in   conditions
	fleetMutant
}

// protocolMutants must all be caught.
var protocolMutants = []protocolMutant{
	{"no fence", 5, false, conditions{frequentFaults: []int{faultCutToServer, faultHang, faultReset}}, fleetMutant{tap: harmlessKills(everyKill), control: harmlessKills(everyKill)}},
	{"dedicated connections are not fenced", 11, false, conditions{frequentFaults: []int{faultCutToServer}, manyWatches: true}, fleetMutant{
		tap:     harmlessKills(func(f *fleet, on *server, id int64) bool { return f.dedicated[on][id] }),
		control: harmlessKills(func(f *fleet, on *server, id int64) bool { return f.dedicated[on][id] })}},
	{"the first connection is not fenced", 6, false, conditions{frequentFaults: []int{faultKillProxyInCut}}, fleetMutant{world: alter(func(t *alteredWorld) {
		t.call = func(server, database int, args []string) ([]byte, error) {
			reply, err := t.driver.Call(server, database, args...)
			if args[0] == "CLIENT" && args[1] == "LIST" {
				// The new proxy does not recognise the connections of the killed one by their names.
				reply = bytes.ReplaceAll(reply, namesInList, bytes.ReplaceAll(namesInList, []byte("ring"), []byte("king")))
			}
			return reply, err
		}
	})}},
	{"a server returns before its old connections are killed", 28, false, conditions{frequentFaults: []int{faultCutToServer}, slowController: true}, fleetMutant{control: harmlessKills(func(f *fleet, _ *server, _ int64) bool {
		return f.proxy != nil && f.proxy.driver.served
	})}},
	{"no run id in the marker", 5, false, conditions{frequentFaults: []int{faultKillProxyInCrash}}, fleetMutant{world: forgeMarkers(func(t *alteredWorld, server int) map[string]any {
		return map[string]any{"run_id": t.p.f.servers[server].RunID()}
	})}},
	{"no incarnation in the marker", 3818, true, conditions{frequentFaults: []int{faultKillProxy, faultKillProxyAtMarker, faultKillProxyInCut, faultHang}}, fleetMutant{world: forgeMarkers(func(t *alteredWorld, server int) map[string]any {
		return map[string]any{"incarnation": t.name}
	})}},
	{"run ids are not compared on data connections", 6, false, conditions{frequentFaults: []int{faultQuickRestart}}, fleetMutant{world: alter(func(t *alteredWorld) {
		t.serve = func(view router.View, uses []topology.Use) {
			uses = slices.Clone(uses)
			for i := range uses {
				uses[i].RunID = ""
			}
			t.driver.Serve(view, uses)
		}
	})}},
	{"markers are written after rerouting began", 483, true, conditions{frequentFaults: []int{faultKillProxyInCut, faultKillProxyInHang, faultCutToServer, faultKillProxy}, slowController: true}, fleetMutant{world: alter(lateMarkers)}},
	{"markers are written before the barrier", 49, true, conditions{frequentFaults: []int{faultKillProxyAtMarker, faultKillProxyAtMarker, faultHang, faultCutToServer}, slowController: true}, fleetMutant{world: alter(earlyMarkers)}},
	{"the returning server's marker is written first", 338, true, conditions{frequentFaults: []int{faultLostReplyAndKill, faultHang, faultCutToServer}}, fleetMutant{world: alter(ownMarkerFirst)}},
	{"a marker write with unknown outcome is ignored", 414, true, conditions{frequentFaults: []int{faultLostOwnReplyAndKill, faultHang}}, fleetMutant{world: alter(skipsNewerMarkers)}},
	{"the returning server's own refuge is not flushed", 22, false, conditions{frequentFaults: []int{faultCutToServer, faultHang, faultDrain}, large: true, slowController: true}, fleetMutant{world: fakeReplies(":1\r\n", func(_ *alteredWorld, _ int, args []string) bool {
		return flushesRefuge(args) && args[4] == ""
	})}},
	{"refuges are not flushed", 2, false, conditions{frequentFaults: []int{faultHang, faultCutToServer, faultDrain}, slowController: true}, fleetMutant{world: alter(keptRefuges)}},
	{"missed writes are not recorded", 5, false, conditions{}, fleetMutant{world: alter(func(t *alteredWorld) {
		t.take = func(server int) topology.Missed {
			a := t.driver.TakeMissed(server)
			a.Keys = nil
			return a
		}
	})}},
	{"an overflow of the record of missed writes is ignored", 39, false, conditions{}, fleetMutant{overflow: true}},
	{"a flush during the outage is ignored", 41, false, conditions{}, fleetMutant{world: alter(func(t *alteredWorld) {
		t.take = func(server int) topology.Missed {
			a := t.driver.TakeMissed(server)
			a.Flushed = false
			return a
		}
	})}},
	{"no barrier between loops", 1, false, conditions{frequentFaults: []int{faultHang, faultCutToServer, faultDrain}}, fleetMutant{noBarrier: true}},
	{"servers are used at once when rerouting ends", 10, false, conditions{frequentFaults: []int{faultSecondProxy, faultHang, faultCutToServer, faultDrain}, foreignWrites: true}, fleetMutant{world: alter(hastyEnd)}},
	{"a failed flush is acknowledged while a server is out", 1, false, conditions{frequentFaults: []int{faultHang, faultCutToServer}}, fleetMutant{flushed: true}},
	{"a second failure forgets which servers are dirty", 5, false, conditions{frequentFaults: []int{faultFlap, faultFlap, faultHang, faultDrain}, large: true, slowController: true}, fleetMutant{world: alter(forgetsDirty)}},
}

// countOut returns the number of servers that are out.
func countOut(v router.View) (n int) {
	for i := range 8 {
		if v.Out.Has(i) {
			n++
		}
	}
	return n
}

// run runs a seed of the mutant under its conditions. Only wrong replies count as an error.
func (m *protocolMutant) run(seed uint64, trace io.Writer) error {
	mutant := m.fleetMutant
	mutant.conditions = m.in
	_, err := reroute(seed, trace, mutant)
	if lie := (*history.Fault)(nil); errors.As(err, &lie) {
		return lie
	}
	return nil
}

// Each mutant has a seed that has caught it before. Since changes to the code may have altered the
// run of this seed, other seeds are tried after it. Mutants that only few seeds catch are only
// tested with RINGMAIN_TORTURE=1.
func TestMutantsOfTheReroutingProtocolAreCaught(t *testing.T) {
	tier.Long(t)
	within := 500
	if tier.IsTorture() {
		within = 10_000
	}
	for i := range protocolMutants {
		m := &protocolMutants[i]
		if m.rare && !tier.IsTorture() {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			if seed, trace, replay := oneSeed(t); replay {
				t.Logf("seed %d: %v", seed, m.run(seed, trace))
				return
			}
			seed, err := m.seed, guarded(m.run, m.seed, nil)
			if err == nil {
				seed, err = firstFailure(within, m.run)
			}
			if err == nil || strings.HasPrefix(err.Error(), "panic") {
				t.Fatalf("not caught in %d seeds: %v", within, err)
			}
			t.Logf("seed %d: %v", seed, err)
		})
	}
}
