package integration

import (
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// heldWriteTest has a server behind a relay that can hold back what Ringmain sends.
type heldWriteTest struct {
	t         *testing.T
	redis     *redistest.Server
	relay     *redistest.Relay
	rm        *ringmain
	uncertain string // the reply to the latest write that was held back
}

// newHeldWriteTest starts a server, a relay to it, and a Ringmain that uses the relay. If front is not nil, it starts
// something else between Ringmain and the relay, such as a killFilter.
func newHeldWriteTest(t *testing.T, front func(t *testing.T, target string) addresser, options ...option) *heldWriteTest {
	s := &heldWriteTest{t: t, redis: redistest.Start(t)}
	s.relay = redistest.StartRelay(t, s.redis.Addr())
	var server addresser = s.relay
	if front != nil {
		server = front(t, s.relay.Addr())
	}
	s.rm = start(t, []addresser{server}, append([]option{requestTimeout(hangTimeout)}, options...)...)
	return s
}

// client returns a client that speaks a protocol, with its server connection open.
func (s *heldWriteTest) client(protocol string) *wire {
	w := dial(s.t, s.rm.Addr())
	if hello := w.do("HELLO", protocol); strings.HasPrefix(hello, "-") {
		s.t.Fatalf("HELLO %s: %q", protocol, hello)
	}
	expect(s.t, "ECHO", w.do("ECHO", "x"), "$1\r\nx\r\n")
	onceServed(s.t, w, "GET", "warm")
	return w
}

// onceServed waits until Ringmain no longer refuses a command, as it may while it replaces a connection, and returns the reply.
func onceServed(t *testing.T, w *wire, args ...string) (reply string) {
	t.Helper()
	eventually(t, "the server is in use", func() bool {
		reply = w.do(args...)
		return !strings.HasPrefix(reply, "-CLUSTERDOWN")
	})
	return reply
}

// heldWrite holds SET k v1 back, waits until SET k v2 is acknowledged, and then delivers the first one. It returns
// the value of k on the server afterwards. If alone is true, the connection that Ringmain has closed is not
// replaced meanwhile.
func (s *heldWriteTest) heldWrite(protocol1, protocol2 string, alone bool) string {
	t := s.t
	t.Helper()
	b := s.client(protocol2)
	a := s.client(protocol1)
	l := s.holdWrite(a, func() { s.relay.HoldNew(redistest.ToServer, alone) })
	eventually(t, "Ringmain closes the connection", func() bool { return l.Ended(redistest.ToServer) })
	expect(t, "SET k v2", onceServed(s.t, b, "SET", "k", "v2"), "+OK\r\n")
	deliver(t, l)
	s.relay.HoldNew(redistest.ToServer, false)
	for _, l := range live(s.relay) {
		l.Release(redistest.ToServer)
	}
	v, err := s.redis.Do("GET", "k")
	if err != nil {
		t.Fatal(err)
	}
	if again := onceServed(s.t, b, "GET", "k"); !strings.Contains(again, v.(string)) {
		t.Errorf("the server has %q, a client reads %q", v, again)
	}
	return v.(string)
}

// holdWrite holds SET k v1 back until it times out, and returns its connection. It calls begin just before it sends the command.
func (s *heldWriteTest) holdWrite(w *wire, begin func()) *redistest.Link {
	s.t.Helper()
	l := s.connectionOf(w)
	begin()
	l.Hold(redistest.ToServer)
	if s.uncertain = w.do("SET", "k", "v1"); !strings.HasPrefix(s.uncertain, "-UNCERTAIN ") {
		s.t.Fatalf("a write that is held back returns %q", s.uncertain)
	}
	return l
}

// connectionOf finds the server connection that a client's commands take: it holds back all connections, and looks where
// a GET gets stuck.
func (s *heldWriteTest) connectionOf(w *wire) (found *redistest.Link) {
	s.t.Helper()
	list := live(s.relay)
	for _, l := range list {
		l.Hold(redistest.ToServer)
	}
	long := repeat(1000, "k") // longer than a probe of the health checks
	w.command("GET", long)
	eventually(s.t, "the connection is found", func() bool {
		for _, l := range list {
			if l.Held(redistest.ToServer) > len(long) {
				found = l
			}
		}
		return found != nil
	})
	for _, l := range list {
		l.Release(redistest.ToServer)
	}
	if reply := w.next(); strings.HasPrefix(reply, "-") {
		s.t.Fatalf("GET returns %q", reply)
	}
	return found
}

// heldWriteRounds lets each test hold a write on a first connection, and on one that has replaced it.
const heldWriteRounds = 2

func TestWriteThatWasHeldBackIsNotExecutedAfterALaterOne(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, nil)
	for range heldWriteRounds {
		expect(t, "k", s.heldWrite("2", "2", false), "v2")
	}
}

// The connection for the other protocol stays in use while the closed one is not replaced.
func TestWriteThatWasHeldBackIsNotExecutedAfterOneOfTheOtherProtocol(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, nil)
	for i := range heldWriteRounds {
		if i%2 == 0 {
			expect(t, "k", s.heldWrite("2", "3", true), "v2")
		} else {
			expect(t, "k", s.heldWrite("3", "2", true), "v2")
		}
	}
}

// The other loop's connection to the same server stays in use, too.
func TestWriteThatWasHeldBackIsNotExecutedAfterOneOfAnotherLoop(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, nil, loops(2))
	for i := range heldWriteRounds {
		expect(t, "k", s.heldWrite("2", "2", i%2 == 0), "v2")
	}
}

// The second proxy knows nothing of the first one's closed connection.
func TestWriteThatWasHeldBackIsNotExecutedAfterOneOfAnotherProxy(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, nil, requestTimeout(2*hangTimeout)) // the server has a quarter of it to confirm the kill
	second := dial(t, start(t, servers(s.redis)).Addr())
	for range heldWriteRounds {
		l := s.holdWrite(s.client("2"), func() {})
		if strings.Contains(s.uncertain, mayStillBeExecuted) {
			t.Fatalf("the server has not confirmed the kill: %q", s.uncertain)
		}
		expect(t, "SET k v2", second.do("SET", "k", "v2"), "+OK\r\n")
		deliver(t, l)
		expect(t, "GET k", second.do("GET", "k"), "$2\r\nv2\r\n")
	}
}

const mayStillBeExecuted = ": the command may have been executed, or may still be executed\r\n"

func TestErrorSaysThatAWriteMayStillBeExecutedIfTheServerIsCutOff(t *testing.T) {
	t.Parallel()
	s := newHeldWriteTest(t, nil)
	w := s.client("2")
	s.relay.HoldNew(redistest.ToServer, true)
	for _, l := range live(s.relay) {
		l.Hold(redistest.ToServer)
	}
	if reply := w.do("SET", "k", "v1"); !strings.HasPrefix(reply, "-UNCERTAIN ") || !strings.HasSuffix(reply, mayStillBeExecuted) {
		t.Errorf("SET returns %q", reply)
	}
}

// This shows that the tests above can fail.
func TestWriteThatWasHeldBackIsExecutedLateWithoutTheKill(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	s := newHeldWriteTest(t, startKillFilter)
	for range heldWriteRounds {
		expect(t, "k", s.heldWrite("2", "2", false), "v1")
	}
}

// killFilter relays to target and makes CLIENT KILL harmless.
type killFilter struct{ net.Listener }

func (b killFilter) Addr() string { return b.Listener.Addr().String() }

// startKillFilter starts a killFilter.
func startKillFilter(t *testing.T, target string) addresser {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			s, err := net.Dial("tcp4", target)
			if err != nil {
				_ = c.Close()
				continue
			}
			go copyWithoutKills(c.(*net.TCPConn), s.(*net.TCPConn))
			go copyWithoutKills(s.(*net.TCPConn), c.(*net.TCPConn))
		}
	}()
	return killFilter{l}
}

func copyWithoutKills(from, to *net.TCPConn) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			_, _ = to.Write(harmless(buffer[:n]))
		}
		if err != nil {
			_ = to.CloseWrite()
			_ = from.CloseRead()
			return
		}
	}
}

var killID = regexp.MustCompile(`KILL\r\n\$2\r\nID\r\n\$\d+\r\n\d+`)

// harmless makes each CLIENT KILL ID in b name a connection that does not exist.
func harmless(b []byte) []byte {
	return killID.ReplaceAll(b, []byte("KILL\r\n$$2\r\nID\r\n$$10\r\n9999999999"))
}

// deliver sends the server the data that a link has held back, and waits until it has arrived.
func deliver(t *testing.T, l *redistest.Link) {
	t.Helper()
	if l.Held(redistest.ToServer) == 0 {
		t.Fatal("nothing is held back, so the test proves nothing")
	}
	l.Release(redistest.ToServer)
	select {
	case <-l.Done(): // the server has read to the end, or closed
	case <-time.After(testTimeout):
		t.Fatal("the held data does not reach the server")
	}
}
