package simtest

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// writer is a client that sends its whole pipeline before it reads the first reply, like a client with a blocking
// socket.
type writer struct{ *pipeliner }

func (w writer) Opened(conn ioloop.Conn, err error) {
	w.conn, w.fault = conn, err
	if err != nil {
		return
	}
	conn.Pause()
	conn.Write(w.request)
	w.request = nil
	w.readOnceSent()
}

func (w writer) readOnceSent() {
	if w.conn.Buffered() == 0 {
		w.conn.Resume()
		return
	}
	w.s.clients.After(time.Millisecond, w.readOnceSent)
}

// newWriter makes a client that sets n values and reads each of them back. A value has about size bytes.
func newWriter(s *scene, number, n, size int) writer {
	t := &pipeliner{s: s, address: proxyAddress(number % len(s.loops))}
	single := newTwin(s)
	for i := range n {
		key := fmt.Sprintf("%d:%d", number, i%50)
		for _, args := range [][]string{{"SET", key, fmt.Sprint(i) + strings.Repeat("x", size)}, {"GET", key}} {
			t.request = resp.AppendCommand(t.request, args...)
			t.expected = append(t.expected, exchange{args: args, reply: single.reply(args)})
		}
	}
	return writer{t}
}

// writeFirst runs clients that send everything before they read. memory is the proxy's limit in bytes.
func writeFirst(seed uint64, trace io.Writer, clients, n, memory int) error {
	const output, size = 4 << 20, 1000
	s := newScene(seed, trace, options{servers: 2, loops: 1 + int(seed%2), clientOutput: output, memory: memory})
	var all []writer
	for i := range clients {
		w := newWriter(s, i, n, size)
		all = append(all, w)
		s.clients.Dial(w.address, time.Minute, w)
	}
	most := 0
	for i, w := range all {
		s.w.RunUntil(func() bool {
			most = max(most, s.memory.Held())
			return w.fault != nil || w.next == len(w.expected)
		}, time.Hour)
		if w.fault != nil || w.next < len(w.expected) {
			return fmt.Errorf("client %d has %d of %d replies: %v", i, w.next, len(w.expected), w.fault)
		}
	}
	if most > memory {
		return fmt.Errorf("%d bytes were held, more than %d", most, memory)
	}
	return nil
}

func TestClientMaySendItsWholePipelineBeforeItReads(t *testing.T) {
	explore(t, tier.Seeds(8, 200), func(seed uint64, trace io.Writer) error {
		return writeFirst(seed, trace, 1, 3000, 1<<30)
	})
}

// The clients send and receive twice as much as the proxy may hold.
func TestClientsThatSendBeforeTheyReadStayWithinTheMemoryLimit(t *testing.T) {
	explore(t, tier.Seeds(2, 100), func(seed uint64, trace io.Writer) error {
		return writeFirst(seed, trace, 6, 3000, 16<<20)
	})
}
