package integration

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	program "ringmain/internal/cli"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// durable are the options of a server that persists everything that it acknowledges.
var durable = []string{"appendonly", "yes", "appendfsync", "always"}

// quorumConfig returns a configuration with a quorum of these servers, named safe. options are more settings of the
// quorum, and begin with a comma.
func quorumConfig(servers []*redistest.Server, options string) string {
	var addresses []string
	for _, s := range servers {
		addresses = append(addresses, s.Addr())
	}
	return fmt.Sprintf("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\nloops: 2\npools: {main: {embedded: 1}}\n"+
		"quorums: {safe: {nodes: [%s], node_timeout: 400ms%s}}\nlocks: [{keys: 'lock:*', quorum: safe, max_ttl: 1s, min_ttl: 10ms, node_timeout_factor: 0.25}]\n",
		strings.Join(addresses, ", "), options)
}

const quorumCounters = "counters: [{keys: 'counter:*', quorum: safe}]\n"

// quorumInit runs the command `quorum init`.
func quorumInit(t *testing.T, text string, args ...string) (code int, said string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range program.Commands() {
		if c.Name == "quorum" {
			var out bytes.Buffer
			code = c.Run(context.Background(), append([]string{"init", "safe", "--config", file}, args...), &out, &out)
			return code, withoutWaiting(out.String())
		}
	}
	t.Fatal("there is no command quorum")
	return 0, ""
}

// increment increments a counter until that is acknowledged, and returns the new value. The counter may have been
// incremented more than once.
func increment(t *testing.T, w *wire, key string) int {
	t.Helper()
	n := 0
	eventually(t, "INCR "+key, func() bool {
		reply := w.do("INCR", key)
		var err error
		n, err = strconv.Atoi(strings.Trim(reply, ":\r\n"))
		if err != nil && !strings.HasPrefix(reply, "-NOQUORUM ") && !strings.HasPrefix(reply, "-UNCERTAIN ") {
			t.Fatalf("INCR %s: %q", key, reply)
		}
		return err == nil
	})
	return n
}

func TestUninitialisedQuorumRefusesCommandsAndNamesTheInitCommand(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	text := quorumConfig(servers, "") + quorumCounters
	r := startFrom(t, text)
	w := dial(t, r.Addr())
	const advice = "; run: ringmain quorum init safe\r\n"
	for _, command := range [][]string{{"INCR", "counter:a"}, {"SET", "lock:a", "t", "NX", "PX", "500"}} {
		eventually(t, fmt.Sprint(command, " names what to do"), func() bool {
			reply := w.do(command...)
			if !strings.HasPrefix(reply, "-NOQUORUM ") {
				t.Fatalf("%v: %q", command, reply)
			}
			return strings.HasPrefix(reply, `-NOQUORUM 0/3 servers of quorum "safe" can vote: `) && strings.HasSuffix(reply, advice)
		})
	}
	if code, said := quorumInit(t, text); code != 0 || !strings.Contains(said, "; locks can be acquired in 2s") {
		t.Fatalf("%d: %s", code, said)
	}
	increment(t, w, "counter:a")
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "500") == "+OK\r\n" })
	for _, s := range servers {
		if n := onServer(t, s, "EXISTS", "__ringmain:quorum", "__ringmain:settings"); n != int64(2) {
			t.Errorf("%s has %v of its two keys", s.Addr(), n)
		}
	}
}

func onServer(t *testing.T, s *redistest.Server, args ...any) any {
	t.Helper()
	reply, err := s.Do(args...)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// A server loses its data and is repaired. Then another server is killed, so that the repaired one has to vote. All
// counters must still have their values: the cold ones, which nobody used during the repair, and the hot one, which was
// incremented all the time.
func TestOneServerOfThreeMayBeLostAndIsRepaired(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	text := quorumConfig(servers, "") + quorumCounters
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	cfg := parse(t, text)
	withAdminToken(cfg)
	r := serve(t, cfg)
	w := dial(t, r.Addr())
	cold := incrementCold(t, w)
	hot := increment(t, w, "counter:hot")
	incrementHot := func() {
		t.Helper()
		next := increment(t, w, "counter:hot")
		if next <= hot {
			t.Fatalf("the counter went from %d to %d", hot, next)
		}
		hot = next
	}
	for round, lose := range []func(*testing.T, *redistest.Server){
		func(t *testing.T, s *redistest.Server) { onServer(t, s, "FLUSHALL") },
		restartWithoutData,
	} {
		lost, gone := servers[round], servers[(round+1)%3]
		lose(t, lost)
		eventually(t, "the server is repaired", func() bool {
			incrementHot()
			return r.total(t, "ringmain_quorum_repairs_total") == float64(round+1)
		})
		gone.Kill() // so that the vote of the repaired server is needed
		checkCounters(t, w, cold)
		succeed(t, gone.Restart())
		eventually(t, "the killed server is back", func() bool {
			return !slices.ContainsFunc(servers, func(s *redistest.Server) bool {
				return onServer(t, s, "EXISTS", "__ringmain:quorum") == int64(0)
			})
		})
		incrementHot()
	}
}

// incrementCold increments 300 counters, and returns their values.
func incrementCold(t *testing.T, w *wire) map[string]int {
	t.Helper()
	values := map[string]int{}
	for i := range 300 {
		key := fmt.Sprintf("counter:cold:%d", i)
		values[key] = 1 + i%3
		for range values[key] {
			increment(t, w, key)
		}
	}
	return values
}

// checkCounters expects that the counters have these values. A GET may fail at first.
func checkCounters(t *testing.T, w *wire, values map[string]int) {
	t.Helper()
	for key, n := range values {
		reply := ""
		eventually(t, "GET "+key, func() bool {
			reply = w.do("GET", key)
			return !strings.HasPrefix(reply, "-")
		})
		if want := strconv.Itoa(n); reply != "$1\r\n"+want+"\r\n" {
			t.Fatalf("%s is %q, not %s", key, reply, want)
		}
	}
}

// restartWithoutData kills a server, and starts it again without its data.
func restartWithoutData(t *testing.T, s *redistest.Server) {
	t.Helper()
	s.Kill()
	succeed(t, os.RemoveAll(filepath.Join(s.Dir(), "appendonlydir")))
	succeed(t, s.Restart())
}

func TestRepairedServerDoesNotVoteOnLocksThatItMayHaveLost(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	text := quorumConfig(servers, "")
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startFrom(t, text)
	w := dial(t, r.Addr())
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "1000") == "+OK\r\n" })
	onServer(t, servers[0], "FLUSHALL")
	eventually(t, "the server is repaired", func() bool { return r.log.contains("server of a quorum is repaired") })
	servers[1].Kill() // servers 0 and 2 would be a majority without the locks that server 0 has lost
	// The lock may only be granted if the quarantine of server 0 is over.
	if reply := w.do("SET", "lock:b", "t", "NX", "PX", "500"); reply[0] == '+' {
		if left := onServer(t, servers[0], "PTTL", "__ringmain:quarantine").(int64); left > 0 {
			t.Errorf("a lock is granted by a server in quarantine for another %d ms", left)
		}
	}
	eventually(t, "it votes when the quarantine is over", func() bool { return w.do("SET", "lock:c", "t", "NX", "PX", "500") == "+OK\r\n" })
}

func TestQuorumWithoutPersistenceNeedsNoInitAndWaitsUntilLostLocksExpire(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	servers := startRedis(t, 3)
	r := startFrom(t, quorumConfig(servers, ", persistence: none"))
	w := dial(t, r.Addr())
	began := time.Now()
	grant := func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "500") == "+OK\r\n" }
	eventually(t, "a lock is granted", grant)
	if took := time.Since(began); took < time.Second {
		t.Errorf("the first lock is granted after %v, while earlier ones may be held", took)
	}
	if reply := w.do("RINGMAIN.FENCE", "lock:a", "t"); reply[0] != '-' {
		t.Errorf("a number without persistence: %q", reply)
	}
	killed := time.Now()
	for _, s := range servers[:2] { // they may have granted locks that are lost now
		s.Kill()
		if err := s.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	w2 := dial(t, r.Addr())
	eventually(t, "a lock is granted again", func() bool {
		reply := w2.do("SET", "lock:b", "t", "NX", "PX", "500")
		if reply != "+OK\r\n" && !strings.HasPrefix(reply, "-NOQUORUM ") {
			t.Fatalf("after two restarts: %q", reply)
		}
		return reply == "+OK\r\n"
	})
	if took := time.Since(killed); took < time.Second { // max_ttl
		t.Errorf("granted after %v, while earlier ones may be held", took)
	}
}

// The servers do not know what their hash stands for, as after an initialisation by an earlier release. So they refuse all keys of a proxy with
// another max_ttl, and one that lists the servers in another order.
func TestProxiesWithOtherSettingsAreRefused(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	text := quorumConfig(servers, "") + quorumCounters
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	for _, s := range servers {
		onServer(t, s, "DEL", "__ringmain:terms")
	}
	for _, test := range []struct{ text, want string }{
		{strings.Replace(text, "max_ttl: 1s", "max_ttl: 2s", 1), "has the settings of other proxies"},
		{quorumConfig([]*redistest.Server{servers[1], servers[0], servers[2]}, "") + quorumCounters, "belongs to a quorum with other servers"},
	} {
		w := dial(t, startFrom(t, test.text).Addr())
		for _, command := range [][]string{{"INCR", "counter:a"}, {"SET", "lock:a", "t", "NX", "PX", "500"}} {
			eventually(t, "the refusal of "+command[0], func() bool {
				reply := w.do(command...)
				if reply[0] != '-' {
					t.Fatalf("%v: %q", command, reply)
				}
				return strings.HasPrefix(reply, "-LOCKSET ") && strings.Contains(reply, test.want)
			})
		}
	}
}

func TestAPIAndMetricsShowTheStateOfAQuorum(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	text := strings.Replace(quorumConfig(servers, "")+quorumCounters, "admin: {address: ''}", "admin: {address: '127.0.0.1:0'}", 1)
	text = strings.Replace(text, "max_ttl: 1s", "max_ttl: 1m", 1) // the lock must outlast the test
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startFrom(t, text)
	w := dial(t, r.Addr())
	increment(t, w, "counter:a")
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "60000") == "+OK\r\n" })
	if reply := w.do("SET", "lock:a", "u", "NX", "PX", "60000"); reply != "$-1\r\n" {
		t.Errorf("a second holder gets %q", reply)
	}
	onServer(t, servers[0], "CONFIG", "SET", "appendfsync", "no")
	servers[1].Kill()
	eventually(t, "the state of both servers is shown", func() bool {
		status, body := r.get(t, "/api/quorums")
		return status == 200 && strings.Contains(body, `"majority":2,"voting":1,`) &&
			strings.Contains(body, `"state":"barred"`) && strings.Contains(body, `appendfsync is \"no\"`) && strings.Contains(body, `"state":"down"`)
	})
	_, metrics := r.get(t, "/metrics")
	for _, line := range []string{
		fmt.Sprintf("ringmain_quorum_server_state{node=%q,quorum=\"safe\",state=\"barred\"} 1\n", servers[0].Addr()),
		fmt.Sprintf("ringmain_quorum_server_state{node=%q,quorum=\"safe\",state=\"down\"} 1\n", servers[1].Addr()),
		fmt.Sprintf("ringmain_quorum_server_state{node=%q,quorum=\"safe\",state=\"votes\"} 1\n", servers[2].Addr()),
		"ringmain_lock_acquisitions_total{quorum=\"safe\",result=\"granted\"} 1\n",
		"ringmain_lock_acquisitions_total{quorum=\"safe\",result=\"held\"} 1\n",
		"ringmain_counter_commands_total{quorum=\"safe\"} ",
	} {
		if !strings.Contains(metrics, line) {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

func TestServersOfAQuorumMayRequireAPassword(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	servers := startRedis(t, 3, append([]string{"requirepass", "sesame"}, durable...)...)
	text := quorumConfig(servers, ", auth: {password_file: '"+file+"'}") + quorumCounters
	if code, said := quorumInit(t, text, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	r := startFrom(t, text)
	w := dial(t, r.Addr())
	increment(t, w, "counter:a")
	eventually(t, "a lock is granted", func() bool { return w.do("SET", "lock:a", "t", "NX", "PX", "500") == "+OK\r\n" })

	wrong := startFrom(t, quorumConfig(servers, "")+quorumCounters)
	reply := ""
	eventually(t, "what is missing is named", func() bool {
		reply = dial(t, wrong.Addr()).do("INCR", "counter:a")
		return strings.Contains(reply, "NOAUTH")
	})
	if !strings.HasPrefix(reply, "-NOQUORUM 0/3 servers") {
		t.Errorf("without the password: %q", reply)
	}
	for _, said := range []string{r.log.String(), wrong.log.String(), reply} {
		if strings.Contains(said, "sesame") {
			t.Errorf("the password is shown: %s", said)
		}
	}
}
