package proxy

import (
	"errors"
	"strings"
	"testing"

	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/router"
)

// newClusterReadScene returns a client of a Redis Cluster with the primaries h:1 and h:2, which are servers 0 and 1. Server
// 2 is a replica of the first, which owns all hash slots.
func newClusterReadScene(t *testing.T) *poolScene {
	core, loop := newUnconnectedCore(t, router.Pool{Cluster: true, Slots: 2}, 2, [][]int32{{2}, nil}, "h:1/h:3")
	for i, server := range loop.dialled {
		core.Backends[i].Cluster, core.Backends[i].Replica = true, i == 2
		server.Opened(&fakeConn{}, nil)
		server.Data([]byte(handshakeReplies))
	}
	loop.dialled[2].Data([]byte("+OK\r\n")) // to READONLY
	core.Servers.SetDown(2, "")
	useNodes(t, core, 0)
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	return f
}

func TestPrimaryOfAClusterExecutesReadsThatItsReplicaCannot(t *testing.T) {
	for _, reply := range []string{
		moved("k"), "-MOVED 1 elsewhere:1\r\n", "-ASK 1 h:2\r\n", "-LOADING Redis is loading the dataset in memory\r\n", "-CLUSTERDOWN The cluster is down\r\n",
		"-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.\r\n", "-BUSY Redis is busy running a script.\r\n",
	} {
		f := newClusterReadScene(t)
		f.sends("GET k\r\nHLEN k\r\nMGET k other\r\n")
		f.expectsInFlight("before "+reply, 0, 0, 4)
		f.answers(2, strings.Repeat(reply, 4))
		f.expectsInFlight("after "+reply, 4, 0, 0)
		f.answers(0, "$1\r\nv\r\n:0\r\n*1\r\n$1\r\nv\r\n*1\r\n$-1\r\n")
		f.gets("$1\r\nv\r\n:0\r\n*2\r\n$1\r\nv\r\n$-1\r\n")
	}
}

func TestPrimaryOfAClusterGetsReadsOfKeysThatItsReplicaDoesNotHave(t *testing.T) {
	for _, test := range []struct {
		command, reply string
		missing        bool
	}{
		{"GET k", "$-1\r\n", true},
		{"GET k", "$1\r\n0\r\n", false},
		{"GETRANGE k 0 1", "$0\r\n\r\n", true},
		{"HLEN k", ":0\r\n", true},
		{"HLEN k", ":10\r\n", false},
		{"TTL k", ":-2\r\n", true},
		{"TYPE k", "+none\r\n", true},
		{"TYPE k", "+hash\r\n", false},
		{"HGETALL k", "*0\r\n", true},
		{"HMGET k a b", "*2\r\n$-1\r\n$-1\r\n", true},
		{"HMGET k a b", "*2\r\n$-1\r\n$1\r\nx\r\n", false},
		{"ZSCORE k a", "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n", true},
	} {
		for split := 1; split <= len(test.reply); split++ { // the reply arrives in two parts
			f := newClusterReadScene(t)
			f.sends(test.command + "\r\n")
			f.answers(2, test.reply[:split])
			f.answers(2, test.reply[split:])
			if test.missing {
				f.gets("")
				f.answers(0, test.reply)
			}
			f.gets(test.reply)
		}
	}
}

// Some of the keys may have moved to another node. Only the primary knows that, so a replica must not get these reads.
func TestPrimaryOfAClusterExecutesReadsOfSeveralKeys(t *testing.T) {
	f := newClusterReadScene(t)
	for _, command := range []string{"MGET {k}1 {k}2", "SUNION {k}1 {k}2", "EXISTS {k}1 {k}2"} {
		f.sends(command + "\r\n")
		f.expectsInFlight(command, 1, 0, 0)
		f.answers(0, "*0\r\n")
		f.gets("*0\r\n")
	}
}

func TestReadsContinueOnThePrimaryWhenTheirReplicaIsLost(t *testing.T) {
	for name, lose := range map[string]func(f *poolScene){
		"its connection is lost": func(f *poolScene) { f.loop.dialled[2].Closed(errors.New("reset")) },
		"it is down":             func(f *poolScene) { f.core.Servers.SetDown(2, "is down"); f.loop.dialled[2].Closed(nil) },
		"it leaves": func(f *poolScene) {
			apply(f.core, servers.Change{Lists: []*servers.List{{Readers: [][]int32{nil, nil}, FormerReplicas: []int{2}}}})
			f.loop.dialled[2].Closed(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newClusterReadScene(t)
			f.sends("GET k\r\nSET k w\r\nGET k\r\n")
			f.expectsInFlight("before", 1, 0, 2)
			lose(f)
			f.expectsInFlight("after", 3, 0, 0)
			f.answers(0, "+OK\r\n$1\r\nw\r\n$1\r\nw\r\n")
			f.gets("$1\r\nw\r\n+OK\r\n$1\r\nw\r\n")
		})
	}
}

func TestReadFailsIfItsReplicaIsLostInTheMiddleOfTheReply(t *testing.T) {
	f := newClusterReadScene(t)
	f.sends("GET k\r\n")
	f.answers(2, "$100\r\nabc")
	f.loop.dialled[2].Closed(nil)
	f.expectsInFlight("after", 0, 0, 0)
	if !f.client.closed && !f.client.aborted {
		t.Error("the client is still connected after a part of a reply")
	}
}

// The write is redirected by the primary before the read arrives there. The read must neither take the write's place nor
// make it fail.
func TestReadFromALostReplicaDoesNotOvertakeARedirectedWrite(t *testing.T) {
	f := newClusterReadScene(t)
	f.sends("GET k\r\nSET k w\r\n")
	f.answers(0, "-TRYAGAIN\r\n")
	f.loop.dialled[2].Closed(nil)
	f.answers(0, "$1\r\nv\r\n")
	f.loop.now = f.loop.now.Add(session.MinPause)
	f.loop.runTimers()
	f.answers(0, "+OK\r\n")
	f.gets("$1\r\nv\r\n+OK\r\n")
}

func TestReplicaThatJoinsAClusterAnswersReadsOnceItIsUp(t *testing.T) {
	f := newClusterReadScene(t)
	apply(f.core, servers.Change{Lists: []*servers.List{{Readers: [][]int32{nil, {2}}, NewReplicas: []servers.Member{{Number: 2, Name: "h:2/h:4", Address: "h:4"}}, FormerReplicas: []int{2}}}})
	f.loop.dialled[2].Closed(nil)
	f.loop.runTimers()
	if last := f.loop.dialledTo[len(f.loop.dialledTo)-1]; last != "h:4" {
		t.Fatalf("the latest connection leads to %s", last)
	}
	f.acceptDedicated() // it is a shared connection, with the same handshake
	f.newestSends("+OK\r\n")
	useNodes(t, f.core, 1)
	f.sends("GET k\r\n")
	f.expectsInFlight("before its first health check", 0, 1, 0)
	f.core.Servers.SetDown(2, "")
	f.sends("GET k\r\n")
	f.expectsInFlight("after it", 0, 1, 1)
	f.sends("INFO servers\r\n")
	f.answers(1, "$1\r\nv\r\n$0\r\n\r\n")
	f.newestSends("$1\r\nv\r\n")
	f.answers(0, "$0\r\n\r\n")
	if got := f.client.takeOutput(); !strings.Contains(got, "name=h:2/h:4,") || strings.Contains(got, "h:3") {
		t.Errorf("INFO shows %q", got)
	}
}
