package health

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/pace"
)

// testServer is a server whose replies depend on its fields, which may change at any time.
type testServer struct {
	replica   atomic.Bool
	full      atomic.Bool            // refuses new connections
	pingError atomic.Pointer[string] // the reply to PING, nil for PONG
}

// answer replies to a command. The context of a connection is set after its first command.
func (s *testServer) answer(conn redcon.Conn, args []string) {
	isNew := conn.Context() == nil
	switch text := s.pingError.Load(); {
	case isNew && s.full.Load():
		conn.WriteError("ERR max number of clients reached")
		_ = conn.Close()
		return
	case args[0] == "ping" && text != nil:
		conn.WriteError(*text)
	case args[0] == "ping":
		conn.WriteString("PONG")
	case args[0] == "role" && s.replica.Load():
		conn.WriteArray(5)
		for _, part := range []string{"slave", "127.0.0.1", "7001", "connected", "10"} {
			conn.WriteBulkString(part)
		}
	case args[0] == "role":
		conn.WriteArray(1)
		conn.WriteBulkString("master")
	case args[0] == "info":
		conn.WriteBulkString("run_id:r1\r\nredis_mode:cluster\r\nuptime_in_seconds:10\r\n")
	case args[0] == "config":
		conn.WriteArray(2)
		conn.WriteBulkString("timeout")
		conn.WriteBulkString("60")
	default:
		conn.WriteError("ERR unknown command")
	}
	conn.SetContext(true)
}

// expectOutcome runs a probe and checks its outcome.
func expectOutcome(t *testing.T, p *Prober, want Outcome) {
	t.Helper()
	if got := p.Probe(context.Background()); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestReplicaCanBeReadUnlessItWasAPrimaryRecently(t *testing.T) {
	var server testServer
	target := Target{Network: "tcp", Timeout: testTimeout, ReadOnly: true, Address: fakeServer(t, server.answer)}
	server.replica.Store(true)
	onPurpose := NewProber(pace.Real{}, target)
	defer func() { _ = onPurpose.Close() }()
	expectOutcome(t, onPurpose, Outcome{})
	server.replica.Store(false)
	demoted := NewProber(pace.Real{}, target)
	defer func() { _ = demoted.Close() }()
	expectOutcome(t, demoted, Outcome{})
	server.replica.Store(true)
	expectOutcome(t, demoted, Outcome{Failed, isReplica})
	demoted.primary = time.Now().Add(-demotionTime)
	expectOutcome(t, demoted, Outcome{})
}

func TestPrimaryOfAClusterIsUpAfterItHasBecomeAReplica(t *testing.T) {
	var server testServer
	p := NewProber(pace.Real{}, Target{Network: "tcp", Timeout: testTimeout, AnyRole: true, Address: fakeServer(t, server.answer)})
	defer func() { _ = p.Close() }()
	expectOutcome(t, p, Outcome{})
	server.replica.Store(true)
	expectOutcome(t, p, Outcome{})
}

func TestServerThatCannotSaveCanBeRead(t *testing.T) {
	var server testServer
	text := "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk."
	server.pingError.Store(&text)
	target := Target{Network: "tcp", Timeout: testTimeout, Address: fakeServer(t, server.answer)}
	reads := NewProber(pace.Real{}, target)
	defer func() { _ = reads.Close() }()
	expectOutcome(t, reads, Outcome{})
	target.Writable = true
	writes := NewProber(pace.Real{}, target)
	defer func() { _ = writes.Close() }()
	expectOutcome(t, writes, Outcome{Failed, "answers with an error (" + text + ")"})
}

func TestServerWithTooManyClientsIsUpWhileTheOldConnectionWorks(t *testing.T) {
	var server testServer
	target := Target{Network: "tcp", Timeout: testTimeout, Address: fakeServer(t, server.answer)}
	p := NewProber(pace.Real{}, target)
	defer func() { _ = p.Close() }()
	expectOutcome(t, p, Outcome{})
	server.full.Store(true)
	p.dialled = time.Now().Add(-maxAge)
	expectOutcome(t, p, Outcome{})
	late := NewProber(pace.Real{}, target)
	defer func() { _ = late.Close() }()
	expectOutcome(t, late, Outcome{Failed, isFullReason})
	if !Responds(isFullReason) {
		t.Error("its error would not reach clients")
	}
}

func TestProberDialsAsSeldomAsNoticingAnotherServerInFiveSecondsAllows(t *testing.T) {
	const ms = time.Millisecond
	for pause, want := range map[time.Duration]time.Duration{100 * ms: 3100 * ms, 1000 * ms: 4000 * ms, 2000 * ms: 4000 * ms, 2800 * ms: 2800 * ms} {
		p, after := Prober{dialTook: ms}, pause
		for !p.isOld(after-p.dialTook, pause) {
			after += pause
		}
		if after != want {
			t.Errorf("with a probe every %v, it dials every %v, want %v", pause, after, want)
		}
	}
}

func TestProbeReportsFactsAboutTheServer(t *testing.T) {
	var server testServer
	p := NewProber(pace.Real{}, Target{Network: "tcp", Timeout: testTimeout, Address: fakeServer(t, server.answer)})
	defer func() { _ = p.Close() }()
	expectOutcome(t, p, Outcome{})
	if want := (Found{RunID: "r1", New: true, Cluster: true, IdleTimeout: time.Minute, uptime: 10 * time.Second}); p.Found() != want {
		t.Errorf("%+v, want %+v", p.Found(), want)
	}
}

func TestProcessThatRanBeforeIsAnotherServer(t *testing.T) {
	for uptime, moved := range map[time.Duration]bool{time.Hour: true, time.Second: false} {
		p := Prober{world: pace.Real{}, found: Found{RunID: "r1"}, seen: time.Now().Add(-2 * time.Second)}
		if p.learn(Found{RunID: "r2", uptime: uptime}, false); p.found.Moved != moved {
			t.Errorf("up for %v: moved is %v", uptime, p.found.Moved)
		}
	}
}
