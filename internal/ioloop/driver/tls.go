package driver

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"time"
)

const (
	// plainText is the reply to a client that does not use TLS.
	plainText = "-ERR this address speaks TLS only\r\n"
	// RefuseTLS discards input for at most refuseTime, and at most refuseInput bytes.
	refuseTime  = 250 * time.Millisecond
	refuseInput = 1 << 20
)

// HalfCloser is a connection that can be closed for writing, and still be read.
type HalfCloser interface {
	io.ReadWriter
	CloseWrite() error
	SetReadDeadline(time.Time) error
}

// RefuseTLS ends a connection after its handshake has failed with err. It makes sure that the peer
// gets the TLS alert: closing a connection with unread input sends a reset, which could overtake
// the alert. It blocks for at most refuseTime. The caller must still close c.
func RefuseTLS(c HalfCloser, err error) {
	if noTLS := (tls.RecordHeaderError{}); errors.As(err, &noTLS) && noTLS.Conn != nil {
		_, _ = c.Write([]byte(plainText))
	}
	if c.SetReadDeadline(time.Now().Add(refuseTime)) != nil {
		return // already closed because of a timeout
	}
	_ = c.CloseWrite()
	_, _ = io.CopyN(io.Discard, c, refuseInput)
}

// TLSHandshake is the first byte from a client that uses TLS. No request begins with it.
const TLSHandshake = 0x16

// ReadUntil calls read, which reads from c, and makes it fail with os.ErrDeadlineExceeded when ctx ends. c has no deadline afterwards.
func ReadUntil(ctx context.Context, c interface{ SetReadDeadline(time.Time) error }, read func() error) error {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		_ = c.SetReadDeadline(time.Unix(1, 0))
	})
	err := read()
	if !stop() {
		<-interrupted
		_ = c.SetReadDeadline(time.Time{})
	}
	return err
}
