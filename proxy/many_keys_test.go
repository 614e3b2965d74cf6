package proxy

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// manyKeysScene is a client of a core with three servers. It records what the servers receive.
type manyKeysScene struct {
	*poolScene
	servers []*fakeConn
	rest    []byte // input that the session has left
}

// newManyKeysScene returns a manyKeysScene whose connections are established.
func newManyKeysScene(t *testing.T) *manyKeysScene {
	core, loop := newUnconnectedCore(t, router.Pool{}, 3, nil)
	l := &manyKeysScene{}
	for _, server := range loop.dialled {
		conn := &fakeConn{keep: true}
		server.Opened(conn, nil)
		server.Data([]byte(handshakeReplies))
		conn.takeOutput()
		l.servers = append(l.servers, conn)
	}
	l.poolScene = &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	l.s.Opened(l.client, nil)
	return l
}

// receives passes input to the session like an event loop, size bytes at a time. It calls between
// after each call of the session.
func (l *manyKeysScene) receives(input string, size int, between func()) {
	l.Helper()
	for len(input) > 0 {
		n := min(size, len(input))
		l.rest = append(l.rest, input[:n]...)
		input = input[n:]
		l.resumes(between)
	}
}

// resumes passes the rest of the input to the session as long as the session reads.
func (l *manyKeysScene) resumes(between func()) {
	l.Helper()
	for again := true; again && len(l.rest) > 0 && !l.client.paused; again = l.client.resumed {
		l.client.resumed = false
		l.rest = l.rest[l.s.Data(l.rest):]
		if between != nil {
			between()
		}
	}
}

// takesSent returns what each server has received since the last call.
func (l *manyKeysScene) takesSent() (all [3]string) {
	for i, server := range l.servers {
		all[i] = server.takeOutput()
	}
	return all
}

const keyCount = 3 * session.MinMissing

// manyKeysRequest returns a command with many keys.
func manyKeysRequest(name string) string {
	args := []string{name}
	for i := range keyCount {
		args = append(args, "key:"+strconv.Itoa(i))
		if strings.EqualFold(name, "MSET") {
			args = append(args, strings.Repeat("v", i%40))
		}
	}
	return string(resp.AppendCommand(nil, args...))
}

// sentForOnePiece returns what the servers receive if the request arrives in one piece.
func sentForOnePiece(t *testing.T, request string) [3]string {
	l := newManyKeysScene(t)
	l.receives(request, len(request), nil)
	if l.s.LongRequest() != nil {
		t.Fatal("a request that comes in one piece is distributed slice by slice")
	}
	return l.takesSent()
}

// answersManyKeys lets all servers reply to their parts of a command with many keys. sent is what they have received. It
// returns the merged reply that the client must get.
func (l *manyKeysScene) answersManyKeys(name string, sent [3]string) (merged string) {
	for i := range l.servers {
		switch name {
		case "mget":
			n := strings.Count(sent[i], "key:")
			l.answers(i, "*"+strconv.Itoa(n)+"\r\n"+strings.Repeat("$-1\r\n", n))
			merged = fmt.Sprintf("*%d\r\n%s", keyCount, strings.Repeat("$-1\r\n", keyCount))
		case "MSET":
			l.answers(i, "+OK\r\n")
			merged = "+OK\r\n"
		default:
			l.answers(i, ":"+strconv.Itoa(i+1)+"\r\n")
			merged = ":6\r\n" // 1+2+3
		}
	}
	return merged
}

func TestLongRequestIsDistributedWhileItArrives(t *testing.T) {
	for _, name := range []string{"mget", "MSET", "DEL", "UNLINK", "EXISTS", "TOUCH"} {
		request := manyKeysRequest(name)
		want := sentForOnePiece(t, request)
		for _, size := range []int{999, 16 << 10} {
			l := newManyKeysScene(t)
			slices := 0
			l.receives(request+"PING\r\n", size, func() {
				if l.s.LongRequest() != nil {
					slices++
				}
				if n := len(l.core.Request.Args); n > fanout.SliceUnits {
					t.Errorf("%s: %d arguments were processed in one slice", name, n)
				}
			})
			if slices < keyCount/fanout.SliceUnits {
				t.Errorf("%s: the request is distributed in %d slices", name, slices)
			}
			if l.takesSent() != want {
				t.Errorf("%s in pieces of %d bytes: the servers got a different request", name, size)
			}
			l.gets("") // PING waits for its turn
			reply := l.answersManyKeys(name, want)
			for range 20 { // a long reply is sent in several iterations
				l.runIteration()
			}
			l.resumes(nil)
			l.gets(reply + "+PONG\r\n")
			if l.core.Chunks.Lent() != 0 || count(l.s, "heldReplies") != 0 || count(l.s, "pendingRequests") != 0 {
				t.Errorf("%s: %d, %d and %d bytes are still held", name, l.core.Chunks.Lent(), count(l.s, "heldReplies"), count(l.s, "pendingRequests"))
			}
		}
	}
}

func TestWAITAsksServersOfLongWrites(t *testing.T) {
	for name, want := range map[string]int{"mget": 0, "EXISTS": 0, "TOUCH": 0, "MSET": 3, "DEL": 3, "UNLINK": 3} {
		l := newManyKeysScene(t)
		l.receives(manyKeysRequest(name), 16<<10, nil)
		if got := len(l.s.Writes().Places(l.s.core.Servers.Snapshot(), l.s.Scope())); got != want {
			t.Errorf("%s: WAIT would ask %d servers, want %d", name, got, want)
		}
	}
}

func TestLongRequestIsExecutedAsWholeAfterPause(t *testing.T) {
	request := manyKeysRequest("MSET")
	want := sentForOnePiece(t, request)
	l := newManyKeysScene(t)
	l.receives(request[:len(request)/2], 4096, nil)
	if l.s.LongRequest() == nil {
		t.Fatal("the request is not distributed while it comes in")
	}
	other := &fakeConn{keep: true}
	s2 := l.core.NewSession(2, router.ByRoutes)
	s2.Opened(other, nil)
	s2.Data([]byte("CLIENT PAUSE 1000 WRITE\r\n"))
	l.receives(request[len(request)/2:], 4096, nil)
	if l.takesSent() != [3]string{} || !l.client.paused {
		t.Error("the request was executed during the pause")
	}
	l.loop.now = l.loop.now.Add(time.Second)
	l.loop.runTimers()
	l.resumes(nil)
	if l.takesSent() != want {
		t.Error("after the pause, the servers got a different request")
	}
}

func TestReloadMovesKeysOfARequestThatIsStillArrivingToAQuorum(t *testing.T) {
	for _, name := range []string{"MSET", "mget"} {
		l := newManyKeysScene(t)
		request := manyKeysRequest(name)
		l.receives(request[:len(request)/2], 4096, nil)
		if l.s.LongRequest() == nil {
			t.Fatal("the request is not distributed while it comes in")
		}
		next := *l.core.Config
		next.QuorumKeysEpoch++
		next.QuorumKeys = []QuorumKeys{{Name: "counters[0]", Kind: KindCounter, Executor: &fakeExecutor{},
			Matches: func(key []byte) bool { return string(key) == "key:7" }}}
		l.core.Reconfigure(&next)
		l.receives(request[len(request)/2:], 4096, nil)
		if got := l.client.takeOutput(); !strings.HasPrefix(got, "-ERR ") || !strings.Contains(got, "counters[0]") {
			t.Errorf("%s of ordinary keys and a counter returns %.80q", name, got)
		}
		if l.takesSent() != [3]string{} || l.core.Chunks.Lent() != 0 {
			t.Errorf("%s: a server got the request, or memory is still in use", name)
		}
	}
}

func TestLongRequestWithReservedKeyIsRefused(t *testing.T) {
	l := newManyKeysScene(t)
	request := strings.Replace(manyKeysRequest("DEL"), "$8\r\nkey:9000", "$14\r\n__ringmain:123", 1)
	l.receives(request, 4096, nil)
	l.gets("-" + locate.ErrReserved + "\r\n")
	if l.takesSent() != [3]string{} || l.core.Chunks.Lent() != 0 {
		t.Error("a server got the request, or memory is still in use")
	}
}

func TestMalformedLongRequestIsNotExecuted(t *testing.T) {
	l := newManyKeysScene(t)
	l.receives(strings.Replace(manyKeysRequest("DEL"), "$8\r\nkey:9000", "!8\r\nkey:9000", 1), 4096, nil)
	l.gets("-ERR Protocol error: expected '$', got '!'\r\n")
	if l.takesSent() != [3]string{} || l.core.Chunks.Lent() != 0 || !l.client.closed {
		t.Error("a server got the request, memory is still in use, or the client is still connected")
	}
}

func TestIncompleteLongRequestIsFreedOnDisconnect(t *testing.T) {
	l := newManyKeysScene(t)
	request := manyKeysRequest("MSET")
	l.receives(request[:len(request)/2], 4096, nil)
	if l.s.LongRequest() == nil || l.s.Usage().Held() < len(request)/2-ioloop.LowWater {
		t.Errorf("%d bytes count as held", l.s.Usage().Held())
	}
	l.s.HalfClosed()
	if !l.client.closed {
		t.Error("the connection was not closed")
	}
	l.s.Closed(nil)
	if l.core.Chunks.Lent() != 0 || l.takesSent() != [3]string{} {
		t.Errorf("%d bytes are held, or something is sent", l.core.Chunks.Lent())
	}
}

func TestLongRequestWaitsForFullServerQueue(t *testing.T) {
	request := manyKeysRequest("MSET")
	want := sentForOnePiece(t, request)
	l := newManyKeysScene(t)
	l.core.Backends[1].Queue = ioloop.LowWater
	l.servers[1].buffered = 2 * ioloop.LowWater
	l.receives(request, 4096, nil)
	if l.servers[0].text.Len() > 0 || !l.client.paused {
		t.Error("a part of the request was sent")
	}
	l.servers[1].buffered = 0
	l.loop.dialled[1].Drained()
	l.resumes(nil)
	if l.takesSent() != want {
		t.Error("the servers got a different request")
	}
}

func TestServerKeepsLargeReplyToManyKeysUntilClientReads(t *testing.T) {
	l := &manyKeysScene{poolScene: newPoolScene(t, 1)}
	l.core.Heavy.Learn(l.loop.Elapsed(), command.ByName([]byte("mget")).ID(), []byte("key:0"))
	l.receives(manyKeysRequest("mget"), 16<<10, nil)
	conn := l.acceptDedicated()
	l.newestSends(fmt.Sprintf("*%d\r\n$3000000\r\n", keyCount) + strings.Repeat("x", 2*session.MaxHeavyOutput))
	if !conn.paused {
		t.Error("the proxy reads more than the client does")
	}
}
