package serverinfo

import (
	"bytes"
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
	// A server that turns TLS on or off closes its port for a moment. Ringmain tries it every SwitchPoll, for up to SwitchTime.
	SwitchTime, SwitchPoll = 200 * time.Millisecond, 10 * time.Millisecond
	// LateHandshake is the time after which PlainPing is repeated beside a TLS handshake, because the server may have turned TLS off, or
	// closed the first connection for another reason.
	LateHandshake = 100 * time.Millisecond
)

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
