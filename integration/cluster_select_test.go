package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestSELECTInAClusterRepliesAsItsNodesDo(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	node := startNode(t)
	if setting, _ := node.Do("CONFIG", "GET", "cluster-databases"); fmt.Sprint(setting) != "[]" {
		node = startNode(t, "cluster-databases", "3")
	}
	c := &redisCluster{nodes: []*redistest.Server{node}}
	onEach(t, c.nodes, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	c.settled(t)
	onEach(t, c.nodes, "ACL", "SETUSER", "default", "-config")
	text := fmt.Sprintf("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\npools:\n  main: {discovery: cluster, nodes: ['%s']}\n", node.Addr())
	client, direct := dial(t, startFrom(t, text).Addr()), dial(t, node.Addr())
	for _, database := range []string{"1", "5", "2", "1", "0"} {
		expect(t, "SELECT "+database, client.do("SELECT", database), direct.do("SELECT", database))
		expect(t, "SET", client.do("SET", "k", database), "+OK\r\n")
		expect(t, "GET", direct.do("GET", "k"), "$1\r\n"+database+"\r\n")
		expect(t, "MOVE", client.do("MOVE", "k", "5"), direct.do("MOVE", "k", "5"))
		expect(t, "COPY", client.do("COPY", "k", "{k}2", "DB", "5"), direct.do("COPY", "k", "{k}2", "DB", "5"))
	}

	// The database is of use in another pool.
	text += fmt.Sprintf("  plain: {nodes: ['%s']}\nroutes: [{prefix: 'plain:', pool: plain}, {pool: main}]\n", redistest.Start(t).Addr())
	client = dial(t, startFrom(t, text).Addr())
	expect(t, "SELECT", client.do("SELECT", "5"), "+OK\r\n")
	expect(t, "SET", client.do("SET", "plain:k", "v"), "+OK\r\n")
	for _, command := range []string{"SET k v", "MGET k plain:k", "BLPOP list 0", "EVAL return 1 k"} {
		if got := client.do(strings.Fields(command)...); !strings.HasPrefix(got, "-ERR ") || !strings.Contains(got, "refuses SELECT 5") {
			t.Errorf("%s returns %q", command, got)
		}
	}
}
