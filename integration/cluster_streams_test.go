package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestXREADMissesNoEntriesOfStreamsWhileTheirHashSlotMoves(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes[0]), inCluster)
	writer := dial(t, proxy.Addr())
	knowsPlus := !strings.HasPrefix(dial(t, c.nodes[0].Addr()).do("XREAD", "STREAMS", "b", "+"), "-ERR")
	for i, test := range []struct {
		name, streams string
		filled        bool // K has an entry before XREAD
		timesOut      bool // XREAD ends before the move does
	}{
		{"stream with entries", "K $", true, false},
		{"missing stream", "K $", false, false},
		{"several streams", "Kother K $ $", true, false},
		{"last entry", "K +", false, false},
		{"timeout", "K $", true, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			key, reader := fmt.Sprintf("{s%d}", i), dial(t, proxy.Addr())
			id := strings.Trim(reader.do("CLIENT", "ID"), ":\r\n")
			if test.filled {
				writer.do("XADD", key, "1-1", "n", "before")
			}
			reader.command(strings.Fields("XREAD BLOCK 0 STREAMS " + strings.ReplaceAll(test.streams, "K", key))...)
			if strings.Contains(test.streams, "+") && !knowsPlus {
				expect(t, "XREAD", reader.next(), "-ERR Invalid stream ID specified as stream command argument\r\n")
				return
			}
			eventually(t, "the client is blocked", func() bool { return blockedOn(t, c.nodes) == 1 })
			m := c.beginMigration(t, key)
			m.move(t, key)
			expect(t, "XADD", writer.do("XADD", key, "2-1", "n", "during"), "$3\r\n2-1\r\n")
			if test.timesOut {
				expect(t, "UNBLOCK", writer.do("CLIENT", "UNBLOCK", id), ":1\r\n")
			} else {
				writer.do("XADD", key, "3-1", "n", "later")
				m.finish(t)
			}
			if got := reader.next(); !strings.Contains(got, "during") || strings.Contains(got, "before") {
				t.Errorf("XREAD returns %q", got)
			}
		})
	}
}
