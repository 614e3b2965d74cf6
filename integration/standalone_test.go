package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const clusterDisabled = "-ERR This instance has cluster support disabled\r\n"

func listenerIn(mode string) string {
	return fmt.Sprintf("listeners: [{address: '127.0.0.1:0', mode: '%s'}]\nadmin: {address: ''}\npools: {main: {embedded: 1}}\n", mode)
}

// clusterRequests returns requests with up to five arguments for each command for clusters that the reference server knows.
func clusterRequests(reference *wire) [][]string {
	names := []string{"asking", "readonly", "readwrite", "cluster", "cluster nosuch"}
	for sub := range command.ByName([]byte("cluster")).Subcommands() {
		if known := reference.do("COMMAND", "INFO", sub.Name); strings.Contains(known, sub.Name) {
			names = append(names, strings.Replace(sub.Name, "|", " ", 1))
		}
	}
	var requests [][]string
	for _, name := range names {
		for n := range 6 {
			requests = append(requests, strings.Fields(name+repeat(n, " 1")))
		}
	}
	return requests
}

func TestStandaloneListenerAnswersCommandsForClustersLikeAPlainRedis(t *testing.T) {
	redistest.NeedRedis70(t) // a plain Valkey accepts READONLY and CLUSTER KEYSLOT
	t.Parallel()
	list := startRedis(t, 2)
	w := dial(t, startFrom(t, strings.Replace(listenerIn("standalone"), "embedded: 1", "nodes: ['"+list[0].Addr()+"']", 1)).Addr())
	reference := dial(t, list[1].Addr())
	requests := clusterRequests(reference)
	if len(requests) < 6*30 {
		t.Fatalf("only %d requests", len(requests))
	}
	for _, args := range requests {
		text := array(args...) + array("MULTI") + array("SET", "k", "v") + array(args...) + array("EXEC")
		w.send(text)
		reference.send(text)
		expect(t, strings.Join(args, " "), strings.Join(w.replies(5), ""), strings.Join(reference.replies(5), ""))
	}
}

func TestReloadChangesWhetherConnectedClientsSeeACluster(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r := startReloadable(t, listenerIn(""))
	w := dial(t, r.addr)
	expect(t, "by default", w.do("CLUSTER", "KEYSLOT", "a"), ":15495\r\n")
	r.reload(listenerIn("standalone"))
	expect(t, "in standalone mode", w.do("CLUSTER", "KEYSLOT", "a"), clusterDisabled)
	w.do("MULTI")
	expect(t, "a subcommand that only this mode answers", w.do("CLUSTER", "SAVECONFIG"), "+QUEUED\r\n")
	r.reload(listenerIn(""))
	expect(t, "EXEC after the reload", w.do("EXEC"), "*1\r\n"+clusterDisabled)
	expect(t, "without a mode again", w.do("READONLY"), "+OK\r\n")
	expectBeginning(t, "that subcommand", w.do("CLUSTER", "SAVECONFIG"), refused("cluster|saveconfig"))
}
