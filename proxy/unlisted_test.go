package proxy

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/unlisted"
	"ringmain/proxy/users"
)

// commandInfo returns a reply to COMMAND INFO for a command with the given name. The other
// properties are copied from a command in the command table, whose name is passed as like.
func commandInfo(name, like string) string {
	c := *command.ByName([]byte(like))
	c.Name = name
	return "*1\r\n" + string(command.AppendInfo(nil, &c, false))
}

// notDescribed is the reply to COMMAND INFO for a command that the server does not have.
const notDescribed = "*1\r\n*-1\r\n"

// sendsUnlisted sends a command that has to wait, and lets the server answer the COMMAND INFO for
// it.
func (sc *scene) sendsUnlisted(request, answer string) {
	sc.Helper()
	if left := sc.sends(request); left != request || !sc.client.paused {
		sc.Fatalf("%q is left of %q, reading is paused: %v", left, request, sc.client.paused)
	}
	sc.gets("")
	sc.server(answer)
	if !sc.client.resumed {
		sc.Fatal("the session did not continue to read")
	}
}

func TestUnlistedCommandsAreForwarded(t *testing.T) {
	sc := newScene(t)
	near := sc.newClient(2)
	if left := near.sends("x.GET b\r\n"); left == "" {
		t.Fatal("an unknown command was executed")
	}
	sc.sendsUnlisted("X.GET a\r\n", commandInfo("x.get", "get")) // the answer is for both clients
	sc.sends("X.GET a\r\n")
	near.sends("x.GET b\r\n")
	sc.server("$1\r\n1\r\n$1\r\n2\r\n")
	sc.gets("$1\r\n1\r\n")
	near.gets("$1\r\n2\r\n")
	sc.sends("X.GET\r\n")
	sc.gets("-ERR wrong number of arguments for 'x.get' command\r\n")
}

func TestServersAreAskedAgainAboutUnlistedCommandAfterAWhile(t *testing.T) {
	sc := newScene(t)
	sc.sendsUnlisted("X.GET a\r\n", commandInfo("x.get", "get"))
	sc.loop.now = sc.loop.now.Add(unlisted.KnownFor)
	sc.sendsUnlisted("X.GET a\r\n", notDescribed)
	sc.sends("X.GET a\r\n")
	sc.gets("-ERR unknown command 'X.GET', with args beginning with: 'a' \r\n")
}

func TestAnswerAboutUnknownCommandIsCached(t *testing.T) {
	sc := newScene(t)
	const want = "-ERR unknown command 'NOSUCH', with args beginning with: \r\n"
	sc.sendsUnlisted("NOSUCH\r\n", notDescribed)
	sc.sends("NOSUCH\r\nnosuch\r\n")
	sc.gets(want + strings.Replace(want, "NOSUCH", "nosuch", 1))
	sc.loop.now = sc.loop.now.Add(unlisted.UnknownFor)
	sc.sendsUnlisted("NOSUCH\r\n", "-ERR unknown command 'COMMAND'\r\n")
	sc.sends("NOSUCH\r\n")
	sc.gets(want)
	for _, never := range []string{"client|id", "CLIENT NOSUCH", strings.Repeat("x", 100)} {
		if left := sc.sends(never + "\r\n"); left != "" {
			t.Errorf("%s waits for a server", never)
		}
	}
}

func TestUnlistedCommandFailsIfServerCannotDescribeIt(t *testing.T) {
	sc := newScene(t)
	sc.sendsUnlisted("X.GET a\r\n", "-BUSY Redis is busy running a script.\r\n")
	sc.sends("X.GET a\r\n")
	sc.gets("-BUSY Redis is busy running a script.\r\n")
	sc.loop.now = sc.loop.now.Add(unlisted.FailedFor)
	if left := sc.sends("X.GET a\r\n"); left == "" {
		t.Fatal("an unknown command was executed")
	}
	sc.loop.dialled[0].Closed(errors.New("reset"))
	sc.sends("X.GET a\r\n")
	if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
		t.Errorf("the client gets %q", got)
	}
}

func TestUnlistedCommandsNeedPermission(t *testing.T) {
	sc := newScene(t)
	set := users.New(nil)
	set.Add(users.User{Name: "reader", Access: command.AccessRead}, "p", "")
	sc.core.Users, sc.core.Local.Users = set, set
	near := sc.newClient(2)
	if left := near.sends("X.SET a b\r\n"); left != "" {
		t.Error("a server was asked for a client that has not logged in")
	}
	near.sends("AUTH reader p\r\n")
	near.client.takeOutput()
	near.sendsUnlisted("X.SET a b\r\n", commandInfo("x.set", "set"))
	near.sends("X.SET a b\r\n")
	near.gets("-NOPERM this user has no permissions to run the 'x.set' command: the account's access is too low\r\n")
}

func TestUnsupportedUnlistedCommandAbortsTransaction(t *testing.T) {
	sc := newScene(t)
	sc.sends("MULTI\r\n")
	sc.gets("+OK\r\n")
	sc.sendsUnlisted("X.SAVE\r\n", commandInfo("x.save", "save"))
	sc.sends("X.SAVE\r\nEXEC\r\n")
	if got := sc.client.takeOutput(); !strings.Contains(got, "-ERR command 'x.save' is not supported: the servers call it") || !strings.HasSuffix(got, "-"+multi.ErrAbort+"\r\n") {
		t.Errorf("the client gets %q", got)
	}
}

func TestNumberOfLearnedCommandsIsLimited(t *testing.T) {
	sc := newScene(t)
	sc.loop.now = time.Unix(2000, 0)
	for i := range 2 * unlisted.MaxAnswers {
		request := "x" + strings.Repeat("y", i%60) + strings.Repeat("z", i/60%50) + "\r\n"
		if len(request) > 60 { // servers are not asked about very long names
			continue
		}
		if left := sc.sends(request); left != "" {
			sc.server(notDescribed)
		}
	}
	if n := sc.core.learned.Len(); n == 0 || n > unlisted.MaxAnswers {
		t.Errorf("%d commands are kept", n)
	}
}
