package pools

import (
	"crypto/tls"
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

func TestServerIsNotDeadIfOnlyOneSideUsesTLS(t *testing.T) {
	secure := httptest.NewUnstartedServer(nil)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	plain := redistest.Start(t)
	for _, c := range []struct {
		target       health.Target
		reason, want string
	}{
		{health.Target{Address: secure.Listener.Addr().String()}, "cannot be reached (EOF)", "expects TLS"},
		{health.Target{Address: plain.Addr(), TLS: func() *tls.Config { return nil }}, "does not answer", "does not use TLS"},
	} {
		c.target.Network, c.target.Timeout = "tcp", time.Minute
		longAgo := time.Now().Add(-2 * state.LastingSilence)
		trial := tlsTrial{at: longAgo}
		got := trial.explain(t.Context(), time.Now(), lastProbe{}.after(c.reason, "", longAgo), c.target)
		if !got.mayReturn() || got.condition.Code != state.TLSFails || !strings.Contains(got.condition.Detail, c.want) {
			t.Errorf("a server that %s counts as %q", c.want, got.condition.Code)
		}
	}
}
