package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/tracking"
	"ringmain/proxy/users"
	"ringmain/router"
)

// These tests change the view while something remembers a place: a transaction, watched or tracked keys, or
// a blocking command.

func TestTransactionFollowsItsKeys(t *testing.T) {
	for _, change := range []string{"fails", "returns"} {
		r := newRerouteScene(t, 3)
		a, b := r.twoKeys(0)
		if change == "returns" {
			r.takesOut(0)
		}
		r.sends("MULTI\r\nSET " + a + " 1\r\n")
		if change == "fails" {
			r.takesOut(0)
		} else {
			r.holdsForReturn(0)
			r.serves(r.view())
		}
		r.sends("GET " + b + "\r\nEXEC\r\n")
		r.expects(r.placeOf(a), "MULTI", "SET "+a+" 1", "GET "+b, "EXEC").replies("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n")
		r.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n")
		if change == "fails" {
			r.takesRecorded(0, a, b)
		}
	}
}

// Both keys belong to server 0, but have refuges on different servers. When server 0 fails during a transaction, EXEC or
// the next queued command must return an error.
func TestTransactionIsRefusedIfItsKeysMoveApart(t *testing.T) {
	r := newRerouteScene(t, 3)
	r.core.SplitTransactions = splitNothing
	r.serves(r.view(0))
	a, b := r.keyAt(0, 1, "k"), r.keyAt(0, 2, "k")
	r.serves(r.view())
	r.sends("MULTI\r\nSET " + a + " 1\r\nSET " + b + " 1\r\n")
	r.takesOut(0)
	r.sends("EXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n-" + multi.ErrKeysMoved + "\r\n")

	r.serves(r.view())
	r.sends("MULTI\r\nSET " + a + " 1\r\nSET " + b + " 1\r\n")
	r.takesOut(0)
	r.sends("GET " + a + "\r\nEXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n-" + locate.ErrCrossSlot + "\r\n-" + multi.ErrAbort + "\r\n")
	r.expectsNothing()
	r.takesRecorded(0)
}

func TestTransactionWithMoveIsRefusedInRefuge(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("MULTI\r\nMOVE " + key + " 1\r\n")
	r.takesOut(0)
	r.sends("EXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n-" + multi.ErrKeysMoved + "\r\n")
	r.expectsNothing()
}

// A client with tracking watches a key. Each new view ends the WATCH, even if the key stays where it is: Ringmain sends
// UNWATCH, and EXEC returns null.
func TestWatchOnTrackedConnectionEndsWhenViewChanges(t *testing.T) {
	r := newRerouteScene(t, 3)
	r.serves(r.view(0))
	key := r.keyAt(0, 1, "k")
	r.sends("HELLO 3\r\n")
	r.client.takeOutput()
	r.sends("CLIENT TRACKING ON\r\n")
	for i := 1; i < 3; i++ {
		r.expects(r.home(i), "CLIENT TRACKING ON").replies("+OK\r\n")
		r.expects(r.refuge(i), "CLIENT TRACKING ON").replies("+OK\r\n")
	}
	r.gets("+OK\r\n")
	r.forwards(r.refuge(1), "WATCH "+key, "+OK\r\n")
	r.core.Servers.Serve(0, r.view(0), 0, nil) // a new view, in which the same server is out as before
	r.sends("MULTI\r\nSET " + key + " 1\r\nEXEC\r\n")
	r.expects(r.refuge(1), "UNWATCH").replies("+OK\r\n")
	r.gets("+OK\r\n+QUEUED\r\n_\r\n")
	r.forwards(r.refuge(1), "SET "+key+" 2", "+OK\r\n")
}

// watchedKeyMoves are events after which Ringmain can no longer watch a key of server 0. before happens before WATCH, and
// change after it.
var watchedKeyMoves = map[string]struct {
	before, change func(r *rerouteScene)
}{
	"the server fails": {func(*rerouteScene) {}, func(r *rerouteScene) { r.takesOut(0) }},
	"the server is drained": {func(*rerouteScene) {}, func(r *rerouteScene) {
		r.holdsForDrain(0)
		r.serves(r.view(0))
	}},
	"the server returns": {func(r *rerouteScene) { r.takesOut(0) }, func(r *rerouteScene) {
		r.holdsForReturn(0)
		r.serves(r.view())
	}},
	"the key is served nowhere for a while": {func(r *rerouteScene) { r.takesOut(0) }, func(r *rerouteScene) {
		v := r.view(0)
		v.Rerouted = nil
		r.serves(v)
		r.serves(r.view(0))
	}},
}

// expectsNullFromExec queues a SET of key, and checks that EXEC returns null and sends nothing.
func (r *rerouteScene) expectsNullFromExec(key string) {
	r.Helper()
	if left := r.sends("SET " + key + " 1\r\nEXEC\r\n"); left != "" {
		r.Fatalf("%q waits", left)
	}
	r.gets("+QUEUED\r\n*-1\r\n")
	for _, w := range r.conns {
		w.handlesRequests()
		if strings.Contains(strings.Join(w.requests, " "), "SET") {
			r.Errorf("%v is sent %q", w.place, w.requests)
		}
	}
	for i := range r.core.Snapshot.Servers {
		r.expectsDedicated(i, 0, 0)
	}
}

func TestWatchedKeysCountAsChangedWhenTheyMove(t *testing.T) {
	for what, move := range watchedKeyMoves {
		for _, afterMulti := range []bool{false, true} { // whether the client sends MULTI before the change
			t.Run(fmt.Sprintf("%s, after MULTI %v", what, afterMulti), func(t *testing.T) {
				r := newRerouteScene(t, 3)
				a, b := r.twoKeys(0)
				move.before(r)
				r.forwards(r.placeOf(a), "WATCH "+a, "+OK\r\n")
				if !afterMulti {
					move.change(r)
				}
				r.sends("MULTI\r\nGET " + b + "\r\n")
				r.gets("+OK\r\n+QUEUED\r\n")
				if afterMulti {
					move.change(r)
				}
				r.expectsNullFromExec(b)
			})
		}
	}
}

func TestSelectEndsWatchOfKeysInRefuge(t *testing.T) {
	r := newRerouteScene(t, 3)
	for _, opt := range r.core.Backends {
		opt.Facts.SetDatabases(16)
	}
	r.takesOut(0)
	key := r.keyOf(0, "k")
	r.forwards(r.placeOf(key), "WATCH "+key, "+OK\r\n")
	r.sends("SELECT 3\r\nSELECT 0\r\nMULTI\r\n")
	r.gets("+OK\r\n+OK\r\n+OK\r\n")
	r.expectsNullFromExec(key)
}

func TestBlockingCommandIsInterruptedBeforeItsKeyMoves(t *testing.T) {
	for _, drain := range []bool{true, false} {
		r := newRerouteScene(t, 2)
		key := r.keyOf(0, "k")
		if !drain {
			r.takesOut(0)
		}
		p := r.placeOf(key)
		r.sends("BLPOP " + key + " 0\r\n")
		blocked := r.expects(p, "BLPOP "+key+" 0")
		var settled *bool
		if drain {
			settled = r.holdsForDrain(0)
		} else {
			settled = r.holdsForReturn(0)
		}
		home := p
		if p.Rerouted {
			home = r.home(int(p.Server))
		}
		r.expects(home, "CLIENT UNBLOCK 7 ERROR").replies(":1\r\n") // all connections got the CLIENT ID 7
		if *settled {
			t.Error("settled before the blocking command had ended")
		}
		unblocked := "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"
		blocked.replies(unblocked)
		r.gets("")
		if r.settle(); !*settled {
			t.Error("the places are not settled")
		}
		r.expectsDedicated(int(p.Server), 0, 0)
		if drain {
			r.serves(r.view(0))
		} else {
			r.serves(r.view())
		}
		r.expects(r.placeOf(key), "BLPOP "+key+" 0").replies("*-1\r\n")
		r.gets("*-1\r\n")
	}
}

// CLIENT UNBLOCK may reach the server before the blocking command that it must end.
func TestUnblockIsRepeatedIfItOvertakesBlockingCommand(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("BLPOP " + key + " 0\r\n") // its connection has not been established
	settled := r.holdsForDrain(0)
	blocked := r.expects(r.home(0), "BLPOP "+key+" 0")
	r.expects(r.home(0), "CLIENT UNBLOCK 7 ERROR").replies(":0\r\n")
	r.loop.now = r.loop.now.Add(20 * time.Millisecond)
	r.expects(r.home(0), "CLIENT UNBLOCK 7 ERROR").replies(":1\r\n")
	blocked.replies("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n")
	r.gets("")
	if r.settle(); !*settled {
		t.Error("the places are not settled")
	}
}

func TestClientIsDisconnectedIfAFailedServerMayHavePoppedForIt(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("BLPOP " + key + " 0\r\n")
	r.expects(r.home(0), "BLPOP "+key+" 0")
	r.takesOut(0)
	r.gets("")
	if !r.client.closed {
		t.Error("the client is still connected")
	}
}

func TestUnsentCommandFailsWithItsServer(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	shared := r.conns[0]
	r.loop.now = r.loop.now.Add(time.Minute) // long enough for an immediate reconnection
	shared.aborted, shared.closed = true, true
	shared.h.Closed(nil) // Ringmain reconnects
	r.sends("SET " + key + " 1\r\n")
	r.core.Servers.TakeOut(0, "does not answer")
	r.gets("-CLUSTERDOWN node \"a\" (a) of pool \"main\" is down: it does not answer\r\n")
}

func TestDrainWaitsForPendingCommands(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("SET " + key + " 1\r\n")
	settled := r.holdsForDrain(0)
	w := r.expects(r.home(0), "SET "+key+" 1", "PING")
	w.replies("+OK\r\n")
	r.gets("+OK\r\n")
	if r.settle(); *settled {
		t.Error("settled before all replies had arrived")
	}
	w.replies("+PONG\r\n")
	if r.settle(); !*settled {
		t.Error("the places are not settled")
	}
}

// startsTracking switches CLIENT TRACKING on, with these further options.
func (r *rerouteScene) startsTracking(more string) {
	r.Helper()
	r.sends("HELLO 3\r\n")
	r.client.takeOutput()
	r.sends("CLIENT TRACKING ON" + more + "\r\n")
	for i := range r.core.Snapshot.Servers {
		r.expects(r.home(i), "CLIENT TRACKING ON"+more).replies("+OK\r\n")
	}
	r.gets("+OK\r\n")
}

func TestMovedKeysAreInvalidatedAndTrackedAgain(t *testing.T) {
	r := newRerouteScene(t, 3)
	key := r.keyOf(0, "k")
	r.startsTracking("")
	r.forwards(r.home(0), "GET "+key, "$1\r\n1\r\n")
	r.takesOut(0)
	r.gets(string(tracking.InvalidateAll))
	read := func(p router.Place) *serverConn {
		t.Helper()
		r.sends("GET " + key + "\r\n")
		w := r.expects(p, "CLIENT TRACKING ON", "GET "+key)
		w.replies("+OK\r\n$1\r\n1\r\n")
		r.gets("$1\r\n1\r\n")
		return w
	}
	w := read(r.placeOf(key))
	// The client is not told of changes to the marker.
	w.replies(">2\r\n$10\r\ninvalidate\r\n*2\r\n$17\r\n" + fanout.Marker + "\r\n$1\r\nk\r\n")
	r.gets(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n")
	w.replies(">2\r\n$10\r\ninvalidate\r\n*1\r\n$17\r\n" + fanout.Marker + "\r\n")
	r.gets("")
	if settled := r.holdsForReturn(0); !*settled {
		t.Error("the places are not settled")
	}
	r.gets(string(tracking.InvalidateAll))
	r.serves(r.view())
	read(r.home(0))
}

func TestBroadcastTrackingIncludesRefuges(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.startsTracking(" BCAST")
	r.takesOut(0)
	r.gets(string(tracking.InvalidateAll))
	r.expects(r.refuge(1), "CLIENT TRACKING ON BCAST").replies("+OK\r\n")
	r.holdsForReturn(0)
	r.gets(string(tracking.InvalidateAll))
	r.serves(r.view())
	r.expects(r.home(0), "CLIENT TRACKING ON BCAST").replies("+OK\r\n")
	r.expectsNothing()
}

// Server 0 stays out, and the client uses one of its keys in a refuge. While another server returns, commands for this
// refuge are held back, and the tracking connection to it is closed.
func TestTrackingConnectionEndsAfterPendingReplies(t *testing.T) {
	r := newRerouteScene(t, 3)
	r.takesOut(0)
	key := r.keyAt(0, 2, "k")
	r.sends("HELLO 3\r\n")
	r.client.takeOutput()
	r.sends("CLIENT TRACKING ON\r\n")
	for i := 1; i < 3; i++ {
		r.expects(r.home(i), "CLIENT TRACKING ON").replies("+OK\r\n")
	}
	r.expects(r.refuge(1), "CLIENT TRACKING ON").replies("+OK\r\n")
	r.expects(r.refuge(2), "CLIENT TRACKING ON").replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.sends("SET " + key + " 1\r\n")
	w := r.expects(r.refuge(2), "SET "+key+" 1")
	settled := false
	r.core.Servers.Hold(0, 1, r.view(0), []router.Place{r.refuge(2)}, func() { settled = true })
	left := r.sends("SET " + key + " 2\r\n")
	if left == "" {
		t.Fatal("the command was sent on a connection that is being drained")
	}
	w.replies("+OK\r\n")
	r.gets("+OK\r\n" + string(tracking.InvalidateAll))
	if r.settle(); !settled {
		t.Error("the places are not settled")
	}
	r.resumes(left)
	r.expects(r.refuge(2), "CLIENT TRACKING ON", "SET "+key+" 2").replies("+OK\r\n+OK\r\n")
	r.gets("+OK\r\n")
}

func TestTenantCountFailsIfViewChanges(t *testing.T) {
	r := newRerouteScene(t, 2)
	set := users.New(nil)
	set.Add(users.User{Name: "a", Access: command.AccessAdmin, KeyPrefix: "a:"}, "p", "")
	r.core.Users, r.core.Local.Users = set, set
	r.s.Identify(nil)
	r.sends("AUTH a p\r\nDBSIZE\r\n")
	page := "*2\r\n$1\r\n5\r\n*0\r\n"
	first := "SCAN 0 COUNT 1000 MATCH a:*"
	r.expects(r.home(0), first).replies(page)
	r.expects(r.home(0), "SCAN 5 COUNT 1000 MATCH a:*").replies("*2\r\n$1\r\n0\r\n*0\r\n")
	w := r.expects(r.home(1), first)
	r.serves(r.view(0))
	w.replies(page)
	r.expectsNothing()
	r.gets("+OK\r\n" + fanout.ErrTenantScanMoved)
}

func TestBlockingCommandLeavesARefugeThatIsAbandoned(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.takesOut(0)
	r.sends("BLPOP " + key + " 0\r\n")
	blocked := r.expects(r.refuge(1), "BLPOP "+key+" 0")
	v := r.view(0)
	v.Rerouted = nil
	r.serves(v)
	r.expects(r.home(1), "CLIENT UNBLOCK 7 ERROR").replies(":1\r\n")
	blocked.replies("-UNBLOCKED x\r\n")
	r.gets("")
	r.expectsDedicated(1, 0, 0)
}

func TestTrackingStartsOnHeldServerOnceItIsUsed(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("HELLO 3\r\n")
	r.client.takeOutput()
	if settled := r.holdsForDrain(0); !*settled {
		t.Fatal("the places are not settled")
	}
	r.sends("CLIENT TRACKING ON\r\n")
	r.expects(r.home(1), "CLIENT TRACKING ON").replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.expectsNothing()
	r.serves(r.view()) // the drain was cancelled
	r.sends("GET " + key + "\r\n")
	r.expects(r.home(0), "CLIENT TRACKING ON", "GET "+key).replies("+OK\r\n$-1\r\n")
	r.gets("$-1\r\n")
}

func TestSelectedDatabaseDoesNotAffectRefuge(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.s.Client().Database = 3
	if home, refuge := r.s.Database(r.home(0)), r.s.Database(r.refuge(0)); home != 3 || refuge != testRefuge {
		t.Errorf("the home's database is %d, the refuge's %d", home, refuge)
	}
}
