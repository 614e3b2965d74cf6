package simredis_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/simredis"
	"ringmain/resp"
)

// trio is three servers, either models or real ones.
type trio struct {
	t         *testing.T
	addresses []string
	dial      func(address string) (io.ReadWriteCloser, error)
	restart   func(server int) // with its data
	pause     func()
	conns     [3]*lineConn
	story     []string // what the two kinds of servers must agree on
	ids       []string // of replication streams, in the order of their appearance
}

// lineConn reads replies line by line.
type lineConn struct {
	io.ReadWriteCloser
	in *bufio.Reader
}

func modelTrio(t *testing.T, seed uint64) *trio {
	w := sim.New(seed)
	var hosts []*simredis.Host
	r := &trio{t: t, pause: func() { w.Run(w.Now() + 20*time.Millisecond) }}
	for i := range 3 {
		r.addresses = append(r.addresses, fmt.Sprintf("10.0.0.%d:6379", i+1))
		hosts = append(hosts, simredis.Start(w, r.addresses[i], simredis.Options{Seed: 3*seed + uint64(i)}))
	}
	r.dial = func(address string) (io.ReadWriteCloser, error) { return w.DialPeer("client", address) }
	r.restart = func(server int) {
		hosts[server].Restart(hosts[server].Snapshot())
	}
	return r
}

func realTrio(t *testing.T) *trio {
	var servers []*redistest.Server
	r := &trio{t: t, pause: func() { time.Sleep(20 * time.Millisecond) }}
	for i := range 3 {
		servers = append(servers, redistest.Start(t, "repl-diskless-sync-delay", "0", "repl-ping-replica-period", "3600"))
		r.addresses = append(r.addresses, servers[i].Addr())
	}
	r.dial = func(address string) (io.ReadWriteCloser, error) {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return nil, err
		}
		return conn, conn.SetDeadline(time.Now().Add(2 * time.Minute))
	}
	r.restart = func(server int) {
		r.await("the child of a full sync ends", func() bool { return r.do(server, "SAVE") == "+OK\r\n" })
		if err := servers[server].Restart(); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func (r *trio) connect(server int) *lineConn {
	conn, err := r.dial(r.addresses[server])
	if err != nil {
		r.t.Fatal(err)
	}
	return &lineConn{conn, bufio.NewReader(conn)}
}

func (r *trio) reply(c *lineConn) string {
	line, err := c.in.ReadString('\n')
	if err != nil {
		r.t.Fatal(err)
	}
	n := 0
	_, _ = fmt.Sscanf(line[1:], "%d", &n) // only lengths matter
	if line[0] == '$' && n >= 0 {
		text := make([]byte, n+2)
		if _, err := io.ReadFull(c.in, text); err != nil {
			r.t.Fatal(err)
		}
		return line + string(text)
	}
	for ; line[0] == '*' && n > 0; n-- {
		line += r.reply(c)
	}
	return line
}

func (r *trio) exchange(c *lineConn, command string) string {
	if _, err := c.Write(resp.AppendCommand(nil, words(command)...)); err != nil {
		r.t.Fatal(err)
	}
	return r.reply(c)
}

func (r *trio) do(server int, command string) string {
	if r.conns[server] == nil {
		r.conns[server] = r.connect(server)
	}
	return r.exchange(r.conns[server], command)
}

// tell adds the replies to some commands to the story.
func (r *trio) tell(server int, commands ...string) {
	for _, command := range commands {
		reply, _, _ := strings.Cut(r.do(server, command), " script:") // the rest depends on the version
		r.story = append(r.story, fmt.Sprintf("%d: %s: %q", server, command, reply))
	}
}

func (r *trio) info(server int) serverinfo.Info {
	return serverinfo.Info(r.do(server, "INFO replication"))
}

func (r *trio) await(what string, cond func() bool) {
	for i := 0; !cond(); i++ {
		if i == 3000 {
			r.t.Fatalf("%s\nin vain: %s", strings.Join(r.story, "\n"), what)
		}
		r.pause()
	}
}

func (r *trio) attach(replica, primary int) {
	r.story = append(r.story, r.do(replica, "REPLICAOF "+strings.Replace(r.addresses[primary], ":", " ", 1)))
}

func (r *trio) awaitSync(replica, primary int) {
	r.await("a replica catches up", func() bool {
		a := r.info(replica)
		b := r.info(primary)
		same := func(field string) bool { return a.Text(field) == b.Text(field) }
		return a.Text("master_link_status") == "up" && same("master_replid") && same("master_repl_offset")
	})
}

var streamID = regexp.MustCompile(`[0-9a-f]{40}`)

// tellRoles adds the roles and the ids of the streams to the story. A full resynchronisation shows as a missing second id.
func (r *trio) tellRoles(servers ...int) {
	for _, server := range servers {
		info := r.info(server)
		line := fmt.Sprintln(server, info.Text("role"), info.Text("master_link_status"), info.Text("master_replid"),
			info.Text("master_replid2"), info.Number("master_repl_offset") > 0, info.Number("second_repl_offset") > 0)
		r.story = append(r.story, streamID.ReplaceAllStringFunc(line, func(id string) string {
			if !slices.Contains(r.ids, id) {
				r.ids = append(r.ids, id)
			}
			return fmt.Sprint("id", slices.Index(r.ids, id))
		}))
	}
}

func (r *trio) reboot(server int) {
	r.restart(server)
	_ = r.conns[server].Close()
	r.conns[server] = nil
}

// play takes the servers through a chain, promotions and a restart.
func (r *trio) play() []string {
	r.tell(0, "SET k first", "RPUSH l a b", "HSET h f v", "SET t v EX 1000")
	r.tell(1, "SET own v")
	r.tellRoles(0, 1)
	r.attach(1, 0)
	r.attach(1, 0)
	r.awaitSync(1, 0)
	r.attach(2, 1)
	r.awaitSync(2, 0)
	listener := r.connect(2)
	defer listener.Close()
	r.story = append(r.story, r.exchange(listener, "SSUBSCRIBE c"))
	r.tell(0, "LPOP l", "MULTI", "APPEND k !", "SPUBLISH c hello", "EXEC")
	r.story = append(r.story, r.reply(listener))
	r.awaitSync(2, 0)
	r.tell(2, "MGET k own", "LRANGE l 0 -1", "HGET h f", "PERSIST t", "MULTI", "DEL k", "EXEC",
		`EVAL "return redis.call('del',KEYS[1])" 1 k`)
	r.tellRoles(0, 1, 2)

	// The old primary has not written since the promotion, so it continues the stream.
	r.tell(1, "REPLICAOF NO ONE", "SET k second")
	r.attach(0, 1)
	r.awaitSync(0, 1)
	r.awaitSync(2, 1)
	r.tellRoles(0, 1, 2)

	// This one has, so it needs all data, and a user that its primary knows.
	r.tell(0, "REPLICAOF NO ONE", "ACL SETUSER u reset on >p +psync +replconf +ping")
	r.tell(1, "SET k lost", "CONFIG SET masteruser u masterauth p")
	r.tell(2, "REPLICAOF NO ONE")
	r.attach(1, 0)
	r.awaitSync(1, 0)
	r.tell(1, "GET k")
	r.tellRoles(0, 1)

	// A restart forgets the user, so the replica stays as it is.
	r.reboot(0)
	r.await("a replica loses its link", func() bool { return r.info(1).Text("master_link_status") == "down" })
	r.tell(0, "GET k", "FLUSHALL")
	r.tell(1, "GET k")
	r.tellRoles(0, 1)
	r.tell(0, "ACL SETUSER u reset on >p +psync +replconf +ping")
	r.awaitSync(1, 0)
	r.tell(1, "DBSIZE")
	r.tellRoles(1)
	return r.story
}

func TestReplicationMatchesRedis(t *testing.T) {
	want := realTrio(t).play()
	for seed := range uint64(20) {
		for i, got := range modelTrio(t, seed).play() {
			if got != want[i] {
				t.Fatalf("%s\nseed %d: the model says %s, Redis says %s", strings.Join(want[:i], "\n"), seed, got, want[i])
			}
		}
	}
}

func TestLaggingReplicaCatchesUpAndKeepsSavedSettings(t *testing.T) {
	w := sim.New(1)
	primary := simredis.Start(w, "10.0.0.1:6379", simredis.Options{Seed: 1})
	replica := simredis.Start(w, "10.0.0.2:6379", simredis.Options{Seed: 2})
	fullSyncs := 0
	replica.OnFullSync = func() { fullSyncs++ }
	expect := func(after time.Duration, want string, wantSyncs int) {
		t.Helper()
		w.Run(w.Now() + after)
		if got, _ := replica.Get(0, "k"); got != want || fullSyncs != wantSyncs {
			t.Fatalf("the replica has %q after %d full syncs, want %q after %d", got, fullSyncs, want, wantSyncs)
		}
	}
	primary.Set(0, "k", "1")
	replica.ReplicaOf(primary.Address())
	expect(time.Second, "1", 1)
	replica.Lag(time.Second)
	primary.Set(0, "k", "2")
	expect(900*time.Millisecond, "1", 1)
	expect(time.Second, "2", 1)

	replica.SaveSettings()
	replica.Restart(replica.Snapshot())
	primary.Set(0, "k", "3")
	expect(time.Second, "3", 1)
	replica.Restart(replica.Snapshot())
	primary.Set(0, "k", "4")
	primary.DropBacklog()
	expect(time.Second, "4", 2)

	primary.Restart(simredis.Snapshot{})
	expect(3*time.Second, "", 3)
}
