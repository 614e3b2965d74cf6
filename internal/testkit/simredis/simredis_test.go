package simredis_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/simredis"
	"ringmain/resp"
)

const address = "10.0.0.1:6379"

// fixture has a model server, and connects the test's clients to it.
type fixture struct {
	*testing.T
	world *sim.World
	host  *simredis.Host
}

func newFixture(t *testing.T, seed uint64, o simredis.Options) *fixture {
	w := sim.New(seed)
	return &fixture{T: t, world: w, host: simredis.Start(w, address, o)}
}

// eachSeed runs a test with many seeds.
func eachSeed(t *testing.T, o simredis.Options, test func(f *fixture)) {
	t.Helper()
	n := uint64(100)
	if os.Getenv("RINGMAIN_TORTURE") != "" {
		n = 5000
	}
	seed := uint64(0)
	defer func() {
		if t.Failed() {
			t.Logf("seed %d", seed)
		}
	}()
	for ; seed < n && !t.Failed(); seed++ {
		o.Seed = seed
		test(newFixture(t, seed, o))
	}
}

func (f *fixture) dial() *sim.Peer {
	f.Helper()
	p, err := f.world.DialPeer("client", address)
	if err != nil {
		f.Fatal(err)
	}
	return p
}

// send sends commands, whose words are separated by blanks, as arrays.
func (f *fixture) send(p *sim.Peer, commands ...string) {
	f.Helper()
	for _, c := range commands {
		words := strings.Fields(c)
		request := fmt.Sprintf("*%d\r\n", len(words))
		for _, w := range words {
			request += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
		}
		if _, err := p.Write([]byte(request)); err != nil {
			f.Fatal(err)
		}
	}
}

// expect reads len(want) bytes, which must be want.
func (f *fixture) expect(p *sim.Peer, want string) {
	f.Helper()
	got, buf := "", make([]byte, 1)
	for len(got) < len(want) {
		n, err := p.Read(buf)
		if err != nil {
			f.Fatalf("read %q, then %v; want %q", got, err, want)
		}
		got += string(buf[:n])
	}
	if got != want {
		f.Fatalf("read %q, want %q", got, want)
	}
}

// expectEnd expects the end of the connection: EOF or a reset.
func (f *fixture) expectEnd(p *sim.Peer) {
	f.Helper()
	n, err := p.Read(make([]byte, 1))
	if n > 0 || !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		f.Fatalf("the connection is still open: read %d bytes, %v", n, err)
	}
}

func TestReplies(t *testing.T) {
	for _, script := range [][2]string{
		{"GET k", "$-1\r\n"},
		{"SET k v; GET k; STRLEN k; TYPE k; TTL k", "+OK\r\n$1\r\nv\r\n:1\r\n+string\r\n:-1\r\n"},
		{"SET k 1 NX; SET k 2 NX; SET k 3 XX GET; GET k; SET x 1 XX", "+OK\r\n$-1\r\n$1\r\n1\r\n$1\r\n3\r\n$-1\r\n"},
		{"SET k v EX 10; TTL k; PTTL none; PERSIST k; TTL k; EXPIRE k 5; TTL k; EXPIRE none 5", "+OK\r\n:10\r\n:-2\r\n:1\r\n:-1\r\n:1\r\n:5\r\n:0\r\n"},
		{"SET k v PX 0; SET k v EX x; SET k v EX; SET k v NX XX; SETEX k -1 v", "-ERR invalid expire time in 'set' command\r\n-ERR value is not an integer or out of range\r\n-ERR syntax error\r\n-ERR syntax error\r\n-ERR invalid expire time in 'setex' command\r\n"},
		{"EXPIRE k 1; SET k v; EXPIRE k -1; EXISTS k; DBSIZE", ":0\r\n+OK\r\n:1\r\n:0\r\n:0\r\n"},
		{"MSET a 1 b 2; MGET a x b; EXISTS a b x a; DEL a x; UNLINK b; TOUCH a; DBSIZE", "+OK\r\n*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n:3\r\n:1\r\n:1\r\n:0\r\n:0\r\n"},
		{"INCR n; INCRBY n 41; DECR n; DECRBY n 2; APPEND n x; INCR n", ":1\r\n:42\r\n:41\r\n:39\r\n:3\r\n-ERR value is not an integer or out of range\r\n"},
		{"SET n 9223372036854775807; INCR n; INCRBY n x; DECRBY n -9223372036854775808; GET n", "+OK\r\n-ERR increment or decrement would overflow\r\n-ERR value is not an integer or out of range\r\n-ERR decrement would overflow\r\n$19\r\n9223372036854775807\r\n"},
		{"SETNX k a; SETNX k b; GETSET k c; GETDEL k; GET k", ":1\r\n:0\r\n$1\r\na\r\n$1\r\nc\r\n$-1\r\n"},
		{"LPUSH l a b c; LRANGE l 0 -1; LRANGE l -2 9; LLEN l; TYPE l", ":3\r\n*3\r\n$1\r\nc\r\n$1\r\nb\r\n$1\r\na\r\n*2\r\n$1\r\nb\r\n$1\r\na\r\n:3\r\n+list\r\n"},
		{"LPUSH l a; GET l; INCR l; SET s v; LPUSH s a; MGET l s", ":1\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n+OK\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n*2\r\n$-1\r\n$1\r\nv\r\n"},
		{"PING; PING x; ECHO x; SELECT 3; SET k v; SELECT 0; GET k; SELECT 16; SELECT x", "+PONG\r\n$1\r\nx\r\n$1\r\nx\r\n+OK\r\n+OK\r\n+OK\r\n$-1\r\n-ERR DB index is out of range\r\n-ERR value is not an integer or out of range\r\n"},
		{"SET a 1; SELECT 1; SET a 1; FLUSHDB ASYNC; DBSIZE; SELECT 0; DBSIZE; FLUSHALL; DBSIZE; FLUSHALL now", "+OK\r\n+OK\r\n+OK\r\n+OK\r\n:0\r\n+OK\r\n:1\r\n+OK\r\n:0\r\n-ERR syntax error\r\n"},
		{"nonsense a b; NONSENSE; GET; GET a b; CLIENT KILL; CLIENT NONSENSE; MSET a", "-ERR unknown command 'nonsense', with args beginning with: 'a' 'b' \r\n-ERR unknown command 'NONSENSE', with args beginning with: \r\n-ERR wrong number of arguments for 'get' command\r\n-ERR wrong number of arguments for 'get' command\r\n-ERR wrong number of arguments for 'client|kill' command\r\n-ERR unknown subcommand 'NONSENSE'. Try CLIENT HELP.\r\n-ERR wrong number of arguments for 'mset' command\r\n"},
		{"CLIENT ID; CLIENT GETNAME; CLIENT SETNAME n; CLIENT GETNAME; HELLO 4; HELLO x", ":1\r\n$-1\r\n+OK\r\n$1\r\nn\r\n-NOPROTO unsupported protocol version\r\n-ERR Protocol version is not an integer or out of range\r\n"},
		{"HELLO 3 SETNAME n; GET k; MGET k; CLIENT GETNAME", "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$6\r\n7.0.15\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:1\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n_\r\n*1\r\n_\r\n$1\r\nn\r\n"},
		{"AUTH x; AUTH default x; CLIENT KILL ID 99; CLIENT KILL 1.2.3.4:5; CLIENT KILL ID 0; CLIENT LIST ID 99", "-ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?\r\n+OK\r\n:0\r\n-ERR No such client\r\n-ERR client-id should be greater than 0\r\n$0\r\n\r\n"},
	} {
		t.Run(script[0], func(t *testing.T) {
			eachSeed(t, simredis.Options{}, func(f *fixture) {
				p := f.dial()
				f.send(p, strings.Split(script[0], ";")...)
				f.expect(p, script[1])
			})
		})
	}
}

func TestInlineCommandsAndProtocolErrors(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		if _, err := p.Write([]byte("\r\nSET k v\r\nGET k\n*0\r\n*x\r\nGET k\r\n")); err != nil {
			f.Fatal(err)
		}
		f.expect(p, "+OK\r\n$1\r\nv\r\n-ERR Protocol error: invalid multibulk length\r\n")
		f.expectEnd(p)
	})
}

func TestTLSHandshakeGetsNoAnswer(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		if _, err := p.Write([]byte("PING\r\n\x16\x03\x01\x05\xc6\x01\x00random\nPING\r\n")); err != nil {
			f.Fatal(err)
		}
		f.expect(p, "+PONG\r\n")
		if err := p.CloseWrite(); err != nil {
			f.Fatal(err)
		}
		f.expectEnd(p)
	})
}

func TestNothingIsExecutedAfterQuitOrKillOfItself(t *testing.T) {
	for last, reply := range map[string]string{"QUIT": "+OK\r\n", "CLIENT KILL ID 1 SKIPME no": ":1\r\n"} {
		eachSeed(t, simredis.Options{}, func(f *fixture) {
			f.host.OnExecute = func(_ int64, args [][]byte) {
				if string(args[0]) == "SET" {
					f.Fatal("SET is executed")
				}
			}
			p := f.dial()
			f.send(p, "PING", last, "SET k v")
			f.expect(p, "+PONG\r\n"+reply)
			f.expectEnd(p)
		})
	}
}

func TestPassword(t *testing.T) {
	eachSeed(t, simredis.Options{Password: "secret"}, func(f *fixture) {
		p := f.dial()
		f.send(p, "GET k", "AUTH wrong", "HELLO 2", "AUTH secret", "GET k")
		f.expect(p, "-NOAUTH Authentication required.\r\n-WRONGPASS invalid username-password pair or user is disabled.\r\n-NOAUTH HELLO must be")
		q := f.dial()
		f.send(q, "HELLO 2 AUTH default wrong", "HELLO 3 AUTH default secret")
		f.expect(q, "-WRONGPASS invalid username-password pair or user is disabled.\r\n%7\r\n")
		f.world.Run(f.world.Now() + time.Second)
		if n := f.host.Executed("get"); n != 1 {
			f.Fatalf("GET is executed %d times", n)
		}
	})
}

func TestKeysExpire(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		f.send(p, "SET k v PX 1500")
		f.expect(p, "+OK\r\n")
		f.world.Run(f.world.Now() + time.Second)
		f.send(p, "GET k", "TTL k")
		f.expect(p, "$1\r\nv\r\n")
		f.world.Run(f.world.Now() + time.Second)
		if f.host.Len(0) != 0 {
			f.Fatal("Len counts an expired key")
		}
		if _, there := f.host.Get(0, "k"); there {
			f.Fatal("Get returns an expired key")
		}
	})
}

func TestPausedServerExecutesBufferedCommandsLater(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		f.send(p, "PING")
		f.expect(p, "+PONG\r\n")
		f.host.Loop.Pause()
		f.send(p, "SET k zombie")
		if err := p.Close(); err != nil {
			f.Fatal(err)
		}
		f.world.Run(f.world.Now() + 10*time.Second)
		if f.host.Executed("set") != 0 {
			f.Fatal("a paused server executes")
		}
		f.host.Loop.Resume()
		q := f.dial()
		f.send(q, "CLIENT ID")
		f.expect(q, ":2\r\n")
		if v, _ := f.host.Get(0, "k"); v != "zombie" {
			f.Fatalf("k is %q", v)
		}
	})
}

// The commands of one client and the CLIENT KILL of another one wait in the network, and arrive in a random order. After the
// kill, no command of the first client may be executed.
func TestUnreadCommandsOfKilledClientAreNotExecuted(t *testing.T) {
	executedBefore := 0
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		victim := f.dial()
		f.send(victim, "CLIENT ID")
		f.expect(victim, ":1\r\n")
		killer := f.dial()
		f.send(killer, "PING")
		f.expect(killer, "+PONG\r\n")
		f.world.Partition("client", address, true)
		f.send(victim, "INCR n", "INCR n", "INCR n")
		f.send(killer, "CLIENT KILL ID 1", "SET n 0")
		f.world.Run(f.world.Now() + time.Second)
		f.world.Partition("client", address, false)
		f.expect(killer, ":") // :1, or :0 if the victim is already gone
		executedBefore += f.host.Executed("incr")
		f.world.Run(f.world.Now() + 10*time.Second)
		if v, _ := f.host.Get(0, "n"); v != "0" {
			f.Fatalf("n is %s: a killed client's command is executed", v)
		}
	})
	if executedBefore == 0 {
		t.Fatal("the victim's commands were never executed first: the order is not random")
	}
}

func TestClientListAndKillByAddress(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		victim := f.dial()
		f.send(victim, "CLIENT SETNAME victim")
		f.expect(victim, "+OK\r\n")
		killer := f.dial()
		f.send(killer, "CLIENT LIST ID 1")
		line := "id=1 addr=" + victim.LocalAddr() + " laddr=" + address + " fd=8 name=victim age=0 idle=0 flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 user=default resp=2\n"
		f.expect(killer, fmt.Sprintf("$%d\r\n%s\r\n", len(line), line))
		f.send(killer, "CLIENT KILL LADDR "+address, "CLIENT KILL LADDR "+address+" SKIPME no")
		f.expect(killer, ":1\r\n:1\r\n")
		for _, p := range []*sim.Peer{victim, killer} {
			f.expectEnd(p)
		}
	})
}

func TestRestartFromSnapshot(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		f.send(p, "SET k v", "LPUSH l a", "CLIENT ID")
		f.expect(p, "+OK\r\n:1\r\n:1\r\n")
		saved, run := f.host.Snapshot(), f.host.RunID()
		f.send(p, "SET k later", "INCR n", "LPUSH l b")
		f.expect(p, "+OK\r\n:1\r\n:2\r\n")
		f.host.Crash()
		if _, err := f.world.DialPeer("client", address); err == nil {
			f.Fatal("a dead server accepts")
		}
		f.host.Restart(saved)
		q := f.dial()
		f.send(q, "CLIENT ID", "GET k", "EXISTS n", "LLEN l", "INFO server")
		f.expect(q, ":1\r\n$1\r\nv\r\n:0\r\n:1\r\n")
		if f.host.RunID() == run || len(run) != 40 {
			f.Fatalf("run ids %s and %s", run, f.host.RunID())
		}
		info := fmt.Sprintf("# Server\r\nredis_version:7.0.15\r\nredis_mode:standalone\r\nprocess_id:1\r\nrun_id:%s\r\n", f.host.RunID())
		f.expect(q, "$171\r\n"+info)
		f.host.Restart(simredis.Snapshot{})
		if f.host.Len(0) != 0 {
			f.Fatal("an empty server has keys")
		}
	})
}

func TestHooksMayCrashServer(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		before := f.world.Rand().IntN(2) == 0
		crash := func(id int64, args [][]byte) {
			if string(args[0]) == "INCR" && id == 1 {
				f.host.Crash()
			}
		}
		if before {
			f.host.OnExecute = crash
		} else {
			f.host.AfterExecute = crash
		}
		p := f.dial()
		f.send(p, "SET n 1", "INCR n", "INCR n")
		for {
			if _, err := p.Read(make([]byte, 100)); err != nil {
				break
			}
		}
		want := map[bool]string{true: "1", false: "2"}[before]
		if v, _ := f.host.Get(0, "n"); v != want || f.host.Executed("incr") != int(want[0]-'1') {
			f.Fatalf("n is %s after %d executions, want %s", v, f.host.Executed("incr"), want)
		}
	})
}

func TestDisconnectedBlockedClientGetsNoElement(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		f.send(p, "PING", "BLPOP l 0", "RPUSH l own")
		f.expect(p, "+PONG\r\n")
		f.world.Run(f.world.Now() + time.Second)
		if f.host.Blocked() != 1 || f.host.Executed("rpush") != 0 {
			f.Fatalf("%d clients are blocked, and %d commands after BLPOP were executed", f.host.Blocked(), f.host.Executed("rpush"))
		}
		if f.world.Rand().IntN(2) == 0 {
			_ = p.Close()
		} else {
			_ = p.Reset()
		}
		f.world.Run(f.world.Now() + time.Second)
		q := f.dial()
		f.send(q, "RPUSH l x", "LRANGE l 0 -1", "PUBLISH ch x")
		f.expect(q, ":1\r\n*1\r\n$1\r\nx\r\n:0\r\n")
		if f.host.Blocked() != 0 {
			f.Fatal("it is still blocked")
		}
	})
}

func TestRestartDropsClientState(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p, q := f.dial(), f.dial()
		f.send(p, "WATCH k", "MULTI", "SET k v")
		f.expect(p, "+OK\r\n+OK\r\n+QUEUED\r\n")
		if _, err := q.Write(resp.AppendCommand(nil, "SCRIPT", "LOAD", "return 1")); err != nil {
			f.Fatal(err)
		}
		f.send(q, "SUBSCRIBE ch")
		f.expect(q, "$40\r\ne0e1f9fabfc9d4800c877a703b823ac0578ff8db\r\n*3\r\n")
		r := f.dial()
		f.send(r, "SET k w", "BLPOP l 9")
		f.expect(r, "+OK\r\n")
		f.world.Run(f.world.Now() + time.Second)
		f.host.Restart(f.host.Snapshot())
		f.world.Run(f.world.Now() + 10*time.Second)
		n := f.dial()
		f.send(n, "RPUSH l x", "LLEN l", "PUBLISH ch x", "GET k", "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0")
		f.expect(n, ":1\r\n:1\r\n:0\r\n$1\r\nw\r\n-NOSCRIPT No matching script. Please use EVAL.\r\n")
	})
}

func TestLoadingServerRefusesDataCommands(t *testing.T) {
	const refusal = "-LOADING Redis is loading the dataset in memory\r\n"
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		f.host.Set(0, "k", "v")
		f.host.Restart(f.host.Snapshot())
		f.host.Load(time.Second)
		p := f.dial()
		f.send(p, "GET k", "PING", "CLIENT ID", "SELECT 1", "SELECT 0", "MULTI", "SET k w", "EXEC")
		f.expect(p, refusal+refusal+":1\r\n+OK\r\n+OK\r\n+OK\r\n"+refusal+"-EXECABORT Transaction discarded because of previous errors.\r\n")
		f.world.Run(f.world.Now() + time.Second)
		f.send(p, "GET k")
		f.expect(p, "$1\r\nv\r\n")
	})
}

func TestScanReturnsLastingKeysOnce(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		rng := f.world.Rand()
		for i := range 60 {
			f.host.Set(0, fmt.Sprintf("k%d", i), "v")
		}
		p := f.dial()
		seen := map[string]int{}
		for cursor := "0"; ; {
			f.send(p, fmt.Sprintf("SCAN %s COUNT %d", cursor, 1+rng.IntN(9)))
			f.expect(p, "*2\r\n$")
			cursor = f.bulk(p)
			f.expect(p, "*")
			n := f.number(p)
			for range n {
				f.expect(p, "$")
				seen[f.bulk(p)]++
			}
			if cursor == "0" {
				break
			}
			f.host.Remove(0, fmt.Sprintf("k%d", 30+rng.IntN(30)))
			f.host.Set(0, fmt.Sprintf("new%d", rng.IntN(1000)), "v")
		}
		for i := range 30 {
			if n := seen[fmt.Sprintf("k%d", i)]; n != 1 {
				f.Fatalf("k%d is met %d times", i, n)
			}
		}
	})
}

// number reads a line with a number.
func (f *fixture) number(p *sim.Peer) int {
	f.Helper()
	text, c := "", make([]byte, 1)
	for !strings.HasSuffix(text, "\r\n") {
		if _, err := p.Read(c); err != nil {
			f.Fatal(err)
		}
		text += string(c)
	}
	n, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil {
		f.Fatal(err)
	}
	return n
}

// bulk reads a bulk string whose $ was already read.
func (f *fixture) bulk(p *sim.Peer) string {
	f.Helper()
	text := make([]byte, f.number(p)+2)
	for n := 0; n < len(text); {
		k, err := p.Read(text[n:])
		if err != nil {
			f.Fatal(err)
		}
		n += k
	}
	return string(text[:len(text)-2])
}

func TestEvictRemovesOneKeyOfAnyDatabase(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		f.host.Set(0, "a", "v")
		f.host.Set(0, "b", "v")
		f.host.Set(15, "c", "v")
		p := f.dial()
		f.send(p, "WATCH a b", "MULTI", "DBSIZE")
		f.expect(p, "+OK\r\n+OK\r\n+QUEUED\r\n")
		for left := 2; left >= 0; left-- {
			db, key, ok := f.host.Evict()
			if _, there := f.host.Get(db, key); !ok || there || f.host.Len(0)+f.host.Len(15) != left {
				f.Fatalf("%s of %d is evicted: %v", key, db, ok)
			}
		}
		if _, _, ok := f.host.Evict(); ok {
			f.Fatal("an empty server evicts")
		}
		f.send(p, "EXEC")
		f.expect(p, "*-1\r\n")
	})
}

func TestKeysExpireByTheWallClock(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		p := f.dial()
		f.send(p, "SET k v EX 10", "SET l v EX 10")
		f.expect(p, "+OK\r\n+OK\r\n")
		f.host.StepClock(9 * time.Second)
		f.send(p, "TTL k")
		f.expect(p, ":1\r\n")
		f.host.StepClock(time.Second)
		f.send(p, "GET k")
		f.expect(p, "$-1\r\n")
		f.host.StepClock(-time.Hour)
		f.send(p, "GET k", "TTL l")
		f.expect(p, "$-1\r\n:3600\r\n")
	})
}
