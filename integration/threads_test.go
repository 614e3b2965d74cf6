package integration

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The fences of package backend and of rerouting rely on this: once a server has executed CLIENT KILL, it executes
// nothing more that the connection had sent. Servers that read and parse requests in threads could already have
// parsed some of them.
func TestKilledConnectionExecutesNothingMoreOnServersWithIOThreads(t *testing.T) {
	tier.Variant(t, "further servers")
	for name, choice := range map[string]string{"redis-7": "", "redis-8": "redis-8", "valkey-8": "valkey-8", "valkey-9": "valkey-9"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(redistest.Variable, choice)
			options := []string{"io-threads", "4", "io-threads-do-reads", "yes"}
			switch choice { // Valkey turns its threads off under low load
			case "valkey-8":
				options = append(options, "events-per-io-thread", "0")
			case "valkey-9":
				options = append(options, "io-threads-always-active", "yes")
			}
			killUnderLoad(t, redistest.Start(t, options...))
		})
	}
}

const (
	killRounds  = 20
	loadClients = 8 // enough for Valkey to use its threads
)

// killUnderLoad kills busy connections while others keep the server's threads busy. It checks that nothing is
// executed after the reply to CLIENT KILL.
func killUnderLoad(t *testing.T, s *redistest.Server) {
	var load sync.WaitGroup
	var others []*redistest.Conn
	for range loadClients {
		c := connect(t, s)
		others = append(others, c)
		load.Go(func() { keepsBusy(c) })
	}
	defer load.Wait()
	defer func() {
		for _, c := range others {
			_ = c.Close()
		}
	}()
	watcher := connect(t, s)
	ask := func(args ...any) any {
		t.Helper()
		reply, err := watcher.Do(args...)
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return reply
	}
	cut := 0
	for i := range killRounds {
		if killBusy(t, connect(t, s), fmt.Sprint("k", i), ask) {
			cut++
		}
	}
	stats := fmt.Sprint(ask("INFO", "stats"))
	_, threaded, _ := strings.Cut(stats, "io_threaded_reads_processed:")
	threaded, _, _ = strings.Cut(threaded, "\r")
	t.Logf("%d of %d connections were killed with pending requests; %s reads in threads", cut, killRounds, threaded)
	if n, err := strconv.Atoi(threaded); err != nil || n == 0 || cut < killRounds/2 {
		t.Error("too little happened to prove anything")
	}
}

// killBusy kills a connection that sends INCR all the time, and checks that none is executed after that. ask sends a
// command on another connection. killBusy reports whether requests were pending at that moment.
func killBusy(t *testing.T, killed *redistest.Conn, key string, ask func(args ...any) any) (pending bool) {
	t.Helper()
	id, err := killed.Do("CLIENT", "ID")
	succeed(t, err)
	var ended sync.WaitGroup
	sent := 0
	ended.Go(func() { sent = sendsOn(killed, "INCR", key) })
	ended.Go(func() { _, _ = io.Copy(io.Discard, killed) })
	eventually(t, "the connection is busy", func() bool { return ask("GET", key) != nil })
	ask("MULTI") // so that GET returns the value at the moment of the kill
	ask("CLIENT", "KILL", "ID", id)
	ask("GET", key)
	replies := ask("EXEC").([]any)
	ended.Wait()
	for range 10 { // lets the server process its other connections
		ask("PING")
	}
	if replies[0] != int64(1) {
		t.Fatalf("CLIENT KILL: %v", replies[0])
	}
	if now := ask("GET", key); now != replies[1] {
		t.Errorf("%s: %v commands were executed when the connection was killed, %v are now", key, replies[1], now)
	}
	n, err := strconv.Atoi(replies[1].(string))
	return err == nil && n < sent
}

func connect(t *testing.T, s *redistest.Server) *redistest.Conn {
	t.Helper()
	c, err := redistest.Dial(s.Addr(), 2*testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// sendsOn sends a command repeatedly until the connection ends, and returns the minimum number of commands sent.
func sendsOn(c *redistest.Conn, args ...string) (sent int) {
	const batch = 100
	requests := []byte(strings.Repeat(array(args...), batch))
	for {
		if _, err := c.Conn.Write(requests); err != nil {
			return sent
		}
		sent += batch
	}
}

// keepsBusy sends small pipelines to the server until the connection ends.
func keepsBusy(c *redistest.Conn) {
	for {
		for range 10 {
			if c.Send("GET", "other") != nil {
				return
			}
		}
		if c.Flush() != nil {
			return
		}
		for range 10 {
			if _, err := c.Receive(); err != nil {
				return
			}
		}
	}
}
