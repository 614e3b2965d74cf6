package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The hash slot keeps moving during the whole test. {k}moved is on the new node, and {k}stays on the old one.
func TestSplitCommandsWorkWhileTheirHashSlotMoves(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := startFrom(t, fmt.Sprintf("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\nroutes: [{prefix: 'plain:', pool: plain}, {pool: main}]\n"+
		"pools: {main: {discovery: cluster, nodes: ['%s']}, plain: {nodes: ['%s']}}\n", c.nodes[0].Addr(), redistest.Start(t).Addr()))
	client, single := dial(t, proxy.Addr()), dial(t, redistest.Start(t).Addr())
	compare := func(commands ...string) {
		t.Helper()
		var pipeline string
		for _, command := range commands {
			pipeline += array(strings.Fields(command)...)
		}
		client.send(pipeline)
		single.send(pipeline)
		for _, command := range commands {
			expect(t, clip(command), client.next(), single.next())
		}
	}
	compare("MSET {k}moved 1 {k}stays 2 {k}deleted 3 other 4")
	c.beginMigration(t, "{k}moved").move(t, "{k}moved")
	var many string
	for i := range 300 {
		many += fmt.Sprint(" {k}", i)
	}
	for _, protocol := range []string{"2", "3"} {
		client.do("HELLO", protocol)
		single.do("HELLO", protocol)
		compare("MGET {k}stays {k}none {k}moved {k}stays", "MGET {k}none {k}moved", "MGET other {k}moved {k}stays", "MGET {k}none {k}neither",
			"EXISTS {k}moved {k}stays {k}moved {k}none", "TOUCH {k}moved {k}stays {k}none", "DEL {k}deleted {k}none {k}deleted",
			"APPEND {k}moved a", "MSET {k}moved x {k}stays y {k}new z {k}moved w other v", "APPEND {k}moved b", "APPEND {k}stays c",
			"MGET {k}moved {k}stays {k}new other", "UNLINK {k}new {k}none", "GET {k}new",
			"MSET {k}stays s"+many, "MGET"+many, "DEL"+many)
		compare("EXISTS" + strings.Repeat(" plain:a", 20_000) + " {k}moved {k}stays") // is split while it arrives
	}
}
