package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/coordination"
)

// longerThanAnyWait outlasts a takeover and the wait for missing proxies.
const longerThanAnyWait = coordination.GoneAfter + 20*time.Second

var stoppedMembersScene = standbyScene{6, func(r *standbyRun) {
	r.stop(r.members()...)
	r.expect(0, errSeats, func() bool { return strings.Count(r.store.texts["reports/main"], "count") <= len(r.members())+1 })
	r.expect(2500*time.Millisecond, errSeats, func() bool { return len(r.members()) > 0 })
	r.expectCalm(4 * time.Second)
}}

// A server fails while no sidecar runs, and returns with a value that has been replaced meanwhile.
var timeWithNoneScene = standbyScene{5, func(r *standbyRun) {
	check := func(want string, command ...string) {
		if r.err == nil {
			others, err := r.eachColdKey(r.standbys()[0], want, command...)
			r.expect(0, errors.Join(errOldValue, err), func() bool { return others == nil && err == nil })
		}
	}
	check("+OK\r\n", "SET", "", "old")
	dump := r.servers[0].Snapshot()
	r.remove(r.processes...)
	r.servers[0].Crash()
	r.pass(r.between(0, 2*time.Minute))
	r.expect(10*time.Second, errSeats, reroute(r.add(5, r.three)))
	check("+OK\r\n", "SET", "", "new")
	r.remove(r.processes...)
	r.servers[0].Restart(dump)
	r.add(5, r.three)
	if r.expectCalm(20 * time.Second); r.err == nil {
		others, err := r.eachColdKey(r.standbys()[0], "$3\r\nold\r\n", "GET", "")
		r.expect(0, errOldValue, func() bool { return len(others) == 12 && err == nil })
	}
}}

// pretendCrowd makes new standbys poll as rarely as one of a thousand.
func (r *standbyRun) pretendCrowd() {
	r.store.loaded = func(*process, string) { r.store.texts["census/main"] = `{"size": 1003, "standbys": 1000}` }
}

var heirOfACrowdScene = standbyScene{3, func(r *standbyRun) {
	r.remove(r.processes...)
	r.pretendCrowd()
	r.add(1, r.three)
	r.expectCalm(12 * time.Second)
}}

var survivorOfACrowdScene = standbyScene{3, func(r *standbyRun) {
	r.pretendCrowd()
	survivor := r.add(1, r.three)
	r.pass(6 * time.Second)
	r.remove(r.members()...)
	r.servers[0].Crash()
	r.expect(17*time.Second, errSeats, reroute(survivor))
}}

var membersWithoutStoreScene = standbyScene{6, func(r *standbyRun) {
	cutOff := r.members()
	for _, p := range cutOff {
		p.storeCuts++
	}
	r.crash(r.servers[0], 15*time.Second)
	r.expect(13*time.Second, errSeats, reroute(r.processes))
	for _, p := range cutOff {
		p.storeCuts--
	}
	r.expectCalm(25 * time.Second)
}}

var storeOutageScene = standbyScene{6, func(r *standbyRun) {
	members := r.members()
	r.store.down++
	r.pass(8 * time.Second)
	r.expect(0, errStaleView, func() bool { return !fleetOf(r.standbys()[0]).State().StoreAnswers })
	for _, p := range members { // they are the last to reach it again
		p.storeCuts++
		r.chaos.After(time.Second, func() { p.storeCuts-- })
	}
	r.store.down--
	r.expectFor(8*time.Second, errSeats, func() bool { return slices.Equal(r.members(), members) })
}}

// blindMembersScene cuts all members off from a number of servers.
func blindMembersScene(servers int) standbyScene {
	return standbyScene{6, func(r *standbyRun) {
		others := r.standbys()
		for _, p := range r.members() {
			for server := range servers {
				r.cut(p, server, time.Hour)
			}
		}
		r.expect(25*time.Second, errSeats, func() bool {
			return slices.Equal(r.members(), others) && len(r.coordinators()) == 1 && others[0].healthy()
		})
		r.expectFor(8*time.Second, errSeats, func() bool { return slices.Equal(r.members(), others) })
	}}
}

var failedServerScene = standbyScene{8, func(r *standbyRun) {
	members := r.members()
	areSame := func() bool { return slices.Equal(r.members(), members) }
	for range 4 { // at different moments between two reports
		r.crash(r.servers[0], 7*time.Second)
		r.expect(3*time.Second, errStalled, reroute(r.processes))
		r.expectFor(12*time.Second+time.Duration(r.w.Rand().IntN(1000))*time.Millisecond, errSeats, areSame)
	}
}}

// Proxies without the setting take the seats, but not the coordinator's. Then all lose the setting, and get it again.
var settingOffAndOnScene = standbyScene{5, func(r *standbyRun) {
	limited, coordinator, unlimited := r.processes, r.coordinators(), withSeats(r.three, 0)
	want := slices.Concat(coordinator, r.add(seats, unlimited))
	r.pass(4 * time.Second)
	r.expectFor(4*time.Second, errSeats, func() bool { return slices.Equal(r.members(), want) })
	r.roll(limited, unlimited)
	r.expect(0, errSeats, func() bool { return len(r.standbys()) == 0 })
	r.roll(r.processes, r.three)
	r.expectCalm(15 * time.Second)
}}

var churnScene = standbyScene{5, func(r *standbyRun) {
	entries := func(register, field string) int { return strings.Count(r.store.texts[register+"/main"], `"`+field+`"`) }
	for range 6 {
		coordinator := r.coordinators()
		r.remove(slices.DeleteFunc(r.members(), func(p *process) bool { return slices.Contains(coordinator, p) })...)
		r.add(2, r.three)
		r.expectCalm(10 * time.Second)
	}
	r.pass(time.Second)
	r.expect(0, errFormerMember, func() bool { return len(fleetOf(r.members()[0]).State().Members) == seats })
	r.expect(longerThanAnyWait, errFormerMember, func() bool { return entries("files", "incarnation") == seats })
	r.expect(0, errFormerMember, func() bool { return entries("formats", "format") <= seats+1 })
	r.remove(append(r.standbys(), r.members()[0])...)
	r.expect(6*time.Second, errFormerMember, func() bool { return entries("reports", "count") == seats-1 })
}}

var operatorOnAStandbyScene = standbyScene{3, func(r *standbyRun) {
	r.pretendCrowd()
	p := r.add(1, r.three)[0]
	r.pass(6 * time.Second)
	r.store.loaded = nil
	successor := r.add(1, withSeats(r.three, 0))[0]
	r.pass(3 * time.Second)
	var shown *api.FleetState
	err := r.request(p, func(ctx context.Context) error {
		shown = fleetOf(p).State()
		return p.rerouter.Drain(ctx, 0)
	})
	r.expect(time.Second, errors.Join(errRefused, err), reroute(r.processes))
	r.expect(0, errStaleView, func() bool {
		return shown.Standby && slices.ContainsFunc(shown.Members, func(m api.Member) bool { return m.Name == successor.host && m.Release != "" })
	})
}}

func rollbackScene(sidecars int) standbyScene {
	return standbyScene{sidecars, func(r *standbyRun) {
		r.grow(r.processes)
		r.roll(r.processes, r.three)
		r.expect(25*time.Second, errEditIgnored, r.lists(3))
	}}
}

// The fleet is briefly twice as large in a restart, shortly before a rollback.
var rollbackAfterAnOverlapScene = standbyScene{2, func(r *standbyRun) {
	r.grow(r.processes)
	r.pass(12 * time.Second)
	former := r.processes
	r.add(len(former), r.four)
	r.pass(20 * time.Second)
	r.stop(former...)
	r.roll(r.processes, r.three)
	r.expect(25*time.Second, errEditIgnored, r.lists(3))
}}

// lastStandbyScene leaves the old file to one standby, until that reloads. limit is the setting of the members.
func lastStandbyScene(limit int) standbyScene {
	return standbyScene{3, func(r *standbyRun) {
		r.roll(r.processes, withSeats(r.three, limit))
		r.expectCalm(15 * time.Second)
		members, last := r.members(), r.add(1, r.three)[0]
		for _, p := range members {
			p.file = withSeats(r.four, limit)
			p.reload()
		}
		r.pass(time.Second)
		r.expectFor(10*time.Second, errNeedlessChange, r.lists(3))
		r.expect(0, errStaleView, func() bool { return strings.Contains(members[0].rerouter.Outlook(members[0].Config()).Text, last.host) })
		last.file = r.four
		last.reload()
		r.expect(time.Second, errRefused, func() bool { return !last.reloading })
		err := r.request(last, func(ctx context.Context) error { return last.rerouter.Settle(ctx, false) })
		r.expect(0, errors.Join(errEditIgnored, err), func() bool { return err == nil && len(last.rerouter.Layout().WithKeys()) == 4 })
	}}
}

// Most sidecars are frozen during a deployment, and then are all that is left.
var earlyStragglersScene = standbyScene{8, func(r *standbyRun) {
	stragglers, others := r.standbys(), r.members()
	r.freeze(stragglers, 10*time.Second)
	for _, p := range others {
		p.file = r.four
		p.reload()
	}
	r.expect(20*time.Second, errEditIgnored, r.lists(4))
	r.stop(others...)
	r.expectFor(longerThanAnyWait, errNeedlessChange, r.lists(4))
	r.expectCalm(0)
}}

// A few sidecars start with the old file after a deployment, and then are all that is left.
var lateStragglersScene = standbyScene{6, func(r *standbyRun) {
	r.grow(r.processes)
	r.pass(12 * time.Second)
	others := r.processes
	r.add(seats, r.three)
	r.stop(others...)
	r.expectFor(longerThanAnyWait, errNeedlessChange, r.lists(4))
	r.expectCalm(0)
}}

var smallerRollbackScene = standbyScene{4, func(r *standbyRun) {
	r.grow(r.processes)
	r.pass(12 * time.Second)
	r.stop(r.processes...)
	r.add(3, r.three)
	r.expectFor(coordination.GoneAfter-2*time.Second, errNeedlessChange, r.lists(4))
	r.expect(15*time.Second, errEditIgnored, r.lists(3))
}}

var rollbackAfterScalingDownScene = standbyScene{4, func(r *standbyRun) {
	r.grow(r.processes)
	r.stop(r.processes[1:]...)
	r.pass(longerThanAnyWait)
	r.roll(r.processes, r.three)
	r.expect(25*time.Second, errEditIgnored, r.lists(3))
}}

var standbyKeepsDataScene = standbyScene{3, func(r *standbyRun) {
	file := withSeats(r.file(r.servers[:3]), seats)
	file.Pools["main"].Moves.KeepData = []string{r.servers[0].Address()}
	r.add(1, file)
	r.pass(7 * time.Second)
	for _, p := range r.processes {
		err := r.request(p, func(ctx context.Context) error { return p.rerouter.Drain(ctx, 0) })
		r.expect(0, errNotKept, func() bool { return err != nil && strings.Contains(err.Error(), "moves.keep_data") })
	}
}}

func TestStandbysFillTheSeats(t *testing.T) {
	playScenes(t, map[string]func(uint64, io.Writer) error{
		"members stop":                 stoppedMembersScene.run,
		"a time without members":       timeWithNoneScene.run,
		"the heir of a crowd":          heirOfACrowdScene.run,
		"the survivor of a crowd":      survivorOfACrowdScene.run,
		"members without the store":    membersWithoutStoreScene.run,
		"an outage of the store":       storeOutageScene.run,
		"members miss one server":      blindMembersScene(1).run,
		"members miss three servers":   blindMembersScene(3).run,
		"a server fails":               failedServerScene.run,
		"the setting goes and returns": settingOffAndOnScene.run,
		"churn":                        churnScene.run,
		"an operator asks a standby":   operatorOnAStandbyScene.run,
	})
}

func TestFilesOfStandbysCountForEditsAndRollbacks(t *testing.T) {
	playScenes(t, map[string]func(uint64, io.Writer) error{
		"the last standby":              lastStandbyScene(3).run,
		"the same without the setting":  lastStandbyScene(0).run,
		"early stragglers":              earlyStragglersScene.run,
		"late stragglers":               lateStragglersScene.run,
		"a rollback of seven":           rollbackScene(7).run,
		"a smaller rollback":            smallerRollbackScene.run,
		"a rollback after an overlap":   rollbackAfterAnOverlapScene.run,
		"a rollback after scaling down": rollbackAfterScalingDownScene.run,
	})
}

func TestRollingDeploymentOfSidecarsAddsAServerAndItsRollbackRemovesIt(t *testing.T) {
	for _, sidecars := range []int{1, 2, 3, 5} {
		t.Run(fmt.Sprint(sidecars), func(t *testing.T) { explore(t, tier.Seeds(2, 500), rollbackScene(sidecars).run) })
	}
}

func TestFleetWithStandbysNeverReturnsOlderValuesThanPromised(t *testing.T) {
	explore(t, tier.Seeds(5, 5000), func(seed uint64, trace io.Writer) error {
		r := newPoolServers(seed, trace, true, poolMutant{})
		r.settings = func() string { return orderSettings }
		file := withSeats(r.file(r.servers[:3]), seats)
		for i := range 5 {
			r.newProcess(fmt.Sprint("proxy", i), file, true, 1).start()
		}
		return r.play()
	})
}
