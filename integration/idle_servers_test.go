package integration

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// idleFor waits until a connection of Ringmain to the server is this many seconds old.
func idleFor(t *testing.T, s *redistest.Server, seconds int) {
	t.Helper()
	age := regexp.MustCompile(` name=ringmain-\S* age=(\d+) .* cmd=ping `)
	eventually(t, fmt.Sprintf("a connection is %d s old", seconds), func() bool {
		list, err := s.Client().ClientList(t.Context()).Result()
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range age.FindAllStringSubmatch(list, -1) {
			if n, _ := strconv.Atoi(found[1]); n >= seconds {
				return true
			}
		}
		return false
	})
}

// The server closes connections that are idle for a second. Ringmain must keep its connections open with PING, including
// the dedicated one of a client that watches a key.
func TestServersThatCloseIdleConnectionsCauseNoErrors(t *testing.T) {
	list := startRedis(t, 1, "timeout", "1")
	r := start(t, servers(list...), loops(2))
	w := dial(t, r.Addr())
	expect(t, "WATCH", w.do("WATCH", "k"), "+OK\r\n")
	idleFor(t, list[0], 4)
	expect(t, "SET", dial(t, r.Addr()).do("SET", "other", "v"), "+OK\r\n")
	expect(t, "MULTI", w.do("MULTI"), "+OK\r\n")
	expect(t, "SET", w.do("SET", "k", "v"), "+QUEUED\r\n")
	expect(t, "EXEC", w.do("EXEC"), "*1\r\n+OK\r\n")
	if r.log.contains("level=WARN") {
		t.Error("the log has warnings")
	}
}
