package integration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
)

// guardedServer is a server with a password, which can turn TLS on and off on its one port.
type guardedServer struct {
	*redistest.Server
	t      *testing.T
	socket string // for the test itself, which also has its own account
}

// startGuarded starts n servers without TLS.
func startGuarded(t *testing.T, certs *testCerts, password string, n int) (list []*guardedServer) {
	t.Helper()
	options := []string{"tls-cert-file", certs.cert, "tls-key-file", certs.key, "tls-ca-cert-file", certs.ca, "tls-auth-clients", "no"}
	for range n {
		g := &guardedServer{t: t, socket: filepath.Join(redistest.SocketDir(t), "admin")}
		g.Server = redistest.Start(t, slices.Concat(options, noSyncDelay, []string{"unixsocket", g.socket})...)
		_, err := g.Do("ACL", "SETUSER", "test", "on", ">test", "+@all")
		succeed(t, err)
		g.do("CLIENT", "KILL", "TYPE", "normal")
		g.do("CONFIG", "SET", "requirepass", password)
		list = append(list, g)
	}
	return list
}

func (s *guardedServer) do(args ...any) string {
	s.t.Helper()
	admin := redis.NewClient(&redis.Options{Network: "unix", Addr: s.socket, Username: "test", Password: "test", Protocol: 2, ReadTimeout: testTimeout})
	defer func() { _ = admin.Close() }()
	reply, err := admin.Do(s.t.Context(), args...).Result()
	succeed(s.t, err)
	return fmt.Sprint(reply)
}

func (s *guardedServer) turnTLSOn() {
	s.t.Helper()
	s.do("CONFIG", "SET", "port", 0, "tls-port", s.Port(), "tls-replication", "yes")
}

// addTLSPort opens a second port, and returns its address.
func (s *guardedServer) addTLSPort() string {
	s.t.Helper()
	address := redistest.FreeAddress(s.t)
	_, port, _ := net.SplitHostPort(address)
	s.do("CONFIG", "SET", "tls-port", port)
	return address
}

// expectNoWrongLogin fails if the server has rejected a password.
func (s *guardedServer) expectNoWrongLogin() {
	s.t.Helper()
	expect(s.t, "ACL LOG of "+s.Addr(), s.do("ACL", "LOG"), "[]")
}

// inPairs returns nodes with one replica each.
func inPairs(list []*guardedServer) (nodes []string) {
	for i := 0; i < len(list); i += 2 {
		nodes = append(nodes, nodeAt(nodeName(i/2), list[i], 1)+" "+list[i+1].Addr())
	}
	return nodes
}

// fileWithSecret returns the path of a new file with this text.
func fileWithSecret(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	succeed(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// requiredTLS and optionalTLS return a setting of a pool.
func (s *testCerts) requiredTLS() string { return "tls: {ca_file: '" + s.ca + "'}" }
func (s *testCerts) optionalTLS() string { return "tls: {ca_file: '" + s.ca + "', optional: true}" }
