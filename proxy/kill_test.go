package proxy

import "testing"

func TestClientKillReachesClientsOfAllLoops(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	other.sends("GET a\r\n")
	sc.sends("CLIENT KILL TYPE normal\r\nPING\r\n")
	sc.gets("")
	loop.runPosted()
	sc.loop.runPosted()
	sc.gets(":1\r\n+PONG\r\n")
	if !other.client.closed || other.client.aborted || sc.client.closed {
		t.Errorf("closed: the other %v, the client itself %v", other.client.closed, sc.client.closed)
	}
	other.server("$1\r\n1\r\n")
	other.gets("")
}

func TestClientThatKillsItselfGetsReplyBeforeClose(t *testing.T) {
	sc, loop, _ := newTwoLoops(t)
	sc.sends("GET a\r\nCLIENT KILL ID 1 SKIPME no\r\nSET a b\r\n")
	loop.runPosted()
	sc.loop.runPosted()
	if sc.client.closed {
		t.Error("closed before the replies arrived")
	}
	sc.server("$1\r\n1\r\n")
	sc.gets("$1\r\n1\r\n:1\r\n")
	if !sc.client.closed {
		t.Error("not closed")
	}
}

func TestKilledClientWithUnreadRepliesIsAborted(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	other.sends("PING\r\n")
	sc.sends("CLIENT KILL ID 2\r\n")
	loop.runPosted()
	if !other.client.aborted {
		t.Error("the client is still connected because of unread replies")
	}
}
