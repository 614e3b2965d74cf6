package cli

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

func TestExplainAsksARedisClusterForTheServerOfAKey(t *testing.T) {
	node := redistest.Start(t, "cluster-enabled", "yes")
	file := clusterPool + "nodes: ['" + node.Addr() + "']}}"
	const where = `key "{user}:1" is in pool main, in hash slot 5474, `
	expectError := func(want string) {
		t.Helper()
		if code, _, stderr := call(t, file, "explain", "{user}:1"); code != ExitError || !strings.Contains(stderr, where+want) {
			t.Errorf("exit code %d, %s", code, stderr)
		}
	}
	expectError("whose server is not known: no node of the cluster has answered (the node has no hash slots")
	addSlots := func(first, last int) {
		if _, err := node.Do("CLUSTER", "ADDSLOTSRANGE", first, last); err != nil {
			t.Fatal(err)
		}
	}
	addSlots(0, 5473)
	expectError("which no node of the cluster serves now")
	addSlots(5474, 16383)
	want := fmt.Sprintf("hashed     \"user\"\nhash       crc16  0xd562  54626\nhash slot  5474\nserver     %q  %s  database 0\n", node.Addr(), node.Addr())
	if code, stdout, stderr := call(t, file, "explain", "{user}:1"); code != ExitOK || !strings.HasSuffix(stdout, want) {
		t.Errorf("exit code %d, %s\n%s", code, stderr, stdout)
	}
	_, stdout, _ := call(t, file, "explain", "--json", "{user}:1", "k")
	server := fmt.Sprintf(`"server":{"name":%q,"address":%q}`, node.Addr(), node.Addr())
	if !strings.Contains(stdout, `"hash_slot":5474,`) || strings.Count(stdout, server) != 2 {
		t.Errorf("got\n%s", stdout)
	}
	node.Kill()
	expectError("whose server is not known: no node of the cluster has answered (")
}
