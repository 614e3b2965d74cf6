package quorums

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/foreign"
	"ringmain/internal/store"
	"ringmain/internal/testkit/redistest"
	"ringmain/proxy"
)

// testTimeout is a timeout that is never reached unless something is broken.
const testTimeout = 30 * time.Second

var durable = []string{"appendonly", "yes", "appendfsync", "always"}

// testQuorum runs the quorum "safe" on real servers and two event loops.
type testQuorum struct {
	t       *testing.T
	cfg     *config.Config
	all     *Quorums
	store   store.Store // on the quorum
	loops   []ioloop.Loop
	q       *runner
	servers []*redistest.Server
}

// startQuorum runs a quorum. addresses are those of the servers, or of relays to them. more is added to the quorum's
// configuration. Its servers have more time to reply than a file can give them, because the machine may be busy.
func startQuorum(t *testing.T, servers []*redistest.Server, addresses []string, more string) *testQuorum {
	t.Helper()
	return startQuorumWithTimeout(t, servers, addresses, more, testTimeout/3)
}

// startQuorumWithTimeout is startQuorum with another timeout for the nodes and the store, for a test that makes something hang.
func startQuorumWithTimeout(t *testing.T, servers []*redistest.Server, addresses []string, more string, timeout time.Duration) *testQuorum {
	t.Helper()
	text := "pools: {main: {embedded: 1}}\nquorums: {safe: {timeouts: {connect: 10s}, " + more
	if len(addresses) > 0 {
		text += " nodes: ['" + strings.Join(addresses, "', '") + "']"
	}
	text += "}}\nlocks: [{keys: 'lock:*', quorum: safe, max_ttl: 5s}]\n" // a quarantine outlasts a stall of the machine
	cfg, err := config.Parse("test", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Quorums["safe"].NodeTimeout = config.Duration(timeout)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	all, err := New(Settings{Config: cfg, Passwords: credentials.NewPasswords(log), ClientName: "test", Log: log})
	t.Cleanup(func() {
		if err := all.Close(); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &testQuorum{t: t, cfg: cfg, all: all, store: all.OpenStore("safe", timeout), servers: servers}
	for range 2 {
		r.loops = append(r.loops, run(t))
	}
	all.Start(r.loops)
	t.Cleanup(all.Stop)
	r.q = all.current.Load().runners[0]
	return r
}

// run runs an event loop until the end of the test.
func run(t *testing.T) ioloop.Loop {
	t.Helper()
	loop, err := foreign.New()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- loop.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return loop
}

// startServers starts three servers.
func startServers(t *testing.T, options ...string) (servers []*redistest.Server, addresses []string) {
	for range 3 {
		s := redistest.Start(t, options...)
		servers, addresses = append(servers, s), append(addresses, s.Addr())
	}
	return servers, addresses
}

// identify gives the servers their identities, like `ringmain quorum init`.
func (r *testQuorum) identify() {
	for i, s := range r.servers {
		id := voting.Identity{Set: "set-a", Index: i, Nodes: r.q.cfg.SetHash(), Generation: "g1"}
		r.do(s, "MSET", voting.IdentityKey, id.String(), voting.SettingsKey, r.cfg.SettingsHash("safe"))
	}
}

func (r *testQuorum) do(s *redistest.Server, args ...any) any {
	r.t.Helper()
	reply, err := s.Do(args...)
	if err != nil {
		r.t.Fatal(err)
	}
	return reply
}

// onLoop calls f on the quorum's event loop.
func (r *testQuorum) onLoop(f func()) {
	r.t.Helper()
	done := make(chan struct{})
	if !r.q.loop.Post(func() { f(); close(done) }) {
		r.t.Fatal("the event loop does not accept the call")
	}
	<-done
}

func (r *testQuorum) barred(server int, kind voting.Kind) (why string) {
	r.t.Helper()
	r.onLoop(func() { why = r.q.set.Barred(server, kind) })
	return why
}

// awaitBarred waits until a server must not vote, for a reason that begins with want. If want is "", it waits until the
// server may vote.
func (r *testQuorum) awaitBarred(server int, want string) {
	r.t.Helper()
	why := r.barred(server, voting.Vote)
	for end := time.Now().Add(testTimeout); why != want && (want == "" || !strings.HasPrefix(why, want)); why = r.barred(server, voting.Vote) {
		if time.Now().After(end) {
			r.t.Fatalf("server %d: %q, not %q", server, why, want)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

var incr = voting.NewScript("incr", voting.Vote, `return {redis.call('INCRBY', KEYS[1], ARGV[1]), 'text', false}`)

func (r *testQuorum) call(server int) voting.Answer {
	r.t.Helper()
	answered := make(chan voting.Answer, 1)
	r.onLoop(func() {
		r.q.set.Call(voting.Call{Server: server, Script: incr, Keys: []string{"n"}, Args: []string{"3"}},
			func(a voting.Answer) { answered <- a })
	})
	select {
	case a := <-answered:
		return a
	case <-time.After(testTimeout):
		r.t.Fatal("no answer")
		return voting.Answer{}
	}
}

func TestScriptsRunOnRealServers(t *testing.T) {
	t.Parallel()
	servers, addresses := startServers(t, durable...)
	for _, embedded := range []bool{false, true} {
		var r *testQuorum
		if embedded {
			r = startQuorum(t, nil, nil, "embedded: 3,")
		} else {
			r = startQuorum(t, servers, addresses, "")
			r.awaitBarred(0, "has no identity")
			r.identify()
		}
		for i := range 3 {
			r.awaitBarred(i, "")
			for n := int64(3); n < 12; n += 3 {
				a := r.call(i)
				if want := fmt.Sprint([]voting.Value{{Int: n}, {Text: "text"}, {Null: true}}); a.Outcome != voting.Done || fmt.Sprint(a.Values) != want {
					t.Errorf("embedded %v, server %d: %+v, not %s", embedded, i, a, want)
				}
			}
		}
	}
}

func TestUnsuitableServersAreBarred(t *testing.T) {
	t.Parallel()
	servers, addresses := startServers(t, durable...)
	r := startQuorum(t, servers, addresses, "")
	r.awaitBarred(0, "has no identity")
	r.identify()
	for i := range 3 {
		r.awaitBarred(i, "")
	}
	r.do(servers[0], "CONFIG", "SET", "appendfsync", "everysec")
	r.awaitBarred(0, "may lose acknowledged writes")
	r.do(servers[0], "CONFIG", "SET", "appendfsync", "always")
	r.awaitBarred(0, "")
	r.do(servers[1], "FLUSHALL")
	if a := r.call(1); a.Outcome != voting.NotDone || !strings.HasPrefix(a.Reason, "has no identity") {
		t.Errorf("after FLUSHALL: %+v", a)
	}
	r.awaitBarred(1, "has no identity")
	r.do(servers[2], "REPLICAOF", "127.0.0.1", "1")
	r.awaitBarred(2, "is a replica")
	r.do(servers[2], "REPLICAOF", "NO", "ONE")
	r.awaitBarred(2, "was a replica once")
}

func TestKilledServerVotesAgainWithItsData(t *testing.T) {
	t.Parallel()
	servers, addresses := startServers(t, durable...)
	r := startQuorum(t, servers, addresses, "")
	r.awaitBarred(0, "has no identity")
	r.identify()
	r.awaitBarred(0, "")
	if a := r.call(0); a.Outcome != voting.Done {
		t.Fatalf("%+v", a)
	}
	servers[0].Kill()
	r.awaitBarred(0, "is unreachable")
	if a := r.call(0); a.Outcome != voting.NotDone {
		t.Errorf("while the server is down: %+v", a)
	}
	if err := servers[0].Restart(); err != nil {
		t.Fatal(err)
	}
	r.awaitBarred(0, "")
	if a := r.call(0); a.Outcome != voting.Done || a.Values[0].Int != 6 {
		t.Errorf("afterwards: %+v", a)
	}
}

func TestRestartedServerWithoutPersistenceIsInQuarantine(t *testing.T) {
	t.Parallel()
	servers, addresses := startServers(t)
	r := startQuorum(t, servers, addresses, "persistence: none,")
	r.awaitBarred(0, "does not vote on locks for another ")
	for i := range 3 {
		r.awaitBarred(i, "")
	}
	servers[1].Kill()
	r.awaitBarred(1, "is unreachable")
	if err := servers[1].Restart(); err != nil {
		t.Fatal(err)
	}
	r.awaitBarred(1, "does not vote on locks for another ")
	if a := r.call(1); a.Outcome != voting.NotDone {
		t.Errorf("a vote by a server that may have lost locks: %+v", a)
	}
	r.awaitBarred(1, "")
}

// All but one of the connections to a server stop delivering replies, but stay open. Only a few calls may be lost before the
// remaining connection carries them.
func TestStalledConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	servers, addresses := startServers(t, durable...)
	relay := redistest.StartRelay(t, addresses[0])
	addresses[0] = relay.Addr()
	r := startQuorumWithTimeout(t, servers, addresses, "", 2*time.Second)
	r.awaitBarred(0, "has no identity")
	r.identify()
	r.awaitBarred(0, "")
	if _, err := relay.Await(connsPerServer-1, testTimeout); err != nil {
		t.Fatal(err)
	}
	for _, l := range relay.Links()[:connsPerServer-1] {
		l.Hold(redistest.ToClient)
	}
	lost, reasons := 0, map[string]int{}
	for range 500 {
		if a := r.call(0); a.Outcome != voting.Done {
			lost++
			reasons[a.Reason]++
			r.awaitBarred(0, "")
		}
	}
	// Each connection that hangs costs one call, and perhaps another one after it was replaced.
	if lost > 3*connsPerServer {
		t.Errorf("%d calls were lost: %v", lost, reasons)
	}
}

// countingEngine is an engine that counts cancelled commands.
type countingEngine struct {
	cancelled int
	waits     []misfit.ReplyFunc
}

func (e *countingEngine) Do(c voting.Command, done misfit.ReplyFunc) (cancel func()) {
	if c.Name == "wait" {
		e.waits = append(e.waits, done)
		return func() { e.cancelled++ }
	}
	done(append([]byte(c.Name), c.Args[0]...), nil)
	return nil
}

func TestCommandsOfAllLoopsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	r := startQuorum(t, nil, nil, "embedded: 1,")
	e := &countingEngine{}
	engine := func() voting.Engine { return e }
	x := &executor{quorum: r.q, engine: engine}
	for _, loop := range r.loops {
		// The third sender reuses the commands of the second one.
		for _, sender := range []*executor{x, {quorum: r.q, engine: engine, synchronous: true}, {quorum: r.q, engine: engine, synchronous: true}} {
			for i, reply := range executeMany(loop, sender) {
				if reply != fmt.Sprintf("get%d", i) {
					t.Fatalf("reply %d is %q", i, reply)
				}
			}
		}
	}
}

// executeMany executes 1,000 commands from an event loop, and returns their replies.
func executeMany(loop ioloop.Loop, sender *executor) (replies []string) {
	const commands = 1000
	done := make(chan struct{})
	loop.Post(func() {
		arg := make([]byte, 0, 8) // reused after Execute has returned
		for i := range commands {
			arg = fmt.Append(arg[:0], i)
			sender.Execute(loop, proxy.QuorumCall{Name: "get", Args: [][]byte{arg}}, func(reply []byte, _ *misfit.Error) {
				if replies = append(replies, string(reply)); len(replies) == commands {
					close(done)
				}
			})
		}
	})
	<-done
	return replies
}

// A client disconnects before the engine has replied to its command.
func TestEngineLearnsThatClientHasDisconnected(t *testing.T) {
	t.Parallel()
	r := startQuorum(t, nil, nil, "embedded: 1,")
	e := &countingEngine{}
	x := &executor{quorum: r.q, engine: func() voting.Engine { return e }}
	for _, loop := range r.loops {
		replied := make(chan struct{})
		loop.Post(func() {
			cancel := x.Execute(loop, proxy.QuorumCall{Name: "wait"}, func([]byte, *misfit.Error) { close(replied) })
			cancel()
		})
		for end := time.Now().Add(testTimeout); ; {
			cancelled := 0
			r.onLoop(func() {
				if cancelled = e.cancelled; cancelled == 1 {
					e.cancelled = 0
					e.waits[0](nil, nil)
					e.waits = nil
				}
			})
			if cancelled == 1 {
				break
			}
			if time.Now().After(end) {
				t.Fatal("the engine does not learn that the client has disconnected")
			}
		}
		<-replied
	}
}
