package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/echo"
)

const (
	otherAddress = "127.0.0.1:7003"
	askRole      = "*1\r\n$4\r\nROLE\r\n"
	primaryRole  = "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
	replicaRole  = "*5\r\n$5\r\nslave\r\n$9\r\n127.0.0.1\r\n:7002\r\n$9\r\nconnected\r\n:0\r\n"

	formerRead  = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" is no longer the primary`
	formerWrite = `!UNCERTAIN node "b" (127.0.0.1:7002) of pool "main" is no longer the primary: the command may have been executed`
)

// expectDials checks which addresses were dialled since the last call.
func (l *testLoop) expectDials(want ...string) {
	l.t.Helper()
	l.advance(0)
	if got := strings.Join(l.dialled, " "); got != strings.Join(want, " ") {
		l.t.Errorf("dialled %q, want %q", got, want)
	}
	l.dialled = nil
}

func TestMoveFailsPendingRequestsAndSendsNewOnes(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	old := l.ready(7, "r1")
	l.expectDials("127.0.0.1:7002")
	l.read(c, 1)
	l.write(c, 2)
	l.write(c, 3)
	old.buffered = len(incr) // the kernel has not taken the last request
	l.server.Disconnect("is no longer the primary")
	l.write(c, 4) // in the iteration in which the connection is aborted
	old.deliverAbort()
	l.confirmKill(7, "r1")
	l.expect(1, formerRead)
	l.expect(2, formerWrite)
	l.expect(3, formerRead)
	l.expect(4, `!CLUSTERDOWN node "b" of pool "main" is no longer the primary`)
	sent := old.received
	l.write(c, 5)
	l.advance(100 * time.Millisecond)
	l.expectDials()
	l.server.Move(otherAddress, "")
	l.expectDials(otherAddress)
	peer := l.acceptDial()
	peer.replyHandshake(3, "r2")
	peer.send(":1\r\n")
	l.expect(5, ":1\r\n.")
	if !strings.HasSuffix(peer.received, incr) || strings.Count(peer.received, incr) != 1 || old.received != sent {
		t.Errorf("the old server got %q, the new one %q", old.received, peer.received)
	}
}

func TestRequestsTimeOutDuringMove(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.server.Disconnect("is no longer the primary")
	peer.deliverAbort()
	l.read(c, 1)
	l.advance(time.Second)
	l.expect(1, `!CLUSTERDOWN node "b" of pool "main" does not answer`)
	l.server.Move(otherAddress, "")
	l.read(c, 2)
	l.ready(3, "r2").send("$1\r\nv\r\n")
	l.expect(2, "$1\r\nv\r\n.")
}

func TestMoveInEveryStateOfAConnection(t *testing.T) {
	for name, begin := range map[string]func(l *testLoop) (after func()){
		"dialling": func(l *testLoop) func() {
			h := l.dials[0]
			l.dials = nil
			return func() { // the current dial succeeds too late
				peer := &testPeer{loop: l, h: h}
				h.Opened(peer, nil)
				if !peer.aborted || peer.received != "" {
					l.t.Errorf("the old server is used: aborted %v, sent %q", peer.aborted, peer.received)
				}
				peer.deliverAbort()
			}
		},
		"failed dial": func(l *testLoop) func() {
			h := l.dials[0]
			l.dials = nil
			return func() { h.Opened(nil, fmt.Errorf("connection refused")) }
		},
		"handshaking": func(l *testLoop) func() {
			peer := l.acceptDial()
			return peer.deliverAbort
		},
		"waiting": func(l *testLoop) func() {
			l.refuseDial()
			return func() {}
		},
		"aborted": func(l *testLoop) func() {
			peer := l.ready(7, "r1")
			peer.aborted = true
			l.server.conns[0].abort("is slow", nil)
			return peer.deliverAbort
		},
		"down": func(l *testLoop) func() {
			l.refuseDial()
			l.server.SetDown("refuses connections")
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, endsBetween := range []bool{false, true} {
				checkMove(t, begin, endsBetween)
			}
		})
	}
}

// checkMove moves a server whose connection is in the state that begin creates, and lets the new address answer a request.
// The function that begin returns ends the old connection. checkMove calls it after Move or, if endsBetween is set, between
// Disconnect and Move.
func checkMove(t *testing.T, begin func(*testLoop) (after func()), endsBetween bool) {
	t.Helper()
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	after := begin(l)
	l.expectDials("127.0.0.1:7002")
	l.server.Disconnect("is no longer the primary")
	if endsBetween {
		after()
	}
	l.expectDials()
	l.server.Move(otherAddress, "")
	if !endsBetween {
		after()
	}
	l.expectDials(otherAddress)
	l.read(c, 1)
	peer := l.acceptDial()
	peer.replyHandshake(3, "r2")
	peer.send("$1\r\nv\r\n")
	if l.expect(1, "$1\r\nv\r\n."); t.Failed() {
		t.Fatalf("ends between Disconnect and Move: %v", endsBetween)
	}
	if len(l.dials) > 0 || l.server.Down() {
		t.Errorf("ends between Disconnect and Move: %v; %d more dials, down %v", endsBetween, len(l.dials), l.server.Down())
	}
}

func TestAllKindsOfConnectionsMove(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Dedicated = 2
	l.server.Control()
	l.acceptDial()
	o := &pubSubRecorder{}
	subscriptions := l.server.PubSub(o, 200)
	subscriptionsPeer := l.acceptDial()
	subscriptionsPeer.send("+OK\r\n")
	holder := &testHolder{}
	used := l.server.Dedicated(2, 0, holder)
	usedPeer := l.ready(8, "r1")
	used.SendBlocking(l, 1, []byte(blpop), true, NoTimeout)
	l.server.Dedicated(2, 1, holder) // not dialled yet
	l.dialled = nil
	l.server.Disconnect("is no longer the primary")
	for _, peer := range []*testPeer{subscriptionsPeer, usedPeer} {
		peer.deliverAbort()
	}
	l.confirmKill(8, "r1")
	l.expect(1, formerWrite)
	o.expect(t, "up", "down false")
	if holder.lost != 1 {
		t.Errorf("%d dedicated connections are lost", holder.lost)
	}
	echo.Unwrap(l.server.control.conn).(*testPeer).deliverAbort()
	l.server.Move(otherAddress, "")
	l.expectDials(otherAddress, otherAddress, otherAddress) // subscriptions, control, the second dedicated connection
	if subscriptions.conn.state != dialling {
		t.Error("the connection for subscriptions is not dialled")
	}
}

func TestPendingKillIsSentWhenServerReturns(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	first := l.ready(7, "r1")
	l.write(c, 1)
	l.server.Disconnect("is no longer the primary")
	first.deliverAbort()
	l.server.Move(otherAddress, "")
	second := l.ready(3, "r2") // no CLIENT KILL, since it is another server
	l.server.Disconnect("is no longer the primary")
	second.deliverAbort()
	l.server.Move("127.0.0.1:7002", "")
	peer := l.acceptDial()
	peer.replyHandshake(9, "r1")
	if !strings.HasSuffix(peer.received, clientKill+"7\r\n") {
		t.Errorf("the handshake is %q", peer.received)
	}
	peer.send(":1\r\n")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills %v", l.server.pendingKills)
	}
}

// A virtual IP moves to another server, and back to the first one, which was never restarted.
func TestPendingKillIsKeptWhileAddressLeadsElsewhere(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.write(c, 1)
	peer.close()
	l.ready(3, "r2").close()
	back := l.acceptDial()
	back.replyHandshake(9, "r1")
	if !strings.HasSuffix(back.received, clientKill+"7\r\n") {
		t.Errorf("the handshake is %q", back.received)
	}
	back.send(":1\r\n")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills %v", l.server.pendingKills)
	}
}

func TestPendingKillsOfRestartedServersAreLimited(t *testing.T) {
	l := newTestLoop(t)
	for i := range 3 * maxPendingKills {
		l.server.pendingKills = append(l.server.pendingKills, pendingKill{int64(i), "r1", "127.0.0.1:7002"})
	}
	l.server.Conn(2, 0)
	l.ready(3, "r2")
	if n := len(l.server.pendingKills); n != maxPendingKills || l.server.pendingKills[n-1].id != 3*maxPendingKills-1 {
		t.Errorf("%d pending kills are kept, the last of them %v", n, l.server.pendingKills[max(n-1, 0):])
	}
}

func TestPendingKillsOfFormerServersAreLimited(t *testing.T) {
	l := newTestLoop(t)
	for i := range 3 * maxPendingKills {
		l.server.pendingKills = append(l.server.pendingKills, pendingKill{int64(i), "r1", otherAddress})
	}
	l.server.Move("127.0.0.1:7004", "")
	if n := len(l.server.pendingKills); n != maxPendingKills || l.server.pendingKills[n-1].id != 3*maxPendingKills-1 {
		t.Errorf("%d pending kills are kept, the last of them %v", n, l.server.pendingKills[max(n-1, 0):])
	}
}

func TestRequestsFailUntilAddressIsKnown(t *testing.T) {
	l := newTestLoop(t)
	opt := *l.server.opt
	opt.Address, opt.NoAddress, opt.Dedicated = "", "has no known primary: no sentinel has told of one yet", 1
	l.server = NewServer(l, &opt)
	const unknown = `!CLUSTERDOWN node "b" of pool "main" has no known primary: no sentinel has told of one yet`
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	l.sendScriptKill(2)
	d := l.server.Dedicated(2, 0, &testHolder{})
	l.read(d.Conn(), 3)
	for seq := range uint64(3) {
		l.expect(seq+1, unknown)
	}
	o := &pubSubRecorder{}
	l.server.PubSub(o, 200)
	l.advance(0)
	o.expect(t, "down true")
	l.advance(time.Minute)
	l.expectDials()
	l.server.SetDown("has no known primary: no sentinel answers")
	l.read(c, 1)
	l.expect(1, `!CLUSTERDOWN node "b" of pool "main" is down: it has no known primary: no sentinel answers`)
	l.server.Disconnect("is no longer the primary")
	l.server.Move(otherAddress, "")
	// The connections for requests, for control, for subscriptions, and the dedicated one.
	l.expectDials(otherAddress, otherAddress, otherAddress, otherAddress)
	l.read(c, 1)
	l.acceptDial().replyHandshake(3, "r2")
	if l.server.Down() {
		t.Error("the server is down")
	}
}

func TestWithoutRoleOnlyInfoCanProveAPrimary(t *testing.T) {
	for info, isUsed := range map[string]bool{
		"$28\r\n# Replication\r\nrole:master\r\n\r\n": true,
		"$27\r\n# Replication\r\nrole:slave\r\n\r\n":  false,
		"$0\r\n\r\n":     false,
		"-NOPERM no\r\n": false,
	} {
		l := newTestLoop(t)
		opt := *l.server.opt
		opt.Primary = true
		l.server = NewServer(l, &opt)
		l.write(l.server.Conn(2, 0), 1)
		peer := l.acceptDial()
		peer.send("-NOPERM no\r\n")
		peer.replyHandshake(7, "r1")
		if strings.Contains(peer.received, incr) {
			t.Fatalf("sent too early: %q", peer.received)
		}
		if peer.send(info); strings.HasSuffix(peer.received, incr) != isUsed {
			t.Errorf("%q: sent %q", info, peer.received)
		}
	}
}

func TestReplicaIsRefusedWherePrimaryIsRequired(t *testing.T) {
	for role, refused := range map[string]string{
		primaryRole:                        "",
		replicaRole:                        "is a replica, where a primary is expected",
		"-LOADING soon\r\n":                "refused the handshake (ROLE: LOADING soon)",
		"*1\r\n$8\r\nsentinel\r\n":         "refused the handshake (ROLE: not the reply of a Redis server)",
		"*2\r\n$5\r\nother\r\n+master\r\n": "refused the handshake (ROLE: not the reply of a Redis server)",
		"*0\r\n":                           "refused the handshake (ROLE: not the reply of a Redis server)",
		"+OK\r\n":                          "refused the handshake (ROLE: not the reply of a Redis server)",
	} {
		l := newTestLoop(t)
		opt := *l.server.opt
		opt.Primary = true
		suspicions := 0
		opt.Suspect = func(bool) { suspicions++ }
		l.server = NewServer(l, &opt)
		l.write(l.server.Conn(2, 0), 1)
		peer := l.acceptDial()
		if !strings.HasPrefix(peer.received, askRole) {
			t.Errorf("the handshake is %q", peer.received)
		}
		peer.send(role)
		if refused != "" {
			l.expect(1, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" `+refused)
			if role == replicaRole && suspicions != 1 {
				t.Errorf("Suspect was called %d times", suspicions)
			}
			continue
		}
		peer.replyHandshake(7, "r1")
		if !strings.HasSuffix(peer.received, incr) {
			t.Errorf("sent %q to a primary", peer.received)
		}
	}
}

func TestReplaceWithChangesNameAndMetrics(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	old := l.ready(7, "r1")
	l.read(c, 1)
	old.send("$-1\r\n")
	l.expect(1, "$-1\r\n.")
	l.expectDials("127.0.0.1:7002")
	l.server.ReplaceWith("x", otherAddress)
	old.deliverAbort()
	l.expectDials(otherAddress)
	l.refuseDial()
	l.read(c, 2)
	l.expect(2, `!CLUSTERDOWN node "x" (`+otherAddress+`) of pool "main" is unreachable`)
	stats := l.server.Stats()
	if n := stats.Duration.Count(); n != 0 || l.server.Name() != "x" {
		t.Errorf("%d replies are counted for %s", n, l.server.Name())
	}
}

func TestRenamedServerIsDialledAtOnceEvenIfItsConnectionWasNew(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	old := l.ready(7, "r1")
	l.expectDials("127.0.0.1:7002")
	l.server.ReplaceWith("x", l.server.Address())
	old.deliverAbort()
	l.expectDials("127.0.0.1:7002")
}

func TestCopyPendingKillsForOwnAddress(t *testing.T) {
	l := newTestLoop(t)
	former := NewServer(l, l.server.opt)
	former.pendingKills = []pendingKill{{7, "r2", otherAddress}, {8, "r3", "127.0.0.1:7004"}}
	l.server.ReplaceWith("x", otherAddress)
	l.server.CopyPendingKills(former)
	l.server.CopyPendingKills(former)
	if len(l.server.pendingKills) != 1 || l.server.pendingKills[0] != former.pendingKills[0] {
		t.Errorf("pending kills: %v", l.server.pendingKills)
	}
}

// Two pools use one Redis server, and a third pool uses another one.
func TestEveryPoolOnARedisServerLearnsNewPendingKills(t *testing.T) {
	l := newTestLoop(t)
	all := []*Server{l.server}
	for _, address := range []string{"localhost:7002", otherAddress} {
		opt := *l.server.opt
		opt.Address, opt.Facts, opt.Fence = address, &Facts{}, &Fence{}
		all = append(all, NewServer(l, &opt))
	}
	for _, s := range all {
		s.ShareKills(&all)
	}
	c := all[0].Conn(2, 0)
	lost := l.ready(7, "r1")
	same := all[1].Conn(2, 0)
	samePeer := l.ready(8, "r1")
	all[2].Conn(2, 0)
	otherPeer := l.ready(9, "r2")
	l.write(c, 1)
	lost.close()
	l.write(same, 2)
	if !strings.HasPrefix(samePeer.received, clientKill+"7\r\n") {
		t.Errorf("before the next write, the other pool sends %q", samePeer.received)
	}
	if otherPeer.received != "" || len(all[2].pendingKills) > 0 {
		t.Errorf("another Redis server gets %q", otherPeer.received)
	}
}

func TestDrainDedicatedKeepsSharedConnections(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	shared := l.ready(7, "r1")
	l.read(c, 1)
	h := &testHolder{}
	l.server.opt.Dedicated = 2
	d := l.server.Dedicated(2, 0, h)
	own := l.ready(8, "r1")
	l.server.DrainDedicated()
	if h.lost != 1 || !own.aborted || !d.Conn().Gone() {
		t.Errorf("lost %d times, aborted %v", h.lost, own.aborted)
	}
	l.advance(900 * time.Millisecond)
	shared.send("$-1\r\n")
	l.expect(1, "$-1\r\n.")
}
