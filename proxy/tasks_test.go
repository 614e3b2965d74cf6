package proxy

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/proxy/fanout"
	"ringmain/router"
)

// answersKEYS lets both servers reply to KEYS, with n keys in all. It returns the merged reply that the client must get.
func (f *poolScene) answersKEYS(n int) (merged string) {
	var lists [2]strings.Builder
	var counts [2]int
	for i := range n {
		key := fmt.Sprintf("key:%06d", i)
		owner := f.core.Snapshot.Pick(router.ByRoutes, []byte(key)).Server
		counts[owner]++
		fmt.Fprintf(&lists[owner], "$10\r\n%s\r\n", key)
	}
	for i := range lists {
		f.answers(i, fmt.Sprintf("*%d\r\n%s", counts[i], lists[i].String()))
	}
	return fmt.Sprintf("*%d\r\n%s%s", n, lists[0].String(), lists[1].String())
}

func TestLongMergedReplyDoesNotDelayOtherClients(t *testing.T) {
	f := newPoolScene(t, 2)
	other := f.newClient(2)
	f.sends("KEYS *\r\nPING\r\n")
	whole := f.answersKEYS(5*fanout.SliceUnits) + "+PONG\r\n"
	got, iterations := "", 0
	for ; len(got) < len(whole); iterations++ {
		if iterations > 100 {
			t.Fatalf("only %d of %d bytes have arrived", len(got), len(whole))
		}
		part := f.client.takeOutput()
		if n := strings.Count(part, "$"); n > fanout.SliceUnits {
			t.Errorf("%d keys were sent in one iteration", n)
		}
		got += part
		other.sends("PING\r\n")
		other.gets("+PONG\r\n")
		f.runIteration()
	}
	if got != whole {
		t.Error("the reply differs from that of one server, or is out of order")
	}
	if count(f.s, "heldReplies") != 0 || field(f.core, "tasks").Len() != 0 {
		t.Errorf("%d bytes are held, %d tasks are left", count(f.s, "heldReplies"), field(f.core, "tasks").Len())
	}
}

func TestDisconnectEndsTask(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("KEYS *\r\n")
	f.answers(0, fmt.Sprintf("*%d\r\n%s", 2*fanout.SliceUnits, strings.Repeat("$1\r\nx\r\n", 2*fanout.SliceUnits)))
	if field(f.core, "tasks").Len() != 1 {
		t.Fatalf("%d tasks", field(f.core, "tasks").Len())
	}
	f.s.Closed(nil)
	f.runIteration()
	if field(f.core, "tasks").Len() != 0 || f.core.Chunks.Lent() != 0 {
		t.Errorf("%d tasks are left, %d bytes are held", field(f.core, "tasks").Len(), f.core.Chunks.Lent())
	}
}
