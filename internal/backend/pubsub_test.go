package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// pubSubRecorder records its calls.
type pubSubRecorder struct{ events []string }

func (o *pubSubRecorder) Up() { o.events = append(o.events, "up") }
func (o *pubSubRecorder) Down(unreachable bool) {
	o.events = append(o.events, fmt.Sprint("down ", unreachable))
}
func (o *pubSubRecorder) Published(raw []byte, p *resp.Published) {
	o.events = append(o.events, fmt.Sprintf("%s=%d/%d", p.Channel, len(p.Payload), len(raw)))
}

func (o *pubSubRecorder) Unrequested([]byte) bool { return false }

func (o *pubSubRecorder) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := strings.Join(o.events, " "); got != strings.Join(want, " ") {
		t.Errorf("got %q, want %q", got, want)
	}
	o.events = nil
}

const (
	subscribe  = "*2\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n"
	subscribed = "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"
)

// newPubSubLoop returns a loop with a connection for subscriptions that is ready, and the server's end of it.
func newPubSubLoop(t *testing.T) (*testLoop, *pubSubRecorder, *PubSubConn, *testPeer) {
	l, o := newTestLoop(t), &pubSubRecorder{}
	p := l.server.PubSub(o, 200)
	peer := l.acceptDial()
	if want := string(resp.AppendCommand(nil, "CLIENT", "SETNAME", "ringmain-x")); peer.received != want {
		t.Errorf("the handshake is %q", peer.received)
	}
	peer.received = ""
	peer.send("+OK\r\n")
	o.expect(t, "up")
	return l, o, p, peer
}

func message(size int) string {
	return fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$%d\r\n%s\r\n", size, strings.Repeat("x", size))
}

func TestPubSubSeparatesMessagesFromReplies(t *testing.T) {
	l, o, p, peer := newPubSubLoop(t)
	p.Send(l, 1, []byte(subscribe))
	p.Send(l, 2, []byte(subscribe))
	peer.send(message(1) + subscribed[:10])
	peer.send(subscribed[10:] + message(2) + "-ERR no\r\n" + message(3))
	o.expect(t, "c=1/31", "c=2/32", "c=3/33")
	l.expect(1, subscribed+".")
	l.expect(2, "-ERR no\r\n.")
}

func TestPubSubJoinsPiecesAndSkipsLongMessages(t *testing.T) {
	_, o, p, peer := newPubSubLoop(t)
	text := message(100) + message(300) + message(4)
	for i := range text {
		peer.send(text[i : i+1])
		if p.Buffered() > 1024 {
			t.Fatalf("%d bytes are held", p.Buffered())
		}
	}
	peer.send(message(1000) + message(5))
	o.expect(t, "c=100/132", "c=4/34", "c=5/35")
}

func TestPubSubForgetsIncompleteMessageAfterLoss(t *testing.T) {
	l, o, _, peer := newPubSubLoop(t)
	peer.send(message(100)[:50])
	peer.close()
	o.expect(t, "down false")
	l.advance(maxBackoff)
	l.refuseDial()
	o.expect(t, "down true")
	peer = l.acceptDial()
	peer.send("+OK\r\n" + message(1))
	o.expect(t, "up", "c=1/31")
	if len(l.server.pendingKills) > 0 {
		t.Error("a lost connection for subscriptions is fenced")
	}
}

func TestIdlePubSubConnectionSendsPing(t *testing.T) {
	l, o, _, peer := newPubSubLoop(t)
	l.advance(pubSubPing - time.Millisecond)
	if peer.received != "" {
		t.Fatalf("sent %q too early", peer.received)
	}
	l.advance(time.Millisecond)
	if peer.received != string(ping) {
		t.Fatalf("sent %q", peer.received)
	}
	peer.send("*2\r\n$4\r\npong\r\n$0\r\n\r\n")
	l.advance(pubSubPing)
	peer.send("+PONG\r\n") // the reply if nothing is subscribed
	o.expect(t)
	l.advance(pubSubPing + l.server.opt.Slow)
	peer.deliverAbort()
	if !peer.aborted {
		t.Error("the connection is still open")
	}
	o.expect(t, "down false")
}

func TestPubSubRequestsHaveLongDeadline(t *testing.T) {
	l, o, p, peer := newPubSubLoop(t)
	p.Send(l, 1, []byte(subscribe))
	l.advance(l.server.opt.Slow - time.Millisecond)
	peer.send(subscribed)
	l.expect(1, subscribed+".")
	o.expect(t)
}

func TestPubSubRequestsAreNotCountedAsSlow(t *testing.T) {
	l, _, p, _ := newPubSubLoop(t)
	p.Send(l, 1, []byte(subscribe))
	if l.server.opt.Facts.Slow() {
		t.Error("a request for subscriptions is counted as slow")
	}
}

func TestPubSubStaysOpenWhileServerIsDown(t *testing.T) {
	l, o, p, peer := newPubSubLoop(t)
	l.server.SetDown("is loading its data")
	p.Send(l, 1, []byte(subscribe))
	peer.send(subscribed + message(3))
	l.expect(1, subscribed+".")
	o.expect(t, fmt.Sprintf("c=3/%d", len(message(3))))
	p.Send(l, 2, []byte(subscribe))
	l.server.SetDown("does not answer")
	peer.deliverAbort()
	o.expect(t, "down false")
}

func TestUnexpectedReplyClosesPubSubConnection(t *testing.T) {
	_, o, _, peer := newPubSubLoop(t)
	peer.send(subscribed)
	o.expect(t, "down false")
}

func TestCloseEndsPubSubConnection(t *testing.T) {
	l, o, p, peer := newPubSubLoop(t)
	p.Send(l, 1, []byte(subscribe))
	l.server.Close()
	peer.deliverAbort()
	if !peer.aborted {
		t.Error("the connection is still open")
	}
	o.expect(t)
}

func FuzzPubSub(f *testing.F) {
	f.Add([]byte(message(3)+subscribed), byte(1))
	f.Add([]byte("*4\r\n$8\r\npmessage\r\n$2\r\nc*\r\n$1\r\nc\r\n$0\r\n\r\n"+message(300)+"-ERR x\r\n"), byte(5))
	f.Add([]byte("*2\r\n$4\r\npong\r\n$0\r\n\r\n+PONG\r\n$-1\r\n|1\r\n+a\r\n+b\r\n:1\r\n"), byte(2))
	f.Fuzz(func(t *testing.T, in []byte, cut byte) {
		run := func(step int) string {
			l, o, p, peer := newPubSubLoop(t)
			for seq := range uint64(2) {
				p.Send(l, seq, []byte(subscribe))
			}
			for at := 0; at < len(in) && peer.h != nil && !peer.aborted; at += step {
				peer.send(string(in[at:min(len(in), at+step)]))
			}
			return fmt.Sprint(o.events, l.got)
		}
		if whole, pieces := run(len(in)+1), run(int(cut)+1); whole != pieces {
			t.Errorf("whole: %s\nin pieces: %s", whole, pieces)
		}
	})
}

// A large read could hold many messages for many subscribers, whose copies would fill the memory before any is sent.
func TestLargeRepliesGetLargeReadsButLargeMessagesDoNot(t *testing.T) {
	_, _, p, peer := newPubSubLoop(t)
	if peer.send(message(2 * bulkValue)[:100]); p.conn.ExpectsBulk() {
		t.Error("a large message leads to a large read")
	}
	l := newTestLoop(t)
	c, peer := l.shared(), l.ready(7, "r1")
	l.read(c, 1)
	l.read(c, 2)
	if peer.send(fmt.Sprintf("$%d\r\n", bulkValue)); !c.ExpectsBulk() {
		t.Error("a large reply leads to no large read")
	}
	if peer.send(strings.Repeat("x", bulkValue) + "\r\n+OK\r\n"); c.ExpectsBulk() {
		t.Error("large reads go on after a small reply")
	}
}
