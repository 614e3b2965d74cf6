package direct

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"strings"
	"time"

	"ringmain/health"
	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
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
	if AnswersPlainText(ctx, target) {
		return lacksTLS
	}
	return ""
}

// AnswersPlainText reports whether a server answers without TLS, whatever the target says about that. It sends no password.
func AnswersPlainText(ctx context.Context, target health.Target) bool {
	target.TLS, target.OptionalTLS = nil, false
	conn, err := target.Connect(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(target.Timeout)) // after an error, the read fails, too
	_, _ = io.WriteString(conn, serverinfo.PlainPing)
	line, _ := bufio.NewReaderSize(conn, serverinfo.MaxPong).ReadSlice('\n')
	pong := serverinfo.ReadPong(line)
	return pong == serverinfo.Plain || pong == serverinfo.PlainRefusal
}
