package pools

import (
	"context"
	"crypto/tls"
	"io"
	"strings"
	"time"

	"ringmain/health"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// If only one side uses TLS, a server looks dead: it resets the connection, or waits for more. Only a trial of the other way tells.

// tlsTrial is the latest such trial for a server.
type tlsTrial struct {
	at time.Time
	// mismatch is the result of tlsMismatch.
	mismatch string
}

// explain returns a sight, or one with state.TLSFails if that is the cause of its silence. The first trial waits for usageInterval, so
// that it never delays the verdict on a dead server.
func (t *tlsTrial) explain(ctx context.Context, s sight, target health.Target) sight {
	suspect := state.Unreachable
	if target.TLS != nil {
		suspect = state.NoAnswer
	}
	switch {
	case s.condition.Code != suspect:
		*t = tlsTrial{}
	case t.at.IsZero():
		t.at = time.Now()
	case time.Since(t.at) >= usageInterval:
		t.mismatch = tlsMismatch(ctx, target)
		t.at = time.Now()
	}
	if t.mismatch == "" {
		return s
	}
	return sight{condition: state.Condition{Code: state.TLSFails, Detail: t.mismatch}}
}

// tlsMismatch returns a clause if a server answers with TLS although the target has none, or the reverse. It sends no password.
func tlsMismatch(ctx context.Context, target health.Target) string {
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
	return "it does not use TLS on this port"
}
