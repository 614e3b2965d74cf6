package integration

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// awaitPage waits until a page at admin.address has all these parts.
func (r *reloadable) awaitPage(t *testing.T, path string, parts ...string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s has %q", path, parts), func() bool {
		response, err := http.Get("http://" + r.app.AdminAddresses()[0] + path)
		succeed(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		succeed(t, err)
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(string(body), part) })
	})
}

func TestCertificatesThatEndAreReportedUntilTheyAreRenewed(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	certs := newTestCerts(t)
	files := certs.files()
	files.Cert, files.Key = certs.issue(t, "back", 15*time.Minute)
	server := redistest.StartTLS(t, files, "tls-auth-clients", "no")
	cert, key := certs.issue(t, "front", -time.Minute)
	r := startReloadable(t, fmt.Sprintf(`
listeners: [{address: '127.0.0.1:0', tls: {cert_file: %s, key_file: %s}}]
admin: {address: '127.0.0.1:0'}
pools: {main: {nodes: ['%s'], addresses: [{address: '%[3]s', tls: {ca_file: %s}}]}}
`, cert, key, server.Addr(), files.CA))
	r.awaitPage(t, "/api/status", `"critical","kind":"certificate_ends"`, "of listeners[0].tls.cert_file has ended", "#a-certificate-ends-soon")
	r.awaitPage(t, "/metrics", `ringmain_certificate_urgency{server="`+server.Addr()+`",setting="pools.main.addresses[0].tls"} 1`)

	certs.issue(t, "front", time.Hour)
	r.awaitPage(t, "/api/status", `"warning","kind":"certificate_ends"`, "of server "+server.Addr()+" ends")
	newCert, newKey := certs.issue(t, "renewed", time.Hour)
	if reply := dialTLS(t, server.Addr(), certs.client(t, "", "")).do("CONFIG", "SET", "tls-cert-file", newCert, "tls-key-file", newKey); reply != "+OK\r\n" {
		t.Fatal(reply)
	}
	r.awaitPage(t, "/api/status", allIsWell)

	for _, life := range []time.Duration{-time.Minute, time.Hour} {
		certs.issue(t, "front", life)
		r.reload(r.text)
		if _, err := tryTLS(t, r.addr, certs.client(t, "", "")); (err == nil) != (life > 0) {
			t.Errorf("right after a reload with a certificate for %v: %v", life, err)
		}
	}
}

func TestServerWhoseCertificateHasEndedBeforeTheStartIsReported(t *testing.T) {
	t.Parallel()
	certs := newTestCerts(t)
	files := certs.files()
	files.Cert, files.Key = certs.issue(t, "back", -time.Minute)
	server := redistest.StartTLS(t, files)
	const front = "listeners: ['127.0.0.1:0']\nadmin: {address: '127.0.0.1:0'}\n"
	r := startReloadable(t, front+certs.pool(server))
	r.awaitPage(t, "/api/status", "of server "+server.Addr()+" has ended")
}
