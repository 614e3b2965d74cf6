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

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// This file has the scenes in which the servers of a cache get other addresses, or are lost.

var (
	errKeysMoved   = errors.New("the servers do not keep their keys")
	errNotRefused  = errors.New("a reset is not refused for its reason")
	errFormerPlan  = errors.New("a sidecar does not use the plan of the reset")
	errWrongAdvice = errors.New("the advice does not fit")
)

const resetCommand = "`ringmain servers main reset --yes`"

// addressScene begins with five sidecars, whose three nodes are named by their addresses, and with keys that have the value "old".
type addressScene struct {
	durable bool
	play    func(r *standbyRun)
}

func (s addressScene) run(seed uint64, trace io.Writer) error {
	r := &standbyRun{poolRun: newPoolServers(seed, trace, true, poolMutant{})}
	r.cached, r.settings = false, func() string { return orderSettings }
	if s.durable {
		r.settings = func() string { return strings.Replace(orderSettings, "on_node_down: reroute", "managed: true", 1) }
	}
	r.addFifthServer(seed)
	r.startServerAt("10.0.1.6:6379", seed<<8+5)
	r.three = r.fileAt(plainPort, 0, 1, 2)
	defer func() { r.remove(r.processes...) }()
	r.add(5, r.three)
	if r.expectCalm(10 * time.Second); r.err == nil {
		r.pass(12 * time.Second) // the fleet learns its size
		r.setAll(r.processes[0], "old")
		s.play(r)
	}
	return r.err
}

func (r *standbyRun) startServerAt(address string, seed uint64) {
	host := r.startServer(address, seed)
	r.defineRecordScripts(host)
	defineOwnScripts(host)
}

const plainPort, secondPort = ":6379", ":6380"

func (r *standbyRun) addressOf(server int, port string) string {
	return strings.TrimSuffix(r.servers[server].Address(), plainPort) + port
}

// fileAt returns the file with some servers at one of their ports. As with TLS, its proxies cannot use the other one.
func (r *standbyRun) fileAt(port string, servers ...int) *config.Config {
	file := withSeats(r.file(r.servers[:len(servers)]), seats)
	pool := file.Pools["main"]
	pool.Through = map[string]string{}
	for i, server := range servers {
		pool.Nodes[i].Name, pool.Nodes[i].Address = r.addressOf(server, port), r.addressOf(server, port)
	}
	for server := range r.servers {
		pool.Through[r.addressOf(server, plainPort)], pool.Through[r.addressOf(server, secondPort)] = "nowhere:1", "nowhere:1"
		delete(pool.Through, r.addressOf(server, port))
	}
	return file
}

func (r *standbyRun) openSecondPorts(servers ...int) {
	for _, server := range servers {
		host := r.servers[server]
		r.w.Listen(r.addressOf(server, secondPort), host.Loop, host.Accept)
	}
}

const addressKeys = 30

func addressKey(i int) string { return fmt.Sprint("key", i) }

func (r *standbyRun) setAll(p *process, value string) {
	if r.err == nil {
		others, err := r.eachKey(p, addressKeys, addressKey, "+OK\r\n", "SET", "", value)
		r.expect(0, errors.Join(errNoProgress, err), func() bool { return others == nil && err == nil })
	}
}

// expectValues fails with harm unless each sidecar finds a value in so many keys.
func (r *standbyRun) expectValues(value string, keys int, harm error) {
	for _, p := range r.processes {
		if r.err != nil {
			return
		}
		others, err := r.eachKey(p, addressKeys, addressKey, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value), "GET", "")
		r.expect(0, errors.Join(errNoProgress, err), func() bool { return err == nil })
		r.expect(0, harm, func() bool { return len(others) == addressKeys-keys })
	}
}

// serves returns the condition that all sidecars use the servers at the addresses in a file.
func (r *standbyRun) serves(file *config.Config) func() bool {
	return func() bool {
		return r.healthy() && len(r.those(func(p *process) bool {
			used, nodes := p.rerouter.Layout().Servers, file.Pools["main"].Nodes
			return len(state.WithKeys(used)) != len(nodes) || slices.ContainsFunc(used, func(s state.Listed) bool { return s.Name != "" && s.Weight == 0 }) ||
				slices.ContainsFunc(nodes, func(n config.Node) bool { return !state.HasAddress(used, n.Address) })
		})) == 0
	}
}

// expectFirstNames checks that the first three servers have their first names, and that no sidecar takes its file for outdated.
func (r *standbyRun) expectFirstNames() {
	r.expect(0, errKeysMoved, func() bool {
		return !slices.ContainsFunc(r.three.Pools["main"].Nodes, func(n config.Node) bool { return r.processes[0].rerouter.Slot(n.Name) < 0 })
	})
	r.expect(time.Minute, errWrongAdvice, func() bool {
		return len(r.those(func(p *process) bool { return p.rerouter.Differs()+p.rerouter.Outlook(p.Config()).Text != "" })) == 0
	})
}

var secondPortOneByOneScene = addressScene{play: func(r *standbyRun) {
	r.openSecondPorts(0, 1, 2)
	second, former := r.fileAt(secondPort, 0, 1, 2), r.processes
	r.roll(former[:3], second)
	r.expect(5*time.Second, errNoProgress, r.serves(r.three))
	r.expectValues("old", addressKeys, errKeysMoved)

	// A server returns with old values while both kinds of sidecars run.
	dump := r.servers[0].Snapshot()
	r.servers[0].Crash()
	r.expect(15*time.Second, errNoProgress, reroute(r.processes))
	r.setAll(r.processes[len(r.processes)-1], "new")
	r.servers[0].Restart(dump)
	r.openSecondPorts(0)
	r.expect(15*time.Second, errNoProgress, r.serves(r.three))
	r.expectValues("old", 0, errOldValue)

	r.setAll(former[4], "newer")
	r.roll(former[3:], second)
	r.expect(30*time.Second, errEditIgnored, r.serves(second))
	r.expectValues("newer", addressKeys, errKeysMoved)
	r.expectFirstNames()
}}

// All sidecars get the second port at once. Then they get a further server, and go back.
var secondPortAtOnceScene = addressScene{play: func(r *standbyRun) {
	r.openSecondPorts(0, 1, 2, 3)
	for _, file := range []*config.Config{r.fileAt(secondPort, 2, 1, 0), r.fileAt(secondPort, 0, 1, 2, 3), r.fileAt(plainPort, 0, 1, 2, 3)} {
		r.remove(r.processes...)
		r.add(5, file)
		r.expect(5*time.Second, errNoProgress, r.healthy)
		r.expect(time.Minute, errEditIgnored, r.serves(file))
		r.expectValues("old", addressKeys, errKeysMoved)
		r.expectFirstNames()
	}
}}

// A server cannot be reached when the last sidecar gets the second port.
var secondPortOfAnAbsentServerScene = addressScene{play: func(r *standbyRun) {
	r.openSecondPorts(0, 1, 2)
	second, last := r.fileAt(secondPort, 0, 1, 2), r.processes[0]
	r.roll(r.processes[1:], second)
	r.expect(5*time.Second, errNoProgress, r.serves(r.three))
	for _, p := range r.processes {
		r.cut(p, 0, 25*time.Second)
	}
	r.expect(15*time.Second, errNoProgress, reroute(r.processes))
	r.setAll(last, "new")
	r.stop(last)
	r.expect(time.Minute, errEditIgnored, r.serves(second))
	r.expectValues("old", 0, errOldValue)
	r.expectFirstNames()
}}

// reset sends the operator's request to a sidecar.
func (r *standbyRun) reset(p *process, preview bool) error {
	return r.request(p, func(ctx context.Context) error {
		_, err := fleetOf(p).Reset(ctx, preview)
		return err
	})
}

// expectReset waits until a sidecar advises a reset, and follows that advice.
func (r *standbyRun) expectReset(p *process) {
	r.expect(5*time.Second, errWrongAdvice, func() bool {
		return strings.Contains(p.rerouter.Trouble().Text, resetCommand) && p.rerouter.View().AwaitsReset
	})
	err := r.reset(p, true)
	r.expect(0, errors.Join(errRefused, err), func() bool { return err == nil })
	r.expectNoReset()
	if err = r.reset(p, false); err != nil && r.hasReset() {
		err = errors.Join(errFormerPlan, err) // the request has waited for the new plan in vain
	}
	r.expect(0, errors.Join(errRefused, err), func() bool { return err == nil })
}

func (r *standbyRun) hasReset() bool { return strings.Contains(r.store.texts["plan/main"], `"reset"`) }

func (r *standbyRun) expectNoReset() {
	r.expect(0, errNotRefused, func() bool { return !r.hasReset() })
}

func (r *standbyRun) expectRefusal(p *process, reason string) {
	r.pass(3 * time.Second)
	err := r.reset(p, false)
	r.expect(0, errors.Join(errNotRefused, err), func() bool { return err != nil && strings.Contains(err.Error(), reason) })
}

// cutOff keeps sidecars from the first three servers for a while.
func (r *standbyRun) cutOff(list []*process, lasts time.Duration) {
	for _, p := range list {
		for server := range 3 {
			r.cut(p, server, lasts)
		}
	}
}

// addCutOff starts a sidecar with a file that does not reach the first three servers.
func (r *standbyRun) addCutOff(file *config.Config) *process {
	p := r.newProcess(fmt.Sprint("sidecar", r.starts), file, true, 1)
	r.cutOff([]*process{p}, time.Hour)
	p.start()
	r.await(func() bool { return p.serves })
	return p
}

// Members and standbys keep the old list, and the old servers come back against the runbook, with their plan.
var lostServersScene = addressScene{play: func(r *standbyRun) {
	former, next := r.processes, r.fileAt(plainPort, 3, 4, 5)
	r.cutOff(former, 40*time.Second)
	r.pass(3 * time.Second)
	r.expect(0, errWrongAdvice, func() bool { return !strings.Contains(former[0].rerouter.Trouble().Text, "--yes") })
	p := r.addCutOff(next)
	r.expectReset(p)
	r.expect(8*time.Second, errFormerPlan, r.serves(next))
	r.expectValues("old", 0, errOldValue)
	r.setAll(p, "new")
	r.expectRefusal(p, "this proxy still reaches")
	r.expectFor(40*time.Second, errFormerPlan, r.serves(next))
	r.add(1, r.three)
	r.expect(time.Minute, errFormerPlan, r.serves(next))
	r.expectValues("new", addressKeys, errOldValue)
}}

// One server is left, and two are started from their dumps at other addresses. A follower has no store in which to find the reset.
var survivorScene = addressScene{play: func(r *standbyRun) {
	follower := r.newProcess("follower", r.three, false, 1)
	follower.start()
	r.expect(5*time.Second, errNoProgress, r.healthy)
	for _, lost := range []int{1, 2} {
		r.servers[lost+2].Restart(r.servers[lost].Snapshot())
		r.servers[lost].Crash()
	}
	r.remove(r.those(func(p *process) bool { return p != follower })...)
	next := r.fileAt(plainPort, 0, 3, 4)
	restarted := r.newProcess("restarted", next, false, 1)
	restarted.start()
	r.await(func() bool { return restarted.serves })
	r.expect(5*time.Second, errWrongAdvice, func() bool { return strings.Contains(restarted.rerouter.Trouble().Text, resetCommand+" on a member") })
	r.expectReset(r.add(2, next)[0])
	r.expect(8*time.Second, errFormerPlan, r.serves(next))
	r.expectValues("old", 0, errOldValue)
}}

// replacingAll returns a file with three other servers, whose sidecars accept the plan of the first three while that lives.
func (r *standbyRun) replacingAll() *config.Config {
	file := r.fileAt(plainPort, 3, 4, 5)
	file.Accept = []string{string(config.OtherLists)}
	return file
}

// lateResetScene gives the sidecars time to agree on the new list. The servers are lost before that, or while their keys move.
func lateResetScene(duringMove bool) addressScene {
	return addressScene{play: func(r *standbyRun) {
		r.remove(r.processes...)
		next := r.fileAt(plainPort, 3, 4, 5)
		if duringMove {
			next = r.replacingAll()
			p := r.add(1, next)[0]
			r.expect(time.Minute, errEditIgnored, func() bool { return p.rerouter.Move().Active() })
		}
		for _, host := range r.servers[:3] {
			host.Crash()
		}
		if !duringMove {
			r.add(1, next)
		}
		p := r.processes[0]
		r.expectFor(90*time.Second, errWrongAdvice, func() bool { return duringMove || p.rerouter.Move() == nil })
		r.expectReset(p)
		r.expect(8*time.Second, errFormerPlan, r.serves(next))
		r.expect(5*time.Second, errWrongAdvice, func() bool { s := p.rerouter.Move(); return s == nil || s.Phase == move.Done })
	}}
}

var resetBesideAMemberScene = addressScene{play: func(r *standbyRun) {
	r.expectRefusal(r.addCutOff(r.replacingAll()), "the member sidecar")
	r.expectRefusal(r.processes[len(r.processes)-1], "stop these servers, or that member")
	r.expectNoReset()
}}

var resetOfLivingServersScene = addressScene{play: func(r *standbyRun) {
	r.remove(r.processes...)
	r.expectRefusal(r.add(1, r.replacingAll())[0], "this proxy still reaches")
	r.expectNoReset()
}}

// A sidecar with other servers cannot reset the cache that it refuses, until that is lost.
var resetOfARefusedPlanScene = addressScene{play: func(r *standbyRun) {
	r.remove(r.processes...)
	next := r.fileAt(plainPort, 3, 4, 5)
	p := r.add(1, next)[0]
	r.expectRefusal(p, "has none of this proxy's servers")
	r.expectNoReset()
	for _, host := range r.servers[:3] {
		host.Crash()
	}
	r.pass(10 * time.Second)
	r.expectReset(p)
	r.expect(8*time.Second, errFormerPlan, r.serves(next))
}}

// resetAfterALossScene starts a sidecar with three other servers when the first three are lost, and some of the others, too.
func resetAfterALossScene(durable bool, lost int, reason string) addressScene {
	return addressScene{durable, func(r *standbyRun) {
		r.remove(r.processes...)
		for _, host := range r.servers[:lost] {
			host.Crash()
		}
		p := r.add(1, r.fileAt(plainPort, 3, 4, 5))[0]
		r.expectRefusal(p, reason)
		r.expectNoReset()
		r.expect(0, errWrongAdvice, func() bool { return !strings.Contains(p.rerouter.Trouble().Text, resetCommand) })
	}}
}

var (
	resetOfADurablePoolScene = resetAfterALossScene(true, 3, "is durable")
	resetWithoutServersScene = resetAfterALossScene(false, 5, "configuration do not answer")
)

func exploreAddressScenes(t *testing.T, scenes map[string]addressScene) {
	for name, scene := range scenes {
		t.Run(name, func(t *testing.T) { explore(t, tier.Seeds(1, 200), scene.run) })
	}
}

func TestServersOfACacheKeepTheirKeysAtOtherAddresses(t *testing.T) {
	tier.Long(t)
	exploreAddressScenes(t, map[string]addressScene{
		"one by one": secondPortOneByOneScene, "at once": secondPortAtOnceScene, "a server is absent": secondPortOfAnAbsentServerScene,
	})
}

func TestResetBeginsACacheEmptyUnlessItsServersMayBeInUse(t *testing.T) {
	tier.Long(t)
	exploreAddressScenes(t, map[string]addressScene{
		"all are lost": lostServersScene, "one is left": survivorScene, "the plan is refused": resetOfARefusedPlanScene,
		"a member reaches them":    resetBesideAMemberScene,
		"the sidecar reaches them": resetOfLivingServersScene, "a durable pool": resetOfADurablePoolScene, "no new servers": resetWithoutServersScene,
		"after a while": lateResetScene(false), "during a move": lateResetScene(true),
	})
}
