package integration

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// mirroredLoad writes, deletes and reads keys of all types through proxies. It sends each command to a single Redis as well, and
// expects the same reply. So it notices a lost key, an old value and a failed command.
type mirroredLoad struct {
	t         *testing.T
	reference *redistest.Server
	proxies   []string
	databases []int // each has a client, and keys of its own
	commands  atomic.Int64
	stop      func()
}

// mirroredCommands has the commands for each type. The first one creates the key. K stands for the key, V for a new value, N for a
// small number, ID for a new id in a stream, and OLD for an earlier one. | separates the commands of a transaction.
var mirroredCommands = map[string][]string{
	"string": {"SET K V", "GET K", "APPEND K V", "GETDEL K", "SETNX K V", "MGET K string:0 string:1", "EVAL SCRIPT 1 K V"},
	"list":   {"RPUSH K V V", "LPOP K", "LRANGE K 0 -1", "MULTI|LPUSH K V|RPOP K|EXEC"},
	"set":    {"SADD K N N", "SREM K N", "SMISMEMBER K N N N", "SCARD K"},
	"hash":   {"HSET K N V", "HDEL K N", "HMGET K N N N", "HINCRBY K count 1"},
	"zset":   {"ZADD K N N", "ZREM K N", "ZRANGE K 0 -1 WITHSCORES", "ZINCRBY K 1 N"},
	"stream": {"XADD K ID field V", "XGROUP CREATE K group 0", "XGROUP CREATECONSUMER K group reader|XREADGROUP GROUP group reader COUNT 1 STREAMS K >", "XACK K group OLD", "XPENDING K group", "XLEN K"},
}

var (
	mirroredTypes = []string{"string", "list", "set", "hash", "zset", "stream"}
	anyTypeDoes   = []string{"DEL K", "PEXPIREAT K LATER", "PERSIST K", "EXISTS K"}
)

// A client uses the first hotMirrored keys of each type. The others only move.
const hotMirrored, allMirrored = 8, 21

// mirroredClient is a client of a mirroredLoad.
type mirroredClient struct {
	rng       *rand.Rand
	reference *redistest.Conn
	conns     []*redistest.Conn
	written   int
}

// newMirroredLoad stores the first values through the first address. The keys are in the given databases.
func newMirroredLoad(t *testing.T, proxies []string, databases ...int) *mirroredLoad {
	t.Helper()
	l := &mirroredLoad{t: t, reference: redistest.Start(t), proxies: proxies, databases: databases, stop: func() {}}
	for _, database := range databases {
		c := l.connect(database)
		for _, kind := range mirroredTypes {
			for i := range allMirrored {
				steps := mirroredCommands[kind][:1]
				if kind == "stream" {
					steps = []string{steps[0], steps[0], mirroredCommands[kind][1], mirroredCommands[kind][2]}
				}
				if i%3 == 0 {
					steps = append(slices.Clip(steps), anyTypeDoes[1])
				}
				succeed(t, c.do(strings.Join(steps, "|"), fmt.Sprint(kind, ":", i)))
			}
		}
		c.close()
	}
	return l
}

func (l *mirroredLoad) connect(database int) *mirroredClient {
	l.t.Helper()
	open := func(addr string) *redistest.Conn {
		c, err := redistest.Dial(addr, 0)
		succeed(l.t, err)
		_, err = c.Do("SELECT", database)
		succeed(l.t, err)
		return c
	}
	c := &mirroredClient{rng: ledger.Random(uint64(l.commands.Load()), database), reference: open(l.reference.Addr()), written: int(l.commands.Add(1000))}
	for _, addr := range l.proxies {
		c.conns = append(c.conns, open(addr))
	}
	return c
}

func (c *mirroredClient) close() {
	for _, conn := range append(c.conns, c.reference) {
		_ = conn.Close()
	}
}

// do sends commands of mirroredCommands to a random proxy and to the reference, and returns an error if the replies differ.
func (c *mirroredClient) do(commands, key string) error {
	conn := c.conns[c.rng.IntN(len(c.conns))]
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	for command := range strings.SplitSeq(commands, "|") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, c.expand(word, key))
		}
		want, wantErr := c.reference.Do(args...)
		if got, err := conn.Do(args...); !reflect.DeepEqual(got, want) || (err == nil) != (wantErr == nil) || err != nil && err.Error()[:3] != wantErr.Error()[:3] {
			return fmt.Errorf("%q: got %.200v (%v), want %.200v (%v)", args, got, err, want, wantErr)
		}
	}
	return nil
}

func (c *mirroredClient) expand(word, key string) any {
	switch word {
	case "K":
		return key
	case "V", "ID":
		c.written++
		return c.written
	case "OLD":
		return c.written - c.rng.IntN(200)
	case "N":
		return c.rng.IntN(8)
	case "LATER":
		return time.Now().Add(time.Hour).UnixMilli()
	case "SCRIPT":
		return "return redis.call('GETSET', KEYS[1], ARGV[1])"
	}
	return word
}

// begin starts the clients. They run until check is called.
func (l *mirroredLoad) begin() {
	l.t.Helper()
	var clients sync.WaitGroup
	done := make(chan struct{})
	l.stop = sync.OnceFunc(func() {
		close(done)
		clients.Wait()
	})
	l.t.Cleanup(l.stop)
	for _, database := range l.databases {
		c := l.connect(database)
		clients.Go(func() {
			defer c.close()
			for {
				kind := mirroredTypes[c.rng.IntN(len(mirroredTypes))]
				choice := slices.Concat(mirroredCommands[kind][:1], mirroredCommands[kind], mirroredCommands[kind], anyTypeDoes)
				if err := c.do(choice[c.rng.IntN(len(choice))], fmt.Sprint(kind, ":", c.rng.IntN(hotMirrored))); err != nil {
					l.t.Errorf("database %d: %v", database, err)
					return
				}
				l.commands.Add(1)
				select {
				case <-done:
					return
				default:
					tier.Think()
				}
			}
		})
	}
}

// during lets the clients work before, during and after a change. It then compares all keys with those of the reference, and expects
// that the servers together store each key once.
func (l *mirroredLoad) during(what string, list []*redistest.Server, change func()) {
	l.t.Helper()
	works := func() {
		enough := l.commands.Load() + 50
		eventually(l.t, "the clients work", func() bool { return l.commands.Load() > enough || l.t.Failed() })
	}
	l.begin()
	works()
	change()
	works()
	l.stop()
	if l.check(list); l.t.Failed() {
		l.t.Fatal("this was during the change: " + what)
	}
}

// check does the comparisons of during.
func (l *mirroredLoad) check(list []*redistest.Server) {
	l.t.Helper()
	for _, database := range l.databases {
		c := l.connect(database)
		defer c.close()
		conn, want := c.conns[len(c.conns)-1], listedKeys(l.t, c.reference)
		for _, key := range want {
			expectCopy(l.t, conn, c.reference, key)
		}
		if got := listedKeys(l.t, conn); !slices.Equal(got, want) {
			l.t.Errorf("database %d: KEYS has %d keys, want %d", database, len(got), len(want))
		}
		succeed(l.t, c.do("DBSIZE", ""))
		if stored := keysOnServers(l.t, list, database); list != nil && !slices.Equal(stored, want) {
			l.t.Errorf("database %d: the servers store %d keys, want each of %d once", database, len(stored), len(want))
		}
	}
}

// keysOnServers returns the keys of clients in a database of some servers, sorted, and once for each server that has them.
func keysOnServers(t *testing.T, list []*redistest.Server, database int) (keys []string) {
	t.Helper()
	for _, s := range list {
		c, err := s.Dial()
		succeed(t, err)
		if _, err := c.Do("SELECT", database); err == nil {
			keys = append(keys, listedKeys(t, c)...)
		}
		_ = c.Close()
	}
	slices.Sort(keys)
	return slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "__ringmain:") })
}

// listedKeys returns the sorted reply to KEYS.
func listedKeys(t *testing.T, c *redistest.Conn) (keys []string) {
	t.Helper()
	reply, err := c.Do("KEYS", "*")
	succeed(t, err)
	for _, key := range reply.([]any) {
		keys = append(keys, key.(string))
	}
	slices.Sort(keys)
	return keys
}

// expectCopy compares a key on two connections. The copy may expire a little earlier, but never later.
func expectCopy(t *testing.T, copied, original *redistest.Conn, key string) {
	t.Helper()
	if got, want := valueOf(t, copied, key), valueOf(t, original, key); got != want {
		t.Errorf("%s is %s, want %s", key, clip(got), clip(want))
	}
	got, _ := copied.Do("PEXPIRETIME", key)
	want, _ := original.Do("PEXPIRETIME", key)
	if early := want.(int64) - got.(int64); early < 0 || early > testTimeout.Milliseconds() || (got == int64(-1)) != (want == int64(-1)) {
		t.Errorf("%s expires at %d, want %d", key, got, want)
	}
}

// valueOf returns the whole value of a key, as a text that does not depend on the version of the server.
func valueOf(t *testing.T, c *redistest.Conn, key string) string {
	t.Helper()
	ask := func(args ...any) []any {
		reply, err := c.Do(args...)
		succeed(t, err)
		if list, ok := reply.([]any); ok {
			return list
		}
		return []any{reply}
	}
	sorted := func(list []any, each int) (texts []string) {
		for part := range slices.Chunk(list, each) {
			texts = append(texts, fmt.Sprintf("%q", part))
		}
		slices.Sort(texts)
		return texts
	}
	kind := ask("TYPE", key)[0]
	var value any
	switch kind {
	case "string":
		value = ask("GET", key)
	case "list":
		value = ask("LRANGE", key, 0, -1)
	case "set":
		value = sorted(ask("SMEMBERS", key), 1)
	case "hash":
		value = sorted(ask("HGETALL", key), 2)
	case "zset":
		pairs := ask("ZRANGE", key, 0, -1, "WITHSCORES")
		for i := 1; i < len(pairs); i += 2 {
			pairs[i], _ = strconv.ParseFloat(pairs[i].(string), 64)
		}
		value = pairs
	case "stream":
		about := ask("XINFO", "STREAM", key)
		parts := []any{ask("XRANGE", key, "-", "+"), about[slices.Index(about, "last-generated-id")+1], about[slices.Index(about, "entries-added")+1]}
		for _, row := range ask("XINFO", "GROUPS", key) {
			group := row.([]any)
			parts = append(parts, group[:8]) // name, consumers, pending, last delivered id
			for _, entry := range ask("XPENDING", key, group[1], "-", "+", 1_000_000) {
				parts = append(parts, slices.Delete(entry.([]any), 2, 3)) // without the idle time
			}
		}
		value = parts
	}
	return fmt.Sprint(kind, " ", value)
}
