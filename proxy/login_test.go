package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/proxy/login"
	"ringmain/resp"
)

func TestHTTPAndTLSClientsAreDisconnected(t *testing.T) {
	for _, text := range []string{"GET / HTTP/1.1\r\nHost: x\r\n", "PUT /x HTTP/1.0\r\n", "POST / HTTP/1.1\r\n", "\x16\x03\x01\x02\x00\x01"} {
		f := newPoolScene(t, 1)
		f.sends(text)
		f.gets("")
		if !f.client.closed {
			t.Errorf("%q: the connection was not closed", text)
		}
	}
	f := newPoolScene(t, 1)
	f.sends(string(resp.AppendCommand(nil, "SET", "k", "HTTP/1.1")))
	f.answers(0, "+OK\r\n")
	f.gets("+OK\r\n")
}

func TestHTTPHeadersGetNoReply(t *testing.T) {
	for _, request := range []string{"POST / HTTP/1.1\r\nHost: x\r\n\r\n", "Host: x\r\nPING\r\n"} {
		sc := newScene(t)
		sc.sends(request)
		sc.gets("")
		if !sc.client.closed {
			t.Errorf("%q: not closed", request)
		}
	}
}

func TestLoginTimeoutRestartsAfterReset(t *testing.T) {
	sc := newTenantScene(t)
	other := sc.newClient(3)
	pass := func(d time.Duration) {
		sc.loop.now = sc.loop.now.Add(d)
		sc.core.Logins.CloseLate()
	}
	other.sends("AUTH a p\r\n")
	pass(login.Timeout - 1)
	if sc.client.closed {
		t.Fatal("closed too early")
	}
	other.sends("RESET\r\n")
	pass(1)
	if !sc.client.closed || other.client.closed {
		t.Fatalf("closed: the client without a login %v, the one that has sent RESET %v", sc.client.closed, other.client.closed)
	}
	if sc.core.Logins.Awaited() != 1 {
		t.Fatalf("%d clients are unauthenticated, want 1", sc.core.Logins.Awaited())
	}
	for range 100 { // repeated logins must not add entries
		other.sends("AUTH a p\r\nRESET\r\n")
	}
	if sc.core.Logins.Awaited() != 1 {
		t.Errorf("%d clients are unauthenticated, want 1", sc.core.Logins.Awaited())
	}
	pass(login.Timeout)
	pass(login.Timeout)
	if !other.client.closed || sc.core.Logins.Awaited() != 0 {
		t.Errorf("closed after RESET: %v; %d clients are unauthenticated", other.client.closed, sc.core.Logins.Awaited())
	}
}

func TestUnauthenticatedClientWithUnreadRepliesIsDisconnected(t *testing.T) {
	sc := newTenantScene(t)
	for range 100 {
		sc.sends(strings.Repeat("GET a\r\n", 100))
	}
	if !sc.client.aborted || sc.client.wrote > 2*login.MaxOutput {
		t.Errorf("disconnected: %v, after %d bytes", sc.client.aborted, sc.client.wrote)
	}
}

// deniedFor returns the reply to a command that needs a higher access level than the account has.
func deniedFor(name string) string {
	return "-NOPERM this user has no permissions to run the '" + name + "' command: add '" + strings.Replace(name, "|", " ", 1) +
		"' to the account's allow_commands, or raise its access\r\n"
}

// deniedScript returns the reply to a script of an account with a key_prefix.
func deniedScript(name string) string {
	return "-NOPERM this user has no permissions to run the '" + name + "' command: an account with a key_prefix can only run known lock " +
		"scripts, because other scripts could reach the keys of other accounts; use a pool of its own instead of the prefix\r\n"
}
