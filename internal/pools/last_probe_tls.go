package pools

import (
	"context"
	"time"

	"ringmain/health"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// If only one side uses TLS, a server looks dead: it resets the connection, or waits for more. Only a trial of the other way tells.

// tlsTrial is the latest such trial for a server.
type tlsTrial struct {
	at time.Time
	// mismatch is the result of direct.TLSMismatch.
	mismatch string
}

// explain returns s, or a result with state.TLSFails if that is the cause of its silence. The first trial waits for usageInterval, so
// that it never delays the verdict on a dead server.
func (t *tlsTrial) explain(ctx context.Context, now time.Time, s lastProbe, target health.Target) lastProbe {
	suspect := state.Unreachable
	if target.TLS != nil {
		suspect = state.NoAnswer
	}
	switch {
	case s.condition.Code != suspect:
		*t = tlsTrial{}
	case t.at.IsZero():
		t.at = now
	case now.Sub(t.at) >= usageInterval:
		t.mismatch = direct.TLSMismatch(ctx, target)
		t.at = now
	}
	if t.mismatch == "" {
		return s
	}
	return lastProbe{condition: state.Condition{Code: state.TLSFails, Detail: t.mismatch}}
}
