package integration

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// pipelineRSS limits the memory of Ringmain while clients send pipelines before they read.
const pipelineRSS = 300 << 10 // KiB

// bulkPipeline is a client that sends all its commands with blocking writes before it reads the first reply. It
// repeats an INCR, a SET of size bytes, and several GETs of that key.
type bulkPipeline struct {
	number   int
	commands int
	size     int
	gets     int
}

// request appends command number i.
func (p *bulkPipeline) request(dst []byte, i int) []byte {
	turn := i / (2 + p.gets)
	counter, key := fmt.Sprintf("%d:n", p.number), fmt.Sprintf("%d:%d", p.number, turn%100)
	switch i % (2 + p.gets) {
	case 0:
		return append(dst, array("INCR", counter)...)
	case 1:
		return append(dst, array("SET", key, p.value(turn))...)
	}
	return append(dst, array("GET", key)...)
}

func (p *bulkPipeline) value(turn int) string {
	n := strconv.Itoa(turn)
	return n + strings.Repeat("x", max(0, p.size-len(n)))
}

// reply returns the expected reply to command number i.
func (p *bulkPipeline) reply(i int) string {
	turn := i / (2 + p.gets)
	switch i % (2 + p.gets) {
	case 0:
		return ":" + strconv.Itoa(turn+1) + "\r\n"
	case 1:
		return "+OK\r\n"
	}
	v := p.value(turn)
	return "$" + strconv.Itoa(len(v)) + "\r\n" + v + "\r\n"
}

// run returns nil once every reply has arrived, in order. patience is the timeout of a write or a read.
func (p *bulkPipeline) run(addr string, patience time.Duration) error {
	c, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	// A small buffer, so that shorter pipelines are enough to fill it. But the buffer for replies must not be small: Linux could then drop
	// replies, and also ignore window updates from Ringmain. The connection would stall in both directions.
	if err := c.(*net.TCPConn).SetWriteBuffer(256 << 10); err != nil {
		return err
	}
	var block []byte
	for i := range p.commands {
		if block = p.request(block, i); len(block) < 64<<10 && i < p.commands-1 {
			continue
		}
		if err := c.SetWriteDeadline(time.Now().Add(patience)); err != nil {
			return err
		}
		if _, err := c.Write(block); err != nil {
			return fmt.Errorf("sending command %d of %d: %w", i+1, p.commands, err)
		}
		block = block[:0]
	}
	r := bufio.NewReaderSize(c, 64<<10)
	got := make([]byte, p.size+64)
	for i := range p.commands {
		if i%1000 == 0 {
			if err := c.SetReadDeadline(time.Now().Add(patience)); err != nil {
				return err
			}
		}
		want := p.reply(i)
		if _, err := io.ReadFull(r, got[:len(want)]); err != nil {
			return fmt.Errorf("reply %d of %d: %w", i+1, p.commands, err)
		}
		if !bytes.Equal(got[:len(want)], []byte(want)) {
			return fmt.Errorf("reply %d of %d is %q, want %q", i+1, p.commands, clip(string(got[:len(want)])), clip(want))
		}
	}
	return nil
}

// runPipelines runs n pipelines like p at the same time.
func runPipelines(t *testing.T, addr string, n int, p bulkPipeline, patience time.Duration) {
	t.Helper()
	began := time.Now()
	faults := make(chan error, n)
	for i := range n {
		p.number = i
		go func(p bulkPipeline) { faults <- p.run(addr, patience) }(p)
	}
	for range n {
		if err := <-faults; err != nil {
			t.Error(err)
		}
	}
	t.Logf("%s: %d pipelines of %d commands took %v", addr, n, p.commands, time.Since(began).Round(time.Millisecond))
}

// Each client sends 12 MB and receives 60 MB. If the proxy stopped reading once half of client_output and the
// kernel's buffers are full, it would hang.
func TestPipelinesSentBeforeAnyReplyIsReadGetAllReplies(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	r := start(t, servers(startRedis(t, 2)...), loops(2), func(c *config.Config) {
		c.Limits.Memory, c.Limits.ClientOutput = 128*mebibyte, 32*mebibyte
		c.Timeouts.ClientStall = config.Duration(5 * time.Second)
	})
	runPipelines(t, r.Addr(), 3, bulkPipeline{commands: 21_000, size: 4000, gets: 5}, testTimeout)
	if log := r.log.String(); strings.Contains(log, "client cut off") {
		t.Errorf("a client was cut off:\n%s", log)
	}
}

func TestTenPipelinesOfAMillionCommandsStayWithinTheMemoryLimit(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	commands := 30_000
	if torture() {
		commands = 1_000_000
	}
	r := startProcess(t, servers(startRedis(t, 2)...), func(c *config.Config) { c.Loops = runtime.GOMAXPROCS(0) })
	direct := redistest.Start(t)
	measure := func(addr string) time.Duration {
		p := startProbe("beside the pipelines", addr, "probe")
		runPipelines(t, addr, 10, bulkPipeline{commands: commands, size: 20, gets: 1}, 10*testTimeout)
		return p.end(t)
	}
	p99, base := measure(r.Addr()), measure(direct.Addr())
	peak := peakKiB(t, r.Pid())
	t.Logf("Ringmain took at most %d MiB; others' p99 is %v, directly on one Redis %v", peak>>10, p99, base)
	if peak > pipelineRSS {
		t.Errorf("Ringmain took %d KiB, want at most %d", peak, pipelineRSS)
	}
	if bound := max(2*base, 5*time.Millisecond); torture() && p99 > bound {
		t.Errorf("others' p99 is %v, want at most %v", p99, bound)
	}
}

// A client that continues to send and never reads reaches limits.client_output. It is disconnected, as by Redis at
// its own limit.
func TestClientWithAPipelineBeyondTheLimitIsDisconnected(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	r := start(t, servers(startRedis(t, 1)...), func(c *config.Config) { c.Limits.ClientOutput = 4 * mebibyte })
	expect(t, "SET", dial(t, r.Addr()).do("SET", "large", repeat(mebibyte, "x")), "+OK\r\n")
	request := array("GET", "large")
	f := startFlood(t, r.Addr(), []byte(repeat(mebibyte/len(request), request)), 100)
	eventually(t, "the client is cut off", f.cutOff)
	if !r.log.contains("client cut off", "limits.client_output") {
		t.Errorf("the log does not say why:\n%s", r.log)
	}
}
