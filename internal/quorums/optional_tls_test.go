package quorums

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/certtest"
)

// startMixedQuorum runs a quorum with optional TLS, of whose servers only the last has TLS.
func startMixedQuorum(t *testing.T) *testQuorum {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	ca := filepath.Join(dir, "ca.crt")
	authority, err := certtest.NewAuthority("test")
	must(err)
	must(os.WriteFile(ca, authority.PEM(), 0o600))
	certificate, err := authority.Issue("server", time.Hour)
	must(err)
	cert, key, err := certificate.Write(dir, "server")
	must(err)
	servers, addresses := startServers(t, slices.Concat(durable, []string{"tls-cert-file", cert, "tls-key-file", key, "tls-auth-clients", "no"})...)
	_, err = servers[2].Do("CONFIG", "SET", "port", 0, "tls-port", servers[2].Port())
	must(err)
	return startQuorum(t, servers, addresses, fmt.Sprintf("tls: {ca_file: '%s', server_name: server, optional: true},", ca))
}

func TestServersWithAndWithoutTLSVoteWhileItIsOptional(t *testing.T) {
	r := startMixedQuorum(t)
	if _, err := Initialise(t.Context(), r.cfg, "safe", InitOptions{AtOnce: true}); err != nil {
		t.Fatal(err)
	}
	for i := range r.servers {
		r.awaitBarred(i, "")
	}

	required := *r.cfg.Quorums["safe"]
	required.Secure.Optional, required.Timeouts.Connect = false, 2*config.Second
	err := LostServers(t.Context(), r.cfg, &config.Config{Quorums: map[string]*config.Quorum{"safe": &required}}, r.all.Passwords)
	if text := fmt.Sprint(err); strings.Count(text, "it answers without TLS") != 2 || strings.Contains(text, r.servers[2].Addr()) {
		t.Errorf("requiring TLS would lose two servers, but the trial says: %v", err)
	}
}
