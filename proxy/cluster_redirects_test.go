package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/observe"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// newClusterScene returns a client of a Redis Cluster with two primaries, which have the addresses h:1 and h:2. The
// first owns all hash slots.
func newClusterScene(t *testing.T) *poolScene {
	core, loop := newUnconnectedCore(t, router.Pool{Cluster: true, Slots: 2}, 2, nil)
	for i, server := range loop.dialled {
		core.Backends[i].Cluster = true
		server.Opened(&fakeConn{}, nil)
		server.Data([]byte(handshakeReplies))
	}
	useNodes(t, core, 0)
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	return f
}

// useNodes makes the servers 0 and 1 the primaries h:1 and h:2 of a cluster. One of them owns all hash slots.
func useNodes(t testing.TB, core *Core, owner int) {
	slots := []router.Slot{{Index: 0, Name: "h:1", Address: "h:1"}, {Index: 1, Name: "h:2", Address: "h:2"}}
	list, err := core.Servers.Snapshot().ListCluster(0, slots, func(int) int { return owner })
	if err != nil {
		t.Fatal(err)
	}
	apply(core, servers.Change{Lists: []*servers.List{{Listing: list}}})
}

// moved is the redirect of a key to the second node.
func moved(key string) string {
	return fmt.Sprintf("-MOVED %d h:2\r\n", router.HashSlotOf([]byte(key)))
}

func TestRedirectedCommandsFailTogetherWhenTheirNodeIsLost(t *testing.T) {
	f := newClusterScene(t)
	f.sends("GET k\r\nSET k " + strings.Repeat("x", 2*session.KeptRequest) + "\r\nGET k\r\nGET k\r\n")
	f.answers(0, strings.Repeat(moved("k"), 4))
	f.core.Servers.SetDown(1, "is down")
	f.loop.dialled[1].Closed(nil)
	if got := f.client.takeOutput(); strings.Count(got, "-CLUSTERDOWN ") != 4 {
		t.Errorf("the client gets %q", got)
	}
}

func TestCopiesOfPendingRequestsCountAsMemory(t *testing.T) {
	f := newClusterScene(t)
	counted := func(what string, want int) {
		t.Helper()
		if total, client := count(f.core, "copiedBytes"), f.s.Usage().Held(); total != want || client != want {
			t.Errorf("%s: %d bytes are counted, %d for the client, want %d", what, total, client, want)
		}
	}
	request := string(resp.AppendCommand(nil, "SET", "short", "x"))
	f.sends(request)
	counted("short SET", 0)
	f.answers(0, moved("short"))
	counted("redirected short SET", len(request))
	f.answers(1, "+OK\r\n")
	f.gets("+OK\r\n")
	counted("executed short SET", 0)
	request = string(resp.AppendCommand(nil, "SET", "k", strings.Repeat("x", 100<<10)))
	f.sends(request)
	counted("SET", len(request))
	f.answers(0, moved("k"))
	counted("redirected SET", len(request))
	f.answers(1, "+OK\r\n")
	f.gets("+OK\r\n")
	counted("executed SET", 0)
	list := "{k}" + strings.Repeat("x", 100)
	f.sends("MULTI\r\nLLEN " + list + "\r\nEXEC\r\n")
	f.client.takeOutput()
	counted("transaction", len(resp.AppendCommand(nil, "LLEN", list)))
	f.answers(1, "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
	f.gets("*1\r\n:1\r\n")
	counted("executed transaction", 0)
	f.sends("BLPOP " + list + " 0\r\n")
	f.acceptDedicated()
	counted("BLPOP", len(resp.AppendCommand(nil, "BLPOP", list, "0")))
	f.newestSends("*2\r\n$1\r\nk\r\n$1\r\nx\r\n")
	f.client.takeOutput()
	counted("executed BLPOP", 0)
}

func TestRedirectedCommandsOnAKeyAreSentOneAtATime(t *testing.T) {
	f := newClusterScene(t)
	f.sends("INCR k\r\nINCR k\r\nINCR other\r\n")
	f.answers(0, moved("k")+moved("k")+moved("other"))
	f.answers(1, ":1\r\n:5\r\n") // the second reply is for the other key
	f.gets(":1\r\n")
	f.answers(1, ":2\r\n")
	f.gets(":2\r\n:5\r\n")
}

// A short request is only in its note until another one is redirected.
func TestRedirectedCommandWaitsForTheRepliesToShortOnesOnItsKey(t *testing.T) {
	f := newClusterScene(t)
	f.sends("APPEND k " + strings.Repeat("x", observe.NoteSize) + "\r\nAPPEND k y\r\nGET other\r\n")
	f.answers(0, moved("k"))
	f.answers(0, ":1\r\n") // the hash slot has returned to the node
	f.gets("-CLUSTERDOWN node \"a\" (a) of pool \"main\" has not executed the command, because its keys are moving to another node: try again\r\n:1\r\n")
	f.answers(0, "$1\r\nz\r\n")
	f.gets("$1\r\nz\r\n")
	if !field(f.s.cluster, "fromNotes").IsNil() || count(f.core, "copiedBytes") != 0 {
		t.Errorf("%d requests and %d bytes are still kept", field(f.s.cluster, "fromNotes").Len(), count(f.core, "copiedBytes"))
	}
}

func TestRedirectedBlockingCommandIsSentUnchanged(t *testing.T) {
	f := newClusterScene(t)
	set := users.New(nil)
	set.Add(users.User{Name: "shop", Access: command.AccessWrite, KeyPrefix: "shop:"}, "p", "")
	f.core.Users, f.core.Local.Users = set, set
	f.scene = f.newClient(2)
	f.sends("AUTH shop p\r\n")
	f.gets("+OK\r\n")
	f.sends("CLIENT REPLY SKIP\r\nBLPOP k 0\r\n")
	first := f.acceptDedicated().takeOutput()
	f.newestSends(moved("shop:k"))
	f.loop.now = f.loop.now.Add(session.MinPause)
	f.loop.runTimers()
	if second := f.acceptDedicated().takeOutput(); second != first || !strings.Contains(first, "\r\nshop:k\r\n") {
		t.Errorf("the nodes get %q, then %q", first, second)
	}
	f.newestSends("*2\r\n$6\r\nshop:k\r\n$1\r\nx\r\n")
	f.sends("PING\r\n")
	f.gets("+PONG\r\n") // CLIENT REPLY SKIP still applies to BLPOP
}

// tracksKeys switches CLIENT TRACKING on, and returns the connections to the two nodes that track keys.
func (f *poolScene) tracksKeys() (nodes [2]ioloop.Handler) {
	before := len(f.loop.dialled)
	f.sends("HELLO 3\r\nCLIENT TRACKING ON\r\n")
	added := f.loop.dialled[before:] // for each node, a shared connection and one that tracks keys
	for _, conn := range added {
		conn.Opened(&fakeConn{}, nil)
		conn.Data([]byte("%0\r\n+OK\r\n:10\r\n$8\r\nrun_id:x\r\n"))
	}
	nodes = [2]ioloop.Handler{added[1], added[3]}
	for _, node := range nodes {
		node.Data([]byte("+OK\r\n"))
	}
	f.client.takeOutput()
	return nodes
}

// The pending reply may contain a value that no node tracks any more, so the client must drop this value, too.
func TestClientsDropCachedValuesAgainAfterPendingReplies(t *testing.T) {
	f := newClusterScene(t)
	nodes := f.tracksKeys()
	f.sends("GET k\r\n")
	f.core.Servers.SetHashSlot(1, router.HashSlotOf([]byte("k")))
	f.gets(string(tracking.InvalidateAll))
	nodes[0].Data([]byte("_\r\n"))
	f.gets("_\r\n" + string(tracking.InvalidateAll))
}

// It is possible that the node does not track a key that was read after ASKING.
func TestClientsDropCachedValuesAfterASK(t *testing.T) {
	f := newClusterScene(t)
	nodes := f.tracksKeys()
	f.sends("GET k\r\n")
	nodes[0].Data([]byte(strings.Replace(moved("k"), "MOVED", "ASK", 1)))
	f.gets(string(tracking.InvalidateAll))
	nodes[1].Data([]byte("+OK\r\n_\r\n")) // to ASKING and GET
	f.gets("_\r\n" + string(tracking.InvalidateAll))
}

const tryAgain = "-TRYAGAIN Multiple keys request during rehashing of slot\r\n"

func TestSplitCommandThatFailsForSomeKeysOfAMovingHashSlotIsUncertain(t *testing.T) {
	const full = "-OOM no memory\r\n"
	for _, test := range []struct{ command, replies, want string }{
		{"MSET {k}a 1 {k}b 2", "+OK\r\n" + full, "-UNCERTAIN "},
		{"MSET {k}a 1 {k}b 2", full + full, full},
		{"DEL {k}a {k}b", ":1\r\n", "-UNCERTAIN "}, // the connection is lost before the second reply
		{"MGET {k}a {k}b", "*1\r\n$-1\r\n", "-CLUSTERDOWN "},
	} {
		f := newClusterScene(t)
		f.sends(test.command + "\r\n")
		f.answers(0, tryAgain)
		f.answers(0, test.replies)
		f.losesServer()
		if got := f.client.takeOutput(); !strings.HasPrefix(got, test.want) || strings.Count(got, "\n") != 1 || count(f.core, "copiedBytes") != 0 {
			t.Errorf("%s after %q: the client gets %q, and %d bytes are kept", test.command, test.replies, got, count(f.core, "copiedBytes"))
		}
	}
}

func TestRedirectedBlockingCommandWaitsForTheRestOfItsTime(t *testing.T) {
	for command, want := range map[string]string{
		"BLPOP k 10":                      "BLPOP k 3.0005",
		"BLPOP k 7":                       "BLPOP k 0.0015",
		"BLMPOP 10.5 1 k LEFT":            "BLMPOP 3.5005 1 k LEFT",
		"XREAD BLOCK 10000 STREAMS k 1-1": "XREAD BLOCK 3000 STREAMS k 1-1",
		"XREAD BLOCK 1e4 STREAMS k 1-1":   "XREAD BLOCK 1e4 STREAMS k 1-1",
	} {
		f := newClusterScene(t)
		f.sends(command + "\r\n")
		f.acceptDedicated()
		f.loop.now = f.loop.now.Add(7 * time.Second)
		f.newestSends(moved("k"))
		f.loop.now = f.loop.now.Add(session.MinPause)
		f.loop.lastTimer()
		if got := f.acceptDedicated().takeOutput(); got != string(resp.AppendCommand(nil, strings.Fields(want)...)) {
			t.Errorf("%s is sent again as %q", command, got)
		}
	}
}

func TestRedirectedBlockingCommandIsNotSubjectToLoweredLimits(t *testing.T) {
	f := newClusterScene(t)
	f.sends("BLPOP k 0\r\n")
	first := f.acceptDedicated().takeOutput()
	cfg := *f.core.Config
	cfg.Limits.Request = resp.Limits{Request: 16, Arguments: 2, Bulk: 4, Inline: 16}
	f.core.Reconfigure(&cfg)
	f.newestSends(moved("k"))
	dialled := len(f.loop.dialled)
	f.loop.now = f.loop.now.Add(session.MinPause)
	f.loop.runTimers()
	if len(f.loop.dialled) == dialled {
		t.Fatal("the command is not sent again")
	}
	if second := f.acceptDedicated().takeOutput(); second != first {
		t.Errorf("the nodes get %q, then %q", first, second)
	}
	const reply = "*2\r\n$1\r\nk\r\n$1\r\nx\r\n"
	f.newestSends(reply)
	f.sends("PING\r\n")
	f.gets(reply + "+PONG\r\n")
}

func TestXREADEndsItsConnectionRatherThanSkipEntriesIfTheEndOfItsStreamIsUnknown(t *testing.T) {
	f := newClusterScene(t)
	f.sends("XREAD BLOCK 0 STREAMS k $\r\n")
	f.answers(0, "-NOPERM no\r\n")
	f.acceptDedicated()
	f.loop.now = f.loop.now.Add(time.Minute)
	f.newestSends(moved("k"))
	if got := f.client.takeOutput(); got != "" || !f.client.closed || count(f.core, "copiedBytes") != 0 {
		t.Errorf("the client gets %q, and %d bytes are kept", got, count(f.core, "copiedBytes"))
	}
}
