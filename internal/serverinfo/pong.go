package serverinfo

import (
	"bytes"
	"errors"
	"io"
	"syscall"
	"time"

	"ringmain/internal/servererr"
)

// To find out whether a port has TLS, Ringmain sends PlainPing, which has no password. A plain server answers, and the connection can be
// used. A server with TLS closes it. The opposite order would be slow, because a plain server does not answer a TLS handshake at all.

const (
	// PlainPing is longer than the header of a TLS record, so that a server with TLS does not wait for more.
	PlainPing = "*1\r\n$4\r\nPING\r\n"
	// MaxPong is how many bytes of the reply ReadPong needs at most.
	MaxPong = 512
	// A server that turns TLS on or off closes its port for a moment. Ringmain then tries it every SwitchPoll.
	SwitchPoll = 10 * time.Millisecond
	// switchTries limits these tries. A limit on the time would leave none to a dial that was slow before it met the closed port.
	switchTries = 20
	// LateHandshake is the time after which PlainPing is repeated beside a TLS handshake, because the server may have turned TLS off, or
	// closed the first connection for another reason.
	LateHandshake = 100 * time.Millisecond
)

// MaySwitch reports whether a dial tries again, because the server may be turning TLS on or off. err has ended its latest try, and it has
// been repeated so many times before. It gives up after half of its timeout, if it has one, so that its error names the closed port.
func MaySwitch(err error, repeated int, elapsed, timeout time.Duration) bool {
	isClosed := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
	return isClosed && repeated < switchTries && (timeout == 0 || elapsed < timeout/2)
}

// Pong is the meaning of a reply to PlainPing.
type Pong int

const (
	// Incomplete means that more bytes are needed. If the server closes the connection instead, it probably has TLS.
	Incomplete Pong = iota
	// NotPlain means bytes of another protocol, such as a TLS alert.
	NotPlain
	// Plain means one whole reply, which may be an error such as NOAUTH.
	Plain
	// PlainRefusal means plain text after which the connection cannot be used, as from a server with too many clients.
	PlainRefusal
)

// ReadPong judges all bytes that have arrived in reply to PlainPing.
func ReadPong(b []byte) Pong {
	switch end := bytes.IndexByte(b, '\n'); {
	case len(b) > 0 && b[0] != '+' && b[0] != '-':
		return NotPlain
	case end < 0 && len(b) < MaxPong:
		return Incomplete
	case end != len(b)-1, servererr.OfReply(b).Is(servererr.TooManyClients, servererr.ProtectedMode):
		return PlainRefusal
	}
	return Plain
}
