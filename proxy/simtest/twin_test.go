package simtest

import (
	"bytes"
	"strings"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/simredis"
	"ringmain/resp"
)

// twin is a client of a single model server, without a network and without the proxy. It shows what
// reply the proxy's client must get.
type twin struct {
	server *simredis.Server
	loop   *twinLoop
	ioloop.Handler
	out []byte
}

func newTwin(s *scene) *twin {
	loop := &twinLoop{now: s.w.Now}
	return twinClient(simredis.New(loop, simredis.Options{}), loop)
}

// twinClient adds a client to a twin's server.
func twinClient(server *simredis.Server, loop *twinLoop) *twin {
	t := &twin{server: server, loop: loop, Handler: server.Accept()}
	t.Opened(twinConn{t: t}, nil)
	return t
}

// reply returns the raw reply to a command. A blocking command times out at once.
func (t *twin) reply(args []string) []byte {
	t.out = nil
	t.Data(resp.AppendCommand(nil, args...))
	if t.server.Blocked() > 0 {
		t.loop.timer.f()
	}
	for len(t.loop.atEnd) > 0 {
		f := t.loop.atEnd[0]
		t.loop.atEnd = t.loop.atEnd[1:]
		f()
	}
	return t.out
}

// sameReply compares a reply of the proxy with the twin's. Replies to HELLO differ in the details of the connection.
func sameReply(args []string, got, want []byte) bool {
	if strings.EqualFold(args[0], "hello") && want[0] != '-' {
		return got[0] == want[0] && bytes.Contains(got, []byte("proto\r\n:"+args[1]+"\r\n"))
	}
	return bytes.Equal(got, want)
}

// twinLoop implements what the model server needs of a loop.
type twinLoop struct {
	now   func() time.Duration
	timer *twinTimer // the latest
	atEnd []func()
}

type twinTimer struct{ f func() }

func (*twinTimer) Stop() bool { return true }

func (l *twinLoop) After(_ time.Duration, f func()) ioloop.Timer {
	l.timer = &twinTimer{f}
	return l.timer
}

func (l *twinLoop) Now() time.Time                           { return time.Unix(0, 0).Add(l.now()) }
func (l *twinLoop) Elapsed() time.Duration                   { return l.now() + 1 }
func (l *twinLoop) Since(t time.Time) time.Duration          { return l.Now().Sub(t) }
func (l *twinLoop) AtEnd(f func())                           { l.atEnd = append(l.atEnd, f) }
func (*twinLoop) Dial(string, time.Duration, ioloop.Handler) { panic("not needed") }
func (*twinLoop) Post(func()) bool                           { panic("not needed") }
func (*twinLoop) Memory() int                                { return 0 }

// twinConn collects the model's replies.
type twinConn struct {
	ioConn
	t *twin
}

func (c twinConn) Write(b []byte)     { c.t.out = append(c.t.out, b...) }
func (c twinConn) Resume()            {}
func (c twinConn) RemoteAddr() string { return "twin:1" }
func (c twinConn) LocalAddr() string  { return "twin:2" }
