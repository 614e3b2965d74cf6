//go:build linux

package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestEachDatabaseHasItsOwnLocksAndCounters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	q, pool := startQuorum(t, 3, persistAll, 1), startRedis(t, 1)[0]
	q.relaxedTimeouts, q.maxTTL = true, 30*maxLockTTL
	q.initialise(t)
	answersWith(t, dialDatabase(t, pool.Addr(), 1), "SET lock:old token PX 600000", "+OK")
	text := strings.Replace(q.text(), "embedded: 1", "nodes: ['"+pool.Addr()+"']", 1)
	with, without := startFrom(t, twoDatabases+text), startFrom(t, text) // as during a rolling deployment
	q.awaitVotes(t, []*ringmain{with, without})
	zero, one := dial(t, without.Addr()), dialDatabase(t, with.Addr(), 1)

	answersWith(t, dialDatabase(t, without.Addr(), 1), "INCR counter:a", "add 1 to Ringmain's setting `databases`")
	answersWith(t, dialDatabase(t, with.Addr(), 2), "SET lock:a t NX PX 60000", "in the databases [0, 1] only")
	answersWith(t, one, "SET lock:old other NX PX 60000", "may hold this lock as an ordinary key")
	answersWith(t, dial(t, with.Addr()), "SET lock:old other NX PX 60000", "+OK")

	answersWith(t, zero, "SET lock:a first NX PX 60000", "+OK")
	answersWith(t, one, "SET lock:a second NX PX 60000", "+OK")
	answersWith(t, one, "SET lock:a third NX PX 60000", "$-1")
	answersWith(t, zero, "GET __ringmain:db1:lock:a", "reserved")
	answersWith(t, zero, "RINGMAIN LOCKS lock:a", "lock:a\r\n$5\r\ntoken\r\n$6\r\nsecond")
	answersWith(t, zero, "RINGMAIN LOCKS lock:a", "database\r\n:1")
	expect(t, "the release", one.do("EVAL", releaseText, "1", "lock:a", "second"), ":1\r\n")
	answersWith(t, zero, "GET lock:a", "first")

	answersWith(t, zero, "INCRBY counter:a 10", ":10")
	answersWith(t, one, "INCR counter:a", ":1\r\n")
	answersWith(t, one, "INCR counter:"+strings.Repeat("n", 1024-len("counter:")), ":1\r\n")
	lost := q.servers[0]
	lost.Kill()
	succeed(t, os.RemoveAll(filepath.Join(lost.Dir(), "appendonlydir")))
	succeed(t, lost.Restart())
	eventually(t, "the repair copies the counters of both databases", func() bool {
		n, _ := lost.Do("EXISTS", "__ringmain:c:counter:a", "__ringmain:c:__ringmain:db1:counter:a")
		return n == int64(2)
	})
}
