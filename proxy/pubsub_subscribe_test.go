package proxy

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/ioloop"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
	"ringmain/router"
)

// subscribeScene is a poolScene with a second client that publishes. It records what is sent on the
// connections for subscriptions.
type subscribeScene struct {
	*poolScene
	handlers  []ioloop.Handler // of the connections for subscriptions, by server
	sent      []*fakeConn      // these connections, with what Ringmain has sent
	publisher *scene
}

func newSubscribeScene(t *testing.T) *subscribeScene {
	sc := &subscribeScene{poolScene: newPoolScene(t, 2)}
	other := &scene{T: t, core: sc.core, loop: sc.loop, client: &fakeConn{keep: true}, s: sc.core.NewSession(2, router.ByRoutes)}
	other.s.Opened(other.client, nil)
	sc.publisher = other
	return sc
}

// connects accepts the connections for subscriptions, which the first SUBSCRIBE has dialled.
func (sc *subscribeScene) connects() {
	for _, h := range sc.loop.dialled[len(sc.loop.dialled)-2:] {
		conn := &fakeConn{keep: true}
		h.Opened(conn, nil)
		h.Data([]byte("+OK\r\n"))
		_, rest, _ := strings.Cut(conn.takeOutput(), "SETNAME\r\n$0\r\n\r\n")
		conn.text.Reset()
		conn.text.WriteString(rest)
		sc.handlers, sc.sent = append(sc.handlers, h), append(sc.sent, conn)
	}
}

// confirms checks that server i has got a request to begin or end a subscription, and lets the server confirm it.
func (sc *subscribeScene) confirms(i int, word, name string) {
	sc.Helper()
	if got, want := confirmAll(sc.handlers[i], takeRequests(sc.sent[i])), word+" "+name; !slices.Equal(got, []string{want}) {
		sc.Errorf("server %d is sent %q, want %q", i, got, want)
	}
	sc.confirmsTallies()
}

// confirmsTallies lets each server confirm its requests if they are all for tallies.
func (sc *subscribeScene) confirmsTallies() {
	for i, conn := range sc.sent {
		var copied fakeConn
		copied.text.WriteString(conn.text.String())
		if !slices.ContainsFunc(takeRequests(&copied), func(r string) bool { return !isTally(r) }) {
			confirmAll(sc.handlers[i], takeRequests(conn))
		}
	}
}

// confirmation returns the confirmation of a subscription. kind is "*" for RESP2 and ">" for RESP3.
func confirmation(kind, word, name string, count int) string {
	return fmt.Sprintf("%s3\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n:%d\r\n", kind, len(word), word, len(name), name, count)
}

// message returns a message on a channel. kind is "*" for RESP2 and ">" for RESP3.
func message(kind, channel, payload string) string {
	return kind + string(resp.AppendCommand(nil, "message", channel, payload)[1:])
}

// subscribes subscribes the client to the channel c.
func (sc *subscribeScene) subscribes() {
	sc.Helper()
	sc.sends("SUBSCRIBE c\r\n")
	sc.connects()
	sc.confirms(0, "subscribe", "c")
	sc.gets("")
	sc.confirms(1, "subscribe", "c")
	sc.gets(confirmation("*", "subscribe", "c", 1))
}

// subscribesInRESP3 switches the client to RESP3, and subscribes it to the channel c.
func (sc *subscribeScene) subscribesInRESP3() {
	sc.Helper()
	sc.sends("HELLO 3\r\nSUBSCRIBE c\r\n")
	sc.connects()
	for i := range 2 {
		sc.confirms(i, "subscribe", "c")
	}
	if got := sc.client.takeOutput(); !strings.HasSuffix(got, confirmation(">", "subscribe", "c", 1)) {
		sc.Errorf("%q", got)
	}
}

func TestCommandsWaitForConfirmationOfSubscription(t *testing.T) {
	sc := newSubscribeScene(t)
	if left := sc.sends("SUBSCRIBE c\r\nGET a\r\nPING\r\n"); left != "GET a\r\nPING\r\n" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.connects()
	sc.confirms(0, "subscribe", "c")
	sc.handlers[0].Data([]byte(message("*", "c", "early")))
	sc.confirms(1, "subscribe", "c")
	sc.gets(confirmation("*", "subscribe", "c", 1))
	sc.sends("GET a\r\nPING\r\n")
	sc.gets("-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context\r\n" +
		"*2\r\n$4\r\npong\r\n$0\r\n\r\n")
}

func TestHalfClosedClientGetsRepliesToCommandsAfterSubscribe(t *testing.T) {
	sc := newSubscribeScene(t)
	left := sc.sends("SUBSCRIBE c\r\nPING\r\n")
	sc.client.kept = len(left)
	sc.s.HalfClosed()
	sc.connects()
	sc.confirms(0, "subscribe", "c")
	sc.confirms(1, "subscribe", "c")
	if sc.client.closed || !sc.client.resumed {
		t.Fatal("closed too early")
	}
	sc.client.kept = 0
	sc.sends(left)
	sc.gets(confirmation("*", "subscribe", "c", 1) + "*2\r\n$4\r\npong\r\n$0\r\n\r\n")
}

func TestSubscribeWaitsForSilentServerUntilTimeout(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("SUBSCRIBE c\r\n")
	expire := sc.loop.lastTimer
	sc.connects()
	sc.confirms(0, "subscribe", "c")
	sc.gets("")
	expire()
	sc.gets(confirmation("*", "subscribe", "c", 1))
}

func TestLostConnectionSubscribesAgain(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	sc.handlers[1].Closed(io.EOF)
	sc.loop.lastTimer()
	conn := &fakeConn{keep: true}
	sc.handlers[1].Opened(conn, nil)
	sc.handlers[1].Data([]byte("+OK\r\n"))
	if got := conn.takeOutput(); !strings.HasSuffix(got, request("subscribe", "c")) {
		t.Errorf("sent %q", got)
	}
	sc.gets("")
}

func TestUnsubscribeWithoutSubscriptionsNeedsNoServer(t *testing.T) {
	sc := newSubscribeScene(t)
	dialled := len(sc.loop.dialled)
	sc.sends("UNSUBSCRIBE\r\nSUNSUBSCRIBE s\r\n")
	sc.gets("*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n" + confirmation("*", "sunsubscribe", "s", 0))
	if len(sc.loop.dialled) != dialled {
		t.Error("servers were dialled")
	}
}

func TestClientReplyOffHidesRefusedSubscription(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("CLIENT REPLY OFF\r\nSUBSCRIBE c\r\n")
	sc.connects()
	for i := range 2 {
		sc.handlers[i].Data([]byte(strings.Repeat("-NOPERM no\r\n", 2))) // for the tally and the channel
		confirmAll(sc.handlers[i], takeRequests(sc.sent[i])[2:])
	}
	sc.gets("")
	sc.sends("CLIENT REPLY ON\r\nSUBSCRIBE c\r\n")
	for i := range 2 {
		sc.handlers[i].Data([]byte("-NOPERM no\r\n"))
	}
	sc.gets("+OK\r\n-NOPERM no (server a)\r\n")
}

func TestDisconnectEndsSubscriptions(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	sc.s.Closed(io.EOF)
	sc.confirms(0, "unsubscribe", "c")
	sc.handlers[0].Data([]byte(message("*", "c", "1")))
	sc.confirms(1, "unsubscribe", "c")
	sc.gets("")
	if sc.core.channels.Counts().Bytes() != 0 || sc.core.channels.Bytes() != 0 {
		t.Error("the subscription still exists")
	}
}

func TestDisconnectEndsUnconfirmedSubscription(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("SUBSCRIBE c\r\n")
	sc.connects()
	sc.s.Closed(io.EOF)
	for i := range 2 {
		sc.confirms(i, "subscribe", "c")
	}
	for i := range 2 {
		sc.confirms(i, "unsubscribe", "c")
	}
	if sc.core.channels.Counts().Bytes() != 0 {
		t.Error("the subscription still exists")
	}
}

func TestSubscriptionsAreLimitedByMemory(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.core.Memory.SetLimit(pubsub.MemoryShare * pubsub.MemoryShare * 300) // a client may have one subscription, of 257 bytes
	sc.subscribes()
	sc.sends("SUBSCRIBE d\r\n")
	sc.gets("-ERR too many subscriptions for the proxy's memory (limits.memory)\r\n")
}

func TestLongNamesOfChannelsAndPatternsAreRefused(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.sends("SUBSCRIBE " + strings.Repeat("x", 20<<10) + "\r\nPSUBSCRIBE " + strings.Repeat("x", 2<<10) + "\r\n")
	sc.gets(strings.Repeat("-ERR the name of the channel or pattern is too long\r\n", 2))
}

func TestClientListShowsSubscriptions(t *testing.T) {
	sc := newSubscribeScene(t)
	sc.subscribes()
	if got := string(sc.s.AppendDescription(nil)); !strings.Contains(got, " flags=P db=0 sub=1 psub=0 ssub=0 ") {
		t.Errorf("%s", got)
	}
	sc.sends("RESET\r\n")
	sc.gets("+RESET\r\n")
	if got := string(sc.s.AppendDescription(nil)); !strings.Contains(got, " flags=N db=0 sub=0 psub=0 ssub=0 ") {
		t.Errorf("after RESET: %s", got)
	}
}
