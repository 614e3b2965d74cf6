package backend

import (
	"testing"

	"ringmain/internal/command"
	"ringmain/resp"
)

func TestTemporaryErrorsReachClientsUnchanged(t *testing.T) {
	for _, text := range []string{
		"ERR max number of clients reached",
		"LOADING Redis is loading the dataset in memory",
		"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	} {
		l := newTestLoop(t)
		l.write(l.server.Conn(2, 0), 1)
		l.acceptDial().send("-" + text + "\r\n")
		l.expect(1, "!"+text)
	}
}

func TestReadOnlyErrorMakesServerSuspectUnlessConfigured(t *testing.T) {
	l := newTestLoop(t)
	opt, suspected := *l.server.opt, 0
	opt.Suspect = func(bool) { suspected++ }
	l.server = NewServer(l, &opt)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	const refused = "-READONLY You can't write against a read only replica.\r\n"
	for seq := range uint64(2) {
		l.write(c, seq)
		peer.send(refused)
		l.expect(seq, refused+".")
		if suspected != 1 {
			t.Errorf("after error %d, the health checks were called %d times, want 1", seq+1, suspected)
		}
		opt.Facts.SetReadOnly(true) // the second error is normal for a replica that only serves reads
	}
}

func TestClusterRedirectionsAreExplained(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	peer.send("-MOVED 12182 127.0.0.1:7003\r\n")
	l.expect(1, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" `+ClusterAdvice)
	l.read(c, 2)
	peer.send("-CLUSTERDOWN of another kind\r\n")
	l.expect(2, "-CLUSTERDOWN of another kind\r\n.")
}

func TestErrorsOfScriptsAreNotInterpreted(t *testing.T) {
	for _, cluster := range []bool{false, true} {
		l := newTestLoop(t)
		l.server.opt.Cluster = cluster
		l.server.opt.Redirected = func(code RedirectCode) { t.Errorf("a redirect is reported: %v", code) }
		c := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		for i, name := range []string{"EVAL", "evalsha", "Eval_RO", "EVALSHA_RO", "FCALL", "fcall_ro"} {
			c.Send(l, uint64(i), resp.AppendCommand(nil, name, "x", "0"), true, true)
			peer.send("-MOVED 1 127.0.0.1:7003\r\n")
			l.expect(uint64(i), "-MOVED 1 127.0.0.1:7003\r\n.")
		}
	}
}

// The parser of clients' requests and callsScript must find the same name.
func FuzzCallsScript(f *testing.F) {
	for c := range command.All() {
		f.Add(resp.AppendCommand(nil, c.Name, "x"))
	}
	f.Add([]byte("*1\r$$4\r\rEVAL\r\n"))
	f.Fuzz(func(t *testing.T, request []byte) {
		got := callsScript(request)
		var p resp.Parser
		var r resp.Request
		limits := &resp.Limits{Request: 1 << 20, Arguments: 1 << 10, Bulk: resp.MaxBulk, Inline: resp.MaxInline}
		if n, err := p.Next(request, limits, &r); n == 0 || err != nil || r.Raw == nil || len(r.Args) == 0 {
			return
		}
		if c := command.ByName(r.Args[0]); c != nil {
			if want := c.Categories&command.CatScripting != 0 && len(c.Keys) > 0; got != want || want && !c.Slow {
				t.Errorf("%q calls a script: %v, slow: %v", request, got, c.Slow)
			}
		}
	})
}

// The first connection ends in the middle of an error.
func TestTheRestOfAnErrorIsNotExpectedOnTheNextConnection(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Cluster = true
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.read(c, 1)
	peer.send("-MOV")
	peer.close()
	l.expect(1, lostRead)
	peer = l.acceptDial()
	peer.replyHandshake(8, "r2")
	l.read(c, 2)
	peer.send(":1\r\n")
	l.expect(2, ":1\r\n.")
}
