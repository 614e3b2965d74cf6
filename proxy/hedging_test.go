package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/replica"
)

// newHedgingScene is newReadersScene for a pool in which reads are late after 10 ms.
func newHedgingScene(t *testing.T, readers ...int32) *poolScene {
	f := newReadersScene(t, readers...)
	f.hedge(replica.HedgeSettings{After: 10 * time.Millisecond, Percent: 100})
	return f
}

func (f *poolScene) hedge(settings replica.HedgeSettings) {
	cfg := *f.core.Config
	cfg.Hedges = map[string]replica.HedgeSettings{"main": settings}
	f.core.Reconfigure(&cfg)
}

// passes advances the clock, and runs the timers that become due.
func (f *poolScene) passes(d time.Duration) {
	for range d / time.Millisecond {
		f.runIteration()
	}
}

// counts checks the counts of late reads of a server.
func (f *poolScene) counts(server int, want metric.Hedges) {
	f.Helper()
	want.On = true
	if got := f.core.Stats().Servers[server].Hedges; got != want {
		f.Errorf("server %d has the counts %+v, want %+v", server, got, want)
	}
}

// lateRead sends a GET, and waits until it is late and pending on two replicas. It returns the numbers of these replicas, in
// the order in which they got the GET.
func (f *poolScene) lateRead() (first, second int) {
	f.Helper()
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	first, second = 2, 3
	if f.core.Servers.Server(3).InFlight() > 0 {
		first, second = 3, 2
	}
	f.passes(9 * time.Millisecond)
	if f.core.Servers.Server(int32(second)).InFlight() > 0 {
		f.Fatal("a read is sent again before it is late")
	}
	f.passes(2 * time.Millisecond)
	if f.core.Servers.Server(int32(first)).InFlight() != 1 || f.core.Servers.Server(int32(second)).InFlight() != 1 {
		f.Fatal("a late read is not pending on two replicas")
	}
	return first, second
}

func TestFirstReplyToLateReadCountsAndTheOtherIsDiscarded(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	first, second := f.lateRead()
	f.answers(second, "$1\r\nv\r\n")
	f.gets("$1\r\nv\r\n")
	f.sends("SET " + f.keyOf(0, "k") + " w\r\n")
	f.answers(first, "$3\r\nold\r\n")
	f.gets("")
	f.answers(0, "+OK\r\n")
	f.gets("+OK\r\n")
	f.counts(first, metric.Hedges{Sent: 1, Won: 1})

	first, second = f.lateRead()
	f.answers(first, "$2\r\nv")
	f.answers(second, "$3\r\nold\r\n")
	f.answers(first, "2\r\n")
	f.gets("$2\r\nv2\r\n")
	f.expectsInFlight("after all replies", 0, 0, 0, 0)
	if held := count(f.core, "copiedBytes"); held != 0 {
		t.Errorf("%d bytes of copied requests are left", held)
	}
}

func TestReplyThatHasBegunIsNotRequestedAgain(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	f.answers(3, "$100\r\nbeginning")
	f.passes(time.Second / 2)
	f.expectsInFlight("a slow reply", 0, 0, 0, 1)
}

func TestWritesAndOtherCommandsForThePrimaryAreNeverSentAgain(t *testing.T) {
	f := newHedgingScene(t, 0, 2, 3)
	k := f.keyOf(0, "k")
	for i, command := range []string{"SET " + k + " v", "DEL " + k, "INCR " + k, "GETDEL " + k, "TOUCH " + k, "EVAL_RO x 1 " + k, "MSET " + k + " v", "SORT " + k + " STORE " + k} {
		f.sends(command + "\r\n")
		f.passes(50 * time.Millisecond)
		f.expectsInFlight(command, i+1, 0, 0, 0)
	}
}

func TestErrorOfLateReadComesAfterBothServersHaveFailed(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	first, second := f.lateRead()
	f.loop.dialled[first].Closed(fmt.Errorf("reset"))
	f.gets("")
	f.answers(second, "$1\r\nv\r\n")
	f.gets("$1\r\nv\r\n")

	f = newHedgingScene(t, 2, 3)
	first, second = f.lateRead()
	f.loop.dialled[first].Closed(fmt.Errorf("reset"))
	f.loop.dialled[second].Closed(fmt.Errorf("reset"))
	if got, want := f.client.takeOutput(), fmt.Sprintf("-CLUSTERDOWN node \"a/r%d\"", first-1); !strings.HasPrefix(got, want) {
		t.Errorf("the client gets %q, want the error of the first server, %s", got, want)
	}

	f = newHedgingScene(t, 2, 3)
	first, second = f.lateRead()
	f.answers(second, "-LOADING Redis is loading the dataset in memory\r\n")
	f.gets("")
	f.answers(first, "$1\r\nv\r\n")
	f.gets("$1\r\nv\r\n")

	f = newHedgingScene(t, 2, 3)
	first, second = f.lateRead()
	f.answers(second, "-WRONGTYPE x\r\n")
	f.gets("-WRONGTYPE x\r\n")
	f.answers(first, "-WRONGTYPE x\r\n")
	f.gets("")
}

func TestLateReadGoesToAnotherReplicaThatIsNotLateIfPossible(t *testing.T) {
	f := newHedgingScene(t, 2)
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	f.passes(50 * time.Millisecond)
	f.expectsInFlight("a single replica", 0, 0, 1, 0)
	f.counts(2, metric.Hedges{})

	f = newHedgingScene(t, 2, 3)
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 2))
	f.passes(50 * time.Millisecond)
	f.expectsInFlight("both are late", 0, 0, 2, 2)

	f = newHedgingScene(t, 0, 2, 3)
	f.core.Servers.SetDown(3, "is not needed yet")
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 2))
	f.core.Servers.SetDown(3, "")
	f.passes(50 * time.Millisecond)
	f.expectsInFlight("one is not late", 1, 0, 1, 2)
}

func TestReadIsLateIfItTakesLongerThanMostOthers(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	f.hedge(replica.HedgeSettings{Percent: 100})
	get := "GET " + f.keyOf(0, "k") + "\r\n"
	for range 10 {
		f.sends(get + get)
		f.passes(3 * time.Millisecond)
		f.answers(2, "$1\r\nv\r\n")
		f.answers(3, "$1\r\nv\r\n")
	}
	f.sends(get)
	f.passes(2 * time.Millisecond)
	f.expectsInFlight("a read that is not late", 0, 0, 0, 1)
	f.passes(4 * time.Millisecond)
	f.expectsInFlight("a late read", 0, 0, 1, 1)
}

func TestLateReadOfAClientThatHasLeftIsNotSentAgain(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	f.s.Closed(nil)
	f.passes(50 * time.Millisecond)
	f.expectsInFlight("a client that has left", 0, 0, 0, 1)
}

func TestLatePartOfAnMGETIsSentAgain(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	a, b := f.keyOf(0, "k"), f.keyOf(1, "k")
	f.sends("MGET " + a + " " + b + "\r\n")
	f.answers(1, "*1\r\n$1\r\nB\r\n")
	f.passes(11 * time.Millisecond)
	f.expectsInFlight("a late part", 0, 0, 1, 1)
	f.answers(2, "*1\r\n$1\r\nA\r\n")
	f.answers(3, "*1\r\n$1\r\nX\r\n")
	f.gets("*2\r\n$1\r\nA\r\n$1\r\nB\r\n")
}

func TestLateReadsWaitForTheBudget(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	f.hedge(replica.HedgeSettings{After: 10 * time.Millisecond, Percent: 0})
	f.core.Servers.SetDown(2, "is late")
	for id := range int64(2) { // each client may have 32 pending replies
		f.newClient(2 + id).sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 32))
	}
	f.core.Servers.SetDown(2, "")
	f.passes(15 * time.Millisecond)
	f.expectsInFlight("more late reads than the budget allows", 0, 0, 32, 64)
	f.counts(3, metric.Hedges{Sent: 32, Refused: 32})
	f.hedge(replica.HedgeSettings{After: 10 * time.Millisecond, Percent: 100})
	f.sends(strings.Repeat("GET "+f.keyOf(0, "k")+"\r\n", 5)) // adds five to the budget
	f.passes(5 * time.Millisecond)
	f.counts(3, metric.Hedges{Sent: 37, Refused: 32})
}

func TestSlowLogNamesTheServerWhoseReplyCounts(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	first, second := f.lateRead()
	f.answers(second, "$1\r\nv\r\n")
	f.answers(first, "$1\r\nv\r\n")
	f.client.takeOutput()
	f.sends("RINGMAIN SLOWLOG\r\n")
	if got, want := f.client.takeOutput(), fmt.Sprintf("$6\r\nserver\r\n$4\r\na/r%d\r\n", second-1); !strings.Contains(got, want) {
		t.Errorf("the slow log %q lacks %q", got, want)
	}
}

func TestExplainMentionsTheSecondReplica(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	const line = "if the reply is late, now after 10ms: another server with a copy gets the command, too, and the first reply counts"
	for command, want := range map[string]bool{"GET " + f.keyOf(0, "k"): true, "SET " + f.keyOf(0, "k") + " v": false, "GET " + f.keyOf(1, "k"): false} {
		f.sends("RINGMAIN EXPLAIN " + command + "\r\n")
		if got := f.client.takeOutput(); strings.Contains(got, line) != want {
			t.Errorf("%s: %q", command, got)
		}
	}
}

func TestReloadTurnsHedgingOff(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	cfg := *f.core.Config
	cfg.Hedges = nil
	f.core.Reconfigure(&cfg)
	f.passes(50 * time.Millisecond)
	f.expectsInFlight("after a reload", 0, 0, 0, 1)
	f.answers(3, "$1\r\nv\r\n")
	f.gets("$1\r\nv\r\n")
	if got := f.core.Stats().Servers[3].Hedges; got != (metric.Hedges{}) {
		t.Errorf("the server still has the counts %+v", got)
	}
}

// Only the reads of pools that hedge are copied.
func TestReadsWithoutHedgingAreNotCopied(t *testing.T) {
	f := newReadersScene(t, 2, 3)
	f.sends("GET " + f.keyOf(0, "k") + "\r\n")
	if count(f.core, "copiedBytes") != 0 || f.s.cluster != nil {
		t.Error("the request was copied")
	}
}

func TestReadsThatMayBeSentTwiceAllocateNothing(t *testing.T) {
	f := newHedgingScene(t, 2, 3)
	f.client.keep = false
	request, reply := []byte("GET "+f.keyOf(0, "k")+"\r\n"), []byte("$1\r\nv\r\n")
	read := func() {
		f.s.Data(request)
		f.s.Data(request)
		f.loop.dialled[2].Data(reply)
		f.loop.dialled[3].Data(reply)
	}
	read()
	if n := testing.AllocsPerRun(100, read); n != 0 {
		t.Errorf("two reads allocate %v times", n)
	}
}
