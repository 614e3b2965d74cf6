package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitSentinelSays repeats a request until the reply has a text.
func awaitSentinelSays(t *testing.T, sentinel, request, text string) {
	t.Helper()
	var args []any
	for word := range strings.FieldsSeq(request) {
		args = append(args, word)
	}
	eventuallyWithin(t, 3*testTimeout, request+" says "+text, func() bool { return strings.Contains(askOnce(sentinel, args...), text) })
}

func TestSentinelSaysWhetherAFailoverIsPossible(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	primary, replica := redistest.Start(t, "repl-diskless-sync-delay", "0"), redistest.Start(t)
	raft := newRaftMembers(t, 3)
	var members []*redistest.Server
	var sentinels []string
	for i, address := range raft.addresses {
		sentinels = append(sentinels, redistest.FreeAddress(t))
		members = append(members, startText(t, fmt.Sprintf(`
listeners: ['127.0.0.1:$PORT', {address: '%s', mode: sentinel}]
admin: {address: ''}
loops: 1
topology: {store: raft, raft: {address: '%s', listen: '%s', members: ['%s'], data: '%s'}}
pools: {main: {managed: true, nodes: [{name: a, address: '%s', replicas: ['%s']}]}}
`, sentinels[i], address, raft.listen[i], strings.Join(raft.addresses, "', '"), t.TempDir(), primary.Addr(), replica.Addr())))
	}
	const check, master = "SENTINEL CKQUORUM mymaster", "SENTINEL MASTER mymaster"
	awaitSentinelSays(t, sentinels[0], check, "OK 3 usable")
	awaitSentinelSays(t, sentinels[0], master, "num-slaves 1 num-other-sentinels 2 quorum 2 ")

	members[1].Kill()
	members[2].Kill()
	awaitSentinelSays(t, sentinels[0], check, "NOQUORUM 1 usable Sentinels. Not enough available Sentinels to reach the specified quorum")
	awaitSentinelSays(t, sentinels[0], master, "flags master ")
	succeed(t, members[1].Restart())
	awaitSentinelSays(t, sentinels[0], check, "OK 2 usable")

	replica.Kill()
	awaitSentinelSays(t, sentinels[0], "INFO sentinel", "slaves=0,")
}

func TestSentinelSaysThatANodeIsDownWhileThePlanCannotChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	start := func(topology string) (proxy *redistest.Server, sentinel string) {
		sentinel = redistest.FreeAddress(t)
		return startText(t, fmt.Sprintf(`
listeners: ['127.0.0.1:$PORT', {address: '%s', mode: sentinel}]
admin: {address: ''}
loops: 1
topology: %s
pools: {main: {on_node_down: reroute, nodes: ['%s', '%s', '%s']}}
`, sentinel, topology, s[0].Addr(), s[1].Addr(), s[2].Addr())), sentinel
	}
	raft := newRaftMembers(t, 1)
	member, _ := start(fmt.Sprintf("{store: raft, raft: {address: '%[1]s', listen: '%s', members: ['%[1]s'], data: '%[3]s'}}",
		raft.addresses[0], raft.listen[0], t.TempDir()))
	follower, sentinel := start("{store: follow}")
	const check = "SENTINEL CKQUORUM mymaster"
	awaitSentinelSays(t, sentinel, check, "Only a member can tell")
	eventually(t, "the follower serves all keys", func() bool { return refusals(t, follower.Addr()) == 0 })
	awaitSentinelSays(t, sentinel, "INFO sentinel", "status=ok")

	member.Kill()
	s[2].Kill()
	awaitSentinelSays(t, sentinel, "INFO sentinel", "status=sdown")
	awaitSentinelSays(t, sentinel, "SENTINEL MASTER mymaster", "flags master ")
	s[1].Kill()
	awaitSentinelSays(t, sentinel, check, "NOQUORUM")
}

func TestSentinelSaysHowTheMasterIs(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	a, b := redistest.Start(t), redistest.Start(t)
	r := startFrom(t, fmt.Sprintf("listeners: [{address: '127.0.0.1:0', mode: sentinel}, '127.0.0.1:0']\npools: {main: {nodes: ['%s', '%s']}}",
		a.Addr(), b.Addr()))
	sentinel := r.addrs[0]
	flags := func() string { return instanceField(askOnce(sentinel, "SENTINEL", "MASTER", "mymaster"), "flags") }
	awaitSentinelSays(t, sentinel, "INFO sentinel", "status=ok")

	a.Kill()
	awaitSentinelSays(t, sentinel, "INFO sentinel", "status=sdown")
	expect(t, "the flags while a node serves", flags(), "master")
	b.Kill()
	awaitSentinelSays(t, sentinel, "SENTINEL MASTER mymaster", "flags s_down,master ")

	succeed(t, a.Restart())
	succeed(t, b.Restart())
	awaitSentinelSays(t, sentinel, "INFO sentinel", "status=ok")
	expect(t, "the flags afterwards", flags(), "master")
}
