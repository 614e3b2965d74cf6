package near

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// read is a read whose reply is under way.
type read struct {
	entry Entry
	hash  uint64
	valid bool // the value may be cached: since the read began, the key has not changed, and the tracking connection has always worked
}

// model says which entries are valid, without guards: each event marks what it makes invalid.
type model struct {
	t       *testing.T
	c       *Cache
	now     int64
	reads   []*read
	cached  map[string]*read
	writes  []*Write
	blocked map[string]int // by key: the pending writes
	tracked []bool         // by server
}

// event calls affects with the server and the key of each read. If affects returns true, the read becomes invalid.
func (m *model) event(affects func(server int32, key string) bool) {
	for _, r := range m.reads {
		r.valid = r.valid && !affects(r.entry.server, r.entry.key)
	}
	for _, r := range m.cached {
		r.valid = r.valid && !affects(r.entry.server, r.entry.key)
	}
}

func TestCacheReturnsAValueUntilSomethingHappensToItsKey(t *testing.T) {
	keys := []string{"k:a", "k:b", "k:c", "k:d"}
	serverOf := func(key string) int32 { return int32(key[2]-'a') / 2 }
	set := command.ByName([]byte("set"))
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		began := time.Unix(1000, 0)
		c := New(began, 3, Pool{Servers: []int32{0, 1}, Keys: []string{"k:*"}, MaxTTL: time.Minute, Store: NewStore(1 << 20)})
		m := &model{t: t, c: c, cached: map[string]*read{}, blocked: map[string]int{}, tracked: make([]bool, 2)}
		hits := 0
		for step := range 2000 {
			m.now += rng.Int64N(int64(time.Millisecond))
			key, server := keys[rng.IntN(len(keys))], int32(rng.IntN(2))
			switch rng.IntN(16) {
			case 0: // a client writes the key
				w := &Write{}
				w.Add(c, set, [][]byte{[]byte("SET"), []byte(key), []byte("v")})
				m.writes = append(m.writes, w)
				m.blocked[key]++
				m.event(func(_ int32, k string) bool { return k == key })
			case 1, 2: // the oldest write is answered
				if len(m.writes) > 0 {
					w := m.writes[0]
					m.writes = m.writes[1:]
					i := slices.IndexFunc(keys, func(k string) bool { return w.blocked[0] == c.guardOf(hashOf([]byte(k))) })
					w.Done()
					m.blocked[keys[i]]--
					m.event(func(_ int32, k string) bool { return k == keys[i] })
				}
			case 3: // a server reports a change
				c.invalidate([]byte(key))
				m.event(func(_ int32, k string) bool { return k == key })
			case 4: // a server's tracking connection is lost or restored
				if rng.IntN(4) > 0 && m.tracked[server] {
					break
				}
				if m.tracked[server] = !m.tracked[server]; m.tracked[server] {
					c.servers[server].unblock()
				} else {
					c.servers[server].block()
				}
				m.event(func(s int32, _ string) bool { return s == server })
			case 5: // a server proves that its tracking connection works
				c.servers[server].validUntil.Store(m.now + int64(20*time.Millisecond))
			case 6, 7, 8, 9: // a read begins
				r := &read{entry: Entry{key: key, reply: fmt.Append(nil, step), server: serverOf(key)}, hash: hashOf([]byte(key))}
				var free, tracked bool
				r.entry.keys, free = c.guardOf(r.hash).read()
				r.entry.tracked, tracked = c.servers[r.entry.server].read()
				if r.valid = free && tracked; r.valid != (m.blocked[key] == 0 && m.tracked[r.entry.server]) {
					t.Fatalf("seed %d: a read of %s can be cached: %v", seed, key, r.valid)
				}
				if r.valid {
					m.reads = append(m.reads, r)
				}
			case 10, 11: // its reply arrives
				if len(m.reads) > 0 {
					i := rng.IntN(len(m.reads))
					r := m.reads[i]
					m.reads = slices.Delete(m.reads, i, i+1)
					r.entry.expires = m.now + rng.Int64N(int64(20*time.Millisecond))
					c.pools[0].Store.Set(r.hash, &r.entry)
					m.cached[r.entry.key] = r
				}
			default:
				e := c.get(serverOf(key), hashOf([]byte(key)), []byte(key), m.now)
				r := m.cached[key]
				want := r != nil && r.valid && m.now < r.entry.expires && m.now <= c.servers[serverOf(key)].validUntil.Load()
				if (e != nil) != want || want && e != &r.entry {
					t.Fatalf("seed %d, step %d: got %v, want %v", seed, step, e, want)
				}
				if want {
					hits++
				}
			}
		}
		if hits == 0 {
			t.Errorf("seed %d: no value was found", seed)
		}
	}
}

func TestStoreLimitsItsMemory(t *testing.T) {
	const limit = 1 << 20
	s := NewStore(limit)
	for i := range uint64(10_000) {
		s.Set(i, &Entry{key: "k", reply: make([]byte, 1000)})
		if size := s.Bytes(); size > limit+10*(1000+entryOverhead+1) {
			t.Fatalf("%d entries have %d bytes", i, size)
		}
	}
	if s.Bytes() < limit/2 {
		t.Errorf("only %d bytes are used", s.Bytes())
	}
}

func TestWriteBlocksTheKeysOfACommand(t *testing.T) {
	c := New(time.Unix(1000, 0), 2, Pool{Servers: []int32{0}, Keys: []string{"k:*"}, Store: NewStore(1 << 20)})
	many := "DEL"
	for i := range 2 * maxWritten {
		many += fmt.Sprint(" k:", i)
	}
	for request, want := range map[string]string{
		"SET k:1 v": "k:1", "MSET k:1 v other v k:2 v": "k:1 k:2", "RENAME k:1 k:2": "k:1 k:2", "SET other v": "",
		"EVAL x 1 k:1 k:2": "k:1", "SORT other STORE k:1": "k:1", "BITOP AND k:1 k:2": "k:1 k:2", "GET k:1": "", "FLUSHALL": "all", "EVAL x 0": "all",
		"PUBLISH k:1 v": "", "SET k:1": "", many: "all",
	} {
		args := [][]byte{}
		for _, word := range strings.Fields(request) {
			args = append(args, []byte(word))
		}
		var w Write
		before, _ := c.servers[0].read()
		w.Add(c, command.Lookup(args), args)
		var got []string
		for _, key := range []string{"k:1", "k:2"} {
			if _, free := c.guardOf(hashOf([]byte(key))).read(); !free {
				got = append(got, key)
			}
		}
		if !c.servers[0].holds(before) {
			got = []string{"all"}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%.40s blocks %q, want %q", request, got, want)
		}
		w.Done()
		if state, _ := c.servers[0].read(); state&guardReasons != before&guardReasons {
			t.Errorf("%.40s still blocks everything", request)
		}
	}
}

func TestServersGetNoPrefixTwice(t *testing.T) {
	for patterns, want := range map[string]string{
		"a:* b:*": "a: b:", "a:* a:b:* a:c?": "a:", "user:[12] user:*": "user:", `x\* x*`: "x", "* a:*": "",
	} {
		if got := strings.Join(prefixes(strings.Fields(patterns)), " "); got != want {
			t.Errorf("%s: got %q, want %q", patterns, got, want)
		}
	}
}

func TestLifetimeOfAKey(t *testing.T) {
	for reply, want := range map[string]int64{":-1\r\n": noTTL, ":-2\r\n": missing, ":0\r\n": 0, ":5\r\n": 5e6, ":9223372036854775807\r\n": 1e18} {
		r := Read{ttl: []byte(reply)}
		if got, ok := r.lifetime(); !ok || got != want {
			t.Errorf("%q: got %d, %v, want %d", reply, got, ok, want)
		}
	}
	if _, ok := (&Read{ttl: []byte("-NOPERM no")}).lifetime(); ok {
		t.Error("an error is a TTL")
	}
}

func TestWriteFromBeforeTheCacheMakesValuesInvalid(t *testing.T) {
	c := New(time.Unix(1000, 0), 1, Pool{Servers: []int32{0}, Keys: []string{"*"}, Store: NewStore(1 << 20)})
	c.servers[0].unblock()
	state, ok := c.servers[0].read()
	w := c.BegunBefore()
	if !ok || w.Empty() || !c.servers[0].holds(state) {
		t.Error("values cannot be cached while the write is pending, or it does not count as a write")
	}
	if w.Done(); c.servers[0].holds(state) {
		t.Error("a value from before the reply is still valid")
	}
}

// pausedLoop is an event loop whose process was paused during the current iteration.
type pausedLoop struct {
	ioloop.Loop
	now    time.Time
	paused time.Duration
}

func (l *pausedLoop) Now() time.Time                  { return l.now }
func (l *pausedLoop) Since(t time.Time) time.Duration { return l.now.Sub(t) + l.paused }

func TestValueIsTooOldAfterAPauseOfTheProcess(t *testing.T) {
	loop := &pausedLoop{now: time.Unix(1000, 0)}
	c := New(loop.now, 1, Pool{Servers: []int32{0}, Keys: []string{"*"}, MaxTTL: time.Minute, Store: NewStore(1 << 20)})
	c.servers[0].unblock()
	c.servers[0].validUntil.Store(int64(MaxDelay))
	l := c.Join(loop)
	key := []byte("k")
	r := l.Read(router.Place{}, key, 2)
	r.caches = true
	r.Reply(0, []byte(":-1\r\n"), true)
	r.Reply(1, []byte("$1\r\nv\r\n"), true)
	if got := l.Get(0, key, 2); string(got) != "$1\r\nv\r\n" {
		t.Fatalf("before the pause: %q", got)
	}
	loop.paused = MaxDelay + 1
	if got := l.Get(0, key, 2); got != nil {
		t.Errorf("after the pause: %q", got)
	}
}
