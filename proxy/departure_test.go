package proxy

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/state/record"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
	"ringmain/router"
)

const releaseScript = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`

// leavingScene is a forgetScene that keeps the client's unused input, as a driver does. Its core has the patterns of a quorumScene.
type leavingScene struct {
	*forgetScene
	locks *fakeExecutor
	input string
}

func newLeavingScene(t *testing.T) *leavingScene {
	f, q := &leavingScene{forgetScene: newForgetScene(t)}, newQuorumScene(t, 1)
	f.core.QuorumKeys, f.locks = q.core.QuorumKeys, q.locks
	return f
}

// pipelines sends commands in one piece. RELEASE stands for the text of a lock library's script, and BIG for a value that fills the window.
func (f *leavingScene) pipelines(commands ...string) {
	for _, c := range commands {
		words := strings.Fields(f.fill(c))
		for i := range words {
			words[i] = strings.NewReplacer("RELEASE", releaseScript, "BIG", bigValue).Replace(words[i])
		}
		f.input += request(words...)
	}
	f.runs(time.Millisecond)
}

var bigValue = strings.Repeat("x", 300_000)

// runs lets time pass in steps that the loop does not take for stalls.
func (f *leavingScene) runs(d time.Duration) {
	for end := f.loop.now.Add(d); f.loop.now.Before(end); f.runIteration() {
		if f.input != "" && !f.client.paused {
			f.input = f.sends(f.input)
		}
		f.client.kept = len(f.input)
		f.settle()
	}
}

// givesUp closes the connection after the first command has waited for server 0.
func (f *leavingScene) givesUp() {
	f.runs(2 * session.HoldUp)
	f.s.PeerLeft(true)
	f.runs(3 * time.Millisecond)
	f.s.HalfClosed()
}

// takeRequests returns what all servers have got, in the order of their connections, and answers nothing.
func (f *leavingScene) takeRequests() (all []string) {
	for _, w := range f.conns {
		for _, r := range w.requests {
			all = append(all, strings.ReplaceAll(r, bigValue, "BIG"))
		}
		w.requests = nil
	}
	return all
}

func (f *leavingScene) serversGet(want ...string) {
	f.Helper()
	if got := f.takeRequests(); fmt.Sprint(got) != f.fill(fmt.Sprint(want)) {
		f.Errorf("the servers get %.200q, want %q", got, want)
	}
}

// server returns the first connection to a home.
func (f *leavingScene) server(number int) *serverConn { return f.conns[number] }

func TestClientThatReadsNoMoreHasItsPipelineExecuted(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG", "DEL @up", "EVAL RELEASE 1 lock:a token")
	f.s.PeerLeft(false)
	f.runs(session.HoldUp / 2)
	f.server(0).replies("+OK\r\n")
	f.runs(2 * time.Millisecond)
	f.serversGet("SET @a BIG", "DEL @up")
	f.expectsClosed(false)
	f.server(1).replies(":1\r\n")
	f.runs(2 * time.Millisecond)
	f.s.HalfClosed()
	if len(f.locks.calls) != 1 {
		t.Errorf("the quorum gets %v", f.locks.calls)
	}
	f.expectsClosed(true)
}

func TestInputBehindAQuorumsRoundIsExecutedAfterItsEnd(t *testing.T) {
	const deletions = 100 // several windows
	for _, reads := range []bool{true, false} {
		f := newLeavingScene(t)
		release := []string{"EVAL RELEASE 1 lock:a token"}
		f.pipelines(slices.Concat(release, release, slices.Repeat([]string{"DEL @up"}, deletions), release)...)
		f.s.PeerLeft(reads)
		f.s.HalfClosed()
		releases, deleted := 0, 0
		for range 20 {
			if len(f.locks.calls) > releases {
				releases++
				f.locks.calls[releases-1].done([]byte(":1\r\n"))
			}
			if n := len(f.takeRequests()); n > 0 {
				deleted += n
				f.server(1).replies(strings.Repeat(":1\r\n", n))
			}
			if releases < 3 {
				f.expectsClosed(false)
			}
			f.runs(time.Millisecond)
		}
		if f.expectsClosed(true); releases != 3 || deleted != deletions {
			t.Errorf("%d locks are released, and %d keys deleted", releases, deleted)
		}
	}
}

func TestClientThatReadsNoMoreKeepsItsSessionOnlyForWrites(t *testing.T) {
	for input, closes := range map[string]bool{"GET @a": true, "SET lock:a token NX PX 5": true, "INCR @a": false} {
		f := newLeavingScene(t)
		f.pipelines(input)
		f.s.PeerLeft(false)
		f.s.HalfClosed()
		f.expectsClosed(closes)
	}
}

func TestRestOfAPipelineThatASilentServerHasHeldIsDroppedInAnyPool(t *testing.T) {
	for _, pool := range []struct {
		wait     time.Duration
		reroutes bool
	}{{forgetLimit, true}, {0, true}, {forgetLimit, false}, {0, false}} {
		for _, closesFirst := range []bool{false, true} {
			f := newLeavingScene(t)
			f.core.Waits = pool.wait > 0 || pool.reroutes
			for _, opt := range f.core.Backends {
				opt.Wait, opt.Reroutes = pool.wait, pool.reroutes
			}
			f.pipelines("SET @a BIG", "SET @up older", "GET @up", "EVAL RELEASE 1 lock:a token", "SET lock:b token NX PX 5")
			if closesFirst {
				f.s.PeerLeft(true)
				f.runs(2 * session.HoldUp)
			} else {
				f.givesUp()
			}
			if pool.reroutes {
				f.serversGet("SET @a BIG", "UNLINK @up")
			} else {
				f.serversGet("SET @a BIG")
			}
			f.server(0).replies("+OK\r\n")
			f.runs(5 * time.Millisecond)
			f.locks.expects(t, "eval: EVAL "+releaseScript+" 1 lock:a token, keys at [3], RESP2")[0].done([]byte(":1\r\n"))
			f.runs(5 * time.Millisecond)
			f.s.HalfClosed()
			f.serversGet()
			f.getsReplies("+OK", "-"+session.ErrDropped, "-"+session.ErrDropped, ":1", "-"+session.ErrDropped)
			f.expectsClosed(true)
		}
	}
}

func TestCloseJustAfterASilenceStillDropsTheRest(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG", "INCR @up")
	f.runs(2 * session.HoldUp)
	f.server(0).replies("+OK\r\n")
	f.s.PeerLeft(true)
	f.runs(5 * time.Millisecond)
	f.getsReplies("+OK", "-"+session.ErrDropped)
}

func TestEarlierSilenceDropsNothing(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG", "GET @up")
	f.runs(2 * session.HoldUp)
	f.server(0).replies("+OK\r\n")
	f.runs(2 * time.Millisecond)
	f.server(1).replies("$-1\r\n")
	f.pipelines("SET @a BIG", "INCR @up")
	f.s.PeerLeft(true)
	f.server(0).replies("+OK\r\n")
	f.runs(2 * time.Millisecond)
	f.serversGet("SET @a BIG", "SET @a BIG", "GET @up", "INCR @up")
}

func TestOutageThatAnIdleClientHasSurvivedDropsNothing(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("GET @a")
	f.announces()
	f.takeRequests()
	f.runs(2 * session.HoldUp)
	f.core.Servers.SetDown(0, "")
	f.serves(router.View{})
	f.runs(session.HoldUp)
	f.expects(f.home(0), "GET "+f.a).replies("$-1\r\n")
	f.getsReplies("$-1")
	f.s.PeerLeft(true)
	f.pipelines("INCR @up")
	f.serversGet("INCR @up")
}

func TestOtherWaitsDropNothing(t *testing.T) {
	for name, begin := range map[string]func(f *leavingScene) (end func()){
		"a quorum's round": func(f *leavingScene) func() {
			f.pipelines("SET lock:a token NX PX 5")
			return func() { f.locks.calls[0].done(session.ReplyOK) }
		},
		"a planned pause": func(f *leavingScene) func() {
			f.core.Servers.Server(1).Hold()
			return f.core.Servers.Server(1).Release
		},
		"a distant server": func(f *leavingScene) func() {
			server := f.core.Servers.Server(0)
			*private[time.Duration](server.Conn(2, 0), "handshake.began") -= 4 * session.HoldUp
			f.pipelines("SET @a BIG")
			return func() { f.server(0).replies("+OK\r\n") }
		},
	} {
		f := newLeavingScene(t)
		f.newClient(2).sends("GET " + f.keyOf(2, "k") + "\r\n") // another server is silent meanwhile
		end := begin(f)
		f.pipelines("INCR @up")
		f.s.PeerLeft(true)
		f.runs(3 * session.HoldUp)
		end()
		f.runs(2 * time.Millisecond)
		if got := f.server(1).requests; len(got) != 1 || got[0] != "INCR "+f.up {
			t.Errorf("after %s, the server gets %q", name, got)
		}
	}
}

func TestWaitingWriteOfAClientThatHasLeftIsNotSent(t *testing.T) {
	f := newLeavingScene(t)
	f.announces()
	f.pipelines("SET @a 1")
	f.givesUp()
	f.getsReplies("-" + session.ErrDropped)
	f.expectsClosed(true)
	f.reroutes()
	f.expects(f.refuge, adds(f.a), "UNLINK "+f.a)
	f.expectsNothing()
}

func TestRefusedWriteOfAClientThatHasLeftIsNotRepeatedInAPoolThatWaits(t *testing.T) {
	f := newLeavingScene(t)
	for _, opt := range f.core.Backends {
		opt.Reroutes = false
	}
	f.pipelines("SET @a old", "BLPOP @b 0")
	f.server(0).replies(replyLoading)
	f.core.Servers.SetDown(0, "does not answer")
	f.takeRequests()
	f.givesUp()
	f.core.Servers.SetDown(0, "")
	f.runs(session.MaxPause)
	f.serversGet()
	f.getsReplies("-"+session.ErrDropped, "-"+session.ErrDropped)
	f.expectsClosed(true)
}

func TestOnlyKeysThatDroppedWritesWouldChangeAreForgotten(t *testing.T) {
	for _, c := range []struct{ rest, want string }{
		{"DEL @up; EXPIRE @up 5", "UNLINK @up"},
		{"MULTI; SET @up 1; EXEC", "UNLINK @up"},
		{"MULTI; SET @up 1; DISCARD; MULTI; SET @up 1", ""},
		{"GET @up; DEL __ringmain:plan; DEL count:a", ""},
		{"SET @up 1 PX 5 NX; SETNX @up 1; MSETNX @up 1; SET owned-lock:a 1; PEXPIRE owned-lock:a 5", ""},
		{"SETNX @up 1; EXPIRE @up 5; MULTI; SETNX @up 1; PEXPIRE @up 5; EXEC", ""},
		{"HELLO 3; DEL @up", "UNLINK @up"},
		{"SETNX @up 1; SET @up 2", "UNLINK @up"},
		{"SELECT 99; DEL @up", ""}, // until SELECT has been refused
	} {
		f := newLeavingScene(t)
		f.pipelines(append([]string{"SET @a BIG"}, strings.Split(c.rest, "; ")...)...)
		f.takeRequests()
		f.givesUp()
		if got := strings.Join(f.takeRequests(), "; "); got != f.fill(c.want) {
			t.Errorf("for %s, the servers get %q, want %q", c.rest, got, c.want)
		}
	}
}

func TestDroppedWriteIsOnlyForgottenWithItsAccountsRights(t *testing.T) {
	for access, want := range map[command.Access]string{command.AccessRead: "", command.AccessWrite: "UNLINK @ak"} {
		f := newLeavingScene(t)
		set := users.New(nil)
		set.Add(users.User{Name: "shop", Access: access, KeyPrefix: f.a}, "p", "")
		f.core.Users, f.core.Local.Users = set, set
		f.scene = f.newClient(2)
		f.pipelines("AUTH shop p", "GET BIG", "DEL k")
		f.takeRequests()
		f.givesUp()
		if got := strings.Join(f.takeRequests(), "; "); got != f.fill(want) {
			t.Errorf("the servers get %q, want %q", got, want)
		}
	}
}

func TestReleaseOfALockInAPoolOutlastsItsClient(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG", "EVAL RELEASE 1 @up token")
	f.takeRequests()
	f.givesUp()
	f.server(0).replies("+OK\r\n")
	f.runs(5 * time.Millisecond)
	f.serversGet("EVAL " + releaseScript + " 1 @up token")
}

func TestReleaseOutlastsOneThatWaitsInVain(t *testing.T) {
	f := newLeavingScene(t)
	for _, opt := range f.core.Backends {
		opt.Reroutes = false
	}
	f.core.Servers.SetDown(0, "does not answer")
	f.pipelines("EVAL RELEASE 1 @a token", "EVAL RELEASE 1 @b token", "EVAL RELEASE 1 @up token")
	f.givesUp()
	f.runs(forgetLimit)
	f.serversGet("EVAL " + releaseScript + " 1 @up token")
}

// otherLoop returns a client on another loop of the same process.
func (f *leavingScene) otherLoop() *leavingScene {
	other := newLeavingScene(f.T)
	other.core.Peers.Leave(&other.core.Loop)
	other.core.Config.Peers = f.core.Peers
	return other
}

func TestNoLoopOvertakesAnAbandonedWriteOrItsDeletion(t *testing.T) {
	f := newLeavingScene(t)
	other := f.otherLoop()
	f.pipelines("SET @a BIG", "DEL @a")
	f.givesUp()
	f.serversGet("SET @a BIG")
	other.pipelines("GET @b", "GET @a")
	other.runs(session.HoldUp)
	other.serversGet("GET @b")
	f.server(0).replies("+OK\r\n")
	f.runs(session.HoldUp)
	f.serversGet("UNLINK @a")
	other.runs(session.HoldUp)
	other.serversGet()
	f.server(0).replies(":1\r\n")
	other.runs(session.HoldUp)
	other.serversGet("GET @a")
}

func TestAbandonedWriteThatItsServerExecutesStays(t *testing.T) {
	f := newLeavingScene(t)
	other := f.otherLoop()
	f.pipelines("MSET @a 1 @up 1")
	f.server(1).replies("+OK\r\n")
	f.takeRequests()
	f.givesUp()
	other.pipelines("GET @up", "SET @a 2")
	other.runs(session.HoldUp)
	other.serversGet("GET @up")
	f.server(0).replies("+OK\r\n")
	f.runs(session.HoldUp)
	f.serversGet()
	other.runs(session.HoldUp)
	other.serversGet("SET @a 2")
}

func TestKeysOfOtherLostWritesAreRecordedAfterAReroute(t *testing.T) {
	for _, input := range [][]string{{"INCR @a"}, {"MULTI", "INCR @a", "EXEC"}, {"EVAL return(1) 1 @a"}, {"EVAL return(1) 1 @a BIG"},
		{"HSET @a f BIGBIGBIGBIG"}} {
		f := newLeavingScene(t)
		f.pipelines(input...)
		f.announces()
		f.takeRequests()
		f.reroutes()
		f.expects(f.refuge, adds(f.a), "EXISTS "+f.a)
	}
}

func TestKeysOfOtherDroppedWritesAreOnlyDeletedAfterAReroute(t *testing.T) {
	for _, input := range []string{"HSET @up field 1", "SUNIONSTORE @up @b"} {
		for reroutes, want := range map[bool]string{true: "UNLINK @up", false: "EXISTS @up"} {
			f := newLeavingScene(t)
			f.pipelines("SET @a BIG", input)
			f.takeRequests()
			f.givesUp()
			f.serversGet()
			if reroutes {
				f.announces()
				f.reroutes()
			} else {
				f.server(0).replies("+OK\r\n")
				f.runs(session.HoldUp)
			}
			if got := f.server(1).requests; len(got) != 1 || got[0] != f.fill(want) {
				t.Errorf("for %s, the key's server gets %q, want %q", input, got, want)
			}
		}
	}
}

func TestSilentServerDelaysNoDeletionOnAnother(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG")
	f.runs(2 * session.HoldUp)
	f.s.PeerLeft(true)
	for i := range 40 {
		f.pipelines(fmt.Sprint("DEL @b", i))
	}
	f.pipelines("DEL @up")
	f.runs(time.Millisecond)
	f.expects(f.home(1), "UNLINK "+f.up)
}

func TestLostWriteToALockIsNotForgotten(t *testing.T) {
	for _, input := range []string{"SET @a 1 NX", "EVAL RELEASE 1 @a token", "DEL @aowned-lock:"} {
		f := newLeavingScene(t)
		f.pipelines(input)
		f.announces()
		f.takeRequests()
		f.reroutes()
		f.serversGet()
		f.getsUncertain()
	}
}

func TestRefusedWriteIsForgottenWhenItsServerIsBack(t *testing.T) {
	f := newLeavingScene(t)
	f.core.Servers.SetDown(0, "does not answer")
	f.core.Servers.Server(0).SetStranded(true)
	f.pipelines("DEL @a", "DEL @a", "MSET @b 1 @up 1")
	f.getsReplies("-CLUSTERDOWN ", "-CLUSTERDOWN ", "-CLUSTERDOWN ")
	f.serversGet("UNLINK @up")
	f.core.Servers.SetDown(0, "")
	f.runs(session.HoldUp)
	f.loses(f.home(0), f.fill("UNLINK @b @a"))
	f.runs(3 * session.HoldUp)
	f.expects(f.home(0), f.fill("UNLINK @a @b")).replies(":2\r\n")
	f.server(1).replies(":1\r\n")
	if n := count(f.core, "debts.bytes"); n != 0 {
		t.Errorf("%d bytes are owed", n)
	}
}

func TestDeletionIsRepeatedUntilABusyServerTakesIt(t *testing.T) {
	f := newLeavingScene(t)
	f.pipelines("SET @a BIG", "DEL @up")
	f.takeRequests()
	f.givesUp()
	f.expects(f.home(1), "UNLINK "+f.up).replies("-BUSY Redis is busy running a script\r\n")
	f.runs(session.HoldUp)
	f.expects(f.home(1), "UNLINK "+f.up)
}

// failsManyWrites lets more writes for server 0 fail than the loop can remember.
func (f *leavingScene) failsManyWrites(name string) {
	f.Helper()
	f.core.Memory.SetLimit(1 << 20)
	f.core.Servers.SetDown(0, "does not answer")
	f.core.Servers.Server(0).SetStranded(true)
	for i := range 300 {
		f.sends(request(name, fmt.Sprint(f.a, i)))
	}
	if n := count(f.core, "debts.bytes"); n == 0 || n > 64<<10 {
		f.Errorf("%d bytes are owed", n)
	}
}

func TestServerIsFlushedBeforeItIsReadIfTooManyWritesHaveFailed(t *testing.T) {
	f := newLeavingScene(t)
	other := f.otherLoop()
	f.failsManyWrites("DEL")
	other.pipelines("GET @up", "GET @b")
	other.runs(session.HoldUp)
	other.serversGet("GET @up")

	f.core.Servers.SetDown(0, "")
	f.runs(session.HoldUp)
	if got := f.takeRequests(); len(got) != 2 || !strings.HasSuffix(got[1], " FLUSHDB ASYNC") {
		t.Fatalf("the servers get %.100q", got)
	}
	f.server(0).replies(":0\r\n+OK\r\n")
	other.runs(session.HoldUp)
	other.serversGet("GET @b")
}

func TestLongAbandonedPipelineWaitsInsteadOfEmptyingServers(t *testing.T) {
	const keys = 1000 // four times as many as the loop remembers
	for _, format := range []string{"DEL {@up}%d", "DEL @b%d", "INCR {@up}%d", "INCR @b%d"} {
		f := newLeavingScene(t)
		f.core.Memory.SetLimit(1 << 20)
		commands := []string{"SET @a 1", "SELECT 0", "RINGMAIN.UNLOCK lock:a token"}
		for i := range keys {
			commands = append(commands, fmt.Sprintf(format, i))
		}
		f.pipelines(commands...)
		f.givesUp()
		deleted := 0
		for round := range 500 {
			if n := count(f.core, "debts.bytes"); n > 64<<10 {
				t.Fatalf("%s: %d bytes are owed", format, n)
			}
			for _, call := range f.locks.calls {
				call.done([]byte(":1\r\n"))
			}
			f.locks.calls = nil
			for number, w := range f.conns[:2] {
				if number == 0 && round < 50 { // the stall
					continue
				}
				for _, r := range slices.Clone(w.requests) {
					if strings.Contains(r, "FLUSHDB") {
						t.Fatalf("%s: server %d is flushed", format, number)
					}
					if strings.HasPrefix(r, "UNLINK") {
						deleted += strings.Count(r, " ")
					}
					w.requests = w.requests[1:]
					w.replies(":1\r\n")
				}
			}
			f.runs(time.Millisecond)
		}
		if f.expectsClosed(true); strings.HasPrefix(format, "DEL") != (deleted == keys) {
			t.Errorf("%s: %d keys are deleted", format, deleted)
		}
	}
}

func TestOtherFailedWritesOnlyEmptyAServerThatIsRerouted(t *testing.T) {
	for _, reroutes := range []bool{true, false} {
		f := newLeavingScene(t)
		f.failsManyWrites("INCR")
		if reroutes {
			f.reroutes()
		} else {
			f.core.Servers.SetDown(0, "")
			f.runs(session.HoldUp)
		}
		got := f.takeRequests()
		if slices.Contains(got, voids(record.TooLarge)) != reroutes || strings.Contains(strings.Join(got, ""), "FLUSHDB") {
			t.Errorf("the servers get %.100q", got)
		}
	}
}

func TestRecordBecomesIncompleteIfTooManyWritesHaveFailed(t *testing.T) {
	f := newLeavingScene(t)
	f.failsManyWrites("DEL")
	f.reroutes()
	if got := f.takeRequests(); !slices.Contains(got, voids(record.TooLarge)) {
		t.Errorf("the servers get %.100q", got)
	}
}

func TestKeyIsNotForgottenInAPoolThatIsNoCacheAnyMore(t *testing.T) {
	f := newLeavingScene(t)
	f.announces()
	f.pipelines("DEL @a")
	f.givesUp()
	f.s.Closed(io.EOF)
	for _, opt := range f.core.Backends {
		opt.Reroutes = false
	}
	f.serves(router.View{})
	f.runs(session.HoldUp)
	f.serversGet()
}
