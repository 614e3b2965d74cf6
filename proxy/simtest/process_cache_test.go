package simtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/rerouting"
	"ringmain/router"
)

// cacheScene is a managed pool, usually a cache, in which only what a script asks for goes wrong. Its methods let simulated time pass
// until their step is done. If that never happens, they end the script.
type cacheScene struct {
	*poolRun
	// main is the sole proxy, or the only member of the fleet. follower is nil without a fleet. Each has two event loops.
	main, follower *process
	// key belongs to the server a. Its next choices are b and c.
	key      string
	database int // the one that new clients select
	mistake  cacheMistake
	log      strings.Builder
	fault    error // what a check within an event has found

	unreachable                [5]bool     // by server: each command breaks its connection
	rules                      []queryRule // nil for those that have ended
	delayed                    *commandDelay
	holdsPushes                bool            // what servers send unasked does not arrive before the end of the script
	rerouterConns, directConns map[string]bool // by local address

	// lagging is nil, or has the steps that wait for the second loop of main, see lag.
	lagging     *[]func()
	listChanges int // that operators have asked for
}

// The indexes of the servers, which are also their slots at first.
const (
	nodeA = iota
	nodeB
	nodeC
	nodeD
	nodeE
)

// cacheScript is a scene, with the mutants that it must catch.
type cacheScript struct {
	name        string
	fleet, near bool
	durable     bool   // the pool is no cache, so no key may be lost
	failsAtOnce bool   // timeouts.reroute is 0
	isWarm      bool   // otherwise, no value comes home with a mutant or an even seed
	servers     int    // in the first list; three if it is 0
	databases   string // as in poolRun
	// begin, if not nil, is called before the pool is in use.
	begin   func(*cacheScene)
	play    func(*cacheScene)
	catches []cacheMutant
}

// scriptStuck is the panic that ends a script.
type scriptStuck struct{ error }

// playCacheScripts checks that no client reads an old value in any script, but does with each of its mutants.
func playCacheScripts(t *testing.T, scripts []cacheScript) {
	for _, script := range scripts {
		t.Run(script.name, func(t *testing.T) {
			explore(t, tier.Seeds(3, 100), func(seed uint64, trace io.Writer) error { return script.run(seed, trace, nil) })
			for _, m := range script.catches {
				t.Run(m.name, func(t *testing.T) {
					explore(t, tier.Seeds(1, 1), func(seed uint64, trace io.Writer) error {
						if err := script.run(seed, trace, m.install); !errors.As(err, new(*history.Fault)) {
							return fmt.Errorf("the mutant is not caught: the result is %v", err)
						}
						return nil
					})
				})
			}
		})
	}
}

// run starts the pool, writes the key, and plays the script. mutate may be nil. A wrong read comes before any other error.
func (c cacheScript) run(seed uint64, trace io.Writer, mutate func(*cacheScene)) (err error) {
	s := newCacheScene(seed, trace, c)
	defer func() {
		p := recover()
		for _, proxy := range s.processes {
			proxy.kill()
		}
		stuck, isStuck := p.(scriptStuck)
		if p != nil && !isStuck {
			panic(p)
		}
		err = cmp.Or(s.history.Check(), s.fault, stuck.error)
	}()
	if !c.isWarm && !c.durable && (mutate != nil || seed%2 == 0) {
		s.keepCold()
	}
	if c.begin != nil {
		c.begin(s)
	}
	s.until("the pool is in use", s.healthy)
	s.settle()
	s.write(s.main)
	if mutate != nil {
		mutate(s)
	}
	c.play(s)
	return nil
}

func newCacheScene(seed uint64, trace io.Writer, c cacheScript) *cacheScene {
	s := &cacheScene{poolRun: newPoolServers(seed, trace, c.fleet, poolMutant{}), key: keyWithChoices(nodeA, nodeB, nodeC),
		rerouterConns: map[string]bool{}, directConns: map[string]bool{}}
	s.cached, s.tap, s.directTap = c.near, noteConns(s.rerouterConns), noteConns(s.directConns)
	s.cfg.Log = slog.New(slog.NewTextHandler(io.MultiWriter(&s.log, traceLog{s.w}), nil))
	s.databases = c.databases
	s.addFifthServer(seed)
	for i := range s.servers {
		s.restartServer(i, simredis.Snapshot{})
	}
	s.addRule(func(q query) []byte {
		if s.unreachable[q.to] {
			return q.reset()
		}
		return nil
	})
	mode := "    on_node_down: reroute\n    moves: {keys: forget}\n"
	if c.durable {
		mode, s.history = "    managed: true\n", history.New()
	}
	// With this timeout, a proxy accepts the reply to a command that was delayed for a whole change of the plan.
	s.settings = func() string {
		return mode + "    distribution: ketama\n    timeouts: {connect: 100ms, request: 4s, slow: 10s" + waitSetting(!c.failsAtOnce) + "}\n"
	}
	file := s.file(s.servers[:cmp.Or(c.servers, 3)])
	if c.fleet {
		s.follower = s.newProcess("follower", file, false, 2)
		s.follower.start()
	}
	s.main = s.newProcess("main", file, true, 2)
	s.main.onStep = s.takeStep
	s.main.start()
	return s
}

// keyWithChoices returns a key that prefers these servers to all others, in this order. It is a hash tag.
func keyWithChoices(choices ...int) string {
	pool := router.Pool{Name: "main", Distribution: "ketama"}
	for _, name := range "abcde" {
		pool.Servers = append(pool.Servers, router.Server{Name: string(name), Weight: 1})
	}
	placed := fleetSnapshot(pool)
	for tag := 0; ; tag++ {
		var found []int
		for range choices {
			out := router.NewServerSet(found...)
			place := placed.WithView(0, router.View{Out: out, Rerouted: out}).Pick(0, []byte(strconv.Itoa(tag)))
			found = append(found, int(place.Server))
		}
		if slices.Equal(found, choices) {
			return fmt.Sprint("{", tag, "}")
		}
	}
}

// require ends the script unless something is so.
func (s *cacheScene) require(what string, isSo bool) {
	if !isSo {
		panic(scriptStuck{fmt.Errorf("the script expects that %s: %s", what, s.describe())})
	}
}

// until lets time pass up to the very event that makes a condition hold.
func (s *cacheScene) until(what string, holds func() bool) {
	s.w.Logf("script", "waits until %s", what)
	s.require(what, s.w.RunUntil(holds, 30*time.Second))
}

// settle leaves time for what follows a change: flushes, sweeps, and the plans that report them.
func (s *cacheScene) settle() { s.run(700 * time.Millisecond) }

// awaitStatus waits until a server has a status in all processes that run.
func (s *cacheScene) awaitStatus(slot int, what string, holds func(state.Status) bool) {
	s.until(s.nameOf(s.servers[slot])+" is "+what, func() bool {
		return !slices.ContainsFunc(s.processes, func(p *process) bool { return p.runs && !(p.serves && holds(p.statuses[slot])) })
	})
}

// takeAway makes a server unreachable, and waits until its keys are rerouted.
func (s *cacheScene) takeAway(slot int) {
	s.unreachable[slot] = true
	s.awaitStatus(slot, "rerouted", func(status state.Status) bool { return status.Rerouted })
}

// bringBack makes a server reachable, and waits until it is in use.
func (s *cacheScene) bringBack(slot int) {
	s.unreachable[slot] = false
	s.awaitStatus(slot, "in use", func(status state.Status) bool { return status.InUse })
	s.settle()
}

// relaunch kills a process if it runs, and waits until its successor accepts clients.
func (s *cacheScene) relaunch(p *process) {
	p.kill()
	p.start()
	s.until(p.host+" accepts clients", func() bool { return p.serves })
}

// order sends an operator's request to main, and returns the answer.
func (s *cacheScene) order(request func(context.Context, rerouting.Rerouter) error) (err error) {
	answered := false
	s.main.pace.Go(func() {
		err = request(context.Background(), s.main.rerouter)
		answered = true
	})
	s.until("the operator has an answer", func() bool { return answered })
	return err
}

// changeOf returns the request to add or remove a server of a fleet.
func (s *cacheScene) changeOf(action string, server int) func(context.Context, rerouting.Rerouter) error {
	host := s.servers[server]
	return func(ctx context.Context, to rerouting.Rerouter) error {
		s.listChanges++
		return to.ChangeList(ctx, state.ListChange{Action: action, Name: s.nameOf(host), Address: host.Address(), Weight: 1})
	}
}

// resize adds or removes the last server, so that the pool has the first n.
func (s *cacheScene) resize(n int) {
	count := func() int { return len(s.main.rerouter.Layout().WithKeys()) }
	switch {
	case !s.shared:
		s.main.file = s.file(s.servers[:n])
		s.main.reload()
	case n > count():
		s.require("a server is added", s.order(s.changeOf(state.AddServer, n-1)) == nil)
	default:
		s.require("a server is removed", s.order(s.changeOf(state.RemoveServer, n)) == nil)
	}
	s.until("the list has changed", func() bool { return count() == n })
	s.settle()
}

// takeStep is program.onStep for main.
func (s *cacheScene) takeStep(loop int, step func()) {
	lags := loop == 1 && s.lagging != nil
	switch {
	case s.mistake.steps != nil:
		s.mistake.steps(loop, &s.main.cores[loop].Servers, step)
	case lags:
		*s.lagging = append(*s.lagging, step)
	default:
		step()
	}
}

// lag keeps the steps of the controller from the second loop of main, which still serves its clients, until end is called.
func (s *cacheScene) lag() (end func()) {
	var steps []func()
	s.lagging = &steps
	return func() {
		s.lagging = nil
		for _, step := range steps {
			step()
		}
	}
}

// markerOn returns the marker of a server, or "".
func (s *cacheScene) markerOn(server int) string {
	text, _ := s.servers[server].Get(refuge, state.MarkerKey)
	return text
}

// noticeOn returns the notice of a server, or "".
func (s *cacheScene) noticeOn(server int) string {
	text, _ := s.servers[server].Get(refuge, state.NoticeKey)
	return text
}

// parseNotice returns the plan in a notice, and the words before it. The plan is nil if there is none.
func parseNotice(text string) (head string, plan *state.Plan) {
	head, rest, _ := strings.Cut(text, "{")
	if json.Unmarshal([]byte("{"+strings.TrimSuffix(rest, "]")), &plan) != nil {
		return text, nil
	}
	return strings.TrimSuffix(head, "["), plan
}
