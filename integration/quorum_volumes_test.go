package integration

import (
	"strings"
	"testing"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// A server boots empty, and later with its volume, when only a new proxy is left.
func TestServerWithItsEarlierVolumeOnlyVotesAfterItIsEmptied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	program, servers := currentProgram(t), startRedis(t, 3, durable...)
	text := routineConfig(servers...)
	initialiseWith(t, program, text)
	proxies := []*redistest.Server{
		startProgramFrom(t, program, text),
		startProgramFrom(t, program, strings.Replace(text, "quorum: safe}]", "quorum: safe, repair: 'off'}]", 1)),
	}
	w := dial(t, proxies[1].Addr())
	awaitPrefix(t, w, "+OK", "SET", "counter:a", "1")
	servers[2].Kill()
	mount := unmount(t, servers[2])
	succeed(t, servers[2].Restart())
	eventually(t, "the server is repaired, and the others know it", func() bool {
		return onServer(t, servers[2], "EXISTS", identityKey) == int64(1) &&
			onServer(t, servers[0], "EXISTS", voting.RepairsKey) == int64(1) && onServer(t, servers[1], "EXISTS", voting.RepairsKey) == int64(1)
	})
	servers[1].Kill()
	awaitPrefix(t, w, "+OK", "SET", "counter:a", "4711")
	killEach(proxies[0], proxies[1], servers[0], servers[2])

	mount()
	succeed(t, servers[1].Restart())
	succeed(t, servers[2].Restart())
	w = dial(t, startFrom(t, text).Addr())
	eventually(t, "the server is refused", func() bool {
		reply := w.do("INCR", "counter:a")
		if reply[0] != '-' {
			t.Fatalf("after 4711, the counter returns %q", reply)
		}
		return strings.Contains(reply, voting.Superseded)
	})

	succeed(t, servers[0].Restart())
	expectEqual(t, "the counter", increment(t, w, "counter:a"), 4712)
	expectEqual(t, "the floors of the earlier server", onServer(t, servers[2], "EXISTS", voting.FloorKey), any(int64(0)))
	onServer(t, servers[2], "FLUSHALL")
	eventually(t, "the server is repaired again", func() bool { return onServer(t, servers[2], "EXISTS", identityKey) == int64(1) })
	servers[0].Kill()
	expectEqual(t, "the counter after the advice", increment(t, w, "counter:a"), 4713)
}
