package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// An invalidation must not overtake the reply that it concerns.
func TestPushWaitsForEarlierReplies(t *testing.T) {
	f := newPoolScene(t, 2)
	a, b := f.keyOf(0, "a"), f.keyOf(1, "b")
	f.sends("GET " + a + "\r\nGET " + b + "\r\n")
	f.answers(1, "$1\r\n2\r\n") // held until the first reply
	f.s.Push([]byte(">1\r\n+push\r\n"))
	f.gets("")
	f.sends("PING\r\n")
	f.answers(0, "$1\r\n1\r\n")
	f.gets("$1\r\n1\r\n$1\r\n2\r\n>1\r\n+push\r\n+PONG\r\n")
}

func TestPushDoesNotInterruptReply(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("GET a\r\n")
	f.s.Push([]byte(">1\r\n+push\r\n")) // no reply has begun, so the push is sent first
	f.gets(">1\r\n+push\r\n")
	f.answers(0, "$5\r\nab")
	f.gets("$5\r\nab")
	f.s.Push([]byte(">1\r\n+push\r\n")) // has to wait for the rest of the reply
	f.gets("")
	f.answers(0, "cde\r\n")
	f.gets("cde\r\n>1\r\n+push\r\n")
}

// largePush is a push of 1 MiB.
var largePush = []byte(">1\r\n$1048576\r\n" + strings.Repeat("x", 1<<20) + "\r\n")

func TestClientWithTooManyUnreadPushesIsDisconnected(t *testing.T) {
	f := newPoolScene(t, 1)
	for i := 0; i < 40 && !f.client.aborted; i++ {
		f.s.Push(largePush)
	}
	if !f.client.aborted {
		t.Error("the client is still connected with 40 MiB of unread pushes")
	}
}

func TestClientWithUnreadPushesForAMinuteIsDisconnected(t *testing.T) {
	f := newPoolScene(t, 1)
	for range 10 {
		f.s.Push(largePush)
	}
	f.loop.now = f.loop.now.Add(session.SoftPushedFor)
	f.s.Push(largePush)
	if !f.client.aborted {
		t.Error("the client is still connected after a minute with 10 MiB of unread pushes")
	}
}

func TestUnreadRepliesDoNotCountAsPushes(t *testing.T) {
	f := newPoolScene(t, 1)
	f.s.Answer(make([]byte, 2*session.MaxPushed)) // the replies
	for range 30 {
		f.s.Push([]byte(">1\r\n+x\r\n"))
		f.loop.now = f.loop.now.Add(session.SoftPushedFor)
	}
	if f.client.aborted {
		t.Error("the client was disconnected because of unread replies, not pushes")
	}
}

func TestMessageIsNeverSentWithinReply(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribesInRESP3()
	sc.sends("GET " + sc.keyOf(0, "a") + "\r\nECHO x\r\n")
	server := sc.loop.dialled[len(sc.loop.dialled)-1] // in RESP3
	server.Opened(&fakeConn{}, nil)
	server.Data([]byte("%0\r\n+OK\r\n:7\r\n$8\r\nrun_id:x\r\n$10\r\nabc"))
	sc.handlers[0].Data([]byte(message("*", "c", "1")))
	sc.gets("$10\r\nabc")
	server.Data([]byte("defghij\r\n"))
	sc.gets("defghij\r\n$1\r\nx\r\n" + message(">", "c", "1"))
	sc.handlers[1].Data([]byte(message("*", "c", "2")))
	sc.gets(message(">", "c", "2"))
}

func TestHelloChangesFormatOfMessages(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribesInRESP3()
	sc.sends("HELLO 2\r\n")
	sc.client.takeOutput()
	sc.handlers[0].Data([]byte(message("*", "c", "1")))
	sc.gets(message("*", "c", "1"))
	sc.sends("ECHO x\r\n")
	if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-ERR Can't execute 'echo'") {
		t.Errorf("%q", got)
	}
}

func TestClientReplyOffKeepsMessages(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("CLIENT REPLY OFF\r\n")
	sc.subscribes()
	sc.handlers[0].Data([]byte(message("*", "c", "1")))
	sc.gets(message("*", "c", "1"))
	sc.sends("PING\r\n")
	sc.gets("")
}

func TestOnlySlowSubscriberIsDisconnected(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	sc.publisher.sends("SUBSCRIBE c\r\n")
	sc.confirmsTallies()
	big := message("*", "c", strings.Repeat("x", 1<<20))
	for n := 0; !sc.client.aborted; n++ {
		if n > session.MaxPushed>>20 {
			t.Fatal("the client was not disconnected")
		}
		sc.handlers[0].Data([]byte(big))
		sc.publisher.client.takeOutput()
	}
	if sc.publisher.client.aborted {
		t.Error("the client that reads its messages was disconnected, too")
	}
}

func TestMessageBeyondMemoryLimitDisconnectsSubscriber(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	sc.core.Memory.SetLimit(1 << 20)
	sc.loop.memory = 1<<20 - 10
	sc.handlers[0].Data([]byte(message("*", "c", "x")))
	if !sc.client.aborted {
		t.Error("the client got the message")
	}
}

func TestMessagesAboutReservedKeysAreHidden(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("PSUBSCRIBE *\r\n")
	sc.connects()
	sc.confirms(0, "psubscribe", "*")
	sc.confirms(1, "psubscribe", "*")
	sc.client.takeOutput()
	for _, m := range [][2]string{{"__ringmain:x", "1"}, {"__keyspace@0__:__ringmain:x", "set"}, {"__keyevent@0__:set", "__ringmain:x"}} {
		sc.handlers[0].Data(resp.AppendCommand(nil, "pmessage", "*", m[0], m[1]))
	}
	sc.gets("")
	last := string(resp.AppendCommand(nil, "pmessage", "*", "__keyevent@0__:set", "x"))
	sc.handlers[0].Data([]byte(last))
	sc.gets(last)
	sc.sends("SUBSCRIBE __ringmain:x\r\n")
	sc.gets("-" + locate.ErrReservedChannel + "\r\n")
	sc.publisher.sends("PUBLISH __ringmain:x y\r\nSPUBLISH __ringmain:x y\r\n")
	sc.publisher.gets(strings.Repeat("-"+locate.ErrReservedChannel+"\r\n", 2))
}
