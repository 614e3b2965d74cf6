package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// endpoint is an address that leads to one of two servers. When it moves, existing connections still lead to the
// first server.
type endpoint struct {
	*testing.T
	*redistest.Relay
	first, second *redistest.Server
}

func newEndpoint(t *testing.T, first, second *redistest.Server) *endpoint {
	return &endpoint{t, redistest.StartRelay(t, first.Addr()), first, second}
}

// awaitReplication makes a server the replica of another one, and waits until it has the data of its primary.
func awaitReplication(t *testing.T, replica, primary *redistest.Server) {
	t.Helper()
	mustDo(t, primary, "CONFIG", "SET", "repl-diskless-sync-delay", 0)
	mustDo(t, replica, "REPLICAOF", "127.0.0.1", fmt.Sprint(primary.Port()))
	eventually(t, "the replica follows", func() bool {
		info, err := replica.Client().Info(t.Context(), "replication").Result()
		return err == nil && strings.Contains(info, "master_link_status:up")
	})
}

// failover promotes the second server, makes the first one its replica, and moves the address.
func (e *endpoint) failover() {
	mustDo(e.T, e.second, "REPLICAOF", "NO", "ONE")
	mustDo(e.T, e.first, "REPLICAOF", "127.0.0.1", fmt.Sprint(e.second.Port()))
	e.SetTarget(e.second.Addr())
}

// writer sets one key after the other until stop is called.
type writer struct {
	acknowledged []acknowledged
	errors       map[string]int // by their first word
	end          chan struct{}  // closed by stop
	ended        chan struct{}
}

// acknowledged is a write that returned OK, and the time when it was sent.
type acknowledged struct {
	key  string
	sent time.Time
}

func startWriter(t *testing.T, addr string) *writer {
	w := &writer{errors: map[string]int{}, end: make(chan struct{}), ended: make(chan struct{})}
	c := dial(t, addr)
	go func() {
		defer close(w.ended)
		for i := 0; ; i++ {
			tier.Think()
			select {
			case <-w.end:
				return
			default:
			}
			key, sent := fmt.Sprint("written:", i), time.Now()
			if err := c.write([]byte(array("SET", key, "v"))); err != nil {
				w.errors[err.Error()]++
				return
			}
			switch reply, err := c.receive(); {
			case err != nil:
				w.errors[err.Error()]++
				return
			case reply == "+OK\r\n":
				w.acknowledged = append(w.acknowledged, acknowledged{key, sent})
			default:
				word, _, _ := strings.Cut(reply, " ")
				w.errors[word]++
			}
		}
	}()
	return w
}

// stop ends the writer. Its results may be read afterwards.
func (w *writer) stop() {
	close(w.end)
	<-w.ended
}
