package backend

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPasswordIsRemovedFromErrors(t *testing.T) {
	for protocol, command := range map[int]string{2: "AUTH", 3: "HELLO"} {
		l := newTestLoop(t)
		opt := *l.server.opt
		var log strings.Builder
		opt.Password, opt.Log = func() string { return "secret" }, slog.New(slog.NewTextHandler(&log, nil))
		l.server = NewServer(l, &opt)
		l.write(l.server.Conn(protocol, 0), 1)
		l.acceptDial().send("-ERR unknown command '" + command + "', with args beginning with: 'default' 'secret' \r\n")
		const node = `node "b" (127.0.0.1:7002) of pool "main"`
		want := "!CLUSTERDOWN " + node + " refused the handshake (AUTH: ERR unknown command 'AUTH')"
		if protocol == 3 {
			want = "!ERR " + node + " refuses HELLO 3 (ERR unknown command 'HELLO'): let the client use RESP2, or run Redis 6.0 or later there"
		}
		l.expect(1, want)
		if logged := log.String(); logged == "" || strings.Contains(logged, "secret") {
			t.Errorf("the log is %q", logged)
		}
	}
}

// withPasswords makes the server's connections use these passwords, the newest first.
func withPasswords(l *testLoop, known *[]string) {
	l.server.opt.Password = func() string { return (*known)[0] }
	l.server.opt.NextPassword = func(rejected []string) (string, bool) {
		i := slices.IndexFunc(*known, func(password string) bool { return !slices.Contains(rejected, password) })
		if i < 0 {
			return "", false
		}
		return (*known)[i], true
	}
}

// rejectLogin answers the whole handshake like a server that has a different password.
func (p *testPeer) rejectLogin() {
	p.loop.t.Helper()
	p.received = ""
	p.send("-WRONGPASS no\r\n" + strings.Repeat("-NOAUTH Authentication required.\r\n", 3))
}

// loggedInWith checks that the connection has sent this password, accepts the login, and checks that the request follows.
func (p *testPeer) loggedInWith(password, request string) {
	p.loop.t.Helper()
	if want := "AUTH\r\n$3\r\n" + password + "\r\n"; !strings.Contains(p.received, want) {
		p.loop.t.Fatalf("want the password %s, got %q", password, p.received)
	}
	p.send("+OK\r\n")
	p.received = ""
	p.replyHandshake(1, "r")
	if p.received != request {
		p.loop.t.Errorf("after the login: %q", p.received)
	}
}

func TestPreviousPasswordIsTriedOnTheSameConnection(t *testing.T) {
	l, known := newTestLoop(t), []string{"new", "old"}
	withPasswords(l, &known)
	l.read(l.server.Conn(2, 0), 1)
	peer := l.acceptDial()
	peer.rejectLogin()
	peer.loggedInWith("old", get)
	peer.send("$1\r\nv\r\n")
	l.expect(1, "$1\r\nv\r\n.")
}

func TestRequestsWaitWhileThePasswordFileIsReadAgain(t *testing.T) {
	l, known := newTestLoop(t), []string{"old"}
	withPasswords(l, &known)
	l.read(l.server.Conn(2, 0), 1)
	peer := l.acceptDial()
	peer.rejectLogin()
	l.expect(1, "")
	known = []string{"new", "old"}
	l.advance(passwordInterval)
	peer.loggedInWith("new", get)
}

func TestNewPasswordEndsTheBackoff(t *testing.T) {
	l, known := newTestLoop(t), []string{"old"}
	withPasswords(l, &known)
	c := l.server.Conn(2, 0)
	l.read(c, 1)
	for range 10 {
		peer := l.acceptDial()
		peer.rejectLogin()
		l.advance(passwordInterval)
		peer.deliverAbort()
	}
	if got := l.outcome(1); !strings.HasPrefix(got, "!CLUSTERDOWN ") || !strings.Contains(got, "WRONGPASS no") {
		t.Errorf("a rejected login gives %q", got)
	}
	l.advance(100 * time.Millisecond)
	if len(l.dials) != 0 {
		t.Fatal("the connection does not wait before it tries the same password again")
	}
	known = []string{"new", "old"}
	l.advance(passwordInterval)
	if len(l.dials) != 1 {
		t.Fatal("a new password does not end the back-off")
	}
	l.acceptDial().loggedInWith("new", "")
	l.read(c, 2)
	l.expect(2, "")
}

func TestFailureTellsOfARefusedHandshake(t *testing.T) {
	for reply, want := range map[string]bool{"-ERR not for you\r\n": true, "-MASTERDOWN no link\r\n": false} {
		l := newTestLoop(t)
		withPasswords(l, &[]string{"secret"})
		c := l.server.Conn(2, 0)
		l.write(c, 1)
		l.acceptDial().send(reply)
		if f := c.failFast; f == nil || f.RefusedHandshake != want || f.Cause != nil {
			t.Errorf("%q: the failure is %+v", reply, f)
		}
	}
}
