package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/app"
	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// reloadable is a Ringmain whose configuration changes while clients work.
type reloadable struct {
	*testing.T
	*ringmain
	app  *app.App
	text string // the configuration file, which the next reload reads
	cfg  *config.Config
}

func startReloadable(t *testing.T, text string) *reloadable {
	r := &reloadable{T: t, text: text}
	r.cfg = parse(t, text)
	r.ringmain = serveApp(t, r.cfg, func(a *app.App) {
		r.app = a
		a.ReloadFrom(app.Source{Load: r.load, Log: func(config.Log) {}})
	})
	return r
}

// load accepts that keys go missing. Otherwise, each new list would need force, which skips the search for old copies.
func (r *reloadable) load() (*config.Config, error) {
	cfg, err := tryParse(r.text)
	if err == nil {
		cfg.Accept = append(cfg.Accept, string(config.OtherLists))
	}
	return cfg, err
}

// reload deletes old copies of keys, and then applies another configuration.
func (r *reloadable) reload(text string) {
	r.Helper()
	r.text = text
	for pool := range parse(r.T, text).Pools {
		_, _ = r.app.Clean(r.Context(), pool, true) // after an error, Reload finds out whether there are old copies
	}
	r.apply(false)
}

// force applies another configuration, even if servers have old copies of keys.
func (r *reloadable) force(text string) {
	r.Helper()
	r.text = text
	r.apply(true)
}

func (r *reloadable) apply(force bool) {
	r.Helper()
	if _, err := r.app.Reload(r.Context(), force); err != nil {
		r.Fatalf("%v\n%s", err, r.text)
	}
}

// refuses checks that a configuration is refused.
func (r *reloadable) refuses(text string) {
	r.Helper()
	before := r.text
	r.text = text
	if _, err := r.app.Reload(r.Context(), false); err == nil {
		r.Errorf("accepted:\n%s", text)
	}
	r.text = before
}

// reloadedConfig is a configuration that tests change step by step.
type reloadedConfig struct {
	listeners []string // clients use the first one
	admin     string
	nodes     []string // name, address and weight
	clients   int
	timeout   int      // of requests to servers, in seconds
	passwords []string // of the user worker: the current one, and the previous one
	users     []string // others, with their access
	settings  string   // others of the pool
}

func (c *reloadedConfig) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "listeners: ['%s']\nadmin: %s\nloops: 2\n", strings.Join(c.listeners, "', '"), c.admin)
	b.WriteString(acceptOtherLists)
	fmt.Fprintf(&b, "limits: {clients: %d}\nusers:\n- {name: worker, password: %s, previous_password: %s, access: write}\n",
		c.clients, c.passwords[0], c.passwords[1])
	for _, u := range c.users {
		name, access, _ := strings.Cut(u, " ")
		fmt.Fprintf(&b, "- {name: %s, password: %s, access: %s}\n", name, name, access)
	}
	fmt.Fprintf(&b, "pools:\n  main:\n%s    timeouts: {request: %ds}\n    health: {interval: %dms}\n    nodes:\n", c.settings, c.timeout, 100*c.timeout)
	for _, n := range c.nodes {
		part := strings.Fields(n)
		fmt.Fprintf(&b, "    - {name: %s, address: '%s', weight: %s}\n", part[0], part[1], part[2])
	}
	return b.String()
}

// newReloadedConfig returns a configuration with the first two servers.
func newReloadedConfig(listener, admin string, redis []*redistest.Server) *reloadedConfig {
	c := &reloadedConfig{listeners: []string{listener}, admin: admin, clients: 1000, timeout: 20, passwords: []string{"worker0", "worker"}}
	for i, s := range redis[:2] {
		c.nodes = append(c.nodes, fmt.Sprintf("%s %s 1", nodeName(i), s.Addr()))
	}
	return c
}

// changed returns the configuration after a random change. step must differ from those of earlier changes.
func (c *reloadedConfig) changed(t *testing.T, rng *rand.Rand, redis []*redistest.Server, step int) *reloadedConfig {
	next := *c
	next.listeners, next.nodes = slices.Clone(c.listeners), slices.Clone(c.nodes)
	k := rng.IntN(len(next.nodes))
	node := strings.Fields(next.nodes[k])
	s := redis[rng.IntN(len(redis))]
	used := strings.Contains(c.String(), "'"+s.Addr()+"'")
	switch change := rng.IntN(10); {
	case change == 0:
		next.clients, next.timeout = 500+rng.IntN(1000), 15+rng.IntN(15)
	case change == 1:
		next.users = []string{"ann " + []string{"read", "write", "admin"}[rng.IntN(3)]}
	case change == 2:
		next.passwords = []string{fmt.Sprint("worker", step), c.passwords[0]}
	case change == 3:
		if next.listeners = next.listeners[:1]; len(c.listeners) == 1 {
			next.listeners = append(next.listeners, redistest.FreeAddress(t))
		}
	case change == 4 && !used: // a server moves
		next.nodes[k] = fmt.Sprint(node[0], " ", s.Addr(), " ", node[2])
	case change == 5 && !used:
		next.nodes = append(next.nodes, fmt.Sprintf("n%d %s %d", step, s.Addr(), 1+rng.IntN(3)))
	case change == 6 && len(next.nodes) > 1:
		next.nodes = slices.Delete(next.nodes, k, k+1)
	case change >= 8: // the near cache comes and goes, or Ringmain replaces the pool
		next.settings = []string{"", "    near_cache: {keys: ['steady:*']}\n", "    hash: md5\n", "    distribution: maglev\n"}[rng.IntN(4)]
	default:
		next.nodes[k] = fmt.Sprint(node[0], " ", node[1], " ", 1+rng.IntN(5))
	}
	return &next
}

// invalid returns configurations that must be refused: one that is half-written, and one that needs a restart.
func (c *reloadedConfig) invalid() []string {
	text := c.String()
	return []string{text[:strings.LastIndex(text, "'")], strings.Replace(text, "loops: 2", "loops: 3", 1)}
}

// steadyClient writes and reads its own keys in pipelines, and checks each reply.
type steadyClient struct {
	conn *wire
	id   int
	last [20]int // the value of each key, 0 if it may be missing
}

// round sends one pipeline. A key may be missing, because it has moved, but must never have an old value.
func (c *steadyClient) round(n int) error {
	var request strings.Builder
	for i := range c.last {
		key := fmt.Sprintf("steady:%d:%d", c.id, i)
		request.WriteString(array("GET", key) + array("SET", key, strconv.Itoa(n)))
	}
	if err := c.conn.write([]byte(request.String())); err != nil {
		return err
	}
	for i := range c.last {
		value, err := c.conn.receive()
		if err != nil && value != "" {
			return fmt.Errorf("a reply ends after %q: %v", value, err)
		}
		if err != nil {
			return err
		}
		if want := strconv.Itoa(c.last[i]); value != "$-1\r\n" && value != fmt.Sprintf("$%d\r\n%s\r\n", len(want), want) {
			return fmt.Errorf("key %d of client %d is %q, want %s", i, c.id, value, want)
		}
		if done, err := c.conn.receive(); err != nil || done != "+OK\r\n" {
			return fmt.Errorf("SET returned %q, %v", done, err)
		}
		c.last[i] = n
	}
	return nil
}

// Clients notice nothing of reloads that do not concern them, except that keys that move to another server are missing.
func TestClientsWorkWhileTheConfigurationChanges(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	clients, duration := 20, 3*time.Second
	if torture() {
		clients, duration = 200, 10*time.Minute
	}
	redis := startRedis(t, 5)
	now := newReloadedConfig("127.0.0.1:0", "{address: ''}", redis)
	r := startReloadable(t, now.String())
	var work sync.WaitGroup
	var end atomic.Bool
	var rounds atomic.Int64
	for id := range clients {
		c := &steadyClient{conn: dial(t, r.addr), id: id}
		if got := c.conn.do("AUTH", "worker", now.passwords[0]); got != "+OK\r\n" {
			t.Fatal(got)
		}
		work.Go(func() {
			for n := 1; !end.Load(); n++ {
				tier.Think()
				if err := c.round(n); err != nil {
					t.Error(err)
					return
				}
				rounds.Add(1)
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, tier.FirstSeed(t)))
	reloads := 0
	for began := time.Now(); (time.Since(began) < duration || reloads < 10) && !t.Failed(); reloads++ {
		if reloads%7 == 6 {
			for _, text := range now.invalid() {
				r.refuses(text)
			}
			continue
		}
		now = now.changed(t, rng, redis, reloads)
		r.reload(now.String())
	}
	end.Store(true)
	work.Wait()
	t.Logf("%d reloads, %d pipelines", reloads, rounds.Load())
	if rounds.Load() < int64(clients) {
		t.Errorf("only %d pipelines", rounds.Load())
	}
}

// When a route is changed back, its keys must not have the values from before the first change.
func TestRoutesChangeWithoutOldValues(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 3)
	routed := func(routes string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools:\n  main: {nodes: ['%s']}\n  other: {nodes: ['%s']}\nroutes: [{pool: main}, {prefix: 'o:', pool: other}%s]\n",
			redis[0].Addr(), redis[1].Addr(), routes)
	}
	r := startReloadable(t, routed(""))
	c := dial(t, r.addr)
	expect := func(want string, args ...string) {
		t.Helper()
		if got := c.do(args...); got != want {
			t.Errorf("%q returned %q, want %q", args, got, want)
		}
	}
	expect("+OK\r\n", "SET", "p:1", "first")
	expect("+OK\r\n", "WATCH", "p:1")
	r.reload(routed(", {prefix: 'p:', pool: other}"))
	expect("+OK\r\n", "MULTI")
	expect("+QUEUED\r\n", "GET", "p:1")
	expect("*-1\r\n", "EXEC") // the watched key has moved
	expect("$-1\r\n", "GET", "p:1")
	expect("+OK\r\n", "SET", "p:1", "second")
	r.refuses(routed("")) // main has an old copy
	expect("$6\r\nsecond\r\n", "GET", "p:1")
	r.reload(routed(""))
	expect("$-1\r\n", "GET", "p:1")
	r.refuses(strings.Replace(routed(""), "[{pool: main}", "[{pool: other}", 1))

	// Routes and servers can change together.
	both := strings.Replace(routed(", {prefix: 'p:', pool: other}"), "other: {nodes: ['", "other: {nodes: ['"+redis[2].Addr()+"', '", 1)
	r.reload(both)
	for i := range 20 {
		key := fmt.Sprint("p:", i)
		expect("$-1\r\n", "GET", key)
		expect("+OK\r\n", "SET", key, "third")
	}
}

// Several pools can share a server, even with different addresses for it. Clean must not delete the keys of other pools.
func TestCleanDeletesNothingThatClientsSee(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 2)
	shared := func(nodes ...string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0', {address: 'localhost:0', pool: other}]\nadmin: {address: ''}\nloops: 2\npools:\n  main: {nodes: ['%s']}\n  other: {nodes: ['%s']}\nroutes: [{pool: main}]\n",
			strings.Join(nodes, "', '"), strings.Replace(redis[0].Addr(), "127.0.0.1", "localhost", 1))
	}
	r := startReloadable(t, shared(redis[0].Addr(), redis[1].Addr()))
	c := dial(t, r.addrs[1])
	const keys = 50
	for i := range keys {
		if got := c.do("SET", fmt.Sprint("other:", i), "v"); got != "+OK\r\n" {
			t.Fatal(got)
		}
	}
	r.reload(shared(redis[0].Addr()))
	if got := c.do("DBSIZE"); got != fmt.Sprintf(":%d\r\n", keys) {
		t.Errorf("%q keys are left of %d", got, keys)
	}
}

// Clients can select other databases, so Ringmain must look for old copies in all of them.
func TestOldCopiesInOtherDatabasesAreFound(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 2)
	with := func(nodes ...string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\npools: {main: {nodes: ['%s']}}\n", strings.Join(nodes, "', '"))
	}
	both := with(redis[0].Addr(), redis[1].Addr())
	r := startReloadable(t, both)
	c := dial(t, r.addr)
	c.do("SELECT", "1")
	for i := range 50 {
		c.do("SET", fmt.Sprint("k", i), "v")
	}
	r.reload(with(redis[0].Addr()))
	r.refuses(both)
	r.reload(both)
}
