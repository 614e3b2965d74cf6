package rdb

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sample has each type in each encoding. A server leaves out what it does not know, after ?. LONG stands for a text that is never packed.
const sample = `SET -7 7; SET 3000 -3000; SET -2000000000 70000; SET LONG LONG; SET abcabcabcabc-abcabcabcabc-xyz x; SET expiring x EX 9999
RPUSH list a 1 LONG; SADD integers 1 2; SADD set a b; SADD long-set LONG b; HSET hash a b; HSET long-hash a LONG b c
ZADD sorted 1.5 a; ZADD long-sorted 1.5 LONG -inf b; XGROUP CREATE empty group 0 MKSTREAM
XADD stream 1-1 a b; XADD stream 2-1 c LONG; XADD stream 3-1 a b; XDEL stream 3-1; XGROUP CREATE stream group 0
XREADGROUP GROUP group reader STREAMS stream >; COPY stream newer; ? XADD newer IDMP producer first * a b; ? XNACK newer group FAIL IDS 1 1-1
COPY hash fields; COPY long-hash long-fields; ? HEXPIRE fields 9999 FIELDS 1 a; ? HEXPIRE long-fields 9999 FIELDS 1 a
? ARSET array 5000 short 12 1.5 LONG; ? ARINSERT ring a b; ? VADD vectors VALUES 2 1 1 a`

func clientIn(t testing.TB, s *redistest.Server, database int) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: s.Addr(), DB: database})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// saveSample stores the sample in databases 0 and 3, and returns the server's file.
func saveSample(t testing.TB, s *redistest.Server) []byte {
	for _, database := range []int{0, 3} {
		c := clientIn(t, s, database)
		for line := range strings.SplitSeq(strings.ReplaceAll(sample, "\n", "; "), "; ") {
			line, isOptional := strings.CutPrefix(line, "? ")
			var args []any
			for word := range strings.FieldsSeq(strings.ReplaceAll(line, "LONG", strings.Repeat("long", 100))) {
				args = append(args, word)
			}
			if err := c.Do(t.Context(), args...).Err(); !isOptional {
				succeed(t, err)
			}
		}
	}
	c := s.Client()
	succeed(t, c.FunctionLoad(t.Context(), "#!lua name=saved\nredis.register_function('f', function() end)").Err())
	succeed(t, c.Save(t.Context()).Err())
	data, err := os.ReadFile(filepath.Join(s.Dir(), "dump.rdb"))
	succeed(t, err)
	return data
}

func indexOf(t testing.TB, data []byte) (*File, Index, error) {
	f, err := Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, Index{}, err
	}
	index, err := f.Index(t.Context())
	return f, index, err
}

func TestEntriesEqualTheDumpsOfTheServer(t *testing.T) {
	for i, name := range []string{"", "redis-8", "redis-8.8", "valkey-8", "valkey-9"} {
		t.Run(name, func(t *testing.T) {
			program, err := redistest.Redis("maxmemory-policy", []string{"allkeys-lru", "allkeys-lfu"}[i%2])
			succeed(t, err)
			if name != "" {
				tier.All(t, "needs newer servers")
				program.Path = redistest.Fetched(name + "/server")
			}
			s := redistest.StartProgram(t, program)
			const beyondTheWindow = "for i = 1, 9000 do redis.call('SET', 'k' .. i, i); redis.call('RPUSH', 'large', redis.sha1hex(i)) end return 1"
			succeed(t, s.Client().Eval(t.Context(), beyondTheWindow, nil).Err())
			f, index, err := indexOf(t, saveSample(t, s))
			succeed(t, err)
			keys := expectDumps(t, f, index.Starts[0], clientIn(t, s, 0)) + expectDumps(t, f, index.Starts[3], clientIn(t, s, 3))
			if keys != index.Keys || f.Memory < 1<<20 {
				t.Errorf("the index has %d of %d keys, and the server took %d bytes", index.Keys, keys, f.Memory)
			}
		})
	}
}

// expectDumps compares a database of a file with that of a server, and returns the number of its keys.
func expectDumps(t *testing.T, f *File, start int64, c *redis.Client) int64 {
	ctx, pipe, s := t.Context(), c.Pipeline(), f.Scanner()
	var found []any
	for s.MoveTo(start); s.Next(); {
		pipe.Do(ctx, "DUMP", string(s.Entry.Key))
		pipe.Do(ctx, "PEXPIRETIME", string(s.Entry.Key))
		expires := s.Entry.Expires
		if expires == 0 {
			expires = -1
		}
		found = append(found, string(s.AppendDump(nil)), expires)
	}
	succeed(t, s.Err())
	keys := int64(len(found) / 2)
	pipe.Do(ctx, "DBSIZE")
	found = append(found, keys)
	replies, err := pipe.Exec(ctx)
	succeed(t, err)
	for i, reply := range replies {
		if want := reply.(*redis.Cmd).Val(); found[i] != want {
			t.Errorf("%v: the file has %.300q, and the server %.300q", reply.Args(), fmt.Sprint(found[i]), fmt.Sprint(want))
		}
	}
	return keys
}

func TestOnlyAWholeFileOfKnownTypesHasAnIndex(t *testing.T) {
	data := saveSample(t, redistest.Start(t))
	bad := [][]byte{append(bytes.Clone(data), 0), bytes.Replace(data, []byte("\x00\x08expiring"), []byte("\x63\x08expiring"), 1)}
	for length := range data {
		bad = append(bad, data[:length])
	}
	for i, other := range bad {
		if _, _, err := indexOf(t, other); err == nil {
			t.Errorf("file %d has an index, with %d of %d bytes", i, len(other), len(data))
		}
	}
}

func FuzzIndex(f *testing.F) {
	const end = "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	f.Add([]byte("REDIS0010\xfa\x08used-mem\xc1\x00\x40\xfe\x00\xfb\x01\x00\x00\xc3\x05\x0a\x00a\xe0\x00\x00\x01v\x04\x01h\x01\x01a\x01b" + end))
	f.Add([]byte("REDIS0014\xfe\x03\x1c\x01a\x01\x00\x00\x03\x01x\x1b\x01s" + strings.Repeat("\x00", 15) + "\x07\x01m\x01\x05\x01x\x00" + end))
	f.Add([]byte("VALKEY080\xfe\x00\xfc12345678\x16\x01h\x01\x01a\x01b12345678" + end))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, index, err := indexOf(t, data)
		if err != nil {
			return
		}
		s, keys := file.Scanner(), int64(0)
		for _, start := range index.Starts {
			for s.MoveTo(start); s.Next(); keys++ {
				dump := s.AppendDump(nil)
				if value := dump[1 : len(dump)-10]; !bytes.HasSuffix(data[:s.Offset()], value) || s.Entry.Memory < int64(len(value)) {
					t.Fatalf("%+v has the value %q", s.Entry, value)
				}
			}
		}
		if s.Err() != nil || keys != index.Keys {
			t.Fatalf("%d of %d keys are found: %v", keys, index.Keys, s.Err())
		}
	})
}
