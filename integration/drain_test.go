package integration

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// drainRounds is how often the process is stopped under load.
func drainRounds() int {
	if torture() {
		return 100
	}
	return 4
}

// loadedClient pipelines commands until the connection ends, and counts acknowledged increments.
type loadedClient struct {
	w            *wire
	key          string
	received     int           // replies
	acknowledged int           // increments
	ahead        chan struct{} // one element for each pending batch
}

// pipelined is the number of commands in a batch of a loadedClient. ahead is how many batches it sends before the
// first one has replies.
const pipelined, ahead = 8, 32

// send sends INCR and reads of keys on all servers until the connection ends.
func (c *loadedClient) send() {
	batch := ""
	for i := range pipelined / 4 {
		batch += array("INCR", c.key) + array("GET", c.key+"-"+strconv.Itoa(i)) + array("MGET", "a", "b", "c", "d") + array("PING")
	}
	for c.w.write([]byte(batch)) == nil {
		c.ahead <- struct{}{}
	}
}

// receive checks every reply up to the end of the stream.
func (c *loadedClient) receive(replies *atomic.Int64) error {
	defer func() { // unblocks send
		_ = c.w.Close()
		for len(c.ahead) > 0 {
			<-c.ahead
		}
	}()
	for ; ; c.received++ {
		if c.received > 0 && c.received%pipelined == 0 {
			<-c.ahead
		}
		reply, err := c.w.receive()
		if errors.Is(err, io.EOF) && reply == "" {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: reply %d: %w (after %q)", c.key, c.received, err, clip(reply))
		}
		replies.Add(1)
		expected := []string{fmt.Sprintf(":%d\r\n", c.acknowledged+1), "$-1\r\n", "*4\r\n$-1\r\n$-1\r\n$-1\r\n$-1\r\n", "+PONG\r\n"}[c.received%4]
		if reply != expected {
			return fmt.Errorf("%s: reply %d is %q, want %q", c.key, c.received, clip(reply), expected)
		}
		if c.received%4 == 0 {
			c.acknowledged++
		}
	}
}

// The process gets SIGTERM while 50 clients pipeline. Each client must get complete replies to a prefix of its
// requests, and then the end of the stream. The servers must hold exactly the acknowledged increments.
func TestClientsGetPendingRepliesWhenTheProcessIsStoppedUnderLoad(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	total := int64(0)
	for round := range drainRounds() {
		total += drainUnderLoad(t, round, list)
		if t.Failed() {
			return
		}
	}
	t.Logf("%d rounds, %d replies", drainRounds(), total)
}

func drainUnderLoad(t *testing.T, round int, list []*redistest.Server) int64 {
	process := startProcess(t, servers(list...), loops(2))
	defer process.Kill()
	clients := make([]*loadedClient, 50)
	var replies atomic.Int64
	var work sync.WaitGroup
	failures := make(chan error, len(clients))
	for i := range clients {
		c := &loadedClient{w: dial(t, process.Addr()), key: fmt.Sprintf("counter:%d:%d", round, i), ahead: make(chan struct{}, ahead)}
		clients[i] = c
		work.Go(c.send)
		work.Go(func() { failures <- c.receive(&replies) })
	}
	enough := int64(2000 + 500*(round%5))
	eventually(t, "replies come", func() bool { return replies.Load() > enough })
	idle := dial(t, process.Addr())
	expect(t, "PING by an idle client", idle.do("PING"), "+PONG\r\n")
	ended := make(chan error, 1)
	go func() { ended <- process.Terminate(testTimeout) }()
	expect(t, "what the idle client gets", idle.rest(), "")
	_ = idle.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	work.Wait()
	for range clients {
		if err := <-failures; err != nil {
			t.Error(err)
		}
	}
	for _, c := range clients {
		if stored := storedCount(t, list, c.key); stored != c.acknowledged {
			t.Errorf("%s: %d increments are stored, %d were acknowledged", c.key, stored, c.acknowledged)
		}
	}
	return replies.Load()
}

// storedCount returns the value of a counter on the server that has it.
func storedCount(t *testing.T, list []*redistest.Server, key string) int {
	t.Helper()
	for _, s := range list {
		v, err := s.Do("GET", key)
		if text, ok := v.(string); ok && err == nil {
			n, _ := strconv.Atoi(text)
			return n
		}
	}
	return 0
}

// awaitInFlight waits until a client waits for the reply to a command. A proxy that stops does not read commands that
// are still in the socket's buffer.
func awaitInFlight(t *testing.T, asker *wire, command string) {
	t.Helper()
	eventually(t, command+" is in flight", func() bool { return strings.Contains(asker.do("CLIENT", "LIST"), " cmd="+command+" ") })
}

func TestASecondSignalEndsTheProcessAtOnce(t *testing.T) {
	server := redistest.Start(t)
	process := startProcess(t, servers(server), requestTimeout(testTimeout))
	w := dial(t, process.Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	if err := server.Stop(); err != nil {
		t.Fatal(err)
	}
	w.command("INCR", "n") // it is never answered
	idle := dial(t, process.Addr())
	awaitInFlight(t, idle, "incr")
	done := process.Done()
	if err := process.RequestStop(); err != nil {
		t.Fatal(err)
	}
	if got := idle.rest(); got != "" {
		t.Errorf("the idle client gets %q", got)
	}
	select {
	case <-done:
		t.Fatal("the process did not wait for the reply")
	default:
	}
	if err := process.Terminate(testTimeout); err != nil { // the second signal
		t.Error(err)
	}
	if got := w.rest(); !strings.HasPrefix(got, "-UNCERTAIN") && got != "" {
		t.Errorf("the waiting client gets %q", got)
	}
}

func TestStopWithoutClientsWarnsOfNone(t *testing.T) {
	r := startFrom(t, fmt.Sprintf(`
listeners: [{address: '127.0.0.1:0'}]
drain: {delay: 1m}
pools: {main: {nodes: ['%s']}}
`, redistest.Start(t).Addr()))
	r.stop() // cuts the delay short, like a second signal
	if !r.log.contains("all clients are disconnected") {
		t.Error("the log does not say that all clients have left")
	}
}

// When the process stops, BLPOP returns null, as after a timeout.
func TestBlockedClientsGetNullWhenTheProcessStops(t *testing.T) {
	tier.Needs(t, tier.Race)
	st := newSceneTest(t, 3, loops(2))
	var all []*wire
	for i := range 10 {
		w := dial(t, st.proxy.addr)
		w.command("BLPOP", fmt.Sprint("list", i), "0")
		all = append(all, w)
	}
	eventually(t, "all wait", func() bool { return st.blocked(t) == 10 })
	begin := time.Now()
	st.proxy.stop()
	if took := time.Since(begin); took > testTimeout/2 {
		t.Errorf("the stop took %v", took)
	}
	for _, w := range all {
		expect(t, "BLPOP", w.rest(), "*-1\r\n")
	}
	eventually(t, "no client is blocked on a server", func() bool { return st.blocked(t) == 0 })
}

func TestTheDrainEndsAfterItsTimeout(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	server := redistest.Start(t)
	r := startFrom(t, fmt.Sprintf(`
listeners: [{address: '127.0.0.1:0'}]
drain: {timeout: 200ms}
pools: {main: {nodes: ['%s'], timeouts: {request: 1m, slow: 1m}}}
`, server.Addr()))
	w := dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "k", "v"), "+OK\r\n")
	if err := server.Stop(); err != nil {
		t.Fatal(err)
	}
	w.command("INCR", "n")
	awaitInFlight(t, dial(t, r.Addr()), "incr")
	begin := time.Now()
	r.stop()
	if took := time.Since(begin); took > testTimeout/2 {
		t.Errorf("the stop took %v", took)
	}
	if !r.log.contains("some clients are disconnected before they have received all replies") {
		t.Error("the log does not say so")
	}
}
