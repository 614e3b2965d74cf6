package redistest

import (
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"ringmain/internal/testkit/tier"
)

// StartEtcd starts an etcd server, which runs until the end of the test. flags are further arguments. With --cert-file among them,
// clients need TLS.
func StartEtcd(t testing.TB, flags ...string) *Server {
	t.Helper()
	tier.All(t, "needs etcd")
	tier.Needs(t, tier.Quiet) // for the fleet that uses it
	peer := "http://127.0.0.1:0"
	scheme := "http://"
	if slices.Contains(flags, "--cert-file") {
		scheme = "https://"
	}
	s, err := Launch(Program{
		Name: "etcd", Path: "etcd", Missing: "etcd not found: run `make deps`",
		Args: func(port int, dir string) ([]string, error) {
			client := scheme + net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
			return append([]string{"--name", "one", "--data-dir", filepath.Join(dir, "data"), "--listen-peer-urls", peer,
				"--initial-advertise-peer-urls", peer, "--initial-cluster", "one=" + peer,
				"--listen-client-urls", client, "--advertise-client-urls", client, "--log-level", "error"}, flags...), nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}
