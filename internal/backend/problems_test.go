package backend

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"ringmain/internal/ioloop"
)

// failDial makes the current dial fail, or the next one.
func (l *testLoop) failDial(err error) {
	l.t.Helper()
	for len(l.dials) == 0 {
		l.advance(minBackoff)
	}
	h := l.dials[0]
	l.dials = l.dials[1:]
	h.Opened(nil, err)
}

// acceptReady answers the handshake of the next dial, with or without a database.
func (l *testLoop) acceptReady() *testPeer {
	l.t.Helper()
	peer := l.acceptDial()
	peer.replyHandshake(7, "r1")
	if strings.Contains(peer.received, "SELECT") {
		peer.send("+OK\r\n")
	}
	return peer
}

func TestProblemIsLoggedOnceForAllConnectionsAndLoops(t *testing.T) {
	loop1, loop2 := newTestLoop(t), newTestLoop(t)
	loop2.server.opt = loop1.server.opt
	var log bytes.Buffer
	loop1.server.opt.Log = slog.New(slog.NewTextHandler(&log, nil))
	expect := func(text string, times int) {
		t.Helper()
		if n := strings.Count(log.String(), text); n != times {
			t.Errorf("%q is logged %d times, want %d:\n%s", text, n, times, log.String())
		}
	}
	loop1.server.Conn(2, 0)
	loop1.server.Conn(2, 5)
	loop2.server.Conn(2, 0)
	for round := 1; round <= 3; round++ {
		for range 2 {
			loop1.failDial(ioloop.ErrDialTimeout)
			loop1.failDial(ioloop.ErrDialTimeout)
			loop2.failDial(ioloop.ErrDialTimeout)
		}
		expect("is unreachable", round)
		for _, l := range []*testLoop{loop1, loop2} { // another reason is logged again
			l.acceptDial().send("-BUSY running\r\n")
		}
		expect("refused the handshake (CLIENT SETNAME: BUSY running)", round)
		expect("CLIENT SETNAME: BUSY running", round) // each log line has this text only once, and not also as the cause
		loop2.failDial(ioloop.ErrDialTimeout)
		first := loop1.acceptReady()
		expect("server is back", round)
		loop2.failDial(ioloop.ErrDialTimeout) // this dial began before the server was back
		expect("is unreachable", round)
		second, third := loop1.acceptReady(), loop2.acceptReady()
		expect("server is back", round)
		for _, peer := range []*testPeer{first, second, third} {
			peer.close()
		}
	}
}

func TestRememberedProblemsAreLimited(t *testing.T) {
	var p problems
	for i := range 10 * maxProblems {
		if first := p.isNew(fmt.Sprint(i)); first != (i < maxProblems) {
			t.Errorf("problem %d is new: %v", i, first)
		}
	}
	if !p.clear() || p.clear() || !p.isNew("0") {
		t.Error("clear does not forget the problems")
	}
}

func TestUnresolvedHostNameIsLoggedOnceAndRetried(t *testing.T) {
	l := newTestLoop(t)
	var log bytes.Buffer
	l.server.address = "redis-b:7002"
	l.server.opt.Log = slog.New(slog.NewTextHandler(&log, nil))
	c := l.server.Conn(2, 0)
	l.write(c, 0)
	unresolved := fmt.Errorf("%w: lookup redis-b: no such host", ioloop.ErrNoAddress)
	for attempt := range uint64(5) {
		l.failDial(unresolved)
		l.expect(attempt, `!CLUSTERDOWN node "b" (redis-b:7002) of pool "main" is unreachable`)
		l.write(c, attempt+1)
	}
	if n := strings.Count(log.String(), "lookup redis-b: no such host"); n != 1 {
		t.Errorf("the reason is logged %d times:\n%s", n, log.String())
	}
	peer := l.ready(7, "r1")
	l.write(c, 9)
	peer.send(":1\r\n")
	l.expect(9, ":1\r\n.")
	for _, address := range l.dialled {
		if address != "redis-b:7002" {
			t.Errorf("dialled %q instead of the host name", address)
		}
	}
}
