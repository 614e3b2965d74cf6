package backend

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// requiring is a connection under a permit, on which request 1 is a Requirement, and request 2 follows it.
type requiring struct {
	*testLoop
	conn  *Conn
	peer  *testPeer
	first Requirement
}

func newRequiring(t *testing.T) *requiring {
	l := newTestLoop(t)
	l.server.opt.Permit = &Permit{Clock: l.Elapsed}
	l.server.opt.Permit.Set(l.Elapsed() + time.Second)
	l.server.opt.Permit.Await(l.Elapsed() + time.Hour)
	r := &requiring{testLoop: l, conn: l.server.Conn(2, 0)}
	r.peer = l.ready(7, "r1")
	r.peer.received = ""
	r.first = r.conn.RequireExtensible(l, []byte(existsWith(1)), false)
	l.write(r.conn, 2)
	return r
}

const oneKey = "$1\r\nk\r\n"

func existsWith(keys int) string {
	return string(resp.AppendCommand(nil, append([]string{"EXISTS"}, slices.Repeat([]string{"k"}, keys)...)...))
}

func TestRequirementsTakeArgumentsAheadOfLaterRequests(t *testing.T) {
	r := newRequiring(t)
	second := r.conn.RequireExtensible(r.testLoop, []byte(existsWith(1)), false)
	for range 6 { // the counts get another digit
		if !r.first.Extend(2, []byte(oneKey+oneKey)) || !second.Extend(2, []byte(oneKey+oneKey)) {
			t.Fatal("a staged request takes no argument")
		}
	}
	r.write(r.conn, 3)
	r.endIteration()
	if want := existsWith(13) + incr + existsWith(13) + incr; r.peer.received != want {
		t.Fatalf("sent %q, want %q", r.peer.received, want)
	}
	r.peer.buffered = 1 // the kernel has taken all but the last byte
	r.peer.close()
	r.expect(3, lostRead)
	r.confirmKill(7, "r1")
	r.expect(2, lostWrite)
}

func TestRefusedRequirementFailsTheRequestsThatHaveExtendedIt(t *testing.T) {
	r := newRequiring(t)
	r.first.Extend(1, []byte(oneKey))
	r.read(r.conn, 3)
	r.endIteration()
	r.peer.send("-NOPERM no\r\n:1\r\n$-1\r\n")
	if got := r.outcome(3); !strings.HasPrefix(got, "!CLUSTERDOWN ") {
		t.Errorf("the read has the outcome %q", got)
	}
}

func TestRequirementThatHasLeftTakesNoArguments(t *testing.T) {
	set := func(size int) func(*requiring) {
		return func(r *requiring) {
			r.conn.Send(r.testLoop, 3, resp.AppendCommand(nil, "SET", "k", strings.Repeat("v", size)), true, false)
		}
	}
	for name, meanwhile := range map[string]func(*requiring){
		"the iteration ends": (*requiring).endIteration,
		"others are staged":  func(r *requiring) { r.endIteration(); set(100)(r) },
		"a large request":    set(maxStagedRequest),
		"much is behind it":  set(maxShifted),
		"it is withheld":     func(r *requiring) { r.now = r.now.Add(2 * time.Second); r.endIteration() },
		"it is answered":     func(r *requiring) { r.endIteration(); r.peer.send(":0\r\n"); set(100)(r) },
		"the server closes":  func(r *requiring) { r.peer.close() },
	} {
		r := newRequiring(t)
		if meanwhile(r); r.first.Extend(1, []byte(oneKey)) {
			t.Errorf("%s: the request takes an argument", name)
		}
	}
}
