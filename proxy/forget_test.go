package proxy

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// forgetScene is a rerouteScene in a fleet whose commands wait. Server 0 is going to fail. It owns the keys a and b, and up is a key of
// another server.
type forgetScene struct {
	*rerouteScene
	a, b, up string
	refuge   router.Place // of a and b
}

const forgetLimit = 10 * time.Second

func newForgetScene(t *testing.T) *forgetScene { return forgetSceneOf(t, 3) }

func forgetSceneOf(t *testing.T, servers int) *forgetScene {
	f := &forgetScene{rerouteScene: newRerouteScene(t, servers)}
	f.core.Waits = true
	for _, opt := range f.core.Backends {
		opt.Wait, opt.Reroutes = forgetLimit, true
	}
	*private[int](f.s, "replyEstimate") = 0
	f.a, f.b = f.twoKeys(0)
	f.up = f.keyOf(1, "up")
	f.refuge = f.core.Servers.Snapshot().WithView(0, f.view(0)).Pick(0, []byte(f.a))
	for server := range int32(3) {
		f.core.Servers.Server(server).Conn(2, 0)
		f.core.Servers.Server(server).Conn(2, testRefuge)
	}
	f.settle()
	return f
}

// settle also answers the PING with which a pool that waits ends each handshake.
func (f *forgetScene) settle() {
	f.rerouteScene.settle()
	for _, w := range f.conns {
		if len(w.requests) > 0 && w.requests[0] == "PING" {
			w.requests = w.requests[1:]
			w.replies("+PONG\r\n")
		}
	}
	f.rerouteScene.settle()
}

// fill replaces @a, @b and @up by the keys.
func (f *forgetScene) fill(text string) string {
	return strings.NewReplacer("@a", f.a, "@b", f.b, "@up", f.up).Replace(text)
}

// send sends commands, all of which must be executed at once.
func (f *forgetScene) send(commands ...string) {
	f.Helper()
	var input []byte
	for _, c := range commands {
		input = resp.AppendCommand(input, strings.Fields(f.fill(c))...)
	}
	for left := string(input); left != ""; f.settle() {
		before := len(left)
		if left = f.sends(left); len(left) == before {
			f.Fatalf("%.40q is not executed", left)
		}
	}
	f.settle()
}

// passes lets time pass.
func (f *forgetScene) passes(d time.Duration) {
	for end := f.loop.now.Add(d); f.loop.now.Before(end); f.settle() {
		f.loop.now = f.loop.now.Add(session.MaxPause)
	}
}

func (f *forgetScene) follows(use servers.Use, view router.View) {
	f.core.Servers.Follow(0, &servers.Plan{View: view, Uses: []servers.Use{use, {Address: "b"}, {Address: "c"}}, Held: -1})
	f.settle()
	f.passes(3 * session.MaxPause)
}

// announces takes server 0 out, and reroutes gives its keys their refuges.
func (f *forgetScene) announces() {
	f.follows(servers.Use{Down: "does not answer", Pending: true}, router.View{Out: router.NewServerSet(0), Refuge: testRefuge})
}

func (f *forgetScene) reroutes() {
	f.follows(servers.Use{Down: "does not answer", Recorded: true}, f.view(0))
}

// confirms expects that the refuge is asked to record keys, and says how many of them it has.
func (f *forgetScene) confirms(found int, keys ...string) {
	f.Helper()
	f.gets("")
	f.settle()
	f.expects(f.refuge, adds(keys...), "EXISTS "+strings.Join(keys, " ")).replies(fmt.Sprintf(":1\r\n:%d\r\n", found))
	f.settle()
}

func (f *forgetScene) getsUncertain() {
	f.Helper()
	if got := f.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || strings.Count(got, "\n") != 1 || f.client.closed || f.client.aborted {
		f.Errorf("the client got %q, and no single UNCERTAIN on an open connection", got)
	}
}

func TestPlainWriteUnderWaySucceedsOnceItsKeyIsRecorded(t *testing.T) {
	for request, reply := range map[string]string{
		"SET @a 1": "+OK", "SET @a 1 PX 5": "+OK", "SETEX @a 5 1": "+OK", "PSETEX @a 5 1": "+OK", "MSET @a 1": "+OK",
		"DEL @a": ":0", "UNLINK @a": ":0", "EXPIRE @a 5": ":0", "PEXPIRE @a 5": ":0",
	} {
		for found := range 2 { // a value in the refuge is newer, and stays
			f := newForgetScene(t)
			f.send(request)
			f.announces()
			f.expectsNothing()
			f.reroutes()
			f.confirms(found, f.a)
			f.gets(reply + "\r\n")
			f.expectsNothing()
			stats := f.core.Stats()
			if got := stats.Servers[0].Waited.Ends; got != [metric.WaitEnds]uint64{metric.WaitForgotten: 1} || count(f.s, "copied") != 0 {
				t.Errorf("%s: the waits are %v, and %d bytes are kept", request, got, count(f.s, "copied"))
			}
		}
	}
}

func TestOtherWritesUnderWayStayUncertain(t *testing.T) {
	for _, request := range []string{"SET @a 1 NX", "SET @a 1 EX 0", "INCR @a", "EXPIRE @a 5 GT", "GETDEL @a", "MSETNX @a 1", "EVAL return(1) 1 @a"} {
		f := newForgetScene(t)
		f.send(request)
		f.announces()
		f.getsUncertain()
	}
	f := newForgetScene(t)
	f.send("MULTI", "SET @a 1", "EXEC")
	f.gets("+OK\r\n+QUEUED\r\n")
	f.announces()
	f.getsUncertain()
}

func TestWriteUnderWayInADatabaseThatIsNotReroutedStaysUncertain(t *testing.T) {
	f := newForgetScene(t)
	f.s.Client().Database = 1
	f.core.Servers.Server(0).Conn(2, 1)
	f.settle()
	f.send("SET @a 1")
	f.announces()
	f.getsUncertain()
}

func TestSplitWriteKeepsTheCountsOfItsOtherParts(t *testing.T) {
	f := newForgetScene(t)
	f.send("DEL @up @a @up @b")
	f.expects(f.home(1), f.fill("DEL @up @up")).replies(":1\r\n")
	f.reroutes()
	f.confirms(0, f.a, f.b)
	f.gets(":1\r\n")
	f.expectsNothing()
}

func TestSplitWriteStaysUncertainIfAServerRefusesItsPart(t *testing.T) {
	f := newForgetScene(t)
	f.send("MSET @up 1 @a 1")
	f.expects(f.home(1), f.fill("MSET @up 1")).replies("-OOM full\r\n")
	f.reroutes()
	f.getsUncertain()
}

func TestLargeWriteUnderWayOnlyKeepsItsKey(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a " + strings.Repeat("v", session.HugeRequest))
	if kept := count(f.s, "copied"); kept > 100 {
		t.Errorf("%d bytes are kept", kept)
	}
	f.reroutes()
	f.confirms(0, f.a)
	f.gets("+OK\r\n")
}

func TestEachOfVeryManyKeysIsRecorded(t *testing.T) {
	f := newForgetScene(t)
	var keys []string
	for i := range 2 * session.MinMissing {
		keys = append(keys, fmt.Sprint(f.a, i))
	}
	input := string(resp.AppendCommand(nil, slices.Concat([]string{"UNLINK"}, keys, []string{f.up})...))
	left := f.sends(input[:100]) + input[100:]
	if f.s.LongRequest() == nil {
		t.Fatal("the request is not processed in slices")
	}
	for left != "" {
		left = f.sends(left)
	}
	f.expects(f.home(1), "UNLINK "+f.up).replies(":1\r\n")
	f.reroutes()
	for rest := keys; len(rest) > 0; rest = rest[1024:] {
		f.confirms(0, rest[:1024]...)
	}
	f.gets(":1\r\n")
}

func TestTenantsWriteIsRecordedWithItsPrefix(t *testing.T) {
	f := newForgetScene(t)
	set := users.New(nil)
	set.Add(users.User{Name: "shop", Access: command.AccessWrite, KeyPrefix: f.a}, "p", "")
	f.core.Users, f.core.Local.Users = set, set
	f.scene = f.newClient(2)
	f.send("AUTH shop p")
	f.gets("+OK\r\n")
	f.send("SET k 1")
	f.reroutes()
	f.confirms(0, f.a+"k")
	f.gets("+OK\r\n")
}

func TestLaterCommandsFollowTheRecordOfAWrite(t *testing.T) {
	f := newForgetScene(t)
	f.send("CLIENT REPLY SKIP", "SET @a 1", "DEL @b", "GET @a")
	f.reroutes()
	server := f.expects(f.refuge, adds(f.a), "EXISTS "+f.a, adds(f.b), "EXISTS "+f.b)
	server.replies(":1\r\n:0\r\n")
	f.expectsNothing()
	server.replies(":1\r\n:0\r\n")
	f.expects(f.refuge, "GET "+f.a).replies("$-1\r\n")
	f.gets(":0\r\n$-1\r\n")
}

func TestWritesOfAPipelineAreForgottenInOneRoundTrip(t *testing.T) {
	f := forgetSceneOf(t, 3)
	var keys, pipeline []string
	for i := range 40 {
		keys = append(keys, f.keyOf(0, fmt.Sprint("k", i, "-")))
		pipeline = append(pipeline, "SET "+keys[i]+" 1", "GET @b")
	}
	f.send(append(pipeline[:40], "DEL "+strings.Join(keys[20:], " "))...)
	f.failsOver()
	asked, refuges := 0, 0
	for _, w := range f.conns {
		before := asked
		for _, request := range w.requests {
			if names, found := strings.CutPrefix(request, "EXISTS "); found {
				asked += len(strings.Fields(names))
			}
		}
		refuges += min(1, asked-before)
	}
	if asked != len(keys) || refuges != 2 {
		t.Errorf("before the first reply, %d refuges are asked about %d of %d keys", refuges, asked, len(keys))
	}
}

func TestWriteReplacesWhatAnEarlierReadHasSeenInTheRefuge(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a", "SET @a 1", "SET @b 1")
	f.reroutes()
	f.expects(f.refuge, adds(f.b), "EXISTS "+f.b, adds(f.a), "GET "+f.a).replies(":1\r\n:1\r\n:1\r\n$5\r\nother\r\n")
	f.gets("$5\r\nother\r\n")
	f.expects(f.refuge, "EXISTS "+f.a).replies(":1\r\n")
	f.gets("")
	f.expects(f.refuge, "UNLINK "+f.a).replies(":1\r\n")
	f.settle()
	f.gets("+OK\r\n+OK\r\n")
	f.expectsNothing()
}

// loses closes the connection on which a request is pending, although its server goes on.
func (f *forgetScene) loses(p router.Place, requests ...string) {
	f.Helper()
	w := f.expects(p, requests...)
	w.closed, w.aborted = true, true
	w.h.Closed(io.EOF)
}

// losesUnsent closes the connection to a place before the kernel has accepted the latest requests.
func (f *forgetScene) losesUnsent(p router.Place) {
	for _, w := range f.conns {
		if w.place == p && !w.closed {
			w.closed, w.aborted = true, true
			w.h.Closed(io.EOF)
		}
	}
}

func TestWriteStaysUncertainIfItsServerStaysInUse(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	f.loses(f.home(0), "SET "+f.a+" 1")
	f.passes(2 * session.MaxPause)
	f.expects(f.home(0), "UNLINK "+f.a)
	f.getsUncertain()
}

func TestWriteStaysUncertainIfItsRefugeStaysInUse(t *testing.T) {
	f := newForgetScene(t)
	f.reroutes()
	f.send("DEL @a")
	f.loses(f.refuge, adds(f.a), "DEL "+f.a)
	f.passes(2 * session.MaxPause)
	f.expects(f.refuge, adds(f.a), "UNLINK "+f.a)
	f.getsUncertain()
}

func TestWriteInARefugeIsCompletedOnTheServerThatHasReturned(t *testing.T) {
	f := newForgetScene(t)
	f.reroutes()
	f.send("SET @a 1")
	f.loses(f.refuge, adds(f.a), "SET "+f.a+" 1")
	f.follows(servers.Use{Address: "a"}, f.view())
	f.expects(f.home(0), "EXISTS "+f.a).replies(":1\r\n")
	f.gets("")
	f.expects(f.home(0), "UNLINK "+f.a).replies(":1\r\n")
	f.settle()
	f.gets("+OK\r\n")
}

func TestWriteIsNotAcknowledgedBeforeAReplyWithAnOlderValue(t *testing.T) {
	for _, wait := range []time.Duration{forgetLimit, 0} { // after a reload to 0, no copy of the read is kept
		f := newForgetScene(t)
		f.send("MSET @a 1 @up 1")
		f.loses(f.home(0), "MSET "+f.a+" 1")
		f.passes(2 * session.MaxPause)
		if wait == 0 {
			for i, opt := range f.core.Backends {
				reloaded := *opt
				reloaded.Wait = wait
				f.core.Backends[i] = &reloaded
			}
		}
		f.send("GET @a")
		f.expects(f.home(0), "GET "+f.a).replies("$3\r\nold\r\n")
		f.announces()
		f.expects(f.home(1), "MSET "+f.up+" 1").replies("+OK\r\n")
		f.reroutes()
		if got := f.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || !strings.HasSuffix(got, "old\r\n") {
			t.Errorf("with a limit of %v, the client got %q", wait, got)
		}
	}
}

func TestWriteIsUncertainWhenItsWaitEnds(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	f.announces()
	f.passes(forgetLimit - time.Second)
	f.gets("")
	f.passes(time.Second)
	f.getsUncertain()
	f.forwards(f.home(1), "GET "+f.up, "$-1\r\n")
	if got := f.core.Stats().Servers[0].Waited; got.Ends != [metric.WaitEnds]uint64{metric.WaitFailed: 1} || got.Latest.Longest != forgetLimit {
		t.Errorf("the waits are %+v", got)
	}
}

func TestWriteIsUncertainAtOnceIfNothingCanTakeOver(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	f.follows(servers.Use{Down: "does not answer"}, router.View{Out: router.NewServerSet(0), Refuge: testRefuge})
	f.getsUncertain()
}

func TestWriteWaitsUntilARefugeHasAcceptedTheRecord(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	f.reroutes()
	f.expects(f.refuge, adds(f.a), "EXISTS "+f.a).replies("-NOPERM no scripts\r\n:0\r\n")
	f.passes(5 * session.MaxPause)
	f.gets("")
	w := f.conns[slices.IndexFunc(f.conns, func(w *serverConn) bool { return len(w.requests) > 0 })]
	if !strings.HasPrefix(w.requests[0], "SET __ringmain:record:") {
		t.Errorf("the refuge got %q", w.requests)
	}
	w.replies("+OK\r\n:0\r\n")
	f.settle()
	f.gets("+OK\r\n")
}

func TestWaitsOfReadsAreCountedForTheServerThatHasFailed(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a")
	f.announces()
	other := f.newClient(2)
	left := other.sends("GET " + f.b + "\r\n")
	f.reroutes()
	f.expects(f.refuge, adds(f.a), "GET "+f.a).replies(":1\r\n$-1\r\n")
	f.passes(session.MaxPause)
	other.sends(left)
	f.expects(f.refuge, adds(f.b), "GET "+f.b).replies(":1\r\n$-1\r\n")
	for number, s := range f.core.Stats().Servers {
		want := [metric.WaitEnds]uint64{}
		if number == 0 {
			want[metric.WaitServed] = 2
		}
		if s.Waited.Ends != want {
			t.Errorf("server %d has the waits %v, want %v", number, s.Waited.Ends, want)
		}
	}
}

func TestWaitIsNotCountedForAServerThatSharesTheBit(t *testing.T) {
	f := forgetSceneOf(t, 65)
	f.core.Servers.Server(64).SetDown("does not answer")
	f.send("GET @a")
	f.loses(f.home(0), "GET "+f.a)
	f.passes(3 * session.MaxPause)
	f.expects(f.home(0), "GET "+f.a).replies("$-1\r\n")
	if stats := f.core.Stats().Servers; stats[0].Waited.Ends[metric.WaitServed] != 1 {
		t.Errorf("the server has the waits %v, and the other one %v", stats[0].Waited.Ends, stats[64].Waited.Ends)
	}
}

func TestWaitOfACommandThatToleratesAnOutageIsCountedForItsServer(t *testing.T) {
	f := newForgetScene(t)
	f.send("SCRIPT LOAD x")
	for _, server := range []int{1, 2} {
		f.expects(f.home(server), "SCRIPT LOAD x").replies("$40\r\n11f6ad8ec52a2984abaafd7c3b516503785c2072\r\n")
	}
	f.passes(time.Second)
	f.announces()
	f.getsReplies("$40", "11f6")
	if stats := f.core.Stats().Servers; stats[0].Waited.Ends[metric.WaitServed] != 1 {
		t.Errorf("the server has the waits %v, and the last one %v", stats[0].Waited.Ends, stats[2].Waited.Ends)
	}
}

func TestUnsentWriteIsForgottenIfASplitWriteHasOvertakenIt(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a")
	f.expects(f.home(0), "GET "+f.a).replies("$-1\r\n")
	f.gets("$-1\r\n")
	f.sends(f.fill("SET @a 1\r\nDEL @a @up\r\n"))
	f.losesUnsent(f.home(0))
	f.announces()
	f.expects(f.home(1), "DEL "+f.up).replies(":1\r\n")
	f.reroutes()
	f.gets("")
	f.expects(f.refuge, adds(f.a), "EXISTS "+f.a, adds(f.a), "EXISTS "+f.a).replies(":1\r\n:0\r\n:1\r\n:0\r\n")
	f.settle()
	f.getsReplies("+OK", ":1")
}

func TestRestartCostsNoCommandIfNoPlanReroutes(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a", "SET @a 1", "GET @a")
	f.follows(servers.Use{Address: "d"}, f.view()) // whose run id is another one
	restarted := router.Place{Server: 3}
	f.expects(restarted, "GET "+f.a).replies("$-1\r\n")
	f.expects(restarted, "EXISTS "+f.a).replies(":0\r\n")
	f.expects(restarted, "GET "+f.a).replies("$-1\r\n")
	f.gets("$-1\r\n+OK\r\n$-1\r\n")
}

func TestLargeWriteThatAwaitsItsConnectionSurvivesARestart(t *testing.T) {
	f := newForgetScene(t)
	f.follows(servers.Use{Address: "a", RunID: "a"}, f.view())
	f.sends(string(resp.AppendCommand(nil, "SET", f.a, strings.Repeat("v", session.HugeRequest))))
	f.announces()
	f.follows(servers.Use{Address: "d", RunID: "d"}, f.view())
	f.expects(router.Place{Server: 3}, "EXISTS "+f.a).replies(":0\r\n")
	f.settle()
	f.gets("+OK\r\n")
}

func TestWriteStaysUncertainIfItsKeyHasMoved(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	f.announces()
	list, err := f.core.Servers.Snapshot().List(0, []router.Slot{{Index: 1, Name: "b", Weight: 1}, {Index: 2, Name: "c", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	f.core.Servers.Follow(0, &servers.Plan{List: list, Uses: []servers.Use{{}, {Address: "b"}, {Address: "c"}}, Held: -1})
	f.passes(3 * session.MaxPause)
	f.expects(f.s.Place([]byte(f.a)), "UNLINK "+f.a)
	f.getsUncertain()
}
