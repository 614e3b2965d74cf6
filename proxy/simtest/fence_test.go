package simtest

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"
	"time"

	"ringmain/internal/ioloop"
)

// writeLog records the connection and the time of each write to a server, and when the proxy closed that connection.
// Values are unique and identify writes. Times are counts of events.
type writeLog struct {
	time   int
	writes map[string]write
	latest map[*server]write // the latest write that the server has executed
	fault  error
}

type write struct {
	sent  int
	value string
	conn  *trackedConn
}

// trackedConn is a connection from the proxy to a server.
type trackedConn struct {
	l *writeLog
	ioloop.Handler
	ioConn
	closed int // when the proxy closed the connection, or 0 while it is open
}

func newWriteLog() *writeLog {
	return &writeLog{writes: map[string]write{}, latest: map[*server]write{}}
}

// tap makes the log see a proxy's connections.
func (l *writeLog) tap(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &trackedConn{l: l, Handler: h}
}

func (w *trackedConn) Opened(c ioloop.Conn, err error) {
	if err != nil {
		w.Handler.Opened(nil, err)
		return
	}
	w.ioConn = c
	w.Handler.Opened(w, nil)
}

func (w *trackedConn) Write(b []byte) {
	eachRequest(b, func(_ []byte, args [][]byte) {
		if string(args[0]) == "SET" {
			w.l.time++
			value := string(args[2])
			w.l.writes[value] = write{w.l.time, value, w}
		}
	})
	w.ioConn.Write(b)
}

func (w *trackedConn) Closed(err error) {
	w.l.time++
	w.closed = w.l.time
	w.Handler.Closed(err)
}

// executed checks the order in which a server executes the writes of one loop: a write on a closed connection must
// not follow a write that was sent after the connection was closed.
func (l *writeLog) executed(on *server, _ int64, args [][]byte) {
	if !bytes.EqualFold(args[0], []byte("SET")) {
		return
	}
	w := l.writes[string(args[2])]
	last := l.latest[on]
	if w.conn.closed > 0 && last.sent > w.conn.closed && l.fault == nil {
		l.fault = fmt.Errorf("the server executes %s, whose connection was closed before %s was sent, after it",
			w.value, last.value)
	}
	if w.sent > last.sent {
		l.latest[on] = w
	}
}

// writeUnderFaults runs clients that write and read a few keys, while the network delays what was sent.
func writeUnderFaults(seed uint64, trace io.Writer, t tap) (uncertain int, err error) {
	log := newWriteLog()
	taps := log.tap
	if t != nil {
		taps = both(log.tap, t)
	}
	s := newScene(seed, trace, options{servers: 2, loops: 1, tap: taps})
	s.observe = log.executed
	rng := s.w.Rand()
	serial := 0
	var clients []*client
	for range 12 {
		c := &client{
			s: s, address: proxyAddress(0),
			think: func() time.Duration { return s.between(0, 200*time.Millisecond) },
			next:  writesAndReads(rng, 12, &serial),
			done: func(args []string, reply []byte) {
				if args[0] == "SET" && bytes.HasPrefix(reply, []byte("-UNCERTAIN ")) {
					uncertain++
				}
			},
		}
		if rng.IntN(2) == 0 {
			c.greeting = []string{"HELLO", "3"}
		}
		clients = append(clients, c)
		c.start()
	}
	for range 6 {
		s.holdBack(s.between(0, 1200*time.Millisecond))
	}
	s.injectFaults(1200*time.Millisecond, rng.IntN(4))
	if !s.w.RunUntil(allEnded(clients), time.Minute) {
		return uncertain, fmt.Errorf("after a minute clients still wait for a reply")
	}
	s.run(2 * time.Second)
	return uncertain, log.fault
}

// writesAndReads returns a function that returns n commands, one per call, and then nil. Each SET writes a different value,
// with the next serial number.
func writesAndReads(rng *rand.Rand, n int, serial *int) func() []string {
	return func() []string {
		if n--; n < 0 {
			return nil
		}
		key := "k" + strconv.Itoa(rng.IntN(3))
		if rng.IntN(4) == 0 {
			return []string{"GET", key}
		}
		*serial++
		return []string{"SET", key, "v" + strconv.Itoa(*serial)}
	}
}

// holdBack cuts the path to a server for about a request timeout or longer: the proxy closes its connection, and what
// it had sent arrives when the cut ends.
func (s *scene) holdBack(at time.Duration) {
	host := s.servers[s.w.Rand().IntN(len(s.servers))].Loop
	ends := at + s.between(requestTimeout/2, 3*requestTimeout)
	stall := s.w.Rand().IntN(3) == 0 // a paused process delays it just as well
	s.chaos.After(at, func() {
		if stall {
			host.Pause()
		} else {
			s.w.Partition(proxyHost, host.Host(), true)
		}
	})
	s.chaos.After(ends, func() {
		host.Resume()
		s.w.Partition(proxyHost, host.Host(), false)
	})
}

func TestWriteOnAClosedConnectionIsNeverExecutedAfterALaterWrite(t *testing.T) {
	explore(t, costlySeeds(1000, 20_000), func(seed uint64, trace io.Writer) error {
		_, err := writeUnderFaults(seed, trace, nil)
		return err
	})
}

// noKill is a mutant without the fence: each of its CLIENT KILLs names a connection that does not
// exist.
var noKill = rewrite(func(b []byte) []byte {
	return harmless(b)
})

func TestAProxyThatDoesNotKillTheConnectionItReplacesIsCaught(t *testing.T) {
	const within = 50
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := writeUnderFaults(seed, trace, noKill)
		return err
	})
	if err == nil {
		t.Fatalf("not caught in %d seeds", within)
	}
	t.Logf("seed %d: %v", seed, err)
}

var killID = regexp.MustCompile(`KILL\r\n\$2\r\nID\r\n\$\d+\r\n\d+`)

// harmless makes each CLIENT KILL ID in b name a connection that does not exist.
func harmless(b []byte) []byte {
	return killID.ReplaceAll(b, []byte("KILL\r\n$$2\r\nID\r\n$$10\r\n9999999999"))
}
