package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

const body = "return redis.call('get', KEYS[1])"

var sha = func() string { d := scripts.DigestOf([]byte(body)); return string(d[:]) }()

func request(words ...string) string { return string(resp.AppendCommand(nil, words...)) }

var loading = request("SCRIPT", "LOAD", body)

// scriptScene is a poolScene that records what the servers receive.
type scriptScene struct {
	*poolScene
	sent []*fakeConn // by server; has what Ringmain has sent
	runs int         // restarts so far, so that each has its own run id
}

func newScriptScene(t *testing.T, servers int) *scriptScene {
	sc := &scriptScene{poolScene: newPoolScene(t, servers), sent: make([]*fakeConn, servers)}
	for i := range servers {
		sc.restart(i)
	}
	return sc
}

// restart restarts server i, which loses its scripts.
func (sc *scriptScene) restart(i int) {
	sc.Helper()
	before := len(sc.loop.dialled)
	sc.loop.dialled[i].Closed(nil)
	sc.loop.lastTimer()
	if len(sc.loop.dialled) != before+1 {
		sc.Fatal("the server was not dialled again")
	}
	h := sc.loop.dialled[before]
	sc.loop.dialled[i] = h
	sc.runs++
	sc.sent[i] = sc.opened(h, fmt.Sprintf("+OK\r\n:7\r\n$8\r\nrun_id:%c\r\n", 'a'+sc.runs))
}

// opened accepts a connection and completes its handshake.
func (sc *scriptScene) opened(h ioloop.Handler, handshake string) *fakeConn {
	conn := &fakeConn{keep: true}
	h.Opened(conn, nil)
	h.Data([]byte(handshake))
	conn.takeOutput()
	return conn
}

// receives checks what server i has received since the last call.
func (sc *scriptScene) receives(i int, want ...string) {
	sc.Helper()
	if got := sc.sent[i].takeOutput(); got != strings.Join(want, "") {
		sc.Errorf("server %d is sent %q, want %q", i, got, want)
	}
}

// callsScript sends EVALSHA, and lets server i answer. If load is set, Ringmain must send SCRIPT
// LOAD before it, otherwise not.
func (sc *scriptScene) callsScript(i int, load bool) {
	sc.Helper()
	call := request("EVALSHA", sha, "1", sc.keyOf(i, "k"))
	sc.sends(call)
	want, answer := call, "$1\r\nv\r\n"
	if load {
		want, answer = loading+call, "$40\r\n"+sha+"\r\n"+answer
	}
	sc.receives(i, want)
	sc.answers(i, answer)
	sc.gets("$1\r\nv\r\n")
}

// sendsScript sends EVAL, so that Ringmain knows the script.
func (sc *scriptScene) sendsScript() {
	sc.Helper()
	sc.sends(request("EVAL", body, "1", sc.keyOf(0, "k")))
	sc.sent[0].takeOutput()
	sc.answers(0, "$1\r\nv\r\n")
	sc.gets("$1\r\nv\r\n")
}

func TestScriptIsLoadedBeforeFirstCallOnEachConnection(t *testing.T) {
	sc := newScriptScene(t, 3)
	sc.sendsScript()
	for i := range 3 {
		sc.callsScript(i, true)
		sc.callsScript(i, false)
	}
	sc.sends(request("HELLO", "3"))
	sc.client.takeOutput()
	call := request("EVALSHA_RO", strings.ToUpper(sha), "1", sc.keyOf(1, "k"))
	sc.sends(call)
	h := sc.loop.dialled[len(sc.loop.dialled)-1]
	conn := &fakeConn{keep: true}
	h.Opened(conn, nil)
	h.Data([]byte("%0\r\n+OK\r\n:7\r\n$8\r\nrun_id:x\r\n"))
	if got := conn.takeOutput(); !strings.HasSuffix(got, loading+call) {
		t.Errorf("the other protocol's connection is sent %q", got)
	}
}

func TestScriptIsLoadedAgainAfterReconnection(t *testing.T) {
	sc := newScriptScene(t, 2)
	sc.sendsScript()
	sc.callsScript(0, true)
	sc.callsScript(1, true)
	sc.restart(0)
	sc.callsScript(0, true)
	sc.callsScript(1, false)
}

// EVALSHA waits for a connection, with the SCRIPT LOAD before it. The connection fails, so the script was not loaded, and
// the next call must load it.
func TestScriptIsLoadedAgainIfLoadWasNotSent(t *testing.T) {
	sc := newScriptScene(t, 1)
	sc.sendsScript()
	h := sc.loop.dialled[0]
	sc.loop.now = sc.loop.now.Add(time.Hour)
	h.Closed(nil)
	redial := sc.loop.lastTimer
	sc.sends(request("EVALSHA", sha, "1", "k"))
	sc.gets("")
	redial()
	h.Opened(nil, fmt.Errorf("refused"))
	if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
		t.Errorf("the client gets %q", got)
	}
	sc.loop.lastTimer()
	sc.sent[0] = sc.opened(h, "+OK\r\n:8\r\n$8\r\nrun_id:y\r\n")
	sc.callsScript(0, true)
}

// noNotes is the reply of a server that has neither a script nor notes on it.
const noNotes = "*7\r\n:0\r\n:0\r\n:0\r\n:0\r\n:0\r\n:0\r\n:0\r\n"

func TestUnknownScriptWaitsForItsNotesOnceUnlessItSearches(t *testing.T) {
	sc := newScriptScene(t, 2)
	for _, step := range []struct {
		what, digest, argument string
		notes                  string // the reply about the script and its notes, or "" if the proxy must not ask
		runs                   bool
	}{
		{"a missing script", "1", "x", "000000", true},
		{"a plain script", "1", "x", "100000", true},
		{"the same again", "1", "k*", "", true},
		{"a command as an argument", "1", "DBSIZE", "100010", false},
		{"a search that may not be reached", "2", "k*", "110000", true},
		{"after a refusal", "2", "k", "110010", false},
		{"a certain search", "3", "k", "111000", false},
		{"the same with a hash tag", "3", "{t}*", "111000", true},
		{"another plain script", "4", "x", "100000", true},
		{"the same, later", "4", "x", "100010", false},
	} {
		if strings.HasSuffix(step.what, "later") {
			sc.loop.now = sc.loop.now.Add(time.Second)
		}
		call := request("EVALSHA", strings.Repeat(step.digest, 40), "1", sc.keyOf(0, "k"), step.argument)
		if left := sc.sends(call); (left != "") != (step.notes != "") {
			t.Fatalf("%s: the session has left %q", step.what, left)
		} else if left != "" {
			sc.sent[0].takeOutput()
			sc.answers(0, "*6\r\n:"+strings.Join(strings.Split(step.notes, ""), "\r\n:")+"\r\n")
			sc.sends(left)
		}
		if sent := sc.sent[0].takeOutput(); (sent == call) != step.runs {
			t.Fatalf("%s: the server is sent %q", step.what, sent)
		}
		sc.answers(0, ":1\r\n")
	}
}

func TestUnknownScriptsAreNotLoaded(t *testing.T) {
	sc := newScriptScene(t, 1)
	large := "--" + strings.Repeat("x", scripts.MaxBody)
	sc.sends(request("EVAL", large, "0"))
	sc.sent[0].takeOutput()
	sc.answers(0, "$-1\r\n")
	sc.gets("$-1\r\n")
	d := scripts.DigestOf([]byte(large))
	for _, name := range []string{sha, string(d[:]), "abc", ""} {
		call := request("EVALSHA", name, "0")
		sc.sends(call)
		sc.receives(0, call)
		sc.answers(0, "-NOSCRIPT No matching script. Please use EVAL.\r\n")
		sc.gets("-NOSCRIPT No matching script. Please use EVAL.\r\n")
	}
}

func TestScriptIsLoadedAgainAfterNOSCRIPT(t *testing.T) {
	sc := newScriptScene(t, 1)
	sc.sendsScript()
	sc.callsScript(0, true)
	misses := func() {
		sc.sends(request("EVALSHA", sha, "1", "k"))
		sc.sent[0].takeOutput()
		sc.answers(0, "-NOSCRIPT No matching script. Please use EVAL.\r\n")
		sc.client.takeOutput()
	}
	misses()
	sc.callsScript(0, true)
	misses() // shortly after a load, the NOSCRIPT may come from the script itself
	sc.callsScript(0, false)
	sc.loop.now = sc.loop.now.Add(time.Second)
	misses()
	sc.callsScript(0, true)
}

func TestScriptRefusedByBusyServerIsLoadedAgain(t *testing.T) {
	sc := newScriptScene(t, 1)
	sc.sendsScript()
	call := request("EVALSHA", sha, "1", "k")
	for _, step := range []struct {
		sent        string
		loadReply   string // to SCRIPT LOAD, if it is sent
		scriptReply string // to EVALSHA
	}{
		{loading + call, "-BUSY x\r\n", "-BUSY x\r\n"},
		{loading + call, "-ERR Error compiling script\r\n", "-NOSCRIPT x\r\n"},
		{call, "", "-NOSCRIPT x\r\n"}, // after a compile error, Ringmain does not send SCRIPT LOAD again
	} {
		sc.sends(call)
		sc.receives(0, step.sent)
		sc.answers(0, step.loadReply+step.scriptReply)
		sc.gets(step.scriptReply)
	}
}

func TestScriptFlushClearsScriptsOfAllLoops(t *testing.T) {
	sc := newScriptScene(t, 2)
	cfg := *sc.core.Config
	cfg.Memory = fairness.NewMemory(1<<30, 1)
	other := NewCore(sc.loop, &cfg)
	sc.sendsScript()
	sc.callsScript(0, true)
	d := scripts.DigestOf([]byte(body))
	if other.Scripts.Find(d) == nil {
		t.Error("another loop does not know the script")
	}
	left := sc.sends(request("SCRIPT", "FLUSH") + request("EVALSHA", sha, "1", sc.keyOf(0, "k")))
	sc.sent[0].takeOutput()
	sc.answers(0, "+OK\r\n"+noNotes)
	sc.sends(left)
	sc.receives(0, request("EVALSHA", sha, "1", sc.keyOf(0, "k")))
	if other.Scripts.Find(d) != nil {
		t.Error("another loop still knows the script")
	}
	// Scripts that are loaded before all servers have answered SCRIPT FLUSH may be flushed, too.
	sc.sends(request("EVAL", body, "1", sc.keyOf(0, "k")) + request("EVALSHA", sha, "1", sc.keyOf(0, "k")))
	sc.answers(0, "-NOSCRIPT x\r\n$1\r\n1\r\n$1\r\nx\r\n$1\r\n2\r\n")
	sc.answers(1, "+OK\r\n")
	sc.gets("+OK\r\n-NOSCRIPT x\r\n$1\r\n1\r\n$1\r\n2\r\n")
	sc.sent[0].takeOutput()
	sc.callsScript(0, true)
}

func TestScriptLoadReachesServersThatWereDown(t *testing.T) {
	sc := newScriptScene(t, 3)
	load := func(answers ...string) string {
		sc.sends(loading)
		for i, a := range answers {
			sc.receives(i, loading)
			sc.answers(i, a)
		}
		return sc.client.takeOutput()
	}
	digest := "$40\r\n" + sha + "\r\n"
	if got := load(digest, digest, digest); got != digest {
		t.Errorf("the client gets %q", got)
	}
	if got := load(digest, "-LOADING x\r\n", "-BUSY x\r\n"); got != digest {
		t.Errorf("with busy servers, the client gets %q", got)
	}
	if got := load(digest, "-ERR no\r\n", digest); got != "-ERR no\r\n" {
		t.Errorf("with a server that refuses the script, the client gets %q", got)
	}
	h := sc.loop.dialled[2]
	h.Closed(nil)
	sc.loop.lastTimer()
	h.Opened(nil, fmt.Errorf("refused"))
	redial := sc.loop.lastTimer
	if got := load(digest, digest); got != digest {
		t.Errorf("with a server that is down, the client gets %q", got)
	}
	redial()
	sc.sent[2] = sc.opened(h, "+OK\r\n:8\r\n$8\r\nrun_id:y\r\n")
	sc.callsScript(2, true)
}

func TestScriptExistsIncludesScriptsThatRingmainCanLoad(t *testing.T) {
	sc := newScriptScene(t, 2)
	sc.sendsScript()
	other := strings.Repeat("0", 40)
	for answers, want := range map[[2]string]string{
		{":1\r\n:0\r\n", ":0\r\n:1\r\n"}: ":1\r\n:0\r\n", // Ringmain knows the first one, so one server is enough
		{":1\r\n:1\r\n", ":1\r\n:1\r\n"}: ":1\r\n:1\r\n",
		{":0\r\n:0\r\n", ":0\r\n:0\r\n"}: ":0\r\n:0\r\n", // no server has accepted the script
	} {
		sc.sends(request("SCRIPT", "EXISTS", sha, other))
		sc.answers(0, "*2\r\n"+answers[0])
		sc.answers(1, "*2\r\n"+answers[1])
		sc.gets("*2\r\n" + want)
	}
}

func TestScriptKillOvertakesRunningScript(t *testing.T) {
	sc := newScriptScene(t, 2)
	killer := &fakeConn{keep: true}
	s := sc.core.NewSession(2, router.ByRoutes)
	s.Opened(killer, nil)
	first := len(sc.loop.dialled)
	sc.sends(request("EVAL", "while true do end", "1", sc.keyOf(0, "k")))
	s.Data([]byte("SCRIPT KILL\r\n"))
	for i, answer := range []string{"+OK\r\n", "-NOTBUSY x\r\n"} {
		h := sc.loop.dialled[first+i]
		conn := &fakeConn{keep: true}
		h.Opened(conn, nil)
		if got := conn.takeOutput(); got != request("SCRIPT", "KILL") {
			t.Errorf("a server is sent %q", got)
		}
		h.Data([]byte(answer))
	}
	if got := killer.takeOutput(); got != "+OK\r\n" {
		t.Errorf("the client gets %q", got)
	}
}

func TestScriptKillWaitsForEarlierCommandsOfItsClient(t *testing.T) {
	sc := newScriptScene(t, 1)
	dialled := len(sc.loop.dialled)
	if left := sc.sends(request("EVAL", "x", "0") + "SCRIPT KILL\r\n"); left == "" || len(sc.loop.dialled) != dialled {
		t.Error("SCRIPT KILL did not wait")
	}
}

func TestKeysOfScriptsMustBeOnOneServer(t *testing.T) {
	sc, lone := newScriptScene(t, 3), newScriptScene(t, 1)
	for _, name := range strings.Fields("EVAL EVALSHA EVAL_RO EVALSHA_RO FCALL FCALL_RO") {
		sc.sends(request(name, "x", "2", sc.keyOf(0, "k"), sc.keyOf(1, "k"), sc.keyOf(0, "k")))
		sc.gets("-" + locate.ErrCrossSlot + "\r\n")
		sc.sends(request(name, "x", "1", "__ringmain:x"))
		sc.gets("-" + locate.ErrReserved + "\r\n")
		for _, count := range []string{"x", "9"} {
			sc.sends(request(name, "x", count, sc.keyOf(2, "k")))
			sc.receives(0, request(name, "x", count, sc.keyOf(2, "k")))
			sc.answers(0, ":1\r\n")
			sc.gets(":1\r\n")
		}
		lone.sends(request(name, "x", "0", "k"))
		lone.receives(0, request(name, "x", "0", "k"))
		lone.answers(0, ":1\r\n")
		lone.gets(":1\r\n")
	}
}

func TestCallOfLoadedScriptDoesNotAllocate(t *testing.T) {
	core, loop := newTestCore(t, 1)
	s := core.NewSession(1, router.ByRoutes)
	s.Opened(&fakeConn{}, nil)
	s.Data([]byte(request("EVAL", body, "1", "k")))
	loop.dialled[0].Data([]byte("+x\r\n"))
	call, reply := []byte(request("EVALSHA", sha, "1", "k")), []byte("+x\r\n")
	s.Data(call)
	loop.dialled[0].Data(reply)
	loop.dialled[0].Data(reply)
	if n := testing.AllocsPerRun(100, func() {
		s.Data(call)
		loop.dialled[0].Data(reply)
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
