package simtest

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
)

// distantMove is a pool that gets one more node, while a client writes to all its databases.
type distantMove struct {
	roundTrip        time.Duration
	nodes, databases int
	// keys is how many each database has.
	keys int
	// pool has the settings besides the nodes.
	pool            string
	fleet, replicas bool
	// expiring is set if further keys keep expiring.
	expiring bool
	// lateDatabase is set if the only write fills one more database during the copy.
	lateDatabase bool
}

// moveFigures is the outcome of a distantMove.
type moveFigures struct {
	status *move.Status
	// took includes the sweep. pause is the longest wait of a client.
	took, pause time.Duration
	// announced is when a fleet's servers have heard that the switch begins, and switched when they have heard of its end.
	announced, switched time.Duration
	isMarked            bool
	// failed is about the first write that has failed.
	failed error
}

// observe notes the steps of a fleet's switch.
func (f *moveFigures) observe(now time.Duration, args [][]byte) {
	last := strings.ReplaceAll(string(args[len(args)-1]), `\"`, `"`)
	switch command := string(args[0]); {
	case command == "EVAL" && f.announced == 0 && strings.Contains(last, `"copies":true`) && strings.Contains(last, `"change"`):
		f.announced = now
	case command == "SET" && strings.Contains(last, `"phase":"switching"`):
		f.isMarked = true
	case command == "EVAL" && f.isMarked && f.switched == 0:
		f.switched = now
	}
}

// file returns the configuration with so many nodes.
func (m distantMove) file(r *poolRun, nodes int) *config.Config {
	text := "loops: 2\ntopology: {sole_proxy: true}\n"
	if m.fleet {
		text = "loops: 2\ntopology: {store: follow}\n"
	}
	var list []string
	for n := range nodes {
		node := fmt.Sprintf("name: n%d, address: '%s'", n, r.servers[n].Address())
		if m.replicas {
			node += fmt.Sprintf(", replicas: ['%s']", r.servers[m.nodes+1+n].Address())
		}
		list = append(list, "{"+node+"}")
	}
	file, err := config.Parse("simulation", fmt.Appendf(nil, "%spools: {main: {%s, nodes: [%s]}}\n", text, m.pool, strings.Join(list, ", ")))
	if err != nil {
		panic(err)
	}
	return file
}

// measure makes the move, and checks that each key is on its server afterwards.
func (m distantMove) measure(seed uint64, trace io.Writer) (figures moveFigures, err error) {
	r := newPoolServers(seed, trace, m.fleet, poolMutant{})
	r.cached = false
	r.w.SetRoundTrip(m.roundTrip)
	for n := len(r.servers); n < 2*(m.nodes+1); n++ {
		host := r.startServer(fmt.Sprintf("10.0.1.%d:6379", n+1), uint64(n))
		r.defineRecordScripts(host)
		defineOwnScripts(host)
	}
	p := r.newProcess("proxy0", m.file(r, m.nodes), m.fleet, 1)
	p.start()
	defer p.kill()
	if !r.await(r.healthy) {
		return figures, fmt.Errorf("the pool does not start: %s", r.describe())
	}
	fill := func(host *server, database int, key string) { host.Set(database, key, "v") }
	for database := range m.databases {
		m.eachKey(r, database, fill)
		if !m.lateDatabase {
			m.startWriter(r, database, &figures)
		}
	}
	if m.expiring {
		m.keepExpiring(r)
	}
	r.run(2 * time.Second)
	figures.pause = 0

	began := r.w.Now()
	r.observe = func(_ *server, _ int64, args [][]byte) { figures.observe(r.w.Now(), args) }
	p.file = m.file(r, m.nodes+1)
	p.reload()
	if !r.await(func() bool { return p.rerouter.Move() != nil && p.rerouter.Move().Copied > 0 }) {
		return figures, fmt.Errorf("the move does not begin: %s", r.describe())
	}
	m.fillLate(r, &figures)
	if !r.await(func() bool { return !p.rerouter.Move().Active() }) {
		return figures, fmt.Errorf("the move does not end: %s", r.describe())
	}
	figures.status, figures.took = p.rerouter.Move(), r.w.Now()-began
	for database := range m.databases + 1 {
		m.eachKey(r, database, func(host *server, database int, key string) {
			if _, has := host.Get(database, key); !has && (database < m.databases || m.lateDatabase) {
				err = fmt.Errorf("%w: database %d of %s lacks %s", errLostWrite, database, host.Address(), key)
			}
		})
	}
	return figures, cmp.Or(err, figures.failed)
}

// fillLate writes each key once to a further database, of which the copier only learns while it copies changed keys.
func (m distantMove) fillLate(r *poolRun, figures *moveFigures) {
	if !m.lateDatabase {
		return
	}
	args := []string{"MSET"}
	m.eachKey(r, m.databases, func(_ *server, _ int, key string) { args = append(args, key, "late") })
	c := &client{s: &r.scene, address: r.processes[0].address(0), greeting: []string{"SELECT", fmt.Sprint(m.databases)}}
	c.think = func() time.Duration { return 0 }
	c.next = func() (next []string) {
		next, args = args, nil
		return next
	}
	c.done = figures.expectOK
	c.start()
}

func (f *moveFigures) expectOK(_ []string, reply []byte) {
	if string(reply) != "+OK\r\n" {
		f.failed = cmp.Or(f.failed, fmt.Errorf("a write gets %q", reply))
	}
}

// eachKey calls f for the keys of a database, with their present servers.
func (m distantMove) eachKey(r *poolRun, database int, f func(host *server, database int, key string)) {
	layout := r.processes[0].rerouter.Layout()
	owner, err := layout.Owner()
	if err != nil {
		panic(err)
	}
	hosts := map[string]*server{}
	for _, host := range r.servers {
		hosts[host.Address()] = host
	}
	for n := range m.keys {
		key := fmt.Sprintf("%d:%d", database, n)
		f(hosts[layout.Servers[owner([]byte(key))].Address], database, key)
	}
}

// startWriter starts a client that writes 30 keys at a time, so that each giver has changes. It measures the pause.
func (m distantMove) startWriter(r *poolRun, database int, figures *moveFigures) {
	var sent time.Duration
	c := &client{s: &r.scene, address: r.processes[0].address(0), greeting: []string{"SELECT", fmt.Sprint(database)}}
	c.think = func() time.Duration { return r.between(0, 40*time.Millisecond) }
	c.next = func() []string {
		sent = r.w.Now()
		args := []string{"MSET"}
		for range 30 {
			args = append(args, fmt.Sprintf("%d:%d", database, r.w.Rand().IntN(m.keys)), "w")
		}
		return args
	}
	c.done = func(args []string, reply []byte) {
		figures.expectOK(args, reply)
		figures.pause = max(figures.pause, r.w.Now()-sent)
	}
	c.start()
}

// keepExpiring lets the servers report keys that are gone, all the time. The model has no timer that would expire them.
func (m distantMove) keepExpiring(r *poolRun) {
	m.eachKey(r, m.databases, func(host *server, _ int, key string) { host.Remove(0, key) })
	r.chaos.After(m.roundTrip, func() { m.keepExpiring(r) })
}

// run is measure for a mutant.
func (m distantMove) run(seed uint64, trace io.Writer) error {
	_, err := m.measure(seed, trace)
	return err
}

var (
	// manyDatabases has a change of the database in each step.
	manyDatabases = distantMove{roundTrip: 2 * time.Millisecond, nodes: 3, databases: 3, keys: 200, pool: "managed: true, moves: {rate: 300}"}
	lateDatabase  = distantMove{roundTrip: 2 * time.Millisecond, nodes: 3, databases: 1, keys: 200, pool: "managed: true, moves: {rate: 100}", lateDatabase: true}
)

func TestKeysMoveInAllDatabasesIncludingOneThatIsFilledMeanwhile(t *testing.T) {
	explore(t, tier.Seeds(3, 200), func(seed uint64, trace io.Writer) error {
		return cmp.Or(manyDatabases.run(seed, trace), lateDatabase.run(seed, trace))
	})
}

// mustRun is measure for a move that must succeed.
func (m distantMove) mustRun(t *testing.T) moveFigures {
	t.Helper()
	figures, err := m.measure(1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if figures.status.Phase != move.Done {
		t.Fatalf("with %d nodes, the move has %s: %s", m.nodes, figures.status.Phase, figures.status.Note)
	}
	return figures
}

func TestClientsWaitForFewRoundTripsHoweverManyNodesAndDatabasesMove(t *testing.T) {
	for _, m := range []distantMove{
		{nodes: 3, databases: 1, pool: "managed: true"},
		{nodes: 9, databases: 4, pool: "managed: true"},
		{nodes: 9, databases: 1, pool: "managed: true", expiring: true},
		{nodes: 9, databases: 1, pool: "on_node_down: reroute"},
	} {
		m.roundTrip, m.keys = 20*time.Millisecond, 200
		m.pool += ", moves: {max_pause: 2s}"
		trips := m.mustRun(t).pause / m.roundTrip
		t.Logf("%+v: %d round trips", m, trips)
		if trips > 30 { // the switch can begin at any moment of a step
			t.Errorf("%+v: clients wait for %d round trips", m, trips)
		}
	}
}

func TestSwitchOfAFleetTakesNoLongerWithMoreNodes(t *testing.T) {
	few := distantMove{roundTrip: 20 * time.Millisecond, nodes: 2, databases: 1, keys: 200, pool: "managed: true, moves: {max_pause: 2s}", fleet: true, replicas: true}
	many := few
	many.nodes = 7
	switchOf := func(m distantMove) time.Duration {
		figures := m.mustRun(t)
		if figures.announced == 0 || figures.switched < figures.announced {
			t.Fatalf("the switch was not seen: %+v", figures)
		}
		return figures.switched - figures.announced
	}
	short, long := switchOf(few), switchOf(many)
	t.Logf("the switches take %v and %v", short, long)
	if long > short+3*few.roundTrip {
		t.Errorf("the switch takes %v with %d nodes, but %v with %d", short, few.nodes, long, many.nodes)
	}
}

func TestDistantServersHardlySlowAMoveDown(t *testing.T) {
	tier.Long(t)
	for _, fleet := range []bool{false, true} {
		near := distantMove{roundTrip: 100 * time.Microsecond, nodes: 3, databases: 1, keys: 20_000, pool: "managed: true, moves: {rate: 2000}", fleet: fleet}
		far := near
		far.roundTrip = 3 * time.Millisecond
		quick, slow := near.mustRun(t).took, far.mustRun(t).took
		t.Logf("the move takes %v and %v", quick, slow)
		if slow > quick*5/4 {
			t.Errorf("%+v: the move takes %v, but only %v on near servers", far, slow, quick)
		}
	}
}

func TestMoveThatIsGivenUpForItsRoundTripsAdvisesAPauseThatIsEnough(t *testing.T) {
	m := distantMove{roundTrip: 20 * time.Millisecond, nodes: 3, databases: 1, keys: 500, pool: "managed: true"}
	figures, err := m.measure(1, nil)
	if err != nil {
		t.Fatal(err)
	}
	note := figures.status.Note
	_, advice, _ := strings.Cut(note, "raise moves.max_pause to ")
	value, _, _ := strings.Cut(advice, ",")
	if !strings.Contains(note, "a round trip to the servers takes up to 20") || value == "" {
		t.Fatalf("the move ends with %q", note)
	}
	m.pool += ", moves: {max_pause: " + value + "}"
	m.mustRun(t)
}
