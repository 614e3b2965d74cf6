package integration

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// passwordFile returns the name of a file for a password, and a function that writes it.
func passwordFile(t *testing.T) (name string, write func(string)) {
	name = filepath.Join(t.TempDir(), "password")
	return name, func(text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// changePassword changes a server's password, and closes all connections to it.
func changePassword(t *testing.T, s *redistest.Server, from, to string) {
	t.Helper()
	executeOn(t, s, []string{"AUTH", from}, []string{"CONFIG", "SET", "requirepass", to}, killAll)
}

// killAll closes all other connections.
var killAll = []string{"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"}

// executeOn executes commands on a new connection to a server. None may return an error.
func executeOn(t *testing.T, s *redistest.Server, commands ...[]string) {
	t.Helper()
	c := dial(t, s.Addr())
	for _, command := range commands {
		if reply := c.do(command...); reply[0] == '-' {
			t.Fatalf("%v: %s", command, reply)
		}
	}
}

// steadyLoad are clients that send commands all the time, until stop is called.
type steadyLoad struct {
	stop func()

	mu     sync.Mutex
	errors map[string]int
	failed time.Time // time of the latest error
	// outage is the longest time from the first of several errors in a row, on one connection, to the next success.
	outage time.Duration
}

func startLoad(t *testing.T, addr string) *steadyLoad {
	l := &steadyLoad{errors: map[string]int{}}
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range 6 {
		// A client loses its connection if a server closes the one with its BLPOP. Only the test's goroutine may dial.
		conns := make([]*wire, 4)
		for k := range conns {
			conns[k] = dial(t, addr)
			if i%2 == 0 {
				conns[k].do("HELLO", "3")
			}
		}
		key := strconv.Itoa(i)
		all.Go(func() { l.run(ctx, conns, array("SET", key, "v"), array("BLPOP", "list"+key, "0.001")) })
	}
	l.stop = sync.OnceFunc(func() {
		cancel()
		all.Wait()
	})
	t.Cleanup(l.stop)
	return l
}

// run sends the commands in turn. BLPOP needs a dedicated connection. The loss of a connection counts as an error, and the next one
// takes its place.
func (l *steadyLoad) run(ctx context.Context, conns []*wire, commands ...string) {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	since := make([]time.Time, len(commands)) // time of the first error in a row
	for i := 0; ctx.Err() == nil; i = (i + 1) % len(commands) {
		<-tick.C
		sent := time.Now()
		reply := "-closed"
		err := conns[0].write([]byte(commands[i]))
		if err == nil {
			if reply, err = conns[0].receive(); err != nil {
				reply = "-" + err.Error()
			}
		}
		if err != nil && len(conns) > 1 {
			conns = conns[1:]
		}
		l.mu.Lock()
		if reply[0] == '-' {
			l.errors[reply]++
			l.failed = time.Now()
			if since[i].IsZero() {
				since[i] = sent
			}
		} else if !since[i].IsZero() {
			l.outage = max(l.outage, time.Since(since[i]))
			since[i] = time.Time{}
		}
		l.mu.Unlock()
	}
}

// seen returns all errors so far.
func (l *steadyLoad) seen() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.errors)
}

// quiet waits until clients have got no errors for a while. It returns how long they got errors after the given time,
// or 0 if they got none.
func (l *steadyLoad) quiet(t *testing.T, after time.Time) time.Duration {
	t.Helper()
	var failed time.Time
	eventually(t, "clients get no errors", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		failed = l.failed
		return time.Since(failed) > 1500*time.Millisecond && time.Since(after) > 1500*time.Millisecond
	})
	return max(0, failed.Sub(after))
}

// maxRotationOutage is how long clients may get errors because of a rotation.
const maxRotationOutage = time.Second

func TestClientsWorkWhileThePasswordOfServersChanges(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	list := startRedis(t, 2, "requirepass", "first")
	file, write := passwordFile(t)
	write("first")
	r := startFrom(t, "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {nodes: ['"+list[0].Addr()+"', '"+list[1].Addr()+"'], auth: {password_file: '"+file+"'}}}\n")
	l := startLoad(t, r.Addr())

	// The file gets the new password before the servers.
	write("second")
	eventually(t, "the new password is tried", func() bool { return r.log.contains("trying the previous one") })
	if l.quiet(t, time.Now()); len(l.seen()) > 0 {
		t.Errorf("errors while only the file has the new password: %v", l.seen())
	}
	for _, s := range list {
		changePassword(t, s, "first", "second")
	}
	l.quiet(t, time.Now())
	l.mu.Lock()
	outage := l.outage
	l.mu.Unlock()
	t.Logf("file first: errors for at most %v", outage)
	if tier.IsTorture() && outage > maxRotationOutage {
		t.Errorf("file first: errors for %v: %v", outage, l.seen())
	}

	// The servers get the new password before the file. Ringmain's existing connections still work, but the servers reject
	// new ones, which ACL LOG shows.
	before := l.seen()
	for _, s := range list {
		executeOn(t, s, []string{"AUTH", "second"}, []string{"CONFIG", "SET", "requirepass", "third"}, []string{"ACL", "LOG", "RESET"})
	}
	observer := dial(t, list[0].Addr())
	expect(t, "AUTH", observer.do("AUTH", "third"), "+OK\r\n")
	eventually(t, "new connections are rejected", func() bool { return observer.do("ACL", "LOG") != "*0\r\n" })
	if l.quiet(t, time.Now()); !maps.Equal(l.seen(), before) {
		t.Errorf("errors while the existing connections stay open: before %v, now %v", before, l.seen())
	}
	for _, s := range list {
		executeOn(t, s, []string{"AUTH", "third"}, killAll)
	}
	eventually(t, "both servers are down", func() bool {
		return stateOf(r.addr, list[0].Addr()) == "down" && stateOf(r.addr, list[1].Addr()) == "down"
	})
	write("third")
	outage = l.quiet(t, time.Now())
	t.Logf("servers first: errors for %v after the file was written", outage)
	if tier.IsTorture() && outage > maxRotationOutage {
		t.Errorf("servers first: errors for %v after the file was written: %v", outage, l.seen())
	}
}

func TestBothPasswordsOfAnAccountAreValidDuringARotation(t *testing.T) {
	current, write := passwordFile(t)
	previous, writePrevious := passwordFile(t)
	write("first")
	writePrevious("first")
	r := startFrom(t, "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {embedded: 1}}\n"+
		"users: [{name: default, access: write, password_file: '"+current+"', previous_password_file: '"+previous+"'}]\n")
	write("second")
	eventually(t, "the new password is valid", func() bool { return dial(t, r.Addr()).do("AUTH", "second") == "+OK\r\n" })
	expect(t, "AUTH with the previous password", dial(t, r.Addr()).do("AUTH", "first"), "+OK\r\n")
	writePrevious("second")
	eventually(t, "the previous password is no longer valid", func() bool { return strings.HasPrefix(dial(t, r.Addr()).do("AUTH", "first"), "-WRONGPASS") })
	expect(t, "AUTH with the new password", dial(t, r.Addr()).do("AUTH", "second"), "+OK\r\n")
}

func TestReloadAddsAndRemovesThePreviousPassword(t *testing.T) {
	tier.Needs(t, tier.Race)
	with := func(passwords string) string {
		return "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {embedded: 1}}\nusers: [{name: default, access: write, " + passwords + "}]\n"
	}
	r := startReloadable(t, with("password: first"))
	loggedIn := dial(t, r.Addr())
	expect(t, "AUTH", loggedIn.do("AUTH", "first"), "+OK\r\n")
	for _, step := range []struct{ passwords, valid string }{
		{"password: second, previous_password: first", "first second"},
		{"password: second", "second"},
	} {
		r.text = with(step.passwords)
		changes, err := r.app.Reload(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		if shown := fmt.Sprint(changes); strings.Contains(shown, "first") || strings.Contains(shown, "second") {
			t.Errorf("the changes show a password: %s", shown)
		}
		for _, password := range []string{"first", "second"} {
			valid := dial(t, r.Addr()).do("AUTH", password) == "+OK\r\n"
			if valid != slices.Contains(strings.Fields(step.valid), password) {
				t.Errorf("with %s: password %s is valid: %v", step.passwords, password, valid)
			}
		}
		expect(t, "a client that has logged in", loggedIn.do("SET", "k", "v"), "+OK\r\n")
	}
}

func TestPasswordOfServersChangesWithoutARestart(t *testing.T) {
	server := redistest.Start(t, "requirepass", "first")
	file, write := passwordFile(t)
	write("first")
	r := startFrom(t, "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {nodes: ['"+server.Addr()+"'], auth: {password_file: '"+file+"'}}}\n")
	w := dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	changePassword(t, server, "first", "second")
	eventually(t, "the login is refused", func() bool { return strings.Contains(w.do("GET", "k"), "WRONGPASS") })
	write("second")
	eventually(t, "the new password is used", func() bool { return w.do("GET", "k") == "$1\r\nv\r\n" })
	for _, password := range []string{"first", "second"} {
		if r.log.contains(password) {
			t.Errorf("the log has the password %q", password)
		}
	}
}

func TestPasswordOfAnAccountChangesWithoutARestart(t *testing.T) {
	file, write := passwordFile(t)
	write("first")
	r := startFrom(t, "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {embedded: 1}}\nusers: [{name: default, access: write, password_file: '"+file+"'}]\n")
	w := dial(t, r.Addr())
	expect(t, "AUTH", w.do("AUTH", "first"), "+OK\r\n")
	write("second")
	eventually(t, "the new password is valid", func() bool { return dial(t, r.Addr()).do("AUTH", "second") == "+OK\r\n" })
	if got := dial(t, r.Addr()).do("AUTH", "first"); !strings.HasPrefix(got, "-WRONGPASS") {
		t.Errorf("login with the earlier password: %q", got)
	}
	expect(t, "a client that has logged in", w.do("SET", "k", "v"), "+OK\r\n")
}

func TestPasswordOfAQuorumChangesWithoutARestart(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	file, write := passwordFile(t)
	write("sesame")
	servers := startRedis(t, 3, append([]string{"requirepass", "sesame"}, durable...)...)
	text := quorumConfig(servers, ", auth: {password_file: '"+file+"'}") + quorumCounters
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	w := dial(t, startFrom(t, text).Addr())
	increment(t, w, "counter:a")
	write("mustard")
	for _, s := range servers {
		changePassword(t, s, "sesame", "mustard")
	}
	eventually(t, "a counter is read", func() bool { return w.do("GET", "counter:a") == "$1\r\n1\r\n" })
}

// During a rotation, password_file already has the new password, but the server still needs the previous one.
func TestReplacedPoolStillKnowsThePreviousPassword(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, 1, "requirepass", "old")
	file, write := passwordFile(t)
	write("old")
	text := func(setting string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 1\npools: {main: {nodes: ['%s'], auth: {password_file: %s}%s}}\n", redis[0].Addr(), file, setting)
	}
	r := startReloadable(t, text(""))
	c := dial(t, r.addr)
	expectReplies(t, c, [2]string{"SET a v", "+OK"})
	write("new")
	eventually(t, "Ringmain notices the new password", func() bool { return r.log.contains("password has changed") })
	r.text = text(", hash_tag: '<>'")
	if _, err := r.app.Reload(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the pool works with the previous password", func() bool { return c.do("GET", "a") == bulk("v") })
	changePassword(t, redis[0], "old", "new")
	eventually(t, "the pool works with the new password", func() bool { return c.do("GET", "a") == bulk("v") })
}
