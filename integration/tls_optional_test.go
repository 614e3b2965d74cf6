package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/testkit/tier"
)

// setting returns the tls of a listener.
func (s *testCerts) setting(optional bool) string {
	return fmt.Sprintf("{cert_file: '%s', key_file: '%s', optional: %v}", s.cert, s.key, optional)
}

func TestOnePortTurnsTLSOnAndOffAndKeepsItsClients(t *testing.T) {
	tier.Needs(t, tier.Foreign, tier.Race)
	t.Parallel()
	certs := newTestCerts(t)
	file := func(tls string) string {
		return fmt.Sprintf(`listeners:
- {address: '127.0.0.1:0', tls: %[1]s}
- {address: '127.0.0.1:0', tls: %[1]s, mode: replica}
- {address: '127.0.0.1:0', tls: %[1]s, mode: sentinel}
pools: {main: {embedded: 1}}
`, tls)
	}
	r := startReloadable(t, file("false"))
	var held []*wire
	for _, step := range []struct {
		tls           string
		plain, secure bool
	}{{"false", true, false}, {certs.setting(true), true, true}, {certs.setting(false), false, true}, {certs.setting(true), true, true}, {"false", true, false}} {
		r.reload(file(step.tls))
		for _, address := range r.app.Addresses() {
			if plain := dial(t, address); step.plain {
				held = append(held, plain)
			} else {
				expect(t, "without TLS", plain.do("PING"), "-ERR this address speaks TLS only\r\n")
			}
			if step.secure {
				held = append(held, dialTLS(t, address, certs.client(t, "", "")))
			}
		}
		for _, w := range held {
			expect(t, "with tls: "+step.tls, w.do("PING"), "+PONG\r\n")
		}
	}
}
