package backend

import (
	"strings"
	"testing"

	"ringmain/resp"
)

// trackingRecorder records its calls.
type trackingRecorder struct{ pubSubRecorder }

func (o *trackingRecorder) Down()                { o.events = append(o.events, "down") }
func (o *trackingRecorder) Invalidated(b []byte) { o.events = append(o.events, string(b[:2])) }

func TestTrackingConnectionSeparatesPushesFromReplies(t *testing.T) {
	l, o := newTestLoop(t), &trackingRecorder{}
	p := l.server.Track(o)
	peer := l.acceptDial()
	if want := string(resp.AppendCommand(resp.AppendCommand(nil, "HELLO", "3"), "CLIENT", "SETNAME", "ringmain-x")); peer.received != want {
		t.Errorf("the handshake is %q", peer.received)
	}
	peer.send("%0\r\n+OK\r\n")
	o.expect(t, "up")
	p.Send(l, 1, ping)
	const push = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
	peer.send(push[:20])
	o.expect(t)
	peer.send(push[20:] + "+PONG\r\n" + push)
	o.expect(t, ">2", ">2")
	l.expect(1, "+PONG\r\n.")
	peer.close()
	o.expect(t, "down")
}

func TestTrackingConnectionIsReplacedIfAnInvalidationIsTooLarge(t *testing.T) {
	l, o := newTestLoop(t), &trackingRecorder{}
	l.server.Track(o)
	peer := l.acceptDial()
	peer.send("%0\r\n+OK\r\n")
	part := strings.Repeat("x", maxPush/2)
	peer.send(">2\r\n$10\r\ninvalidate\r\n$" + "99999999\r\n" + part)
	o.expect(t, "up")
	peer.send(part)
	o.expect(t, "down")
}
