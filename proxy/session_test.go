package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/session"
)

func TestProtocolErrorClosesAfterPendingReplies(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\n*1\r\n!3\r\nfoo\r\nPING\r\n")
	if sc.client.closed {
		t.Fatal("closed too early")
	}
	sc.server("$1\r\n1\r\n")
	sc.gets("$1\r\n1\r\n-ERR Protocol error: expected '$', got '!'\r\n")
	if !sc.client.closed {
		t.Error("not closed")
	}
}

func TestCommandsAfterQuitAreIgnored(t *testing.T) {
	sc := newScene(t)
	if left := sc.sends("QUIT\r\nPING\r\n"); left != "" {
		t.Errorf("the session has not processed %q", left)
	}
	sc.gets("+OK\r\n")
	if !sc.client.closed {
		t.Error("not closed")
	}
}

func TestHalfClosedClientGetsPendingReplies(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\nGET")
	sc.s.HalfClosed()
	if sc.client.closed {
		t.Fatal("closed before the reply")
	}
	sc.server("$-1\r\n")
	sc.gets("$-1\r\n")
	if !sc.client.closed {
		t.Error("not closed")
	}
}

func TestHelloWaitsForEarlierReplies(t *testing.T) {
	sc := newScene(t)
	left := sc.sends("GET a\r\nHELLO 3\r\nGET b\r\n")
	if left != "HELLO 3\r\nGET b\r\n" || !sc.client.paused {
		t.Fatalf("left %q, paused %v", left, sc.client.paused)
	}
	sc.server("$1\r\n1\r\n")
	if !sc.client.resumed {
		t.Fatal("the session did not continue to read")
	}
	if sc.sends(left); sc.s.Client().Protocol != 3 {
		t.Error("the protocol did not change")
	}
	if len(sc.loop.dialled) != 2 {
		t.Errorf("%d connections to the server, want one for each protocol", len(sc.loop.dialled))
	}
}

func TestTurnEndsAfterMaximumOfCommands(t *testing.T) {
	sc := newScene(t)
	left := sc.sends(strings.Repeat("PING\r\n", session.MaxTurnCommands+1))
	if left != "PING\r\n" || !sc.client.resumed {
		t.Errorf("the session has not processed %q, resumed %v", left, sc.client.resumed)
	}
}
