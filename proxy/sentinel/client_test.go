package sentinel

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/tenure"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// testLoop has a clock, and drops timers.
type testLoop struct {
	ioloop.Loop
	now time.Duration
}

func (l *testLoop) Now() time.Time                           { return time.Unix(0, int64(l.now)) }
func (l *testLoop) Elapsed() time.Duration                   { return l.now }
func (l *testLoop) After(time.Duration, func()) ioloop.Timer { return nil }

// testConn keeps its output until take is called.
type testConn struct {
	ioloop.Conn
	*Client
	address                 string
	out                     []byte
	paused, closed, aborted bool
}

func (c *testConn) Write(b []byte)     { c.out = append(c.out, b...) }
func (c *testConn) Buffered() int      { return len(c.out) }
func (c *testConn) Kept() int          { return 0 }
func (c *testConn) Pause()             { c.paused = true }
func (c *testConn) Resume()            { c.paused = false }
func (c *testConn) CloseAfterFlush()   { c.closed = true }
func (c *testConn) Abort()             { c.aborted = true }
func (c *testConn) RemoteAddr() string { return c.address }
func (c *testConn) LocalAddr() string  { return "10.0.0.1:26379" }

func (c *testConn) take() string {
	defer func() { c.out = nil }()
	return string(c.out)
}

func (c *testConn) do(request string) string {
	c.Data([]byte(request + "\r\n"))
	return c.take()
}

// fixture is the first of three members. Its listeners are on all interfaces.
type fixture struct {
	*Loop
	clock    testLoop
	listener *local.Listener
	budget   Budget
}

func newFixture(settings local.ListenerSettings) *fixture {
	settings.Sentinel = true
	f := &fixture{listener: local.NewListener(settings)}
	f.budget.NextID, f.budget.Full = func() int64 { return 1 }, func(bool) {}
	f.budget.SetLimit(1000)
	logins := login.NewLoop(&f.clock, &metric.Clients{}, slog.New(slog.DiscardHandler))
	f.Loop = NewLoop(&f.clock, &logins, &local.Answers{RedisVersion: func() string { return "7.0.15" }}, &Directory{})
	f.setAway("")
	return f
}

// setAway says which of the members 1, 2 and 3 are away. The first is then cut off.
func (f *fixture) setAway(members string) {
	proxy := func(id, host string) Proxy {
		return Proxy{ID: id, Address: Address{host, "6380"}, Sentinels: []Address{{host, "26379"}}, Away: strings.Contains(members, id)}
	}
	m := Master{Name: "main", Own: proxy("1", ""), Others: []Proxy{proxy("2", "10.0.0.2"), proxy("3", "10.0.0.3")}, Health: Health{Replicas: 1}}
	m.CutOff = m.Own.Away
	f.directory.Set([]Master{m})
	f.Refresh()
}

func (f *fixture) connect() *testConn { return f.connectFrom("10.0.0.9:1") }

func (f *fixture) connectFrom(address string) *testConn {
	c := &testConn{Client: f.NewClient(f.listener, &f.budget, false), address: address}
	c.Opened(c, nil)
	return c
}

func words(list ...string) string { return string(resp.AppendCommand(nil, list...)) }

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestSubscribersHearWhichProxyToLeave(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	subscriber, asker := f.connect(), f.connect()
	subscriber.do("SUBSCRIBE +switch-master")
	for _, step := range []struct{ away, named, event string }{
		{"3", "10.0.0.1", "10.0.0.3 6380 10.0.0.1 6380"},
		{"", "10.0.0.1", ""},
		{"1", "10.0.0.2", "10.0.0.1 6380 10.0.0.2 6380"},
		{"12", "10.0.0.3", "10.0.0.2 6380 10.0.0.3 6380"},
		{"123", "10.0.0.1", ""},
		{"13", "10.0.0.2", "10.0.0.1 6380 10.0.0.2 6380"},
		{"3", "10.0.0.1", ""},
	} {
		f.setAway(step.away)
		want := ""
		if step.event != "" {
			want = words("message", "+switch-master", "main "+step.event)
		}
		expect(t, "the event without "+step.away, subscriber.take(), want)
		expect(t, "the master without "+step.away, asker.do("SENTINEL get-master-addr-by-name main"), words(step.named, "6380"))
		if isDown := strings.Contains(asker.do("SENTINEL MASTER main"), "s_down,master"); isDown != (step.away == "123") {
			t.Errorf("without %s, the master is down: %v", step.away, isDown)
		}
	}
}

// setRoster makes the members agree. present says which of them take clients.
func (f *fixture) setRoster(present string, bases ...*tenure.Tenure) {
	m, ids := f.view.Masters[0], strings.Split(present, "")
	m.Roster = &tenure.Roster{}
	for _, id := range ids {
		m.Roster.Members = append(m.Roster.Members, tenure.Member{ID: id, Address: "10.0.0." + id + ":6380", Stint: id, Ceded: ids})
	}
	f.directory.Set([]Master{m}, bases...)
	f.Refresh()
}

func TestAllRepliesAndEventsNameTheMemberOfTheirClient(t *testing.T) {
	f, seen := newFixture(local.ListenerSettings{}), map[string]bool{}
	for i := range 12 {
		f.setRoster("123")
		address := fmt.Sprintf("10.9.0.%d:1", i)
		asker, subscriber := f.connectFrom(address), f.connectFrom(address)
		named := func() string { return strings.Split(asker.do("SENTINEL get-master-addr-by-name main"), "\r\n")[2] }
		own := named()
		seen[own] = true
		for _, request := range []string{"SENTINEL MASTER main", "SENTINEL MASTERS", "SENTINEL REPLICAS main", "INFO sentinel"} {
			if reply := asker.do(request); strings.Count(reply, own) == 0 || strings.Count(reply, own) != strings.Count(reply, "10.0.0.") {
				t.Errorf("%s returns %q to a client of %s", request, reply, own)
			}
		}
		subscriber.do("SUBSCRIBE +switch-master")
		f.setRoster("12")
		substitute, away, back := named(), "", ""
		if own == "10.0.0.3" {
			away = words("message", "+switch-master", "main "+own+" 6380 "+substitute+" 6380")
			back = words("message", "+switch-master", "main "+substitute+" 6380 "+own+" 6380")
		}
		expect(t, "the event without 3", subscriber.take(), away)
		f.setRoster("123")
		expect(t, "the event at its return", subscriber.take(), back)
	}
	if len(seen) != 3 {
		t.Errorf("the clients are sent to %v", seen)
	}
}

func TestQuestionWaitsWhileTheViewIsFromBeforeAFreeze(t *testing.T) {
	const question = "SENTINEL get-master-addr-by-name main"
	f := newFixture(local.ListenerSettings{})
	f.setRoster("1", tenure.NewOffice(f.clock.Elapsed).Begin(time.Second))
	c := f.connect()
	expect(t, "before the freeze", c.do(question), words("10.0.0.1", "6380"))
	f.clock.now = time.Second
	expect(t, "after the freeze", c.do(question), "")
	wasPaused := c.paused
	if f.setRoster("2"); !wasPaused || c.paused {
		t.Errorf("the client is paused before the next view: %v, and after it: %v", wasPaused, c.paused)
	}
	expect(t, "with the next view", c.do(question), words("10.0.0.2", "6380"))
}

func TestPatternsGetPushesInRESP3(t *testing.T) {
	f := newFixture(local.ListenerSettings{Announce: "proxy.example.com:26379"})
	c := f.connect()
	c.do("HELLO 3\r\nPSUBSCRIBE switch-master [-+]sdown")
	f.setAway("1")
	expect(t, "the event", c.take(), ">"+words("pmessage", "[-+]sdown", "+sdown", "master main proxy.example.com 6380")[1:])
}

func TestListenerListsOnlyItsCounterparts(t *testing.T) {
	expect(t, "the second listener", newFixture(local.ListenerSettings{SentinelRank: 1}).connect().do("SENTINEL SENTINELS main"), "*0\r\n")
	c := newFixture(local.ListenerSettings{}).connect()
	if info := c.do("INFO sentinel"); !strings.Contains(info, "master0:name=main,status=ok,address=10.0.0.1:6380,slaves=1,sentinels=3\r\n") {
		t.Errorf("INFO returns %q", info)
	}
}

func TestCommandsThatChangeSomethingAreRefused(t *testing.T) {
	c := newFixture(local.ListenerSettings{}).connect()
	for _, request := range []string{"SENTINEL FAILOVER main", "SENTINEL SET main quorum 1", "SENTINEL REMOVE main", "SENTINEL RESET *",
		"SENTINEL MONITOR other 10.0.0.7 6379 1", "SENTINEL CONFIG SET a b", "SENTINEL FLUSHCONFIG", "PUBLISH +switch-master x", "SHUTDOWN",
		"SENTINEL IS-PRIMARY-DOWN-BY-ADDR 10.0.0.1 6380 1 *", "CLIENT KILL TYPE normal", "CLIENT PAUSE 10", "CLIENT UNPAUSE", "CLIENT UNBLOCK 1",
		"ACL SETUSER ann on"} {
		if reply := c.do(request); !strings.HasPrefix(reply, "-ERR this Sentinel is a Ringmain proxy") {
			t.Errorf("%s returns %q", request, reply)
		}
	}
}

func TestClientMustLogInOnTime(t *testing.T) {
	accounts := users.New(nil)
	accounts.Add(users.User{Name: "ann"}, "secret", "")
	f := newFixture(local.ListenerSettings{Users: accounts})
	late, prompt := f.connect(), f.connect()
	for _, request := range []string{"SENTINEL MASTERS", "SUBSCRIBE x", "INFO", "ROLE", "HELLO 3", "COMMAND", "CLIENT LIST", "ACL WHOAMI"} {
		expect(t, request, late.do(request)[:7], "-NOAUTH")
	}
	expect(t, "a wrong password", late.do("HELLO 3 AUTH ann wrong")[:10], "-WRONGPASS")
	expect(t, "HELLO", prompt.do("HELLO 3 AUTH ann secret")[:2], "%6")
	expect(t, "the account", prompt.do("ACL WHOAMI"), "$3\r\nann\r\n")
	f.clock.now += login.Timeout
	f.logins.CloseLate()
	if f.Reconfigure(); !late.closed || prompt.closed {
		t.Errorf("the late client is closed: %v, the other one: %v", late.closed, prompt.closed)
	}
	f.listener.Use(local.ListenerSettings{Sentinel: true, Users: users.New(nil)})
	if f.Reconfigure(); !prompt.closed {
		t.Error("the client stays without its account")
	}
}

func TestClientsCannotTakeUnboundedMemory(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	c := f.connect()
	for i := range maxSubscriptions {
		c.do(fmt.Sprintf("PSUBSCRIBE +[s%d]*", i))
	}
	expect(t, "one more", c.do("SUBSCRIBE more")[:4], "-ERR")
	expect(t, "a long name", f.connect().do("SUBSCRIBE " + strings.Repeat("x", maxChannel+1))[:4], "-ERR")
	tracker := f.connect()
	for i := range maxPrefixes {
		expect(t, "a prefix", tracker.do(fmt.Sprintf("CLIENT TRACKING ON BCAST PREFIX %d:", i)), "+OK\r\n")
	}
	expect(t, "one more prefix", tracker.do("CLIENT TRACKING ON BCAST PREFIX more")[:4], "-ERR")
	expect(t, "long prefixes", f.connect().do("CLIENT TRACKING ON BCAST PREFIX a PREFIX " + strings.Repeat("x", maxPrefixBytes))[:4], "-ERR")
	for i := 0; i < 1000 && !c.aborted; i++ {
		f.setAway("2")
		f.setAway("")
	}
	if !c.aborted {
		t.Errorf("a subscriber has %d unread bytes", c.Buffered())
	}

	c = f.connect()
	for input := []byte(strings.Repeat("SENTINEL MASTERS\r\n", 1000)); !c.paused && len(input) > 0; {
		input = input[c.Data(input):]
	}
	if c.Buffered() > maxUnread+1024 {
		t.Errorf("a client has %d unread bytes", c.Buffered())
	}

	c = f.connect()
	if reply := c.do("*1\r\n$1000000"); !strings.HasPrefix(reply, "-ERR Protocol error") || !c.closed {
		t.Errorf("a huge request gets %q, and the connection is closed: %v", reply, c.closed)
	}
}

func TestHalfClosedClientGetsAllItsReplies(t *testing.T) {
	c := newFixture(local.ListenerSettings{}).connect()
	input := []byte(strings.Repeat("PING\r\n", maxTurn+1))
	input = input[c.Data(input):]
	if c.HalfClosed(); c.closed {
		t.Fatal("the connection is closed before the last command")
	}
	c.Data(input)
	if n := strings.Count(c.take(), "PONG"); n != maxTurn+1 || !c.closed {
		t.Errorf("%d replies, and the connection is closed: %v", n, c.closed)
	}
}

func TestDrainPublishesBeforeItCloses(t *testing.T) {
	f := newFixture(local.ListenerSettings{})
	c, isDone := f.connect(), false
	c.do("SUBSCRIBE +switch-master")
	stopping := f.view.Masters[0]
	stopping.Own.Away = true
	f.directory.Set([]Master{stopping})
	f.Drain(func() { isDone = true })
	if event := c.take(); !strings.Contains(event, "main 10.0.0.1 6380 10.0.0.2 6380") || !c.closed || isDone {
		t.Errorf("the client gets %q, is closed: %v, and Drain is done: %v", event, c.closed, isDone)
	}
	if c.Closed(nil); !isDone {
		t.Error("Drain is not done")
	}
}
