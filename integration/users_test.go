package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// knownUsers configures two users: default with the password "secret", who may do everything, and reader with the
// password "book", who may only read.
func knownUsers(c *config.Config) {
	c.Users = []config.User{
		{Name: "default", Password: config.NewSecret("secret"), Access: "admin"},
		{Name: "reader", Password: config.NewSecret("book"), Access: "read"},
	}
}

// sameUsers configures the same two users on a real server.
func sameUsers(t *testing.T, s *redistest.Server) {
	t.Helper()
	for _, args := range [][]any{
		{"ACL", "SETUSER", "reader", "on", ">book", "~*", "&*", "+@read", "+@connection", "+acl|whoami", "+@transaction", "-@dangerous", "-@write"},
		{"CONFIG", "SET", "requirepass", "secret"},
	} {
		if reply, err := s.Do(args...); err != nil {
			t.Fatalf("%v: %v %v", args, reply, err)
		}
	}
}

// compareConversation sends requests one after the other to Ringmain (proxy) and to a real server (reference), each on
// one new connection, and compares the replies.
func compareConversation(t *testing.T, proxy, reference string, requests ...string) {
	t.Helper()
	p, l := dial(t, proxy), dial(t, reference)
	for _, text := range requests {
		args := strings.Split(text, " ")
		got, want := p.do(args...), l.do(args...)
		if !sameAnswer(got, want) {
			t.Errorf("%q of %q:\n Ringmain: %q\n Redis:    %q", text, requests, got, want)
		}
	}
}

// sameAnswer compares replies of Ringmain and of a server, except for the identity in HELLO, and for the cure after a NOPERM. Newer
// servers word some errors differently, and unlike Redis 7.0 return NOAUTH even for commands that do not exist.
func sameAnswer(got, want string) bool {
	if newer() && strings.HasPrefix(got, "-") && strings.HasPrefix(want, "-") {
		return true
	}
	if asInRedis, cure, found := strings.Cut(got, "' command: "); found && strings.HasPrefix(got, "-NOPERM ") {
		return asInRedis+"' command\r\n" == want && strings.Contains(cure, "access")
	}
	return withoutIdentity(got) == withoutIdentity(want)
}

func TestAuthenticationRepliesAsRedisDoes(t *testing.T) {
	reference := redistest.Start(t)
	r := start(t, servers(startRedis(t, 2)...), knownUsers)
	sameUsers(t, reference)
	for _, talk := range [][]string{
		{"GET a", "PING", "nonsense", "GET", "CLIENT", "CLIENT nonsense", "COMMAND COUNT", "HELLO", "HELLO 3", "HELLO 9", "QUIT"},
		{"AUTH", "AUTH secret", "GET a", "ACL WHOAMI"},
		{"AUTH wrong", "GET a", "AUTH default wrong", "AUTH nobody secret", "AUTH a b c", "AUTH reader book", "ACL WHOAMI"},
		{"AUTH reader secret", "AUTH reader book", "AUTH secret", "ACL WHOAMI", "AUTH reader wrong", "ACL WHOAMI"},
		{"HELLO 2 AUTH reader book", "ACL WHOAMI", "GET a"},
		{"HELLO 3 AUTH default secret SETNAME me", "CLIENT GETNAME", "GET a"},
		{"HELLO 3 SETNAME me AUTH reader book", "CLIENT GETNAME", "GET a"},
		{"HELLO 3 AUTH reader wrong", "HELLO 3", "HELLO 2", "PING"},
		{"HELLO 3 AUTH reader", "HELLO 3 AUTH reader book nonsense", "PING", "HELLO 3 AUTH reader wrong nonsense"},
		{"HELLO 3 AUTH reader wrong SETNAME", "PING", "HELLO 3 AUTH reader book SETNAME a\tb", "PING"},
		{"AUTH secret", "RESET", "PING", "HELLO", "AUTH reader book", "PING"},
		{"HELLO 3 AUTH reader book", "RESET", "PING", "AUTH secret", "PING"},
		{"AUTH reader book", "SET a 1", "DEL a", "GET a", "FLUSHALL", "CONFIG GET maxclients", "CLIENT KILL ID 1", "KEYS *", "MONITOR",
			"PUBLISH a b", "SHUTDOWN", "XGROUP CREATE a b $", "INCR"},
		{"MULTI", "AUTH reader book", "MULTI", "SET a 1", "GET a", "EXEC", "GET a", "MULTI", "GET a", "EXEC", "WATCH a", "RESET", "MULTI", "EXEC"},
		{"AUTH secret", "MULTI", "SET a 1", "RESET", "EXEC", "AUTH reader book", "EXEC"},
		{"AUTH secret", "SET a 1", "AUTH reader book", "GET a", "SET a 2", "GET a"},
	} {
		if newer() && strings.HasPrefix(talk[0], "HELLO 3 AUTH reader") && len(talk) == 4 && !strings.HasSuffix(talk[0], "wrong") {
			continue // these two conversations begin with a syntax error, which newer servers report before the login
		}
		compareConversation(t, r.addr, reference.Addr(), talk...)
	}
}

func TestAUTHInPipelineAppliesToLaterCommands(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	reference := redistest.Start(t)
	r := start(t, servers(startRedis(t, 2)...), knownUsers)
	sameUsers(t, reference)
	text, replies := "", 1
	for _, args := range []string{"SET a 1", "AUTH reader book", "SET a 2", "GET a", "AUTH secret", "SET a 3", "GET a", "RESET", "GET a",
		"HELLO 3 AUTH default secret", "GET b", "AUTH wrong", "GET a"} {
		if newer() && args == "AUTH wrong" {
			continue // Redis 8.0 and Valkey 8.1 do not answer it while the reply to another command is pending
		}
		text += string(difftest.AppendRequest(nil, strings.Split(args, " ")))
		replies++
	}
	// Clients must log in before they may send this many arguments.
	text += "*20\r\n$3\r\nDEL\r\n" + strings.Repeat("$1\r\nx\r\n", 19)
	got, want := dial(t, r.addr), dial(t, reference.Addr())
	got.send(text)
	want.send(text)
	for i := range replies {
		g, w := got.next(), want.next()
		if !sameAnswer(g, w) {
			t.Errorf("reply %d: %q, Redis: %q", i, g, w)
		}
	}
}

func TestUnauthenticatedClientsMaySendOnlySmallRequests(t *testing.T) {
	reference := redistest.Start(t)
	r := start(t, servers(startRedis(t, 1)...), knownUsers)
	sameUsers(t, reference)
	for name, text := range map[string]string{
		"arguments": "*11\r\n",
		"a bulk":    "*2\r\n$4\r\nAUTH\r\n$16385\r\n",
	} {
		got, want := dial(t, r.addr), dial(t, reference.Addr())
		got.send(text)
		want.send(text)
		if g, w := got.rest(), want.rest(); g != w {
			t.Errorf("%s: %q, Redis: %q", name, g, w)
		}
	}
	// The largest request that is allowed without a login.
	w := dial(t, r.addr)
	w.send("*10\r\n$3\r\nGET\r\n" + strings.Repeat("$16384\r\n"+strings.Repeat("x", 16384)+"\r\n", 9))
	expect(t, "the largest request", w.next(), "-ERR wrong number of arguments for 'get' command\r\n")
	for range 10 {
		_ = w.write([]byte(strings.Repeat("*2\r\n$4\r\nAUTH\r\n$16384\r\n"+strings.Repeat("x", 16384)+"\r\n", 6))) // the last write may fail
	}
	if got := w.rest(); !strings.HasPrefix(got, "-WRONGPASS") {
		t.Errorf("after more than 1 MiB: %.100q", got)
	}
	eventually(t, "the cut is logged", func() bool { return r.log.contains("client cut off", "before it authenticated") })
	if n := strings.Count(r.log.String(), "a client gave a wrong password"); n != 1 {
		t.Errorf("%d lines about wrong passwords, want one", n)
	}
	if strings.Contains(r.log.String(), "secret") || strings.Contains(r.log.String(), "book") {
		t.Error("a password is in the log")
	}
}

func TestClientsThatDoNotAuthenticateInTimeAreDisconnected(t *testing.T) {
	t.Parallel() // it mostly waits
	r := start(t, servers(startRedis(t, 1)...), knownUsers)
	began := time.Now()
	silent, known, again := dial(t, r.addr), dial(t, r.addr), dial(t, r.addr)
	expect(t, "AUTH", known.do("AUTH", "secret"), "+OK\r\n")
	expect(t, "AUTH", again.do("AUTH", "secret"), "+OK\r\n")
	expect(t, "RESET", again.do("RESET"), "+RESET\r\n")
	for _, w := range []*wire{silent, again} {
		if got := w.rest(); got != "" {
			t.Errorf("it got %q", got)
		}
	}
	if waited := time.Since(began); waited < 3*time.Second {
		t.Errorf("closed after %v", waited)
	}
	expect(t, "PING", known.do("PING"), "+PONG\r\n")
}

func TestListenersMayUseAnyAddressIfUsersAreConfigured(t *testing.T) {
	text := "listeners: [{address: '0.0.0.0:0'}]\nusers: [{name: a, password: b, access: read}]\npools: {main: {embedded: 1}}\n"
	if _, err := config.Parse("f", []byte(text)); err != nil {
		t.Error(err)
	}
}

func TestNoCommandShowsPasswords(t *testing.T) {
	r := start(t, servers(startRedis(t, 1)...), knownUsers)
	w := dial(t, r.addr)
	expect(t, "AUTH", w.do("AUTH", "secret"), "+OK\r\n")
	for _, args := range [][]string{{"CONFIG", "GET", "*"}, {"CLIENT", "LIST"}, {"INFO", "everything"}} {
		if reply := w.do(args...); strings.Contains(reply, "secret") {
			t.Errorf("%v: %s", args, reply)
		}
	}
	if line := w.do("CLIENT", "LIST"); !strings.Contains(line, " user=default ") {
		t.Errorf("CLIENT LIST: %s", line)
	}
	other := dial(t, r.addr)
	expect(t, "AUTH", other.do("AUTH", "reader", "book"), "+OK\r\n")
	if line := other.do("CLIENT", "INFO"); !strings.Contains(line, " user=reader ") {
		t.Errorf("CLIENT INFO: %s", line)
	}
}

// A write is on its way to the server while a reload takes away the permission to write. When the reload is complete, the write can no
// longer change anything.
func TestReloadWaitsForCommandsThatItForbids(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	redis := redistest.Start(t)
	text := func(access string) string {
		return "users: [{name: u, password: p, access: " + access + "}]\nlisteners: ['127.0.0.1:0']\nadmin: {address: ''}\npools: {main: {nodes: ['" + redis.Addr() + "']}}\n"
	}
	r := startReloadable(t, text("write"))
	c := dial(t, r.addr)
	expectReplies(t, c, [2]string{"AUTH u p", "+OK"}, [2]string{"SET k 1", "+OK"})
	mustDo(t, redis, "CLIENT", "PAUSE", "60000", "WRITE")
	succeed(t, c.write([]byte(array("SET", "k", "2"))))
	eventually(t, "the write has reached the server", func() bool {
		return strings.Contains(fmt.Sprint(mustDo(t, redis, "INFO", "clients")), "blocked_clients:1")
	})
	r.text = text("read")
	var unpausing sync.WaitGroup
	defer unpausing.Wait()
	unpausing.Go(func() {
		time.Sleep(300 * time.Millisecond)   // in which a reload that does not wait would end
		_, _ = redis.Do("CLIENT", "UNPAUSE") // otherwise, the write has no reply
	})
	_, err := r.app.Reload(t.Context(), false)
	succeed(t, err)
	if got := mustDo(t, redis, "GET", "k"); got != "2" {
		t.Errorf("the reload is complete, but the write is not: k is %v", got)
	}
	if got, err := c.receive(); err != nil || got != "+OK\r\n" {
		t.Errorf("SET: %q, %v", got, err)
	}
}
