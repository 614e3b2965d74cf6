package integration

import (
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
)

// keysOn returns n keys with a prefix that a proxy places on a server.
func keysOn(t *testing.T, d *deployed, s *redistest.Server, prefix string, n int) (keys []string) {
	t.Helper()
	for i := 0; len(keys) < n; i++ {
		key := fmt.Sprint(prefix, i)
		mustDo(t, d.Server, "SET", key, "old")
		if execute(t, s, "EXISTS", key) == int64(1) {
			keys = append(keys, key)
		}
	}
	return keys
}

// namedScripts runs scripts that differ only in a comment, and remembers their names by digest.
type namedScripts struct {
	*deployed
	names map[string]string
}

// run calls a command for each of the lists of undeclared keys, which are separated by commas.
func (s namedScripts) run(name, declared, command string, undeclared ...string) {
	s.t.Helper()
	body := "for _,list in ipairs(ARGV) do local keys={} for k in list:gmatch('[^,]+') do keys[#keys+1]=k end " +
		"redis.call('" + command + "',unpack(keys)) end return 7 -- " + name
	s.names[fmt.Sprintf("%x", sha1.Sum([]byte(body)))] = name
	args := []string{"EVAL", body, "1", declared}
	expect(s.t, name, dial(s.t, s.Addr()).do(append(args, undeclared...)...), ":7\r\n")
}

// expectMisplaced waits until the script that has run last is misplaced, and compares all that are.
func (s namedScripts) expectMisplaced(want ...string) {
	s.t.Helper()
	var got []string
	eventually(s.t, "the last script is misplaced", func() bool {
		got = nil
		var reply struct{ Pools []api.PoolState }
		_, body := s.http.get(s.t, "/api/pools")
		succeed(s.t, json.Unmarshal([]byte(body), &reply))
		for _, pool := range reply.Pools {
			for _, digest := range pool.MisplacedScripts {
				got = append(got, s.names[digest])
			}
		}
		return slices.Contains(got, want[len(want)-1])
	})
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("the misplaced scripts are %q, want %q", got, want)
	}
}

func TestScriptThatUsesAKeyOnTheWrongNodeIsAFinding(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(list...), "spread: ['cache:']")
	d.acceptUndeclared()
	s := namedScripts{d, map[string]string{}}
	here, there := keysOn(t, d, list[0], "cache:secret", 3), keysOn(t, d, list[1], "cache:secret", 1)
	long := strings.Repeat("x", 70)

	s.run("anchored keys", "queue", "DEL", "job:1", "job:2,job:3")
	s.run("the same hash tag", there[0], "DEL", "{"+there[0]+"}a", "{"+there[0]+"}b")
	s.run("a key on the same node", here[0], "GET", here[1], here[1])
	s.run("one other hash tag on the same node", here[0], "GET", "{"+here[1]+"}\x01"+long, "{"+here[1]+"}b")
	expect(t, "a shard channel", dial(t, d.Addr()).do("EVAL", "return redis.call('spublish', ARGV[1], 'text')", "1", here[0], there[0]), ":0\r\n")
	s.run("a long anchored key on the anchor", here[0], "GET", long)

	s.run("a later key", here[0], "GET", here[1], there[0])
	s.run("a later argument", here[0], "EXISTS", here[1]+","+there[0])
	s.run("a long key", here[0], "GET", "cache:"+long)
	s.run("an anchored key", there[0], "GET", "job:1")
	s.run("a spread key", "queue", "DEL", there[0])
	s.expectMisplaced("a later key", "a later argument", "a long key", "an anchored key", "a spread key")
	d.statusIs(3, "in pool main have used undeclared keys", "undeclared_keys", "A script uses keys on the wrong node")
	if _, status := d.http.get(t, "/api/status"); strings.Contains(status, "secret") {
		t.Errorf("the status names a key: %s", status)
	}

	d.head = strings.TrimPrefix(d.head, acceptsKeys)
	d.edit(nodesAt(list...))
	d.prints("reloaded", "reload")
	d.awaitEndOf("misplaced_scripts")
}

func TestScriptInAPoolOfOneNodeIsOnlyMisplacedByKeysOfAnotherPool(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(list[0]))
	d.acceptUndeclared()
	s := namedScripts{d, map[string]string{}}
	undeclared := []string{strings.Repeat("x", 70), "job:1,job:2", "cache:1"}
	s.run("without routes", "queue", "DEL", undeclared...)

	d.head = fmt.Sprintf("routes: [{prefix: 'cache:', pool: cache}, {prefix: '', pool: main}]\n%s  cache: {nodes: [{address: '%s'}]}\n  main:\n",
		strings.TrimSuffix(d.head, "  main:\n"), list[1].Addr())
	d.edit(nodesAt(list[0]))
	d.prints("reloaded", "reload", "--force")
	s.run("in its pool", "queue", "DEL", undeclared[:2]...)
	s.run("in another pool", "queue", "DEL", undeclared...)
	s.expectMisplaced("in another pool")
}
