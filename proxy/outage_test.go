package proxy

import (
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
)

const replyLoading = "-LOADING Redis is loading the dataset in memory\r\n"

// newWaitingScene returns a client of a pool with on_node_down: wait, whose pipelines are sent in one piece.
func newWaitingScene(t *testing.T, servers int) *poolScene {
	f := newPoolScene(t, servers)
	f.core.Waits = true
	for _, opt := range f.core.Backends {
		opt.Wait = time.Minute
	}
	*private[int](f.s, "replyEstimate") = 0
	return f
}

// retries lets time pass until a command that waits in the proxy has been tried again.
func (sc *scene) retries() {
	sc.loop.now = sc.loop.now.Add(session.MaxPause)
	sc.runIteration()
}

func (sc *scene) expectsClosed(want bool) {
	sc.Helper()
	if sc.client.closed != want || sc.client.aborted {
		sc.Errorf("the connection is closed: %v, aborted: %v", sc.client.closed, sc.client.aborted)
	}
}

// asTenant replaces the client by one whose account has the key_prefix shop:.
func (f *poolScene) asTenant() {
	set := users.New(nil)
	set.Add(users.User{Name: "shop", Access: command.AccessWrite, KeyPrefix: "shop:"}, "p", "")
	f.core.Users = set
	f.core.Local.Users = set
	f.scene = f.newClient(2)
	f.sends("AUTH shop p\r\n")
	f.gets("+OK\r\n")
}

func TestRefusedCommandIsSentAgainWithTheStateThatItsClientHad(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.sends("CLIENT REPLY SKIP\r\nINCR a\r\nGET a\r\nMULTI\r\nINCR a\r\n")
	f.answers(0, replyLoading+replyLoading)
	f.retries()
	f.gets("")
	f.answers(0, ":1\r\n$1\r\n1\r\n")
	f.gets("$1\r\n1\r\n+OK\r\n+QUEUED\r\n")
	f.sends("GET a\r\nDISCARD\r\n")
	f.gets("+QUEUED\r\n+OK\r\n")
	if !field(f.s, "outage").IsNil() || count(f.core, "copiedBytes") != 0 {
		t.Errorf("the session still waits, or keeps %d bytes", count(f.core, "copiedBytes"))
	}
}

func TestRefusedCommandOfATenantGetsItsPrefixOnce(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.asTenant()
	f.sends("LMPOP 1 k LEFT\r\n")
	sent := f.core.Servers.Server(0).Stats().Sent
	f.answers(0, replyLoading)
	f.retries()
	if again := f.core.Servers.Server(0).Stats().Sent - sent; again != sent {
		t.Errorf("the request has %d bytes, and then %d", sent, again)
	}
	f.answers(0, "*2\r\n$6\r\nshop:k\r\n*1\r\n$1\r\nx\r\n")
	f.gets("*2\r\n$1\r\nk\r\n*1\r\n$1\r\nx\r\n")
}

func TestRefusedCommandIsNotExecutedAfterALaterWrite(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.sends("GET a\r\nSET k 1\r\nSET k 2\r\n")
	f.answers(0, "$-1\r\n"+replyLoading+"+OK\r\n")
	f.retries()
	f.gets("$-1\r\n")
	f.expectsClosed(true)
	if n := f.core.Servers.Server(0).InFlight(); n != 0 {
		t.Errorf("%d commands were sent again", n)
	}
}

func TestErrorOfAScriptIsNoOutage(t *testing.T) {
	f := newWaitingScene(t, 1)
	for _, text := range []string{replyLoading, "-CLUSTERDOWN x\r\n", "-UNCERTAIN x\r\n"} {
		f.sends("EVAL return 1 k\r\n")
		f.answers(0, text)
		f.gets(text)
	}
	f.expectsClosed(false)
}

func TestClientIsOnlyDisconnectedWhenItsLaterWritesHaveEnded(t *testing.T) {
	f := newWaitingScene(t, 2)
	f.sends("GET " + f.keyOf(0, "k") + "\r\nSET " + f.keyOf(1, "k") + " 1\r\n")
	f.answers(0, "$10\r\nhalf")
	f.loop.dialled[0].Closed(io.EOF)
	f.retries()
	f.expectsClosed(false)
	f.answers(1, "+OK\r\n")
	f.retries()
	f.gets("$10\r\nhalf")
	f.expectsClosed(true)
}

func TestStopDoesNotWaitForAServerThatIsDown(t *testing.T) {
	f := newWaitingScene(t, 1)
	refused, waiting, blocked, parked := f.scene, f.newClient(2), f.newClient(3), f.newClient(4)
	refused.sends("GET k\r\n")
	f.answers(0, replyLoading)
	blocked.sends("XREAD BLOCK 0 STREAMS k 0-0\r\n")
	f.acceptDedicated()
	f.core.Servers.SetDown(0, "does not answer")
	waiting.sends("SET k v\r\n")
	parked.sends("BLPOP k 0\r\n")
	f.core.Drain(func() {})
	f.retries()
	for client, want := range map[*scene]string{refused: "", waiting: "", blocked: "*-1\r\n", parked: "*-1\r\n"} {
		client.gets(want)
		client.expectsClosed(true)
	}
}

func TestBlockedTenantGoesOnAfterAnOutage(t *testing.T) {
	f := newPoolScene(t, 1)
	f.asTenant()
	f.core.Servers.SetDown(0, "does not answer")
	f.sends("BLPOP k 10\r\n")
	f.loop.now = f.loop.now.Add(4 * time.Second)
	f.loop.runTimers()
	f.core.Servers.SetDown(0, "")
	f.loop.runTimers()
	if got := f.acceptDedicated().takeOutput(); got != "*3\r\n$5\r\nBLPOP\r\n$6\r\nshop:k\r\n$6\r\n6.0005\r\n" {
		t.Errorf("the server gets %q", got)
	}
	f.newestSends("*2\r\n$6\r\nshop:k\r\n$1\r\nx\r\n")
	f.gets("*2\r\n$1\r\nk\r\n$1\r\nx\r\n")
}

func TestClientUnblockReachesACommandThatIsBeingInterrupted(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("BLPOP k 0\r\n")
	f.acceptDedicated()
	f.core.Servers.Server(0).DrainDedicated()
	admin := f.newClient(2)
	admin.sends("CLIENT UNBLOCK 1\r\n")
	f.answers(0, ":1\r\n:0\r\n") // the drain came first
	f.newestSends("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n")
	f.retries()
	f.gets("*-1\r\n")
	admin.gets(":1\r\n")
}

func TestBlockedClientIsDisconnectedIfItsKeysAreTornApart(t *testing.T) {
	r := newRerouteScene(t, 3)
	var moving []string // keys of server 0 that get different refuges
	next := r.core.Snapshot.WithView(0, r.view(0))
	for prefix := "k"; len(moving) < 2; prefix += "k" {
		key := r.keyOf(0, prefix)
		if len(moving) == 0 || next.Pick(0, []byte(key)) != next.Pick(0, []byte(moving[0])) {
			moving = append(moving, key)
		}
	}
	r.holdsForDrain(0)
	r.sends("BLPOP " + strings.Join(moving, " ") + " 0\r\n")
	r.serves(r.view(0))
	r.retries()
	r.gets("")
	r.expectsClosed(true)
}

func TestPausedInputStaysPausedWhenARefusedCommandIsSentAgain(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.sends("SET k v\r\nBLPOP list 0\r\n")
	f.answers(0, replyLoading)
	f.retries()
	if f.client.paused != f.s.Usage().Paused {
		t.Errorf("reading is paused: %v, but the session waits for %b", f.client.paused, field(f.s, "waits").Uint())
	}
	f.answers(0, "+OK\r\n")
	f.gets("+OK\r\n")
	if !f.client.resumed {
		t.Error("the session does not read on")
	}
}

func TestRefusedCommandIsNotExecutedAfterAWriteThatFollowsAReloadToFail(t *testing.T) {
	f := newWaitingScene(t, 1)
	f.sends("SET k 1\r\n")
	f.core.Waits = false
	f.core.Backends[0].Wait = 0
	f.sends("SET k 2\r\n")
	f.answers(0, replyLoading+"+OK\r\n")
	f.retries()
	f.expectsClosed(true)
	if n := f.core.Servers.Server(0).InFlight(); n != 0 {
		t.Errorf("%d commands were sent again", n)
	}
}
