package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// play runs a script with several timings.
func play(t *testing.T, c carelessCase, script func(r *carelessRun) error) {
	t.Helper()
	explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error { return runCarelessScript(seed, trace, c, script) })
}

// runCarelessScript runs a script in place of the careless operator. The ledger and the repair are as in any run.
func runCarelessScript(seed uint64, trace io.Writer, c carelessCase, script func(r *carelessRun) error) error {
	r, err := newCarelessRun(seed, trace, c)
	if err == nil {
		err = script(r)
	}
	if r.blind {
		err = errors.New("the script has left the pool without any sign of its servers")
		r.blind = false
	}
	return r.conclude(err)
}

// at lets f happen right after the next step of a move with this name.
func (r *carelessRun) at(step string, f func()) {
	r.traps = append(r.traps, &trap{step: step, deed: deed{"the script", func(*carelessRun) bool {
		f()
		return true
	}}})
}

// list makes these the nodes in the file. Each is a name and the number of a server, such as a0.
func (r *carelessRun) list(nodes ...string) {
	var list nodeList
	for _, text := range nodes {
		n := r.nodeAt(r.disks[text[1]-'0'])
		n.Name = text[:1]
		list = append(list, n)
	}
	r.edit(list)
}

// moveTo reloads the proxies with these nodes, and waits until they have done what they can.
func (r *carelessRun) moveTo(nodes ...string) {
	r.list(nodes...)
	r.meant = r.nodes
	r.reloadAll(false)
	r.settleDown()
}

func (r *carelessRun) settleDown() {
	r.pause(r.slowness() * time.Second)
	r.soon(20*time.Second, r.isQuiet)
}

// expect returns an error unless the proxies show a phrase.
func (r *carelessRun) expect(phrase string) error {
	if r.soon(15*time.Second, func() bool { return strings.Contains(r.messages(), phrase) }) {
		return nil
	}
	return fmt.Errorf("no message has %q: %s", phrase, r.messages())
}

// expectRepaired returns an error unless the pool soon serves the nodes in the file, without the help of an operator.
func (r *carelessRun) expectRepaired() error {
	if r.soon(20*time.Second, r.isRepaired) {
		return nil
	}
	return fmt.Errorf("the pool does not serve the nodes in the file: %s", r.messages())
}

// The names and the order of the nodes stay the same, so only the name in the marker shows that it is from before the switch.
func TestServerThatLosesItsCopiesAfterTwoNodesHaveExchangedServersIsNotTrusted(t *testing.T) {
	play(t, carelessCase{size: 2}, func(r *carelessRun) error {
		var early backup
		r.at("RESTORE", func() { early = r.backUp() })
		r.at("SETTLE", func() { r.load(r.disks[1], early[1], 0) })
		r.moveTo("a1", "b0")
		return r.expect("from before the latest move")
	})
}

func TestBackupFromBeforeTheMoveOfAStartHasStrays(t *testing.T) {
	play(t, carelessCase{size: 1}, func(r *carelessRun) error {
		before := r.backUp()
		r.list("a0", "b1")
		r.meant = r.nodes
		r.restartAll()
		r.settleDown()
		r.load(r.disks[0], before[0], 0)
		return r.expect("shows strays")
	})
}

// Only the neighbour's server has a valid notice.
func TestFleetWithAMistypedAddressWaitsIfItsOwnServersHaveOnlyMarkers(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 2, neighbours: "abc", neighbourFleet: true}, func(r *carelessRun) error {
		r.stopAll()
		r.crash(r.disks[0], 0)
		r.crash(r.disks[1], 0)
		r.pause(time.Millisecond)
		r.list("a6", "b1")
		r.startAll()
		r.startClient(r.processes[0])
		r.pause(2 * time.Second)
		return r.expect("its nodes are from different pools")
	})
}

func TestStartWithAMistypedAddressGoesOnWaitingIfItsOwnServersFail(t *testing.T) {
	for _, fleet := range []bool{false, true} {
		play(t, carelessCase{fleet: fleet, size: 2, neighbours: "abc", neighbourFleet: fleet}, func(r *carelessRun) error {
			r.stopAll()
			r.list("a0", "b5")
			r.startAll()
			if err := r.expect("its nodes are from different pools"); err != nil {
				return err
			}
			r.crash(r.disks[0], 5*time.Second)
			r.startClient(r.processes[0])
			r.pause(4 * time.Second)
			return r.expect("its nodes are from different pools")
		})
	}
}

// A forecast comes before the check that refuses the neighbour's server. The ledger fails the run at any write there.
func TestForecastWritesNothingToAnotherPoolsServer(t *testing.T) {
	play(t, carelessCase{size: 2, neighbours: "xyz"}, func(r *carelessRun) error {
		r.list("a0", "b1", "c5")
		return r.orderAndWait(&consent{}, "plan", func(ctx context.Context, p *process) error {
			f := p.pools.Forecasts(ctx, p.read(fileWith(r.nodes, false)))["main"]
			if f.Err != nil || f.Keys == 0 || f.Refusal == nil {
				return fmt.Errorf("the forecast must count keys and refuse the server, but is %+v", f)
			}
			return nil
		})
	})
}

// The store has outlived its pool: the servers have lost everything, and a sole proxy has begun a larger pool on them.
func TestFleetFollowsAPoolThatHasBegunAnewOnItsServers(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 1}, func(r *carelessRun) error {
		r.stopAll()
		r.load(r.disks[0], &dump{}, 0)
		r.pause(time.Millisecond)
		r.restartAs(false, "a0", "b1")
		if _, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "+OK\r\n", "SET", "", "second"); err != nil {
			return err
		}
		r.restartAs(true, "a0", "b1")
		return r.expectRepaired()
	})
}

func TestNewServerWithAnotherNodesDumpFromASwitchIsRefusedForItsData(t *testing.T) {
	play(t, carelessCase{size: 2}, func(r *carelessRun) error {
		var switching backup
		r.at("SWITCH", func() { switching = r.backUp() })
		r.moveTo("a0", "b1", "c2")
		k := slices.IndexFunc(switching, func(d *dump) bool { return d.record.Phase == "switching" && len(d.copies) > 0 })
		if k < 0 {
			return errors.New("no dump is from the switch")
		}
		r.load(r.disks[3], switching[k], 0)
		r.pause(time.Millisecond)
		r.moveTo("a0", "b1", "c2", "d3")
		return r.expect("rehome main --from " + r.disks[3].Address())
	})
}

func TestFleetDoesNotReplaceAServerInUseByAnotherNodesDump(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 2}, func(r *carelessRun) error {
		r.load(r.disks[2], r.backUp()[1], 0)
		r.pause(time.Millisecond)
		r.list("a2", "b1")
		r.reloadAll(false)
		return r.expect("rehome main --from " + r.disks[2].Address())
	})
}

// The file and the only server with a marker are both from before the move. The note on the other server is newer.
func TestStartFollowsANoteThatIsNewerThanARestoredMarker(t *testing.T) {
	play(t, carelessCase{size: 2}, func(r *carelessRun) error {
		before := r.backUp()
		r.moveTo("a0", "b2")
		r.stopAll()
		r.load(r.disks[0], before[0], 0)
		r.pause(time.Millisecond)
		r.list("a0", "b1")
		r.meant = r.nodes
		r.startAll()
		r.settleDown()
		missing, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "$5\r\nfirst\r\n", "GET", "")
		if missing != nil {
			return fmt.Errorf("%q are missing", missing)
		}
		return err
	})
}

// Node a has a dump of node c, but that is no reason to record the mistyped address in place of its real one.
func TestDumpOnTheWrongServerDoesNotCancelTheRecord(t *testing.T) {
	play(t, carelessCase{size: 3}, func(r *carelessRun) error {
		r.stopAll()
		r.load(r.disks[0], r.backUp()[2], 0)
		r.pause(time.Millisecond)
		r.list("a0", "b1", "c3")
		r.startAll()
		r.settleDown()
		if used := nodeList(r.processes[0].rerouter.Layout().WithKeys()); !used.has(r.disks[2].Address()) {
			return fmt.Errorf("the pool has left the keys of node c behind: %v", used)
		}
		return nil
	})
}

// Node a is down with the only record that is on its own server. Node b has a dump of node a, and node c is new and empty.
func TestDumpOnTheWrongServerBeginsNoNewPoolWhileTheRecordIsDown(t *testing.T) {
	play(t, carelessCase{size: 2}, func(r *carelessRun) error {
		r.stopAll()
		r.load(r.disks[1], r.backUp()[0], 0)
		r.crash(r.disks[0], time.Second)
		r.pause(time.Millisecond)
		r.restartAs(false, "a0", "b1", "c2")
		return r.expect(`holds the data of node "a"`)
	})
}

// The markers name the last move but one, and look as if its switch had been revoked. Only the plan knows better.
func TestBackupFromASwitchProvesNothingToTheCoordinatorAfterTheNextMove(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 2}, func(r *carelessRun) error {
		switching := make(backup, 3)
		r.mutant.marks = func(r *carelessRun, d *disk) {
			if i := slices.Index(r.disks, d); d.record.Phase == "switching" && switching[i] == nil {
				d.after = func() { switching[i] = d.dump(r.w.Now()) }
			}
		}
		r.moveTo("a0", "b1", "c2")
		r.soon(20*time.Second, r.isRepaired)
		r.moveTo("b1", "c2")
		r.soon(20*time.Second, r.isRepaired)
		r.stopAll()
		for i, from := range switching {
			r.load(r.disks[i], from, 0)
		}
		r.pause(time.Millisecond)
		r.startAll()
		err := r.expect("from before the latest move")
		r.meant = append(slices.Clone(r.nodes), r.nodeAt(r.disks[0]))
		return err
	})
}

// Neither the plan nor the file has the server with the keys.
func TestFleetFollowsTheNoteOnTheOnlyServerOfItsPlan(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 1}, func(r *carelessRun) error {
		r.stopAll()
		r.shared = false
		r.startAll()
		r.settleDown()
		r.moveTo("b1")
		r.soon(20*time.Second, r.isRepaired)
		r.stopAll()
		r.shared = true
		r.list("a0")
		r.startAll()
		r.startClient(r.processes[0])
		r.settleDown()
		return nil
	})
}

// restartAs replaces the proxies by a fleet or a sole proxy with these nodes.
func (r *carelessRun) restartAs(fleet bool, nodes ...string) {
	r.stopAll()
	r.shared = fleet
	r.list(nodes...)
	r.meant = r.nodes
	r.startAll()
	r.settleDown()
}

// The note on server 0 leads to server 1, which has lost everything, and belongs to a new pool with the servers in the file.
func TestFleetFollowsANoteToAPoolThatHasBegunAnew(t *testing.T) {
	play(t, carelessCase{fleet: true, size: 2}, func(r *carelessRun) error {
		r.restartAs(false, "a0", "b1")
		r.moveTo("b1")
		r.soon(20*time.Second, r.isRepaired)
		r.stopAll()
		r.load(r.disks[1], &dump{}, 0)
		r.pause(time.Millisecond)
		r.restartAs(false, "b1", "d3")
		r.restartAs(true, "b1", "d3")
		return r.expectRepaired()
	})
}

// The fleet finds the other pool's server in a record, and not in its file. If a third server is down, its start waits.
func TestFleetThatFollowsARecordWritesNothingToAnotherPoolsServer(t *testing.T) {
	for _, thirdIsDown := range []bool{false, true} {
		explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error {
			r, err := newCarelessRun(seed, trace, carelessCase{fleet: true, size: 1, neighbours: "xyz"})
			if err != nil {
				return err
			}
			defer r.stopAll()
			r.restartAs(false, "a0")
			r.moveTo("a0", "b1", "c2")
			r.soon(20*time.Second, r.isRepaired)
			r.stopAll()
			r.load(r.disks[1], &dump{}, 0)
			r.pause(time.Millisecond)
			r.give(r.disks[1])
			if thirdIsDown {
				r.crash(r.disks[2], time.Minute)
			}
			r.restartAs(true, "a0")
			return cmp.Or(r.fault, r.expect("belongs to another pool"), r.fault)
		})
	}
}

// A fleet writes its notice to a new server before that has a marker.
func TestServerWithOnlyANoticeIsEmptyForAReload(t *testing.T) {
	play(t, carelessCase{size: 1}, func(r *carelessRun) error {
		r.disks[1].Set(0, state.NoticeKey, "from an earlier fleet")
		r.moveTo("a0", "b1")
		return r.expectRepaired()
	})
}
