package proxy

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/proxy/multi"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// testSlots is the number of server slots in the pool of a serverListScene.
const testSlots = 4

// serverListScene is a client of a core whose servers join and leave. The servers are named by
// letters, which are also their addresses. In a place, the server is the position of the letter in
// the alphabet.
type serverListScene struct {
	*rerouteScene
	slots [testSlots]byte // the letter in each slot; 0 if it is empty
	held  []int32         // see holds
}

// newServerListScene begins with the servers a and b.
func newServerListScene(t *testing.T) *serverListScene {
	core, loop := newUnconnectedCore(t, router.Pool{Slots: testSlots}, 2, nil)
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	r := &serverListScene{rerouteScene: &rerouteScene{poolScene: f}, slots: [testSlots]byte{'a', 'b'}}
	r.settle()
	f.s.Opened(f.client, nil)
	return r
}

// holds makes the core hold back commands for the pool. This is the first step of a change of its
// servers.
func (r *serverListScene) holds() {
	for slot, letter := range r.slots {
		if letter != 0 {
			r.held = append(r.held, int32(slot))
		}
	}
	r.core.Prepare(&Change{Change: servers.Change{Held: r.held}}, func() {})
}

// setsServers is the second step: the pool gets a new list of servers. letters has the server of
// each slot, or - if the slot is empty.
func (r *serverListScene) setsServers(letters string) {
	r.Helper()
	var slots []router.Slot
	var joined []int
	for i := range testSlots {
		if letters[i] == '-' {
			r.slots[i] = 0
			continue
		}
		name := letters[i : i+1]
		slots = append(slots, router.Slot{Index: i, Name: name, Address: name, Weight: 1})
		if r.slots[i] != letters[i] {
			r.slots[i] = letters[i]
			joined = append(joined, i)
		}
	}
	l, err := r.core.Servers.Snapshot().List(0, slots)
	if err != nil {
		r.Fatal(err)
	}
	r.core.Commit(&Change{Change: servers.Change{Held: r.held, Lists: []*servers.List{{Listing: l, Joined: joined, Left: "is gone"}}}})
	r.held = nil
	r.settle()
}

// placeOf returns the place of a server.
func placeOf(b byte) router.Place { return router.Place{Server: int32(b - 'a')} }

// ownerOf returns the letter of the server that has a key.
func (r *serverListScene) ownerOf(key string) byte {
	return r.core.Servers.Snapshot().Servers[r.core.Servers.Snapshot().Pick(router.ByRoutes, []byte(key)).Server].Name[0]
}

// keyThatMoves returns a key that moves from one server to another when the pool gets a new list of servers. among has
// the letters of the servers in the new list.
func (r *serverListScene) keyThatMoves(from, to byte, among string) string {
	r.Helper()
	var slots []router.Slot
	for i := range among {
		slots = append(slots, router.Slot{Index: i, Name: among[i : i+1], Weight: 1})
	}
	l, err := r.core.Servers.Snapshot().List(0, slots)
	if err != nil {
		r.Fatal(err)
	}
	then := r.core.Servers.Snapshot().WithListing(0, l)
	for n := range 10_000 {
		key := fmt.Sprint("key", n)
		if r.ownerOf(key) == from && then.Servers[then.Pick(router.ByRoutes, []byte(key)).Server].Name[0] == to {
			return key
		}
	}
	r.Fatal("there is no such key")
	return ""
}

// openConns returns the letters of the servers with open connections.
func (r *serverListScene) openConns() string {
	var list []byte
	for _, w := range r.conns {
		if !w.closed {
			list = append(list, 'a'+byte(w.place.Server))
		}
	}
	slices.Sort(list)
	return string(list)
}

func TestCommandsWaitForNewServerList(t *testing.T) {
	r := newServerListScene(t)
	moves, stays := r.keyThatMoves('a', 'c', "bc"), r.keyThatMoves('b', 'b', "bc")
	r.sends("GET " + moves + "\r\nGET " + stays + "\r\n")
	r.settle()
	r.holds()
	left := r.sends("SET " + moves + " new\r\nGET " + stays + "\r\n")
	if left == "" {
		t.Fatal("nothing waits")
	}
	r.setsServers("-bc-")
	r.expects(placeOf('b'), "GET "+stays).replies("$1\r\n1\r\n") // this connection stays open
	if got := r.openConns(); got != "abc" {
		t.Errorf("there are connections to %s", got)
	}
	r.expects(placeOf('a'), "GET "+moves, "PING").replies("$3\r\nold\r\n+PONG\r\n")
	r.gets("$3\r\nold\r\n$1\r\n1\r\n")
	if left = r.resumes(left); left != "" {
		t.Fatalf("%q waits", left)
	}
	r.expects(placeOf('c'), "SET "+moves+" new").replies("+OK\r\n")
	r.expects(placeOf('b'), "GET "+stays).replies("$1\r\n2\r\n")
	r.gets("+OK\r\n$1\r\n2\r\n")
	r.settle()
	if got := r.openConns(); got != "bc" {
		t.Errorf("there are connections to %s, want b and c only", got)
	}
	r.expectsNothing()
}

func TestConnectionToRemovedServerIsClosedAfterTimeout(t *testing.T) {
	r := newServerListScene(t)
	key := r.keyThatMoves('a', 'b', "b")
	r.sends("SET " + key + " v\r\n")
	r.settle()
	r.holds()
	r.setsServers("-b--")
	r.runsFor(2 * time.Second)
	r.settle()
	r.runsFor(2 * time.Second) // the time for the server to confirm that it will not execute the write
	r.settle()
	if got := r.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN node \"a\" ") {
		t.Errorf("the client gets %q", got)
	}
	if got := r.openConns(); got != "b" {
		t.Errorf("there are connections to %s", got)
	}
	r.forwards(placeOf('b'), "GET "+key, "$-1\r\n")
}

func TestServerThatReturnsQuicklyKeepsItsConnection(t *testing.T) {
	r := newServerListScene(t)
	key := r.keyThatMoves('a', 'b', "b")
	r.sends("SET " + key + " v\r\n")
	r.settle()
	dialled := len(r.conns)
	r.holds()
	r.setsServers("-b--")
	r.holds()
	r.setsServers("ab--")
	r.expects(placeOf('a'), "SET "+key+" v", "PING").replies("+OK\r\n+PONG\r\n")
	r.gets("+OK\r\n")
	r.forwards(placeOf('a'), "GET "+key, "$1\r\nv\r\n")
	if len(r.conns) != dialled || r.openConns() != "ab" {
		t.Errorf("%d connections, want %d; open are those to %s", len(r.conns), dialled, r.openConns())
	}
}

func TestNewServerInSlotHasItsOwnStatistics(t *testing.T) {
	r := newServerListScene(t)
	key := r.keyThatMoves('a', 'd', "db")
	r.forwards(placeOf('a'), "SET "+key+" v", "+OK\r\n")
	r.holds()
	r.setsServers("db--")
	r.forwards(placeOf('d'), "GET "+key, "$-1\r\n")
	if got := r.openConns(); got != "bd" {
		t.Errorf("there are connections to %s", got)
	}
	var names []string
	for _, s := range r.core.serverStates() {
		names = append(names, fmt.Sprintf("%d %s at %s", s.Index, s.Name, s.Address))
	}
	if got := strings.Join(names, ", "); got != "0 d at d, 1 b at b" {
		t.Errorf("INFO lists %s", got)
	}
	if n := r.core.Stats().Servers[0].Duration.Count(); n != 1 {
		t.Errorf("%d replies are counted for d, want 1", n)
	}
}

func TestTransactionIsRefusedIfNewListSeparatesItsKeys(t *testing.T) {
	r := newServerListScene(t)
	one, other := r.keyThatMoves('a', 'a', "abc"), r.keyThatMoves('a', 'c', "abc")
	r.sends("MULTI\r\nGET " + one + "\r\nGET " + other + "\r\n")
	r.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n")
	r.holds()
	r.setsServers("abc-")
	r.sends("EXEC\r\n")
	r.gets("-" + multi.ErrKeysMoved + "\r\n")
	r.expectsNothing()
}

func TestWatchedKeysCountAsChangedWhileOldConnectionCloses(t *testing.T) {
	r := newServerListScene(t)
	key := r.keyThatMoves('b', 'c', "abc")
	r.sends("WATCH " + key + "\r\n")
	r.expects(placeOf('b'), "WATCH "+key).replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.s.tx().Dedicated.Conn().Send(session.Ignore{}, 0, resp.AppendCommand(nil, "PING"), false, false) // keeps the connection busy, like a pending kill
	r.holds()
	r.setsServers("abc-")
	r.sends("MULTI\r\nSET " + key + " v\r\nEXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n*-1\r\n")
	r.expectsNothing()
}

func TestSCANContinuesAfterRemovedServer(t *testing.T) {
	r := newServerListScene(t)
	cursor := r.scansPage("0", 'a', "0", "7")
	if cursor != fmt.Sprint(7*testSlots) {
		t.Fatalf("the first cursor is %s", cursor)
	}
	r.holds()
	r.setsServers("-bc-")
	if cursor = r.scansPage(cursor, 'b', "0", "0"); cursor != "2" { // the slot of c
		t.Fatalf("after b, the cursor is %s", cursor)
	}
	if cursor = r.scansPage(cursor, 'c', "0", "0"); cursor != "0" {
		t.Fatalf("after the last server, the cursor is %s", cursor)
	}
}

// scansPage sends a SCAN with the client's cursor, and returns the client's next cursor. Ringmain must send a SCAN with
// serverCursor to the server, which then returns its own next cursor, serverNext.
func (r *serverListScene) scansPage(cursor string, server byte, serverCursor, serverNext string) (next string) {
	r.Helper()
	r.sends("SCAN " + cursor + "\r\n")
	r.expects(placeOf(server), "SCAN "+serverCursor).replies(fmt.Sprintf("*2\r\n$%d\r\n%s\r\n*0\r\n", len(serverNext), serverNext))
	r.settle()
	return strings.Split(r.client.takeOutput(), "\r\n")[2]
}

func TestLateWriteOfOnePoolIsKilledBeforeWritesOfAnother(t *testing.T) {
	core, loop := newUnconnectedCore(t, router.Pool{}, 2, nil) // both have the same run id, so they are the same Redis server
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	f.s.Opened(f.client, nil)
	conns := []*fakeConn{{keep: true}, {keep: true}}
	for i, conn := range conns {
		loop.dialled[i].Opened(conn, nil)
		loop.dialled[i].Data([]byte(strings.Replace(handshakeReplies, ":7", fmt.Sprint(":", 7+i), 1)))
		conn.takeOutput()
	}
	f.sends("SET " + f.keyOf(0, "k") + " v\r\n")
	loop.dialled[0].Closed(io.ErrUnexpectedEOF)
	f.sends("SET " + f.keyOf(1, "k") + " v\r\n")
	if got := conns[1].takeOutput(); !strings.HasPrefix(got, string(resp.AppendCommand(nil, "CLIENT", "KILL", "ID", "7"))) {
		t.Errorf("the server gets %q", got)
	}
}

// The list may already have the same server again, with another name. Clients would then get its messages twice.
func TestMessagesOfARemovedServerAreIgnored(t *testing.T) {
	r := newServerListScene(t)
	r.sends("SUBSCRIBE c\r\n")
	removed := r.confirmsSubscriptions("subscribe c", 0, 1)[0]
	r.gets(confirmation("*", "subscribe", "c", 1))
	removed.replies(message("*", "c", "1"))
	r.gets(message("*", "c", "1"))

	other := r.newClient(2)
	other.sends("GET " + r.keyThatMoves('a', 'b', "b") + "\r\n") // while this is pending, the connections stay open
	r.settle()
	r.holds()
	r.setsServers("-b--")
	if got := r.openConns(); !strings.HasPrefix(got, "a") {
		t.Fatalf("there are connections to %s", got)
	}
	removed.replies(message("*", "c", "2"))
	r.gets("")
}
