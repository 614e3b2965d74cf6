package redistest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Error is the text of an error reply.
type Error string

func (e Error) Error() string { return string(e) }

// Conn is a simple RESP2 connection. It sends exactly the commands that it gets from the test: it adds no commands
// of its own, and repeats none. So it is suitable for proxies that support few commands, and for tests of pipelines.
// One goroutine may send while another one receives.
type Conn struct {
	net.Conn
	r *bufio.Reader
	w *bufio.Writer
	// renews is set if each Flush moves the deadline to doTimeout from now.
	renews atomic.Bool
}

// Dial connects to addr: host:port or unix:/path. When the timeout has passed, reading and writing fail. If the timeout is 0,
// there is no limit.
func Dial(addr string, timeout time.Duration) (*Conn, error) {
	network := "tcp"
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		network, addr = "unix", path
	}
	c, err := net.DialTimeout(network, addr, timeout)
	if err != nil {
		return nil, err
	}
	if timeout > 0 {
		if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return &Conn{Conn: c, r: bufio.NewReaderSize(c, 64<<10), w: bufio.NewWriterSize(c, 64<<10)}, nil
}

// Send queues a command. The next call of Flush or Do sends it.
func (c *Conn) Send(args ...any) error {
	fmt.Fprintf(c.w, "*%d\r\n", len(args))
	for _, a := range args {
		s, ok := a.(string)
		if !ok {
			s = fmt.Sprint(a)
		}
		c.w.WriteByte('$')
		c.w.WriteString(strconv.Itoa(len(s)))
		c.w.WriteString("\r\n")
		c.w.WriteString(s)
		if _, err := c.w.WriteString("\r\n"); err != nil {
			return err // bufio returns an earlier error again
		}
	}
	return nil
}

// Flush sends the queued commands.
func (c *Conn) Flush() error {
	if c.renews.Load() {
		if err := c.Conn.SetDeadline(time.Now().Add(doTimeout)); err != nil {
			return err
		}
	}
	return c.w.Flush()
}

// SetDeadline sets one deadline for everything that follows.
func (c *Conn) SetDeadline(t time.Time) error {
	c.renews.Store(false)
	return c.Conn.SetDeadline(t)
}

// Do sends one command, and returns its reply in the same form as Receive.
func (c *Conn) Do(args ...any) (any, error) {
	if err := c.Send(args...); err != nil {
		return nil, err
	}
	if err := c.Flush(); err != nil {
		return nil, err
	}
	return c.Receive()
}

// Receive reads a reply: a string, int64, []any or nil. If the reply is an error, Receive returns it as an error of type
// Error. If an array contains error replies, they are elements of type Error in the result.
func (c *Conn) Receive() (any, error) {
	v, err := c.receive()
	if e, ok := v.(Error); ok && err == nil {
		return nil, e
	}
	return v, err
}

// receive reads a reply. It returns an error reply as a value of type Error, not as an error.
func (c *Conn) receive() (any, error) {
	line, err := c.r.ReadString('\n')
	if err != nil {
		return nil, err
	}
	line = strings.TrimSuffix(line, "\r\n")
	if line == "" {
		return nil, errors.New("empty reply line")
	}
	kind, text := line[0], line[1:]
	switch kind {
	case '+':
		return text, nil
	case '-':
		return Error(text), nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return nil, fmt.Errorf("reply %q: %w", line, err)
	case kind == ':':
		return n, nil
	case n < 0:
		return nil, nil
	case kind == '$':
		b := make([]byte, n+2)
		_, err := io.ReadFull(c.r, b)
		return string(b[:n]), err
	case kind == '*':
		return c.array(n)
	}
	return nil, fmt.Errorf("reply %q is not RESP2", line)
}

// array reads the n elements of an array.
func (c *Conn) array(n int64) (any, error) {
	elements := make([]any, 0, min(n, 1024))
	for range n {
		v, err := c.receive()
		if err != nil {
			return nil, err
		}
		elements = append(elements, v)
	}
	return elements, nil
}
