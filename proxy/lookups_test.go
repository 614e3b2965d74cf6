package proxy

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/near"
	"ringmain/proxy/session"
)

// expectsLookups checks the counts of all servers, each as hits/misses.
func (sc *scene) expectsLookups(want ...string) {
	sc.Helper()
	var got []string
	for _, s := range sc.core.Stats().Servers {
		got = append(got, fmt.Sprintf("%d/%d", s.Lookups.Hits, s.Lookups.Misses))
	}
	if !slices.Equal(got, want) {
		sc.Errorf("the lookups are %q, want %q", got, want)
	}
}

func TestLookupsAreCountedInRepliesOfAnyPieces(t *testing.T) {
	const queued = "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"
	const transaction = "MULTI\r\nHGET h f\r\nECHO x\r\nGET a\r\nMGET a b c\r\nGETEX b\r\nEXEC"
	for _, c := range []struct{ request, reply, want string }{
		{"GET a", "$0\r\n\r\n", "1/0"},
		{"GET a", "$-1\r\n", "0/1"},
		{"GETEX a EX 5", "$5\r\n$-1\r\n\r\n", "1/0"},
		{"GETEX a", "_\r\n", "0/1"},
		{"MGET a b c d e", "*5\r\n$-1\r\n$12\r\n_\r\n$-1\r\n$1\r\n\r\n_\r\n$0\r\n\r\n$-1\r\n", "2/3"},
		{"CLIENT REPLY SKIP\r\nGET a", "$-1\r\n", "0/1"},
		{"GET a", "-WRONGTYPE x\r\n", "0/0"},
		{"MGET a b", "-ERR x\r\n", "0/0"},
		{"HGET a b", "$-1\r\n", "0/0"},
		{"SET a b NX", "$-1\r\n", "0/0"},
		{transaction, queued + "*4\r\n$-1\r\n$1\r\na\r\n*3\r\n$1\r\na\r\n$-1\r\n$-1\r\n-WRONGTYPE x\r\n", "2/2"},
		{transaction, queued + "-EXECABORT x\r\n", "0/0"},
	} {
		for _, size := range []int{1, 2, 3, 7, 1000} {
			t.Run(fmt.Sprint(c.request, size), func(t *testing.T) {
				sc := newScene(t)
				sc.sends(c.request + "\r\n")
				for piece := range slices.Chunk([]byte(c.reply), size) {
					sc.server(string(piece))
				}
				if sc.s.Pending() > 0 {
					t.Fatal("the reply is incomplete")
				}
				sc.expectsLookups(c.want)
			})
		}
	}
}

func TestSplitMGETCountsForEachServerUnlessItFails(t *testing.T) {
	f := newPoolScene(t, 2)
	a, b := f.keyOf(0, "k"), f.keyOf(1, "k")
	for _, reply := range []string{"*1\r\n$-1\r\n", "-ERR x\r\n"} {
		f.sends(fmt.Sprintf("MGET %s %s %[1]s %[1]s\r\n", a, b))
		f.answers(0, "*3\r\n$0\r\n\r\n_\r\n$100000\r\n"+strings.Repeat("v", 100000)+"\r\n")
		f.answers(1, reply)
		f.expectsLookups("2/1", "0/1")
	}
}

func TestLongMGETCountsEachKey(t *testing.T) {
	for _, prefix := range []string{"key:", "{a}:"} {
		l := newManyKeysScene(t)
		l.receives(strings.ReplaceAll(manyKeysRequest("MGET"), "key:", prefix), 4096, nil)
		var want []string
		for i, request := range l.takesSent() {
			keys := strings.Count(request, prefix)
			if want = append(want, fmt.Sprintf("0/%d", keys)); keys > 0 {
				l.answers(i, fmt.Sprintf("*%d\r\n", keys)+strings.Repeat("$-1\r\n", keys))
			}
		}
		l.runsFor(time.Second)
		l.expectsLookups(want...)
	}
}

func TestSplitTransactionCountsLookupsUnlessAPartFails(t *testing.T) {
	r, a, b := newSplitScene(t)
	for _, reply := range []string{"+OK\r\n+QUEUED\r\n*1\r\n*1\r\n$-1\r\n", abortedOne} {
		r.queues("GET "+a, "MGET "+a+" "+b)
		r.sends("EXEC\r\n")
		r.expects(r.home(0), "MULTI", "GET "+a, "MGET "+a, "EXEC").replies("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\na\r\n*1\r\n$1\r\na\r\n")
		r.expects(r.home(1), "MULTI", "MGET "+b, "EXEC").replies(reply)
		r.client.takeOutput()
		r.expectsLookups("2/0", "0/1", "0/0")
	}
}

func TestRepeatedReadsCountOnce(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a", "MGET @a @up @b", "GET @up")
	f.expects(f.home(1), "MGET "+f.up, "GET "+f.up).replies("*1\r\n$2\r\nup\r\n$2\r\nup\r\n")
	f.failsOver()
	f.expects(f.refuge, "GET "+f.a, f.fill("MGET @a @b")).replies("$-1\r\n" + replyLoading)
	f.passes(session.MaxPause)
	f.expects(f.refuge, f.fill("MGET @a @b")).replies("*2\r\n$-1\r\n$-1\r\n")
	f.getsReplies("$-1", "*3", "$-1", "$2", "up", "$-1", "$2", "up")
	if f.refuge.Server == 1 {
		f.expectsLookups("0/0", "2/3", "0/0")
	} else {
		f.expectsLookups("0/0", "2/0", "0/3")
	}
}

func TestMGETThatWaitsInVainCountsNothing(t *testing.T) {
	f := newForgetScene(t)
	f.send("MGET @a @up")
	f.expects(f.home(1), "MGET "+f.up).replies("*1\r\n$2\r\nup\r\n")
	f.expects(f.home(0), "MGET "+f.a).h.Closed(io.EOF)
	f.core.Servers.SetDown(0, "is down")
	f.passes(forgetLimit + time.Second)
	f.getsReplies("-CLUSTERDOWN ")
	f.expectsLookups("0/0", "0/0", "0/0")
}

func TestHedgedReadCountsOnceForItsNode(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	first, second := f.lateRead()
	f.answers(second, "$1\r\nv\r\n")
	f.answers(first, "$-1\r\n")
	f.expectsLookups("1/0", "0/0", "0/0", "0/0")
}

func TestNearCacheCountsAMissingKeyAsAMiss(t *testing.T) {
	sc := newScene(t)
	sc.core.UseNear(near.New(sc.loop.Now(), 1, near.Pool{Servers: []int32{0}, Keys: []string{"*"}, MaxTTL: time.Minute, Store: near.NewStore(1 << 20), Untracked: true}))
	sc.core.TrackNear()
	sc.sends("GET a\r\nGET a\r\nGET b\r\n")
	sc.server(":-1\r\n$1\r\nv\r\n:-2\r\n$-1\r\n")
	sc.sends("GET a\r\nGET b\r\n")
	if got, want := sc.core.Stats().Near, (metric.Near{Hits: 2, Misses: 2, Shared: 1}); got != want {
		t.Errorf("the near cache has counted %+v, want %+v", got, want)
	}
	sc.expectsLookups("3/2")
}

func TestLocksAreNoLookups(t *testing.T) {
	sc := newQuorumScene(t, 1)
	sc.sends("GET lock:a\r\n")
	sc.locks.calls[0].done([]byte("$-1\r\n"))
	sc.expectsLookups("0/0")
}

func TestINFOOfACacheHasItsClientsLookupsSinceReset(t *testing.T) {
	const polls = "$38\r\nkeyspace_hits:70\r\nkeyspace_misses:80\r\n\r\n"
	stats := func(sc *scene, answer func()) string {
		sc.core.Local.Connections = func() int64 { return 0 }
		sc.core.Local.Commands = func() uint64 { return 0 }
		sc.client.takeOutput()
		sc.sends("INFO stats\r\n")
		sc.loop.runPosted()
		answer()
		return sc.client.takeOutput()
	}
	r := newRerouteScene(t, 1)
	r.sends("MGET a b c\r\n")
	r.expects(r.home(0), "MGET a b c").replies("*3\r\n$-1\r\n$1\r\nb\r\n$-1\r\n")
	for _, want := range []string{"keyspace_hits:1\r\nkeyspace_misses:2\r\n", "keyspace_hits:0\r\nkeyspace_misses:0\r\n"} {
		if got := stats(r.scene, func() { r.expects(r.home(0), "INFO").replies(polls) }); !strings.Contains(got, want) {
			t.Errorf("INFO lacks %q: %q", want, got)
		}
		r.sends("CONFIG RESETSTAT\r\n")
		r.loop.runPosted()
	}
	r.expectsLookups("1/2")

	other := newScene(t)
	if got := stats(other, func() { other.server(polls) }); !strings.Contains(got, "keyspace_hits:70\r\nkeyspace_misses:80\r\n") {
		t.Errorf("a pool that does not reroute has %q", got)
	}
}
