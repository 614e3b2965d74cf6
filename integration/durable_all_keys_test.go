package integration

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/tier"
)

func TestCommandsOnAllKeysOfADurablePoolOmitNoServerThatIsOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(list...))
	storePlain(t, p.Addr())
	execute(t, list[0], "SAVE")
	list[0].Kill()
	p.awaitNode("a", "is down", func(s api.ServerState) bool { return s.State == "down" })
	w := dial(t, p.Addr())
	for _, command := range [][]string{{"DBSIZE"}, {"KEYS", "*"}, {"SCAN", "0"}} {
		if reply := w.do(command...); !strings.HasPrefix(reply, "-CLUSTERDOWN") {
			t.Errorf("%s: %.80q", command[0], reply)
		}
	}

	p.change(nodesAt(list...), "on_node_down: wait")
	succeed(t, w.write([]byte(array("DBSIZE"))))
	succeed(t, list[0].Restart())
	reply, err := w.receive()
	succeed(t, err)
	expect(t, "DBSIZE", reply, ":3000\r\n")
}
