package integration

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// pendingReplies returns the bytes of pending replies of each client with a name, from CLIENT LIST. settled is false
// while a client still waits for replies, or has not sent its GETs yet.
func pendingReplies(t *testing.T, w *wire) (pending map[string]int, settled bool) {
	t.Helper()
	pending, settled = map[string]int{}, true
	for line := range strings.Lines(w.do("CLIENT", "LIST")) {
		fields := map[string]string{}
		for _, field := range strings.Fields(line) {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		if fields["name"] != "" {
			pending[fields["name"]], _ = strconv.Atoi(fields["omem"])
			settled = settled && fields["oll"] == "0" && fields["cmd"] == "get"
		}
	}
	return pending, settled
}

func totalOf(pending map[string]int) (total int) {
	for n := range maps.Values(pending) {
		total += n
	}
	return total
}

// None of the clients reads its replies. Many modest ones request at most 7 MiB each, and a greedy one
// requests more. No client must be disconnected before memory is short. Then the greedy one must be the
// first.
func TestClientWithTheMostPendingRepliesIsDisconnectedFirstWhenMemoryIsShort(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	const limit = 64 << 20
	r := start(t, servers(startRedis(t, 1)...), loops(2), func(c *config.Config) {
		c.Limits.Memory, c.Limits.ClientOutput = limit, limit/2 // a client that does not read may use half of client_output
	})
	observer := dial(t, r.Addr())
	value := repeat(1<<19, "x") // replies of 1 MiB or more stay on the server until the client reads
	expect(t, "SET", observer.do("SET", "big", value), "+OK\r\n")
	var pending map[string]int
	const most = 7 << 20 // bytes requested by a modest client
	addClient := func(name string, values, atLeast int) {
		w := dial(t, r.Addr())
		_ = w.SetReadBuffer(4 << 10)
		expect(t, "SETNAME", w.do("CLIENT", "SETNAME", name), "+OK\r\n")
		w.send(repeat(values, array("GET", "big")))
		eventually(t, "all replies to "+name+" have arrived, or a client was disconnected", func() bool {
			before, settled := len(pending), false
			pending, settled = pendingReplies(t, observer)
			return settled && pending[name] >= atLeast || len(pending) < before
		})
	}
	addClient("greedy", 40, most) // first, because the limit of each client shrinks as memory fills
	before := 0
	for clients := 1; len(pending) == clients; clients++ {
		if before = totalOf(pending); before > 2*limit || clients == 200 {
			t.Fatalf("%d bytes are pending for %d clients, and none was disconnected", before, clients)
		}
		addClient(fmt.Sprint("modest-", clients), 14, 0)
	}
	if before < limit*3/8 {
		t.Errorf("a client was disconnected although only %d bytes were pending", before)
	}
	if _, there := pending["greedy"]; there {
		t.Errorf("another client than the greedy one was disconnected: %v", pending)
	}
	if !r.log.contains("client cut off", "memory is short", "name=greedy") {
		t.Error("the log does not say why")
	}
	expect(t, "GET by one that reads", observer.do("GET", "big"), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
}
