package proxy

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/fanout"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// getsReplies checks the beginning of each line of the client's output, and that its connection is open.
func (f *forgetScene) getsReplies(want ...string) {
	f.Helper()
	got := strings.Split(f.client.takeOutput(), "\r\n")
	ok := len(got) == len(want)+1
	for i := 0; ok && i < len(want); i++ {
		ok = strings.HasPrefix(got[i], want[i])
	}
	if !ok {
		f.Errorf("the client gets %q, want %q", got, want)
	}
	if !f.s.Gone() && count(f.s, "copied") != 0 {
		f.Errorf("%d bytes are kept", count(f.s, "copied"))
	}
}

// offer sends input that the session must put off, and returns it.
func (f *forgetScene) offer(input string) string {
	f.Helper()
	if input = f.fill(input); f.sends(input) != input {
		f.Fatalf("%q does not wait", input)
	}
	return input
}

// failsOver reroutes the keys of server 0, without a record in the refuges.
func (f *forgetScene) failsOver() {
	f.announces()
	f.follows(servers.Use{Down: "does not answer"}, f.view(0))
}

func TestCacheGivesAnErrorInOrderWhereOtherPoolsDisconnect(t *testing.T) {
	f := newForgetScene(t)
	f.send("INCR @a", "GET @up", "GET @b", "SET @b "+strings.Repeat("x", 200)+" NX")
	f.expects(f.home(1), "GET "+f.up).replies("$-1\r\n")
	f.failsOver()
	f.expects(f.refuge, "GET "+f.b, "EXISTS "+f.a).replies("$1\r\nx\r\n:0\r\n")
	f.passes(session.MaxPause)
	f.getsReplies("-UNCERTAIN ", "$-1", "$1", "x", "-UNCERTAIN ")
	f.expectsNothing()
	f.expectsClosed(false)
}

func TestCommandIsNotRepeatedForTheAccountOfALaterLogin(t *testing.T) {
	f := newForgetScene(t)
	set := users.New(nil)
	set.Add(users.User{Name: "first", Access: command.AccessWrite}, "p", "")
	set.Add(users.User{Name: "second", Access: command.AccessWrite}, "p", "")
	f.core.Users, f.core.Local.Users = set, set
	f.send("AUTH first p", "GET @a", "AUTH second p")
	f.expects(f.home(0), "GET "+f.a).h.Closed(io.EOF)
	f.passes(3 * session.MaxPause)
	f.expectsNothing()
	f.getsReplies("+OK", "-CLUSTERDOWN ", "+OK")
}

func TestReadIsNotRepeatedWhereALaterWriteMayHaveChangedItsKey(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a", "GET @b", "INCR @a")
	f.expects(f.home(0), "GET "+f.a, "GET "+f.b, "INCR "+f.a).h.Closed(io.EOF)
	f.passes(3 * session.MaxPause)
	f.expects(f.home(0), "EXISTS "+f.a).replies(":1\r\n")
	f.expects(f.home(0), "GET "+f.b).replies("$-1\r\n")
	f.getsReplies("-CLUSTERDOWN ", "$-1", "-UNCERTAIN ")
}

func TestRefusedWriteOfACacheIsNotExecutedAfterALaterOne(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1", "SET @a 2")
	f.expects(f.home(0), f.fill("SET @a 1"), f.fill("SET @a 2")).replies(replyLoading + "+OK\r\n")
	f.passes(3 * session.MaxPause)
	f.expectsNothing()
	f.getsReplies("-LOADING ", "+OK")
}

func TestOnlyTheFailedPartOfAnMGETIsRepeated(t *testing.T) {
	f := newForgetScene(t)
	f.send("MGET @a @up @b", "SET @up new")
	f.expects(f.home(1), "MGET "+f.up, f.fill("SET @up new")).replies("*1\r\n$3\r\nold\r\n+OK\r\n")
	f.failsOver()
	f.expects(f.refuge, f.fill("MGET @a @b")).replies(replyLoading)
	f.passes(session.MaxPause)
	f.expects(f.refuge, f.fill("MGET @a @b")).replies("*2\r\n$-1\r\n$1\r\nb\r\n")
	f.getsReplies("*3", "$-1", "$3", "old", "$1", "b", "+OK")
}

func TestOnlyTheFailedPartOfAnEXISTSIsRepeated(t *testing.T) {
	f := newForgetScene(t)
	f.send("EXISTS @up @a @up", "DEL @up")
	f.expects(f.home(1), f.fill("EXISTS @up @up"), "DEL "+f.up).replies(":2\r\n:1\r\n")
	f.failsOver()
	f.expects(f.refuge, "EXISTS "+f.a).replies(":1\r\n")
	f.getsReplies(":3", ":1")
}

func TestMGETIsRepeatedWholeAfterAWriteThatIsRepeated(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @up new", "MGET @a @up")
	f.expects(f.home(1), f.fill("SET @up new"), "MGET "+f.up).replies(replyLoading + "*1\r\n$3\r\nold\r\n")
	f.expects(f.home(0), "MGET "+f.a).h.Closed(io.EOF)
	f.passes(session.MaxPause)
	f.expects(f.home(1), f.fill("SET @up new")).replies("+OK\r\n")
	f.expects(f.home(1), "MGET "+f.up).replies("*1\r\n$3\r\nnew\r\n")
	f.settle()
	f.expects(f.home(0), "MGET "+f.a).replies("*1\r\n$-1\r\n")
	f.getsReplies("+OK", "*2", "$-1", "$3", "new")
}

func TestRepeatedWriteOfAnotherKeyCostsAnMGETNothing(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @b 1", "MGET @a @up", "SET @up new")
	f.expects(f.home(1), "MGET "+f.up, f.fill("SET @up new")).replies("*1\r\n$3\r\nold\r\n+OK\r\n")
	f.expects(f.home(0), f.fill("SET @b 1"), "MGET "+f.a).replies(replyLoading)
	f.failsOver()
	f.expects(f.refuge, f.fill("SET @b 1"), "MGET "+f.a).replies("+OK\r\n*1\r\n$-1\r\n")
	f.getsReplies("+OK", "*2", "$-1", "$3", "old", "+OK")
}

func TestServerThatDoesNotWaitCostsACacheNoRead(t *testing.T) {
	f := forgetSceneOf(t, 65)
	f.core.Backends[64].Wait, f.core.Backends[64].Reroutes = 0, false // as in another pool; it shares a bit with server 0
	f.send("GET @a", "PING")
	f.loses(f.home(0), "GET "+f.a)
	f.passes(3 * session.MaxPause)
	f.expects(f.home(0), "GET "+f.a).replies("$-1\r\n")
	f.getsReplies("$-1", "+PONG")
}

func TestCacheRepeatsNoWriteAfterOneThatFollowsAReload(t *testing.T) {
	f := newForgetScene(t)
	f.send("SET @a 1")
	reloaded := *f.core.Backends[0]
	reloaded.Wait, reloaded.Reroutes = 0, false
	f.core.Backends[0] = &reloaded
	f.send("SET @a 2")
	f.expects(f.home(0), f.fill("SET @a 1"), f.fill("SET @a 2")).replies(replyLoading + "+OK\r\n")
	f.passes(3 * session.MaxPause)
	f.expectsNothing()
	f.getsReplies("-LOADING ", "+OK")
}

func TestSilentServerCostsAPipelineOneLimit(t *testing.T) {
	f := newForgetScene(t)
	f.send("GET @a")
	var input string
	hangs := func(d time.Duration) { // no new connection is accepted
		for end := f.loop.now.Add(d); f.loop.now.Before(end); input = f.sends(input) {
			f.runIteration()
			for _, w := range f.conns {
				if w.aborted && !w.closed {
					w.closed = true
					w.h.Closed(ioloop.ErrAborted)
				}
			}
		}
	}
	hangs(2 * time.Second)
	input = f.offer("SET @a 1\r\nGET @b\r\n")
	other := f.newClient(2)
	other.sends("GET " + f.up + "\r\n")
	f.conns[1].replies("$-1\r\n")
	other.gets("$-1\r\n")
	f.gets("")
	hangs(forgetLimit - time.Second)
	if got := f.client.text.String(); strings.Count(got, "(timeouts.reroute)") != 3 {
		t.Errorf("the client gets %q", got)
	}
	f.getsReplies("-CLUSTERDOWN ", "-CLUSTERDOWN ", "-CLUSTERDOWN ")
	f.expectsClosed(false)
}

func TestLostWatchInACacheIsNil(t *testing.T) {
	f := newForgetScene(t)
	f.send("WATCH @a")
	f.failsOver()
	f.getsReplies("+OK")
	f.send("MULTI", "SET @a 1", "EXEC")
	f.expectsNothing()
	f.getsReplies("+OK", "+QUEUED", "*-1")
}

func TestTransactionThatHasWaitedInVainIsNotExecuted(t *testing.T) {
	for _, c := range []struct{ before, waits, after, want string }{
		{"", "WATCH @a\r\n", "MULTI\r\nSET @a 1\r\nEXEC\r\n", "-CLUSTERDOWN ,+OK,+QUEUED,*-1"},
		{"MULTI\r\nSET @a 1\r\n", "EXEC\r\n", "EXEC\r\n", "+OK,+QUEUED,-CLUSTERDOWN ,-ERR EXEC without MULTI"},
	} {
		f := newForgetScene(t)
		f.announces()
		f.sends(f.fill(c.before))
		input := f.offer(c.waits)
		f.passes(forgetLimit)
		f.sends(input)
		f.failsOver()
		if c.before != "" { // its EXEC has failed
			f.expects(f.refuge, "UNLINK "+f.a).replies(":0\r\n")
		}
		f.sends(f.fill(c.after))
		f.expectsNothing()
		f.getsReplies(strings.Split(c.want, ",")...)
	}
}

func TestCommandsStopWaitingWhenAChangeIsOverdue(t *testing.T) {
	f := newForgetScene(t)
	f.core.Servers.Hold(0, 0, f.view(), []router.Place{f.home(0)}, func() {})
	f.settle()
	input := f.offer("GET @a\r\n")
	f.core.Servers.Refuse(0, "cannot be used yet")
	f.sends(input)
	f.getsReplies("-CLUSTERDOWN ")
}

func TestCopiesOfACachesRequestsAreReused(t *testing.T) {
	core, loop := newTestCore(t, 1)
	core.Waits = true
	core.Backends[0].Wait, core.Backends[0].Reroutes = forgetLimit, true
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(&fakeConn{}, nil)
	for _, size := range []int{10, 500, 20_000} {
		request, reply := resp.AppendCommand(nil, "SET", "k", strings.Repeat("x", size)), []byte("+OK\r\n")
		allocations := func() float64 {
			return testing.AllocsPerRun(20, func() {
				s.Data(request)
				loop.dialled[0].Data(reply)
			})
		}
		core.Waits = false
		usual := allocations()
		if core.Waits = true; allocations() > usual || count(core, "copiedBytes") != 0 {
			t.Errorf("with %d bytes, there are more than %v allocations, or %d bytes are kept", size, usual, count(core, "copiedBytes"))
		}
	}
}

func TestOnlyAServersShortReplyIsHeldInACache(t *testing.T) {
	f := newForgetScene(t)
	value := strings.Repeat("v", 40_000)
	f.send("GET @a")
	server := f.expects(f.home(0), "GET "+f.a)
	server.replies("$40000\r\n" + value)
	f.gets("")
	server.replies("\r\n")
	f.gets("$40000\r\n" + value + "\r\n")

	// A merge needs two slices for these keys. Its servers have answered, so holding the first would only cost a copy.
	keys := strings.Repeat(" "+f.a, fanout.SliceUnits)
	f.sends(request(strings.Fields("MGET" + keys + " " + f.up)...))
	f.settle()
	f.expects(f.home(0), "MGET"+keys).replies(fmt.Sprintf("*%d\r\n", fanout.SliceUnits) + strings.Repeat("$-1\r\n", fanout.SliceUnits))
	f.expects(f.home(1), "MGET "+f.up).h.Data([]byte("*1\r\n$-1\r\n"))
	if got := f.client.takeOutput(); got == "" || f.s.Pending() == 0 {
		t.Errorf("after one slice, the client has %d bytes, and %d replies are pending", len(got), f.s.Pending())
	}
}

func TestHoldingACachesReplyAllocatesNoCopy(t *testing.T) {
	core, loop := newTestCore(t, 1)
	core.Waits = true
	core.Backends[0].Wait, core.Backends[0].Reroutes = forgetLimit, true
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(&fakeConn{}, nil)
	request, reply := resp.AppendCommand(nil, "GET", "k"), []byte("$40000\r\n"+strings.Repeat("v", 40_000)+"\r\n")
	if n := testing.AllocsPerRun(20, func() {
		s.Data(request)
		loop.dialled[0].Data(reply[:100])
		loop.dialled[0].Data(reply[100:])
	}); n > 4 { // the list of its chunks grows, but joining and storing them again would take 7
		t.Errorf("there are %v allocations", n)
	}
}
