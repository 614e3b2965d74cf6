package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// uploadScene is a large SET, with number 1, and a small write behind it, with number 2.
type uploadScene struct {
	*testLoop
	peer, witness *testPeer
	// held is how much of the SET the server has.
	held int
	// hangs, refuses and unreachable say what the server does with a witness: it answers nothing, refuses CLIENT LIST, or gets no SYN.
	hangs, refuses, unreachable bool
}

const (
	uploadSize = 2 << 20
	tick       = 50 * time.Millisecond
)

func newUploadScene(t *testing.T, wait time.Duration) *uploadScene {
	s := &uploadScene{testLoop: newTestLoop(t)}
	c := s.server.Conn(2, 0)
	s.peer = s.ready(7, "r1")
	s.server.opt.Wait = wait
	c.Send(s, 1, resp.AppendCommand(nil, "SET", "k", strings.Repeat("v", uploadSize)), true, false)
	s.write(c, 2)
	return s
}

// run lets time pass, in which the server gets rate bytes per second. It ends early if the SET has an outcome, and returns how long it has run.
func (s *uploadScene) run(d time.Duration, rate int) (took time.Duration) {
	for ; took < d && s.got[1] == ""; took += tick {
		n := rate / int(time.Second/tick)
		s.held += n
		s.peer.buffered = max(0, s.peer.buffered-n)
		s.advance(tick)
		s.peer.deliverAbort()
		s.answerWitness()
	}
	return took
}

func (s *uploadScene) answerWitness() {
	if len(s.witnessDials) > 0 && !s.unreachable {
		s.witness = &testPeer{loop: s.testLoop, h: s.witnessDials[0]}
		s.witnessDials = s.witnessDials[1:]
		s.witness.h.Opened(s.witness, nil)
	}
	for w := s.witness; w != nil && !s.hangs && !w.aborted && w.received != ""; {
		question, rest, _ := resp.Element([]byte(w.received))
		w.received = string(rest)
		text := "run_id:r1\r\n"
		if strings.Contains(string(question), "LIST") {
			if text = fmt.Sprintf("id=7 flags=N qbuf=%d argv-mem=%d\n", s.held-s.held/2, s.held/2); s.refuses {
				w.send("-NOPERM no\r\n")
				continue
			}
		}
		w.send(fmt.Sprintf("$%d\r\n%s\r\n", len(text), text))
	}
}

func (s *uploadScene) expectSuccess() {
	s.t.Helper()
	if s.peer.aborted || len(s.got) > 0 {
		s.t.Fatalf("the upload is given up: %v", s.got)
	}
	s.peer.send("+OK\r\n:1\r\n")
	s.expect(1, "+OK\r\n.")
	s.expect(2, ":1\r\n.")
}

func TestUploadThatMakesProgressIsNotLate(t *testing.T) {
	for name, prepare := range map[string]func(*uploadScene){
		"all is in buffers on the way": func(*uploadScene) {},
		"CLIENT LIST is refused":       func(s *uploadScene) { s.refuses, s.peer.buffered = true, uploadSize },
		"the witness cannot connect":   func(s *uploadScene) { s.unreachable, s.peer.buffered = true, uploadSize },
	} {
		for _, wait := range []time.Duration{0, 5 * time.Second} {
			t.Run(fmt.Sprint(name, ", wait ", wait), func(t *testing.T) {
				s := newUploadScene(t, wait)
				prepare(s)
				s.run(20*time.Second, 100_000)
				s.expectSuccess()
				if s.advance(2 * time.Second); len(s.server.witnesses) > 0 {
					t.Error("the witness outlasts the upload")
				}
			})
		}
	}
}

func TestPausesOfAnUploadDoNotAddUp(t *testing.T) {
	s := newUploadScene(t, 0)
	for range 10 {
		s.run(500*time.Millisecond, 0)
		s.run(250*time.Millisecond, 400_000)
	}
	s.expectSuccess()
}

func TestUploadThatStopsFailsAsSoonAsAnyWrite(t *testing.T) {
	for name, c := range map[string]struct {
		hangs          bool
		buffered, rate int
	}{
		"the server hangs":                          {hangs: true},
		"the server hangs, but its kernel reads on": {hangs: true, buffered: uploadSize, rate: 100_000},
		"only the connection is dead":               {buffered: uploadSize},
	} {
		for before := time.Duration(0); before < 3*time.Second; before += 3 * tick {
			s := newUploadScene(t, 0)
			s.peer.buffered = c.buffered
			s.run(before, 100_000)
			s.hangs = c.hangs
			if took := s.run(time.Minute, c.rate); took > 1250*time.Millisecond+tick {
				t.Errorf("%s after %v: the upload fails after %v more", name, before, took)
			}
		}
	}
}

func TestHangAfterAnUploadFailsAsSoonAsAnyWrite(t *testing.T) {
	for length := 6 * tick; length < time.Second; length += tick {
		for pause := time.Duration(0); pause < time.Second; pause += tick {
			s := newUploadScene(t, 0)
			s.advance(time.Millisecond) // so that answers come later than their questions
			s.run(length, 100_000)
			s.expectSuccess()
			s.run(pause, 0)
			s.hangs = true
			s.write(s.server.Conn(2, 0), 1)
			if took := s.run(time.Minute, 0); took > 1250*time.Millisecond+tick {
				t.Fatalf("%v after an upload of %v: the write fails after %v", pause, length, took)
			}
		}
	}
}

func TestWriteAfterAnUploadWaitsForTheKillOfAServerThatAnswers(t *testing.T) {
	s := newUploadScene(t, 0)
	s.advance(time.Millisecond) // so that answers come later than their questions
	s.run(time.Second, 100_000)
	s.expectSuccess()
	s.write(s.server.Conn(2, 0), 1)
	s.advance(time.Millisecond)
	s.run(900*time.Millisecond, 0)
	s.hangs = true
	if took := s.run(time.Minute, 0); took < 2*time.Second {
		t.Errorf("the write fails after %v more: %q", took, s.got[1])
	}
}

func TestUploadThatTricklesIsLate(t *testing.T) {
	s := newUploadScene(t, 0)
	s.peer.buffered = uploadSize
	if took := s.run(time.Minute, minRate/2); took > 2500*time.Millisecond {
		t.Errorf("the upload fails after %v", took)
	}
}

// newPipelineScene sends n SETs of a size instead. The last one has the number 1.
func newPipelineScene(t *testing.T, n, size int) *uploadScene {
	s := &uploadScene{testLoop: newTestLoop(t)}
	c := s.server.Conn(2, 0)
	s.peer = s.ready(7, "r1")
	for seq := n; seq > 0; seq-- {
		c.Send(s, uint64(seq), resp.AppendCommand(nil, "SET", "k", strings.Repeat("v", size)), true, false)
	}
	return s
}

func TestServerThatIsSlowToAnswerWhatItHasReadGainsNoTime(t *testing.T) {
	const n, size = 8, 100_000
	for _, refuses := range []bool{false, true} {
		s := newPipelineScene(t, n, size)
		s.held, s.refuses = n*size, refuses
		for range 3 {
			s.run(600*time.Millisecond, 0)
			if s.held -= size; !s.peer.aborted {
				s.peer.send("+OK\r\n")
			}
		}
		if !s.peer.aborted {
			t.Errorf("refuses CLIENT LIST: %v: the last writes are still in time", refuses)
		}
	}
}

func TestPipelineBehindARelayIsNotLate(t *testing.T) {
	const n, size = 80, 10_000
	s := newPipelineScene(t, n, size)
	for range n {
		if s.run(2*tick, 0); s.peer.aborted {
			t.Fatal("the pipeline is given up")
		}
		s.peer.send("+OK\r\n")
	}
	s.expect(1, "+OK\r\n.")
}

func TestSlowCommandThatHasArrivedCausesNoMoreQuestions(t *testing.T) {
	s := &uploadScene{testLoop: newTestLoop(t), held: bulkValue}
	c := s.server.Conn(2, 0)
	s.peer = s.ready(7, "r1")
	c.Send(s, 1, resp.AppendCommand(nil, "EVAL", strings.Repeat(" ", bulkValue), "0"), true, true)
	if s.run(3*time.Second, 0); len(s.server.witnesses) > 0 {
		t.Error("the server is still asked")
	}
}

func TestRequestsWaitBehindAReplyUnlessItTricklesOrStops(t *testing.T) {
	const packet = 1448
	for _, command := range []string{"GET k", "GETRANGE k 0 -1"} { // the second one has a token
		for name, c := range map[string]struct {
			gap     time.Duration // between packets
			packets int
			fails   time.Duration // at the latest; 0 stands for never
		}{
			"arrives":  {gap: 15 * time.Millisecond, packets: 1000},
			"stops":    {gap: 15 * time.Millisecond, packets: 200, fails: 4050 * time.Millisecond},
			"trickles": {gap: 50 * time.Millisecond, packets: 1000, fails: 2 * time.Second},
		} {
			l := newTestLoop(t)
			conn := l.server.Conn(2, 0)
			peer := l.ready(7, "r1")
			conn.Send(l, 0, request(command), false, false)
			peer.send(fmt.Sprintf("$%d\r\n", 1000*packet))
			var took time.Duration
			for n := 1; n <= 1000 && l.got[1] == "" && !peer.aborted; n++ {
				l.read(conn, uint64(n))
				l.advance(c.gap)
				if took += c.gap; n <= c.packets {
					peer.send(strings.Repeat("x", packet))
				}
			}
			if failed := l.got[1] != "" || peer.aborted; failed != (c.fails > 0) || failed && took > c.fails {
				t.Errorf("the reply to %s %s: after %v, the next request has %q", command, name, took, l.got[1])
			}
		}
	}
}

func TestTransferGivesNoRequestMoreThanItsTimeout(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	peer.send("$2000000\r\n")
	l.advance(900 * time.Millisecond)
	l.read(c, 2)
	peer.send(strings.Repeat("x", 1_000_000))
	l.advance(500 * time.Millisecond)
	peer.send("x")
	l.advance(500 * time.Millisecond)
	l.expect(2, lateRead)
}
