package proxy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/proxy/fairness"
	"ringmain/router"
)

// newReadersScene returns a client of two servers: a (number 0) with the replicas 2 and 3, and b
// (number 1) without replicas.
func newReadersScene(t *testing.T, readers ...int32) *poolScene {
	core, loop := newTestCoreWith(t, 2, [][]int32{readers, nil}, "a/r1", "a/r2")
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	return f
}

// expectsInFlight checks how many requests are pending on each server.
func (f *poolScene) expectsInFlight(what string, want ...int) {
	f.Helper()
	var got []int
	for _, n := range f.core.Servers.Servers() {
		got = append(got, n.InFlight())
	}
	if !slices.Equal(got, want) {
		f.Errorf("%s: the servers have %v requests, want %v", what, got, want)
	}
}

func TestReadsGoToReplicasAndWritesToPrimary(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	a, b := f.keyOf(0, "k"), f.keyOf(1, "k")
	f.sends(strings.Repeat("GET "+a+"\r\n", 6))
	f.expectsInFlight("reads", 0, 0, 3, 3)
	f.sends("SET " + a + " v\r\nTOUCH " + a + "\r\nHSCAN " + a + " 0\r\nEVAL_RO x 1 " + a + "\r\n")
	f.expectsInFlight("commands that are not plain reads", 4, 0, 3, 3)
	f.sends("GET " + b + "\r\n")
	f.expectsInFlight("a server without replicas", 4, 1, 3, 3)
	f.sends("SINTER " + a + " " + a + "\r\nXREAD STREAMS " + a + " 0\r\n")
	f.expectsInFlight("reads of several keys", 4, 1, 4, 4)
	f.sends("DBSIZE\r\n")
	f.expectsInFlight("a command for all servers", 5, 2, 4, 4)
}

func TestPrimaryAnswersReadsIfReadersIncludeIt(t *testing.T) {
	f := newReadersScene(t, 0, 2, 3)
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 9))
	f.expectsInFlight("reads", 3, 0, 3, 3)
}

func TestReadGoesToReplicaWithFewestPendingReplies(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 8))
	f.answers(3, strings.Repeat("$1\r\n3\r\n", 4))
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 3))
	f.expectsInFlight("reads", 0, 0, 4, 3)
}

func TestRepliesOfReplicasKeepOrder(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	a := f.keyOf(0, "k")
	f.sends("GET " + a + "\r\nSET " + a + " v\r\nGET " + a + "\r\n")
	f.answers(2, "$1\r\nr\r\n")
	f.answers(0, "+OK\r\n")
	first := f.client.takeOutput()
	f.answers(3, "$1\r\nR\r\n")
	if got := first + f.client.takeOutput(); got != "$1\r\nr\r\n+OK\r\n$1\r\nR\r\n" && got != "$1\r\nR\r\n+OK\r\n$1\r\nr\r\n" {
		t.Errorf("the client gets %q", got)
	}
}

func TestPartsOfReadsGoToReplicas(t *testing.T) {
	f := newReadersScene(t, 2)
	a, b := f.keyOf(0, "k"), f.keyOf(1, "k")
	f.sends("MGET " + a + " " + b + "\r\n")
	f.expectsInFlight("MGET", 0, 1, 1, 0)
	f.answers(2, "*1\r\n$1\r\nA\r\n")
	f.answers(1, "*1\r\n$1\r\nB\r\n")
	f.gets("*2\r\n$1\r\nA\r\n$1\r\nB\r\n")
	f.sends("DEL " + a + " " + b + "\r\nMSET " + a + " 1 " + b + " 2\r\nTOUCH " + a + " " + b + "\r\n")
	f.expectsInFlight("writes", 3, 3, 0, 0)
}

func TestUnusableReplicaGetsNoReads(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	get := "GET " + f.keyOf(0, "k") + "\r\n"
	f.core.Servers.SetDown(2, "has lost its primary")
	f.sends(get + get)
	f.expectsInFlight("one is down", 0, 0, 0, 2)
	f.answers(3, "$-1\r\n$-1\r\n")
	f.loop.dialled[3].Closed(nil)
	f.sends(get)
	f.expectsInFlight("the other is lost", 1, 0, 0, 0)
	f.core.Servers.SetDown(2, "")
	f.sends(get)
	f.expectsInFlight("one is back", 1, 0, 1, 0)
}

func TestReadsGoElsewhereAfterReplicaFails(t *testing.T) {
	f := newReadersScene(t, 2)
	get := "GET " + f.keyOf(0, "k") + "\r\n"
	f.sends(get)
	f.loop.dialled[2].Closed(fmt.Errorf("reset"))
	if got := f.client.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN node \"a/r1\"") {
		t.Errorf("the client gets %q", got)
	}
	f.sends(get)
	f.answers(0, "$1\r\nv\r\n")
	f.gets("$1\r\nv\r\n")
}

func TestClientsWithWatchReadFromPrimary(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	a := f.keyOf(0, "k")
	f.sends("WATCH " + a + "\r\n") // on a dedicated connection
	dedicated := f.loop.dialled[len(f.loop.dialled)-1]
	dedicated.Opened(&fakeConn{}, nil)
	dedicated.Data([]byte("+OK\r\n:8\r\n$8\r\nrun_id:x\r\n+OK\r\n"))
	f.gets("+OK\r\n")
	f.sends("GET " + a + "\r\n")
	f.expectsInFlight("a read after WATCH", 1, 0, 0, 0)
	f.answers(0, "$1\r\nv\r\n")
	f.sends("MULTI\r\nGET " + a + "\r\n")
	f.gets("$1\r\nv\r\n+OK\r\n+QUEUED\r\n")
	f.sends("EXEC\r\n")
	f.expectsInFlight("a transaction", 3, 0, 0, 0)
}

func TestReplicaIsDownUntilItsFirstHealthCheck(t *testing.T) {
	f := newReadersScene(t, 2)
	cfg := *f.core.Config
	cfg.Memory = fairness.NewMemory(1<<30, 1)
	fresh := NewCore(f.loop, &cfg)
	if got := fresh.Servers.Server(2).Down(); !got {
		t.Error("a replica is in use before its first health check")
	}
	if fresh.Servers.Server(0).Down() {
		t.Error("a server is down before its first health check")
	}
}

func TestInfoDoesNotCountReplicasAsServersOfPool(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	f.sends("INFO pools servers\r\n")
	f.answers(0, "$0\r\n\r\n")
	f.answers(1, "$0\r\n\r\n")
	got := f.client.takeOutput()
	for _, want := range []string{"pool0:name=main,servers=2,up=2\r\n", "servers:2\r\n", "server2:name=a/r1,pool=main,state=up"} {
		if !strings.Contains(got, want) {
			t.Errorf("INFO lacks %q: %q", want, got)
		}
	}
	if strings.Contains(got, "pool1:") {
		t.Errorf("INFO shows the replicas as a pool: %q", got)
	}
}
