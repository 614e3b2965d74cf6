package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// startShared starts Ringmain in front of two servers, the first of which has two names.
func startShared(t *testing.T) (r *ringmain, both []*redistest.Server) {
	both = startRedis(t, 2)
	return startFrom(t, fmt.Sprintf(`listeners: [{address: '127.0.0.1:0'}]
admin: {address: ''}
loops: 2
pools:
  main:
    distribution: ketama
    nodes:
    - {name: café, address: '%[1]s'}
    - {name: 北京, address: '%[1]s'}
    - {name: c, address: '%[2]s'}
`, both[0].Addr(), both[1].Addr())), both
}

func TestCommandsOnAllServersAskAServerWithTwoNamesOnce(t *testing.T) {
	r, both := startShared(t)
	w := dial(t, r.addr)
	const keys = 300
	for i := range keys {
		expect(t, "SET", w.do("SET", fmt.Sprint("key:", i), "v"), "+OK\r\n")
	}
	var on []int
	for _, s := range both {
		var n int
		if _, err := fmt.Sscanf(dial(t, s.Addr()).do("DBSIZE"), ":%d\r\n", &n); err != nil {
			t.Fatal(err)
		}
		on = append(on, n)
	}
	if on[0]+on[1] != keys || on[0] < on[1] || on[1] == 0 {
		t.Errorf("keys are spread %v: the first server has the keys of two names", on)
	}
	expect(t, "DBSIZE", w.do("DBSIZE"), fmt.Sprintf(":%d\r\n", keys))
	for _, list := range [][]string{{"KEYS", "*"}, {"SCAN", "0", "COUNT", "100000"}} {
		seen, reply := 0, w.do(list...)
		for list[0] == "SCAN" && !strings.HasPrefix(reply, "*2\r\n$1\r\n0\r\n") {
			seen += strings.Count(reply, "\r\nkey:")
			reply = w.do("SCAN", strings.Split(reply, "\r\n")[2], "COUNT", "100000")
		}
		if seen += strings.Count(reply, "\r\nkey:"); seen != keys {
			t.Errorf("%s lists %d keys, want %d", list[0], seen, keys)
		}
	}
	info := w.do("INFO")
	if strings.Count(info, "name=café") != 1 || strings.Contains(info, "北京") || strings.Contains(info, "\nserver2:") {
		t.Errorf("INFO lists a server twice:\n%s", info)
	}
	expect(t, "FLUSHALL", w.do("FLUSHALL"), "+OK\r\n")
	expect(t, "DBSIZE", w.do("DBSIZE"), ":0\r\n")
}

func TestMessagesOfAServerWithTwoNamesArriveOnce(t *testing.T) {
	r, both := startShared(t)
	subscriber, publisher := dial(t, r.addr), dial(t, r.addr)
	expect(t, "SUBSCRIBE", subscriber.do("SUBSCRIBE", "news"), "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
	for _, s := range both {
		listeningAt(t, s, "news", 1)
		expect(t, "PUBLISH at a server", dial(t, s.Addr()).do("PUBLISH", "news", "direct"), ":1\r\n")
		expect(t, "the message", subscriber.next(), array("message", "news", "direct"))
	}
	expect(t, "PUBLISH", publisher.do("PUBLISH", "news", "last"), ":1\r\n")
	expect(t, "the message", subscriber.next(), array("message", "news", "last"))
	expect(t, "PING", subscriber.do("PING"), array("pong", ""))
}
