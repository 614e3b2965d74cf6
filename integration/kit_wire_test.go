package integration

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

// wire is a client's connection on which a test sees each byte. One goroutine may send while another one receives.
type wire struct {
	stream
	t      testing.TB
	framer resp.Framer
	buf    []byte // received, but not returned yet
	reply  []byte // the part of the next reply that the framer has consumed
}

// dial connects to addr until the end of the test. Each write and read on the connection must succeed within
// testTimeout.
func dial(t testing.TB, addr string) *wire {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &wire{stream: c.(*net.TCPConn), t: t}
}

// stream is a *net.TCPConn, or a TLS connection.
type stream interface {
	net.Conn
	CloseWrite() error
	SetReadBuffer(bytes int) error
}

// send sends raw bytes. Only the test's own goroutine may call it.
func (w *wire) send(s string) {
	w.t.Helper()
	if err := w.write([]byte(s)); err != nil {
		w.t.Fatalf("sending: %v", err)
	}
}

func (w *wire) write(b []byte) error {
	if err := w.SetWriteDeadline(time.Now().Add(testTimeout)); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

// command sends a command as an array.
func (w *wire) command(args ...string) {
	w.t.Helper()
	w.send(array(args...))
}

// do sends a command and returns its raw reply.
func (w *wire) do(args ...string) string {
	w.t.Helper()
	w.command(args...)
	return w.next()
}

// array encodes a command as clients do.
func array(args ...string) string { return string(resp.AppendCommand(nil, args...)) }

// next returns the next reply, raw.
func (w *wire) next() string {
	w.t.Helper()
	s, err := w.receive()
	if err != nil {
		w.t.Fatalf("receiving: %v (after %q)", err, clip(s))
	}
	return s
}

// replies returns the next n replies.
func (w *wire) replies(n int) []string {
	w.t.Helper()
	out := make([]string, 0, n)
	for range n {
		s, err := w.receive()
		if err != nil {
			w.t.Fatalf("receiving reply %d of %d: %v (after %q)", len(out)+1, n, err, clip(s))
		}
		out = append(out, s)
	}
	return out
}

// receive is like next, but any goroutine may call it. If there is an error, it also returns the part of the reply
// that has arrived. A timeout is an error, too.
func (w *wire) receive() (string, error) {
	for {
		n, done, err := w.framer.Scan(w.buf)
		if err != nil {
			return string(append(w.reply, w.buf...)), err
		}
		w.reply = append(w.reply, w.buf[:n]...)
		w.buf = w.buf[n:]
		if done {
			s := string(w.reply)
			w.reply = w.reply[:0]
			return s, nil
		}
		if err := w.fill(); err != nil {
			return string(w.reply), err
		}
	}
}

func (w *wire) fill() error {
	if err := w.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		return err
	}
	b := make([]byte, 64<<10)
	n, err := w.Read(b)
	if n > 0 {
		w.buf, err = b[:n], nil
	}
	return err
}

// rest returns everything until the other side closes the connection. A reset counts as the end.
func (w *wire) rest() string {
	w.t.Helper()
	out := append([]byte(nil), w.reply...)
	for {
		out = append(out, w.buf...)
		w.buf = nil
		err := w.fill()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			w.t.Fatalf("the connection is still open (after %q)", clip(string(out)))
		}
		if err != nil {
			return string(out)
		}
	}
}

// clip shortens a text for an error message.
func clip(s string) string {
	const most = 200
	if len(s) <= most {
		return s
	}
	return s[:most/2] + "…" + s[len(s)-most/2:]
}

// expect fails the test unless two replies are equal.
func expect(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %q, want %q", what, clip(got), clip(want))
	}
}

// repeat is strings.Repeat with the count first, which is easier to read in pipelines.
func repeat(n int, s string) string { return strings.Repeat(s, n) }

// dialDatabase connects to a proxy or a server, and selects a database.
func dialDatabase(t *testing.T, address string, database int) *wire {
	t.Helper()
	w := dial(t, address)
	expect(t, "SELECT", w.do("SELECT", fmt.Sprint(database)), "+OK\r\n")
	return w
}
