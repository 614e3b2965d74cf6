package backend

import "testing"

func TestConnectionFollowsItsNameOnceItIsIdle(t *testing.T) {
	l, left := newTestLoop(t), false
	l.server.opt.HasLeft = func(string, string) bool { return left }
	c := l.server.Conn(2, 0)
	former := l.ready(7, "r1")
	l.write(c, 1)
	left = true
	if l.server.Conn(2, 0) != c || former.aborted {
		t.Fatal("a connection with a pending request is replaced")
	}
	former.send("+OK\r\n")
	l.write(l.server.Conn(2, 0), 2)
	if !former.aborted {
		t.Fatal("the idle connection stays")
	}
	former.deliverAbort()
	l.ready(3, "r2").send("+OK\r\n")
	l.expect(1, "+OK\r\n.")
	l.expect(2, "+OK\r\n.")
}
