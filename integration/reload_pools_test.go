package integration

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// pooled returns a configuration with the pool main on the first server. Each of the other pools is on the server with its
// number, and has the keys that begin with its name and a colon.
func pooled(redis []*redistest.Server, settings string, others ...int) string {
	var pools, routes strings.Builder
	for _, n := range others {
		fmt.Fprintf(&pools, "  p%d: {nodes: ['%s']%s}\n", n, redis[n].Addr(), settings)
		fmt.Fprintf(&routes, ", {prefix: 'p%d:', pool: p%d}", n, n)
	}
	return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools:\n  main: {nodes: ['%s']}\n%sroutes: [{pool: main}%s]\n",
		redis[0].Addr(), &pools, &routes)
}

// prefixedClient writes and reads keys of all pools in pipelines. Keys may be missing after a reload, but never old.
type prefixedClient struct {
	conn   *wire
	id     int
	values map[string]string
}

func (c *prefixedClient) round(n int) error {
	var request strings.Builder
	var keys []string
	for _, prefix := range []string{"", "p1:", "p2:", "p3:", "p4:"} {
		for i := range 5 {
			keys = append(keys, fmt.Sprintf("%sk:%d:%d", prefix, c.id, i))
		}
	}
	value := fmt.Sprint(n)
	for _, key := range keys {
		request.WriteString(array("GET", key) + array("SET", key, value) + array("GET", key) + array("ECHO", key))
	}
	if err := c.conn.write([]byte(request.String())); err != nil {
		return err
	}
	for _, key := range keys {
		for i, want := range []string{bulk(c.values[key]), "+OK\r\n", bulk(value), bulk(key)} {
			got, err := c.conn.receive()
			missing := got == "$-1\r\n" && (i == 0 || i == 2) // the key has just moved
			if err != nil || got != want && !missing {
				return fmt.Errorf("reply %d for %s is %q, %v, want %q", i, key, got, err, want)
			}
		}
		c.values[key] = value
	}
	return nil
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

// prefixedLoad is a group of prefixedClients that work at the same time.
type prefixedLoad struct {
	clients sync.WaitGroup
	end     atomic.Bool
	rounds  atomic.Int64 // pipelines with correct replies
}

// startPrefixedLoad starts n clients. connect returns the connection for the client with the given number. The test must call
// stop.
func startPrefixedLoad(t *testing.T, n int, connect func(id int) *wire) *prefixedLoad {
	l := &prefixedLoad{}
	for id := range n {
		c := &prefixedClient{conn: connect(id), id: id, values: map[string]string{}}
		l.clients.Go(func() {
			for n := 1; !l.end.Load(); n++ {
				tier.Think()
				if err := c.round(n); err != nil {
					t.Errorf("client %d, pipeline %d: %v", id, n, err)
					return
				}
				l.rounds.Add(1)
			}
		})
	}
	return l
}

// stop waits until all clients have ended.
func (l *prefixedLoad) stop() {
	l.end.Store(true)
	l.clients.Wait()
}

// Pools come and go while clients send pipelines. Clients get all replies in order and no old values, and nothing is left of
// removed pools.
func TestPoolsAreAddedAndRemovedWhileClientsWork(t *testing.T) {
	tier.Variant(t, "further reloads")
	tier.Needs(t, tier.Race)
	redis := startRedis(t, 4)
	r := startReloadable(t, pooled(redis, ""))
	load := startPrefixedLoad(t, 10, func(int) *wire { return dial(t, r.addr) })
	steps := [][]int{{1}, {1, 2}, {2}, {}, {3, 1}, {3}, {3, 2, 1}, {}}
	goroutines := 0
	for i := 0; i < 4*len(steps) && !t.Failed(); i++ {
		before := load.rounds.Load()
		r.reload(pooled(redis, "", steps[i%len(steps)]...))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
		if i == len(steps)-1 {
			goroutines = runtime.NumGoroutine()
		}
	}
	eventually(t, "the goroutines of removed pools have ended", func() bool { return runtime.NumGoroutine() <= goroutines+3 })
	for _, s := range redis[1:] {
		eventually(t, "the connections to removed pools are closed", func() bool {
			list, err := s.Do("CLIENT", "LIST")
			succeed(t, err)
			return !strings.Contains(list.(string), "name=ringmain-")
		})
	}
	load.stop()
}

// Clients work while pools get other settings under the same name. They stay connected, get no old values, and keep their
// subscriptions.
func TestPoolsGetOtherSettingsWhileClientsWork(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	redis := startRedis(t, 4)
	text := func(main, other string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0', {address: 'localhost:0', pool: p1}]\nadmin: {address: ''}\nloops: 2\npools:\n  main: {nodes: ['%s', '%s']%s}\n"+
			"  p1: {nodes: ['%s', '%s']%s}\nroutes: [{pool: main}, {prefix: 'p1:', pool: p1}]\n", redis[0].Addr(), redis[1].Addr(), main, redis[2].Addr(), redis[3].Addr(), other)
	}
	r := startReloadable(t, text("", ""))
	load := startPrefixedLoad(t, 8, func(int) *wire { return dial(t, r.addr) })
	subscriber, bound, publisher := dial(t, r.addr), dial(t, r.addrs[1]), dial(t, r.addr)
	subscriber.do("SUBSCRIBE", "news")
	for i, step := range [][2]string{
		{", hash: md5", ""}, {", hash_tag: '<>'", ", distribution: jump"}, {", database: 2", ", database: 2"}, {"", ", near_cache: {keys: ['p1:*']}, preconnect: false"},
		{", distribution: modula", ", database: 1"}, {"", ""},
	} {
		before := load.rounds.Load()
		r.reload(text(step[0], step[1]))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
		expect(t, "a client of the other listener", bound.do("PING"), "+PONG\r\n")
		message := fmt.Sprint("message", i)
		eventually(t, "the subscriber is subscribed again", func() bool { return publisher.do("PUBLISH", "news", message) == ":1\r\n" })
		for got := ""; !strings.Contains(got, message); {
			if got = subscriber.next(); !strings.Contains(got, "message") {
				t.Fatalf("the subscriber got %q", got)
			}
		}
	}
	load.stop()
}

// A client that has selected a database cannot keep it if the configuration now sets the database of the pool.
func TestClientWithADatabaseIsDisconnectedWhenItsPoolGetsAnother(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 1)
	text := pooled(redis, "")
	r := startReloadable(t, text)
	c, other := dial(t, r.addr), dial(t, r.addr)
	expectReplies(t, c, [2]string{"SELECT 3", "+OK"}, [2]string{"SET a 1", "+OK"})
	r.reload(strings.Replace(text, "main: {", "main: {database: 5, ", 1))
	if got, err := c.receive(); err == nil {
		t.Errorf("the client got %q", got)
	}
	expectReplies(t, other, [2]string{"GET a", "$-1"})
}

// Ringmain cannot know whether the values in a database are old if clients can select this database.
func TestPoolDoesNotReturnToADatabaseWithOldValues(t *testing.T) {
	t.Parallel()
	text := pooled(startRedis(t, 1), "")
	other := strings.Replace(text, "main: {", "main: {database: 5, ", 1)
	r := startReloadable(t, text)
	c := dial(t, r.addr)
	r.reload(other)
	expectReplies(t, c, [2]string{"SET a old", "+OK"})
	r.reload(text)
	expectReplies(t, c, [2]string{"SET a new", "+OK"})
	r.refuses(other)
	expectReplies(t, c, [2]string{"GET a", "$3\r\nnew"}, [2]string{"SELECT 5", "+OK"}, [2]string{"DEL a", ":1"}, [2]string{"SELECT 0", "+OK"})
	r.reload(other)
	expectReplies(t, c, [2]string{"GET a", "$-1"})
}

// Keys return to a pool that has a listener of its own. Clients of this listener use the values there, but for all other clients,
// these values are old.
func TestKeysDoNotReturnToValuesThatOnlyAnotherListenerUses(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 2)
	routed := func(routes string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0', {address: 'localhost:0', pool: other}]\nadmin: {address: ''}\npools:\n  main: {nodes: ['%s']}\n  other: {nodes: ['%s']}\nroutes: [{pool: main}%s]\n",
			redis[0].Addr(), redis[1].Addr(), routes)
	}
	toOther := routed(", {prefix: 'p:', pool: other}")
	r := startReloadable(t, toOther)
	c, bound := dial(t, r.addr), dial(t, r.addrs[1])
	expectReplies(t, c, [2]string{"SET p:1 old", "+OK"})
	r.reload(routed(""))
	expectReplies(t, c, [2]string{"GET p:1", "$-1"}, [2]string{"SET p:1 new", "+OK"})
	r.refuses(toOther)
	expectReplies(t, c, [2]string{"GET p:1", "$3\r\nnew"})
	expectReplies(t, bound, [2]string{"DEL p:1", ":1"}) // was not deleted by Clean
	r.reload(toOther)
	expectReplies(t, c, [2]string{"GET p:1", "$-1"})
}

// A pool moves from servers without TLS to servers with TLS, and back. Its old values are found in both directions.
func TestPoolBeginsAndEndsToUseTLS(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	certs := newTestCerts(t)
	const head = "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\n"
	plain := head + plainPool(servers(startRedis(t, 1)...)...)
	secure := head + certs.pool(servers(redistest.StartTLS(t, certs.files()))...)
	r := startReloadable(t, plain)
	c := dial(t, r.addr)
	for i, next := range []string{secure, plain, secure} {
		value := fmt.Sprint(i)
		expectReplies(t, c, [2]string{"SET a " + value, "+OK"})
		if i > 0 {
			r.refuses(next)
		}
		expectReplies(t, c, [2]string{"GET a", "$1\r\n" + value})
		r.reload(next)
		expectReplies(t, c, [2]string{"GET a", "$-1"})
	}
}
