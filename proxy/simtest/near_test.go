package simtest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strconv"
	"sync"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/resp"
	"ringmain/router"
)

// nearKeys are the keys in the simulations of the near cache. The last one does not match the pattern.
var nearKeys = []string{"near:a", "near:b", "near:c", "near:d", "far"}

const nearPattern = "near:*"

// nearScene is a proxy with a near cache. Its clients, and others that bypass it, read and write the same keys.
type nearScene struct {
	*scene
	keys    []string
	cache   *near.Cache
	store   *nearStore
	history nearHistory
	stats   nearStats
	serial  int
	// frozen is the time when the tracking connections work again. Until then, they are open but deliver nothing.
	frozen time.Duration
	pause  time.Duration // the longest pause of a client
	quiet  bool          // clients of the proxy seldom write
	renew  bool          // call renewReads before data arrives
	// keepsFormer is a mistake of reloads: loops still use the former cache while others already use the new one.
	keepsFormer bool
}

// nearStats counts the relevant events in the runs, because a run without them proves nothing.
type nearStats struct{ reads, hits, shared, old, writes, uncertain, invalidated, reloads int }

func (s *nearStats) add(o nearStats) {
	s.reads += o.reads
	s.hits += o.hits
	s.shared += o.shared
	s.old += o.old
	s.writes += o.writes
	s.uncertain += o.uncertain
	s.invalidated += o.invalidated
	s.reloads += o.reloads
}

// nearStore is a Store that behaves the same in each run with the same seed.
type nearStore struct {
	s       *scene
	room    int      // for so many entries; 0 stands for maxNearEntries
	hashes  []uint64 // in the order in which they were added
	entries map[uint64]*near.Entry
	// got and set, if not nil, change an entry. Mutants use them.
	got, set func(hash uint64, e *near.Entry) *near.Entry
}

// maxNearEntries is less than the number of keys, so that entries are evicted.
const maxNearEntries = 3

// Get implements near.Store.
func (t *nearStore) Get(hash uint64) *near.Entry {
	e := t.entries[hash]
	if e != nil && t.got != nil {
		return t.got(hash, e)
	}
	return e
}

// Set implements near.Store.
func (t *nearStore) Set(hash uint64, e *near.Entry) {
	if t.set != nil {
		e = t.set(hash, e)
	}
	if t.entries[hash] == nil {
		if len(t.hashes) == cmp.Or(t.room, maxNearEntries) {
			i := t.s.w.Rand().IntN(len(t.hashes))
			delete(t.entries, t.hashes[i])
			t.hashes = append(t.hashes[:i], t.hashes[i+1:]...)
		}
		t.hashes = append(t.hashes, hash)
	}
	t.entries[hash] = e
}

// Bytes implements near.Store.
func (t *nearStore) Bytes() int { return 0 }

// newNearScene starts the proxy and its servers.
func newNearScene(seed uint64, trace io.Writer, t tap, cluster bool) *nearScene {
	n, servers := &nearScene{pause: 8 * time.Millisecond, keys: nearKeys}, 2
	if cluster {
		n.keys, servers = nearClusterKeys, 3
	}
	taps := tap(n.watchTracking)
	if t != nil {
		taps = both(t, n.watchTracking)
	}
	n.scene = newScene(seed, trace, options{servers: servers, cluster: cluster, loops: 1 + int(seed%3), dedicated: 8, tap: taps, configure: func(s *scene, cfg *proxy.Config, pool router.Pool) {
		if !cluster {
			cfg.Snapshot = snapshotOf(pool)
		}
		n.store = &nearStore{s: s, entries: map[uint64]*near.Entry{}}
		n.cache = n.newCache(len(cfg.Backends))
		cfg.Near = n.cache
		for _, opt := range cfg.Backends {
			opt.Slow = 5 * time.Second // so that a frozen connection is not closed before near.MaxDelay
		}
	}})
	n.history.keys = map[string]*keyHistory{}
	for _, key := range n.keys {
		n.history.keys[key] = &keyHistory{states: []keyState{{by: &nearCommand{}}}}
	}
	for _, host := range n.servers {
		before := host.AfterExecute
		host.AfterExecute = func(id int64, args [][]byte) {
			before(id, args)
			n.executed(host)
		}
	}
	return n
}

// newCache returns an empty cache for a proxy with this number of servers.
func (n *nearScene) newCache(servers int) *near.Cache {
	clear(n.store.entries)
	n.store.hashes = nil
	return near.New(n.store.s.clients.Now(), servers, near.Pool{Servers: []int32{0, 1, 2}[:servers], Keys: []string{nearPattern}, MaxTTL: 2 * time.Second, Store: n.store})
}

// reload replaces the near cache with the steps of package pools, and later does so again. Each loop takes its step at another
// time. Sometimes, there is no near cache for a while.
func (n *nearScene) reload() {
	if n.cache != nil {
		n.stats.invalidated += int(n.cache.Stats().Invalidated)
		if !n.keepsFormer {
			n.cache.Retire()
		}
	}
	if n.cache = nil; n.w.Rand().IntN(4) > 0 {
		n.cache = n.newCache(len(n.servers))
	}
	n.stats.reloads++
	cache := n.cache
	n.onLoops(func(core *proxy.Core) { core.UseNear(cache) }, func() {
		n.onLoops((*proxy.Core).TrackNear, func() { n.chaos.After(n.between(0, 200*time.Millisecond), n.reload) })
	})
}

// onLoops calls f on each loop at a random time, and then calls done.
func (n *nearScene) onLoops(f func(*proxy.Core), done func()) {
	left := len(n.cores)
	for i, core := range n.cores {
		n.loops[i].After(n.between(0, 5*time.Millisecond), func() {
			f(core)
			if left--; left == 0 {
				done()
			}
		})
	}
}

// watchTracking is a tap that records when the proxy learns of a changed key, or of the loss of a tracking connection.
// It also holds back all data on tracking connections while they are frozen.
func (n *nearScene) watchTracking(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
	return &trackingTap{Handler: h, n: n, loop: loop, address: address}
}

type trackingTap struct {
	ioloop.Handler
	n       *nearScene
	loop    ioloop.Loop
	address string
	tracks  bool
	closed  bool
	held    []byte
	input   []byte
}

// Data implements ioloop.Handler.
func (t *trackingTap) Data(b []byte) int {
	thaws := t.n.frozen - t.n.w.Now()
	if !t.tracks || thaws <= 0 {
		return t.take(b)
	}
	if t.held = append(t.held, b...); len(t.held) == len(b) {
		t.loop.After(thaws, func() {
			if held := t.held; !t.closed {
				t.held = nil
				t.take(held)
			}
		})
	}
	return len(b)
}

// take passes data on.
func (t *trackingTap) take(b []byte) int {
	if t.n.renew {
		for _, core := range t.n.cores {
			renewReads(core, t.n.cache)
		}
	}
	used := t.Handler.Data(b)
	t.input = append(t.input, b...)
	for {
		size, err := element(t.input)
		if size == 0 || err != nil {
			return used
		}
		if push := t.input[:size]; push[0] == '>' {
			t.tracks = true
			for _, key := range t.n.keys {
				if bytes.Contains(push, []byte(key)) {
					t.n.told(key)
				}
			}
		}
		t.input = t.input[size:]
	}
}

// Closed implements ioloop.Handler.
func (t *trackingTap) Closed(err error) {
	t.closed = true
	t.Handler.Closed(err)
	if t.tracks {
		t.n.lost(t.address)
	}
}

// lost records that a tracking connection was lost. In a cluster, the cached keys may be from other nodes.
func (n *nearScene) lost(address string) {
	for _, key := range n.keys {
		if n.nodes == nil && n.owner(key).Address() == address {
			n.told(key)
		}
	}
}

func (n *nearScene) told(key string) {
	h := n.history.keys[key]
	h.told = append(h.told, n.w.Now())
}

// nearClient sends short pipelines, to the proxy or directly to a server.
type nearClient struct {
	n       *nearScene
	number  int
	direct  bool    // the client bypasses the proxy
	server  *server // the server of such a client; nil in a cluster, where it uses another proxy
	conn    ioloop.Conn
	pending []*nearCommand
	left    int // commands still to send
	ended   bool
}

// nearCommand is a command of a nearClient.
type nearCommand struct {
	args []string
	// keys are those that the command reads or writes.
	keys  []string
	reads bool // GET or MGET
	// direct is set if the command was not sent to the proxy.
	direct     bool
	sent       time.Duration
	answeredAt time.Duration  // 0 if there was no reply
	earlier    []*nearCommand // of the same pipeline
	saw        int            // for a read: the index of the state that it has returned
}

func (c *nearClient) address() string {
	if c.server != nil {
		return c.server.Address()
	}
	if c.direct {
		return otherProxyAddress
	}
	return proxyAddress(c.number % len(c.n.loops))
}

func (c *nearClient) dial() { c.n.clients.Dial(c.address(), time.Minute, c) }

// Opened implements ioloop.Handler.
func (c *nearClient) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.pause(c.dial)
		return
	}
	c.conn = conn
	if c.number%2 == 1 {
		c.pending = []*nearCommand{{args: []string{"HELLO", "3"}}}
		conn.Write(resp.AppendCommand(nil, "HELLO", "3"))
		return
	}
	c.send()
}

func (c *nearClient) pause(then func()) {
	c.n.clients.After(c.n.between(0, c.n.pause), then)
}

// send sends the next pipeline, or ends the client.
func (c *nearClient) send() {
	if c.conn == nil {
		return
	}
	if c.left <= 0 {
		c.ended = true
		c.conn.CloseAfterFlush()
		return
	}
	var out []byte
	for range 1 + c.n.w.Rand().IntN(3) {
		m := c.command()
		m.direct, m.sent, m.earlier = c.direct, c.n.w.Now(), c.pending[:len(c.pending):len(c.pending)]
		c.pending = append(c.pending, m)
		out = resp.AppendCommand(out, m.args...)
		c.left--
	}
	c.conn.Write(out)
}

// command returns a random command. Each write has a different value.
func (c *nearClient) command() *nearCommand {
	n, rng := c.n, c.n.w.Rand()
	key := n.keys[rng.IntN(len(n.keys))]
	for c.server != nil && n.owner(key) != c.server {
		key = n.keys[rng.IntN(len(n.keys))]
	}
	readsPerWrite := 4
	switch {
	case c.direct:
		readsPerWrite = 1
	case n.quiet: // values stay in the cache for long
		readsPerWrite = 100
	}
	if rng.IntN(1+readsPerWrite) > 0 {
		name := "GET"
		if rng.IntN(5) == 0 {
			name = "MGET" // never answered from the cache
		}
		return &nearCommand{args: []string{name, key}, keys: []string{key}, reads: true}
	}
	n.serial++
	n.stats.writes++
	value := "v" + strconv.Itoa(n.serial)
	m := &nearCommand{keys: []string{key}}
	switch rng.IntN(6) {
	case 0:
		m.args = []string{"SET", key, value, "PX", strconv.Itoa(1 + rng.IntN(60)*rng.IntN(60))}
	case 1:
		m.args = []string{"GETSET", key, value}
	case 2:
		m.args = []string{"EVAL", "return redis.call('set', KEYS[1], ARGV[1])", "1", key, value}
	case 3:
		if other := n.keys[rng.IntN(len(n.keys))]; other != key && !c.direct {
			m.args, m.keys = []string{"MSET", key, value, other, value}, []string{key, other}
			break
		}
		fallthrough
	default:
		m.args = []string{"SET", key, value}
	}
	n.history.writes[value] = m
	return m
}

// Data implements ioloop.Handler.
func (c *nearClient) Data(b []byte) (used int) {
	for used < len(b) {
		size, err := element(b[used:])
		if size == 0 || err != nil || len(c.pending) == 0 {
			return used
		}
		m, reply := c.pending[0], b[used:used+size]
		c.pending = c.pending[1:]
		used += size
		if len(m.keys) > 0 {
			c.n.answered(m, reply)
		}
	}
	if len(c.pending) == 0 {
		c.pause(c.send)
	}
	return used
}

// Drained implements ioloop.Handler.
func (c *nearClient) Drained() {}

// HalfClosed implements ioloop.Handler.
func (c *nearClient) HalfClosed() { c.conn.Abort() }

// Closed implements ioloop.Handler.
func (c *nearClient) Closed(error) {
	c.conn, c.pending = nil, nil
	if !c.ended {
		c.pause(c.dial)
	}
}

// readNear runs clients with a near cache, while servers and connections fail.
func readNear(seed uint64, trace io.Writer, m nearMutant) (nearStats, error) {
	n := newNearScene(seed, trace, m.tap, m.cluster)
	n.history.writes = map[string]*nearCommand{}
	if m.prepare != nil {
		m.prepare(n)
	}
	if m.cluster {
		n.startOtherProxy()
	}
	var all []*nearClient
	for i := range 7 {
		c := &nearClient{n: n, number: i, left: 60, direct: i >= 5}
		if c.direct && !m.cluster {
			c.server = n.servers[i-5]
		}
		all = append(all, c)
		c.dial()
	}
	span := 400 * time.Millisecond
	if n.w.Rand().IntN(4) == 0 {
		span, n.pause, n.quiet = 4*time.Second, 200*time.Millisecond, true
		n.chaos.After(n.between(0, time.Second), func() { n.frozen = n.w.Now() + n.between(0, 3*time.Second) })
	}
	n.injectFaults(span, n.w.Rand().IntN(4))
	if m.cluster {
		n.moveSlots()
	}
	if m.reloads {
		n.chaos.After(n.between(0, 30*time.Millisecond), n.reload)
	}
	ended := func() bool {
		for _, c := range all {
			if !c.ended {
				return n.history.fault != nil
			}
		}
		return true
	}
	if !n.w.RunUntil(ended, time.Minute) {
		return n.stats, fmt.Errorf("after a minute, clients still wait for a reply")
	}
	for _, core := range n.cores {
		counted := core.Stats().Near
		n.stats.hits += int(counted.Hits)
		n.stats.shared += int(counted.Shared)
	}
	if n.cache != nil {
		n.stats.invalidated += int(n.cache.Stats().Invalidated)
	}
	return n.stats, n.history.fault
}

func TestReadsFromTheNearCacheAreNeverOlderThanPromised(t *testing.T) {
	var mu sync.Mutex
	var total nearStats
	explore(t, tier.Seeds(300, 20_000), func(seed uint64, trace io.Writer) error {
		stats, err := readNear(seed, trace, nearMutant{})
		mu.Lock()
		defer mu.Unlock()
		total.add(stats)
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.hits < total.reads/10 || total.shared == 0 || total.old == 0 || total.uncertain == 0) {
		t.Error("the runs have too few hits and faults to prove anything")
	}
}

func TestReadsAreNeverOlderThanPromisedWhileTheNearCacheIsReplaced(t *testing.T) {
	var mu sync.Mutex
	var total nearStats
	explore(t, tier.Seeds(100, 2_000), func(seed uint64, trace io.Writer) error {
		stats, err := readNear(seed, trace, nearMutant{reloads: true})
		mu.Lock()
		defer mu.Unlock()
		total.add(stats)
		return err
	})
	t.Logf("%+v", total)
	if _, _, replay := oneSeed(t); !replay && (total.hits < total.reads/20 || total.reloads < 100) {
		t.Error("the runs have too few hits and reloads to prove anything")
	}
}
