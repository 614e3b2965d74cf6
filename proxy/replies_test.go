package proxy

import (
	"io"
	"strings"
	"testing"

	"ringmain/router"
)

func TestLostPartOfSkippedReplyDoesNotDisconnectClient(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("CLIENT REPLY SKIP\r\nGET a\r\nPING\r\n")
	f.answers(0, "$10\r\nabc")
	f.loop.dialled[0].Closed(nil)
	f.gets("+PONG\r\n")
	if f.client.aborted {
		t.Error("the client was disconnected")
	}
}

func TestLocalAnswersKeepOrder(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\nPING\r\nGET b\r\nECHO x\r\n")
	sc.gets("")
	sc.server("$1\r\n1\r\n")
	sc.gets("$1\r\n1\r\n+PONG\r\n")
	sc.server("$1\r\n2\r\n")
	sc.gets("$1\r\n2\r\n$1\r\nx\r\n")
}

func TestFirstReplyIsStreamedAndOthersAreHeld(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\nGET b\r\n")
	sc.server("$10\r\nabc")
	sc.gets("$10\r\nabc")
	sc.server("defghij\r\n$3\r\nx")
	sc.gets("defghij\r\n$3\r\nx")
	sc.server("yz\r\n")
	sc.gets("yz\r\n")
}

func TestIncompleteReplyDisconnectsOnlyItsClient(t *testing.T) {
	sc := newScene(t)
	other := &fakeConn{keep: true}
	s2 := sc.core.NewSession(2, router.ByRoutes)
	s2.Opened(other, nil)
	sc.sends("GET a\r\n")
	s2.Data([]byte("GET b\r\n"))
	sc.server("$10\r\nabc")
	sc.loop.dialled[0].Closed(io.EOF)
	if !sc.client.aborted || other.aborted {
		t.Errorf("disconnected: the client %v, the other %v", sc.client.aborted, other.aborted)
	}
	if got := other.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
		t.Errorf("the other gets %q", got)
	}
}

func TestClosedSessionFreesHeldReplies(t *testing.T) {
	sc := newScene(t)
	sc.sends("GET a\r\nGET b\r\nECHO x\r\n")
	sc.s.Closed(io.EOF)
	sc.server("$1\r\n1\r\n$1\r\n2\r\n")
	sc.gets("")
	if ring := field(sc.s, "replies.ring"); sc.core.Chunks.Lent() != 0 || !ring.IsNil() {
		t.Errorf("%d bytes are still in use, ring %v", sc.core.Chunks.Lent(), ring)
	}
}
