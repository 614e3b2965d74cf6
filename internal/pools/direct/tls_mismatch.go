package direct

import (
	"context"
	"crypto/tls"
	"io"
	"strings"
	"time"

	"ringmain/health"
	"ringmain/internal/pools/remote"
)

const lacksTLS = "it does not use TLS on this port"

// TLSMismatch returns a clause if a server answers with TLS although the target has none, or the reverse. It sends no password.
func TLSMismatch(ctx context.Context, target health.Target) string {
	if target.OptionalTLS {
		return ""
	}
	if target.TLS == nil {
		target.TLS = func() *tls.Config { return nil }
		conn, err := target.Connect(ctx)
		if err == nil {
			_ = conn.Close()
		} else if !remote.IsTLSFailure(err.Error()) || strings.Contains(err.Error(), "does not look like a TLS handshake") {
			return ""
		}
		return "it expects TLS, which the pool does not use"
	}
	target.TLS = nil
	conn, err := target.Connect(ctx)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	var first [1]byte
	_ = conn.SetDeadline(time.Now().Add(target.Timeout)) // after an error, the read fails, too
	_, _ = io.WriteString(conn, "PING\r\n")
	if _, err := conn.Read(first[:]); err != nil || first[0] != '+' && first[0] != '-' {
		return ""
	}
	return lacksTLS
}
