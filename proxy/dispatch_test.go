package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/locate"
	"ringmain/resp"
)

func TestClientReplyOffAndSkipSuppressReplies(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("CLIENT REPLY SKIP\r\nGET a\r\nGET b\r\n")
	f.answers(0, "$1\r\n1\r\n$1\r\n2\r\n")
	f.gets("$1\r\n2\r\n")
	f.sends("CLIENT REPLY OFF\r\nPING\r\nGET a\r\nCLIENT NOSUCH\r\nCLIENT REPLY SKIP\r\nDBSIZE\r\nCLIENT REPLY ON\r\nPING\r\n")
	f.answers(0, "$1\r\n1\r\n:5\r\n")
	f.gets("+OK\r\n+PONG\r\n")
	f.sends("CLIENT REPLY SKIP\r\nCLIENT REPLY ON\r\nCLIENT REPLY MAYBE\r\n")
	f.gets("+OK\r\n-" + resp.TextSyntax + "\r\n")
}

func TestClientReplySkipAppliesToCommandThatWaits(t *testing.T) {
	f := newPoolScene(t, 1)
	left := f.sends("GET a\r\nCLIENT REPLY SKIP\r\nHELLO 3\r\nPING\r\n")
	if left != "HELLO 3\r\nPING\r\n" {
		t.Fatalf("%q has to wait", left)
	}
	f.answers(0, "$1\r\n1\r\n")
	f.gets("$1\r\n1\r\n")
	f.sends(left)
	f.gets("+PONG\r\n")
}

func TestLocalAnswerDoesNotAllocate(t *testing.T) {
	f := newPoolScene(t, 1)
	f.client.keep = false
	request := []byte("*1\r\n$4\r\nPING\r\n")
	if n := testing.AllocsPerRun(100, func() { f.s.Data(request) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// forwardsTwo sends two commands that take the fast path.
func (f *poolScene) forwardsTwo() {
	f.Helper()
	f.sends("GET a\r\nGET b\r\n")
	f.answers(0, "$1\r\n1\r\n$1\r\n2\r\n")
	f.gets("$1\r\n1\r\n$1\r\n2\r\n")
}

func TestForwardedCommandsFollowStateSetByEarlierCommands(t *testing.T) {
	for _, test := range []struct{ before, want, then string }{
		{"MULTI\r\n", "+QUEUED\r\n", "DISCARD\r\n"},
		{"MONITOR\r\n", "-" + errKeyspace + "\r\n", "RESET\r\n"},
		{"CLIENT REPLY OFF\r\n", "", "CLIENT REPLY ON\r\n"},
	} {
		f := newPoolScene(t, 1)
		f.forwardsTwo()
		f.sends(test.before)
		f.client.takeOutput()
		f.sends("GET a\r\n")
		if f.core.Servers.Server(0).InFlight() > 0 {
			f.answers(0, "$1\r\n1\r\n")
		}
		f.gets(test.want)
		f.sends(test.then)
		f.client.takeOutput()
		f.forwardsTwo()
	}
}

func TestForwardedCommandsAreRefusedAfterSubscribe(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("GET a\r\nGET b\r\n")
	for i := range 2 {
		for range sc.core.Servers.Servers()[i].InFlight() {
			sc.answers(i, "$-1\r\n")
		}
	}
	sc.gets("$-1\r\n$-1\r\n")
	sc.subscribes()
	sc.sends("GET a\r\n")
	if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-ERR Can't execute 'get'") {
		t.Errorf("%q", got)
	}
}

func TestReservedKeysAreRefused(t *testing.T) {
	sc := newScene(t)
	for _, words := range []string{"GET __ringmain:x", "SET __ringmain:x 1", "MGET a __ringmain:x", "MSET a 1 __ringmain:x 2", "DEL a b __ringmain:x"} {
		sc.sends(words + "\r\n")
		sc.gets("-" + locate.ErrReserved + "\r\n")
	}
	sc.sends("MSET a __ringmain:x\r\n") // a value
	sc.gets("")
}
