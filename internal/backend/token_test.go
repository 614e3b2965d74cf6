package backend

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/echo"
	"ringmain/resp"
)

const (
	faultyRead  = `!ERR node "b" (127.0.0.1:7002) of pool "main" did not answer HPERSIST with exactly one complete reply`
	faultyWrite = `!UNCERTAIN node "b" (127.0.0.1:7002) of pool "main" did not answer HPERSIST with exactly one complete reply: ` +
		`the command may have been executed`
	busy = "-BUSY Redis is busy running a script\r\n"
)

func request(line string) []byte { return resp.AppendCommand(nil, strings.Fields(line)...) }

var hpersist = request("hpersist k FIELDS 2 a b")

// newTokenLoop returns a ready shared connection on which the test answers the tokens itself.
func newTokenLoop(t *testing.T) (*testLoop, *Conn, *testPeer) {
	l := newTestLoop(t)
	l.showsTokens = true
	c := l.server.Conn(2, 0)
	return l, c, l.ready(7, "r1")
}

// takeEchoes returns the echoes for the tokens that the server has received since the last call.
func (p *testPeer) takeEchoes() (echoes []string) {
	for rest := []byte(p.received); len(rest) > 0; {
		var one []byte
		one, rest, _ = resp.Element(rest)
		if echo.IsToken(one) {
			echoes = append(echoes, string(echo.Append(nil, one)))
		}
	}
	p.received = ""
	return echoes
}

// sendInPieces sends text in pieces of at most size bytes.
func (p *testPeer) sendInPieces(text string, size int) {
	for len(text) > 0 && p.h != nil {
		n := min(size, len(text))
		p.send(text[:n])
		text = text[n:]
	}
}

func TestOnlyOldAndCommonFormsGoWithoutAToken(t *testing.T) {
	for line, want := range map[string]form{
		"GET k": formPlain, "get k": formPlain, "MGET a b c": formPlain, "SET k v": formPlain, "SET k get nx Px 5": formPlain,
		"PING": formPlain, "ASKING": formPlain, "CLIENT CACHING yes": formPlain,
		"GET k later": formUnusual, "SET k v GET": formUnusual, "SET k v EX 5 IFEQ x": formUnusual, "EXPIRE k 5 GT": formUnusual,
		"GETEX k": formUnusual, "PEXPIREAT k 5": formUnusual, "AUTH secret": formUnusual, "CLIENT ID": formUnusual, "": formUnusual,
		"MULTI": formMulti, "EXEC": formExec,
	} {
		if got := formOf(request(line)); got != want {
			t.Errorf("%q has the form %d, want %d", line, got, want)
		}
	}
}

func TestAFaultyReplyFailsOnlyItsOwnRequest(t *testing.T) {
	for name, faulty := range map[string]string{
		"doubled": ":1\r\n-ERR too\r\n", "dropped": "", "short array": "*2\r\n-WRONGTYPE no\r\n", "much too short": "*900\r\n",
		"short string": "$500\r\nabc", "string that the echo completes": "$5\r\nab", "short line": "+O", "no reply at all": "?!",
	} {
		for _, size := range []int{1, 7, 1000} {
			l, c, peer := newTokenLoop(t)
			l.read(c, 1)
			c.Send(l, 2, hpersist, true, false)
			l.read(c, 3)
			c.Send(l, 4, hpersist, false, false)
			c.Send(l, 5, hpersist, false, false)
			echoes := peer.takeEchoes()
			peer.sendInPieces(":1\r\n"+faulty+echoes[0]+":3\r\n"+faulty+echoes[1]+":5\r\n"+echoes[2], size)
			for seq, want := range map[uint64]string{1: ":1\r\n.", 2: faultyWrite, 3: ":3\r\n.", 4: faultyRead, 5: ":5\r\n."} {
				if got := l.outcome(seq); got != want {
					t.Errorf("%s in pieces of %d: request %d gets %q, want %q", name, size, seq, got, want)
				}
			}
			if peer.aborted {
				t.Errorf("%s: the connection is closed", name)
			}
		}
	}
}

func TestTheLogNamesServerVersionAndCommandOnce(t *testing.T) {
	l := newTestLoop(t)
	l.showsTokens = true
	var log bytes.Buffer
	l.server.opt.Log = slog.New(slog.NewTextHandler(&log, nil))
	c, peer := l.server.Conn(2, 0), l.acceptDial()
	peer.send("+OK\r\n:7\r\n$54\r\nredis_version:7.2.4\r\nvalkey_version:9.0.3\r\nrun_id:r1\r\n\r\n")
	for seq := range uint64(3) {
		c.Send(l, seq, request("hpersist secret"), true, false)
		peer.send(peer.takeEchoes()[0])
	}
	want := `node=b address=127.0.0.1:7002 version="valkey 9.0.3" command=HPERSIST`
	if text := log.String(); strings.Count(text, want) != 1 || strings.Contains(text, "secret") {
		t.Errorf("the log is %q", text)
	}
}

func TestALongReplyIsPassedOnWhileItArrivesButNeverWithWhatFollows(t *testing.T) {
	value := strings.Repeat("x", 4*heldReply)
	for _, declared := range []string{"$262144\r\n", "$999999\r\n"} {
		l, c, peer := newTokenLoop(t)
		c.Send(l, 1, hpersist, false, false)
		l.read(c, 2)
		peer.sendInPieces(declared+value+"\r\n", 5000)
		got := l.outcome(1)
		if len(got) < len(value)-heldEnd || strings.HasSuffix(got, ".") {
			t.Fatalf("before the echo, %d bytes are passed on", len(got))
		}
		peer.sendInPieces(peer.takeEchoes()[0]+"+other\r\n", 3)
		got += l.outcome(1)
		own, isCut := strings.CutSuffix(got, faultyRead)
		if complete := declared == "$262144\r\n"; complete == isCut || !strings.HasPrefix(declared+value+"\r\n.", own) {
			t.Errorf("the reply ends in %q", got[len(got)-200:])
		}
		l.expect(2, "+other\r\n.")
	}
}

func TestRepliesWaitForASureTokenIfTheServerRefusesPing(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, hpersist, true, false)
	l.read(c, 2)
	peer.takeEchoes()
	peer.send(":1\r\n" + busy + busy)
	l.expect(1, "")
	l.expect(2, "")
	peer.send(busy + peer.takeEchoes()[0])
	l.expect(1, ":1\r\n.")
	l.expect(2, busy+".")

	for _, wantSure := range []bool{true, false} {
		c.Send(l, 3, hpersist, true, false)
		echoed := peer.takeEchoes()[0]
		if isSure := echoed[0] == '-'; isSure != wantSure {
			t.Errorf("the next token is echoed as %q", echoed)
		}
		peer.send(":3\r\n" + echoed)
		l.expect(3, ":3\r\n.")
		l.now = l.now.Add(sureTokensFor)
	}
}

func TestRepliesThatCannotBeToldApartBecomeErrors(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, hpersist, true, false)
	l.read(c, 2)
	l.read(c, 3)
	peer.takeEchoes()
	peer.send("*2\r\n-WRONGTYPE no\r\n" + "-MISCONF no\r\n" + ":2\r\n:3\r\n")
	l.read(c, 4)
	peer.send("-MISCONF no\r\n" + peer.takeEchoes()[0] + ":4\r\n")
	l.expect(1, faultyWrite)
	l.expect(2, faultyRead)
	l.expect(3, faultyRead)
	l.expect(4, ":4\r\n.")
}

func TestAShortReplyThatSwallowsARefusalTakesNoRepliesOfOthers(t *testing.T) {
	other := string(resp.AppendCommand(nil, strings.Repeat("other", heldReply)))
	for _, short := range []string{"*900\r\n:1\r\n", "$9000000\r\nab"} {
		for _, size := range []int{3, 5000} {
			l, c, peer := newTokenLoop(t)
			c.Send(l, 1, hpersist, false, false)
			l.read(c, 2)
			peer.takeEchoes()
			peer.sendInPieces(short+busy, size)
			peer.sendInPieces(other, 5000)
			if got := l.outcome(1); got != "" {
				t.Fatalf("the sender gets %.100q", got)
			}
			l.read(c, 3)
			peer.send(busy + peer.takeEchoes()[0] + ":3\r\n")
			l.expect(1, faultyRead)
			l.expect(2, faultyRead)
			l.expect(3, ":3\r\n.")
		}
	}
}

func TestAHugeReplyMayHaveTheTextOfARefusal(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, hpersist, false, false)
	echoed := peer.takeEchoes()[0]
	reply := string(resp.AppendCommand(nil, busy+strings.Repeat("x", maxHeld+2*heldReply)))
	peer.sendInPieces(reply+echoed, heldReply)
	if got := l.outcome(1); got != reply+"." {
		t.Errorf("the sender gets %d bytes: %.100q", len(got), got)
	}
}

func TestTokensBecomeSureEvenIfTheConnectionEndsAfterARefusal(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, hpersist, false, false)
	peer.send(":1\r\n" + busy)
	if !c.refusesPing() {
		t.Error("the next token is a PING again")
	}
}

func TestAReplyBeforeTheServerClosesTheConnectionNeedsNoEcho(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, hpersist, true, false)
	peer.send("-ERR Protocol error: invalid bulk length\r\n")
	l.expect(1, "")
	peer.close()
	l.expect(1, "-ERR Protocol error: invalid bulk length\r\n.")
}

func TestAWriteIsNotAcknowledgedAfterAFaultyReplyToWhatItRequires(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Require(l, hpersist, false)
	l.write(c, 1)
	peer.send(peer.takeEchoes()[0] + ":1\r\n")
	l.confirmKill(7, "r1")
	l.expect(1, faultyWrite)
}

func TestATransactionIsSentWhollyOrNotAtAll(t *testing.T) {
	for _, refusedFirst := range []bool{false, true} {
		l, c, peer := newTokenLoop(t)
		overdue := &l.server.opt.Fence.overdue.writes // another loop can change it at any moment
		overdue.Store(map[bool]int32{true: 1}[refusedFirst])
		c.Send(l, 1, request("MULTI"), false, false)
		overdue.Store(1 - overdue.Load())
		c.SendQueued(l, 2, []byte(incr), false)
		c.Send(l, 3, request("EXEC"), true, false)
		whole := string(request("MULTI")) + incr + string(request("EXEC"))
		if refusedFirst && peer.received != "" || !refusedFirst && !strings.HasPrefix(peer.received, whole) {
			t.Errorf("MULTI is refused: %v; the server gets %q", refusedFirst, peer.received)
		}
	}
}

func TestMULTIDoesNotTimeOutWhileASlowEXECRuns(t *testing.T) {
	l, c, peer := newTokenLoop(t)
	c.Send(l, 1, request("MULTI"), false, false)
	c.SendQueued(l, 2, hpersist, true)
	c.Send(l, 3, request("EXEC"), true, true)
	peer.sendInPieces("+OK\r\n+QUEUED\r\n", 2)
	l.advance(5 * time.Second)
	peer.send("*1\r\n:1\r\n" + peer.takeEchoes()[0])
	l.expect(1, "+OK\r\n.")
	l.expect(3, "*1\r\n:1\r\n.")
}

// Whatever a server sends for an unusual command, and in whatever pieces, the next request gets its own reply.
func FuzzFaultyReply(f *testing.F) {
	for _, seed := range []string{":1\r\n", "", "*2\r\n-E\r\n", ">1\r\n:1\r\n:1\r\n", "|1\r\n:1\r\n:1\r\n", busy + busy, "$5\r\nab", ">2\r\n"} {
		f.Add(seed, uint8(3))
	}
	f.Fuzz(func(t *testing.T, faulty string, size uint8) {
		l, c, peer := newTokenLoop(t)
		c.Send(l, 1, hpersist, false, false)
		l.read(c, 2)
		peer.sendInPieces(faulty+peer.takeEchoes()[0]+"+own\r\n", int(size)+1)
		l.advance(2 * time.Second)
		first, second := l.outcome(1), l.outcome(2)
		if strings.Contains(first, "own\r\n") && !strings.Contains(faulty, "own") || strings.Contains(first, string(tokenPrefix)) {
			t.Errorf("the sender gets %q", first)
		}
		// Pushes are not inspected, so a faulty one can cost the connection.
		if second != "+own\r\n." && !(strings.HasPrefix(faulty, ">") && strings.HasPrefix(second, "!")) {
			t.Errorf("the next request gets %q", second)
		}
	})
}
