// Package echo answers the tokens of package backend in tests that play a server by hand. Such a test then sees only the requests
// that it is about, and sends only their replies. It reuses its buffers, so tests can still count allocations.
package echo

import (
	"bytes"

	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// Tokens wraps the handler of a connection to a server. Each token is echoed as soon as all requests before it have a reply.
func Tokens(h ioloop.Handler) ioloop.Handler { return &handler{Handler: h} }

// Unwrap returns the connection that the test has passed to Opened.
func Unwrap(c ioloop.Conn) ioloop.Conn { return c.(*conn).Conn }

type handler struct {
	ioloop.Handler
	requests, replies resp.Framer
	// pending has a zero byte for each request without a reply, followed by the echo of its token, if it has one.
	pending []byte
	input   []byte
}

// Opened implements ioloop.Handler.
func (h *handler) Opened(c ioloop.Conn, err error) {
	if c != nil {
		c = &conn{Conn: c, h: h}
	}
	h.Handler.Opened(c, err)
}

// Data implements ioloop.Handler.
func (h *handler) Data(b []byte) int {
	for rest := b; len(rest) > 0; {
		n, last, err := h.replies.Scan(rest)
		if err != nil {
			h.replies = resp.Framer{}
			h.input = append(h.input, rest...)
			break
		}
		h.input = append(h.input, rest[:n]...)
		rest = rest[n:]
		if last && h.replies.Kind() != '>' && len(h.pending) > 0 {
			echo, _, _ := bytes.Cut(h.pending[1:], []byte{0})
			h.input = append(h.input, echo...)
			h.pending = h.pending[:copy(h.pending, h.pending[1+len(echo):])]
		}
		if len(h.pending) == 0 { // further replies can be for requests that these ones cause
			h.flush()
		}
	}
	h.flush()
	return len(b)
}

func (h *handler) flush() {
	if len(h.input) > 0 {
		h.Handler.Data(h.input)
		h.input = h.input[:0]
	}
}

type conn struct {
	ioloop.Conn
	h      *handler
	output []byte
}

// Write implements ioloop.Conn.
func (c *conn) Write(b []byte) {
	if b = c.withoutTokens(b); len(b) > 0 {
		c.Conn.Write(b)
	}
}

// WritePieces implements ioloop.Conn.
func (c *conn) WritePieces(pieces [][]byte) {
	for _, b := range pieces {
		c.withoutTokens(b)
	}
	c.Conn.WritePieces(pieces)
}

// withoutTokens records the requests in b, and returns those that are not tokens. The result is valid until the next call.
func (c *conn) withoutTokens(b []byte) []byte {
	h := c.h
	c.output = c.output[:0]
	for len(b) > 0 {
		n, last, err := h.requests.Scan(b)
		if err != nil {
			h.requests = resp.Framer{}
			return append(c.output, b...)
		}
		request := b[:n]
		b = b[n:]
		if IsToken(request) {
			h.pending = Append(h.pending, request)
			continue
		}
		c.output = append(c.output, request...)
		if last {
			h.pending = append(h.pending, 0)
		}
	}
	return c.output
}

// The beginnings of the requests that carry a token, as PING and as an unknown command.
const (
	asPing    = "*2\r\n$4\r\nPING\r\n"
	asUnknown = "*1\r\n$28\r\n"
)

// IsToken reports whether a request carries a token.
func IsToken(request []byte) bool {
	return bytes.HasPrefix(request, []byte(asPing+"$28\r\nRINGMAIN-")) || bytes.HasPrefix(request, []byte(asUnknown+"RINGMAIN-"))
}

// Append appends the reply of Redis to a request that carries a token.
func Append(dst, request []byte) []byte {
	if argument, isPing := bytes.CutPrefix(request, []byte(asPing)); isPing {
		return append(dst, argument...)
	}
	dst = append(dst, "-ERR unknown command '"...)
	dst = append(dst, bytes.TrimSpace(request[len(asUnknown):])...)
	return append(dst, "', with args beginning with: \r\n"...)
}
