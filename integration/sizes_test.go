package integration

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// otherClients write and read keys, and check each reply.
type otherClients struct {
	stop  chan struct{}
	ended sync.WaitGroup
	fault []error // by client
	turns []int
}

// startOtherClients returns when each client has had its first turn.
func startOtherClients(addr string, n int) *otherClients {
	b := &otherClients{stop: make(chan struct{}), fault: make([]error, n), turns: make([]int, n)}
	var begun sync.WaitGroup
	begun.Add(n)
	for i := range n {
		b.ended.Go(func() { b.fault[i] = b.run(addr, i, sync.OnceFunc(begun.Done)) })
	}
	begun.Wait()
	return b
}

// run calls afterTurn after each turn, and when it ends.
func (b *otherClients) run(addr string, number int, afterTurn func()) error {
	defer afterTurn()
	c, err := redistest.Dial(addr, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	for ; ; b.turns[number]++ {
		tier.Think()
		select {
		case <-b.stop:
			return nil
		default:
		}
		if err := c.SetDeadline(time.Now().Add(testTimeout)); err != nil {
			return err
		}
		key, value := fmt.Sprint("bystander:", number), fmt.Sprint(b.turns[number])
		_, err := c.Do("SET", key, value)
		got, err2 := c.Do("GET", key)
		if err := errors.Join(err, err2); err != nil {
			return err
		}
		if fmt.Sprintf("%s", got) != value {
			return fmt.Errorf("GET gives %q, want %q", got, value)
		}
		afterTurn()
	}
}

func (b *otherClients) end(t *testing.T) {
	t.Helper()
	close(b.stop)
	b.ended.Wait()
	for i, err := range b.fault {
		if err != nil || b.turns[i] == 0 {
			t.Errorf("another client, after %d turns: %v", b.turns[i], err)
		}
	}
}

func TestValuesBeyondALimitHarmNoOtherClient(t *testing.T) {
	tier.Long(t)
	const request, output = 4 * mebibyte, 8 * mebibyte
	list := startRedis(t, 1, "proto-max-bulk-len", "1mb")
	r := start(t, servers(list...), loops(1), requestTimeout(testTimeout), func(c *config.Config) {
		c.Limits.Request, c.Limits.ClientOutput = request, output
		mainPool(c).Health.Fall = 100 // a busy machine must not cause a failure
	})
	const large = 40 * 1_000_000 // bytes of a reply
	for range large / 1_000_000 {
		if _, err := list[0].Do("RPUSH", "large", repeat(1_000_000, "x")); err != nil {
			t.Fatal(err)
		}
	}
	// The order matters. Once Ringmain expects the large reply, it leaves the unread part on the server, and need not cut
	// the client off.
	for _, c := range []struct {
		name   string
		offend func(t *testing.T)
	}{
		{"a request over limits.request", func(t *testing.T) {
			w := dial(t, r.Addr())
			go func() { _ = w.write([]byte(array("SET", "k", repeat(request, "x")))) }() // refused before all of it is sent
			expect(t, "SET", w.rest(), fmt.Sprintf("-ERR Protocol error: request exceeds %d bytes\r\n", request))
		}},
		{"a value over the server's own limit", func(t *testing.T) {
			if got := dial(t, r.Addr()).do("SET", "k", repeat(2*mebibyte, "x")); !strings.HasPrefix(got, "-") {
				t.Errorf("SET gives %q", clip(got))
			}
		}},
		{"a reply over limits.client_output that is not read", func(t *testing.T) {
			w := dial(t, r.Addr())
			_ = w.SetReadBuffer(4 << 10)
			w.command("LRANGE", "large", "0", "-1")
			eventually(t, "the client is cut off", func() bool { return r.log.contains("client cut off") })
		}},
		{"a reply over limits.client_output that is read", func(t *testing.T) {
			if got := dial(t, r.Addr()).do("LRANGE", "large", "0", "-1"); len(got) < large {
				t.Errorf("LRANGE gives %q", clip(got))
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			others := startOtherClients(r.Addr(), 4)
			for range 3 {
				c.offend(t)
			}
			others.end(t)
		})
	}
}
