package store

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/servererr"
	"ringmain/internal/testkit/certtest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/storetest"
)

const noGateway = "--enable-grpc-gateway=false"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(t *testing.T, set EtcdSettings) *etcd {
	set.Prefix, set.Timeout = "ringmain/", 20*time.Second
	s := OpenEtcd(set)
	t.Cleanup(func() { _ = s.Close() })
	return s.(*etcd)
}

// newHTTP2Server returns a server without TLS, which the caller starts.
func newHTTP2Server(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(server.Close)
	return server
}

// answer sends a gRPC message with one field.
func answer(w http.ResponseWriter, field []byte) {
	w.Header().Set("Grpc-Status", "0")
	_, _ = w.Write(append([]byte{0, 0, 0, 0, byte(len(field))}, field...))
}

// succeeded is the answer to a transaction whose condition holds.
var succeeded = numberField(2, 1)

// refuse sends a gRPC error.
func refuse(w http.ResponseWriter, message string) {
	w.Header().Set("Grpc-Status", "2")
	w.Header().Set("Grpc-Message", message)
}

func TestEtcdWithoutGatewayIsAStore(t *testing.T) {
	s := open(t, EtcdSettings{Endpoints: []string{redistest.StartEtcd(t, noGateway).Addr()}})
	storetest.Conforms(t, s)
}

func TestEtcdWithClientCertificatesAndAccounts(t *testing.T) {
	ca, dir := must(certtest.NewAuthority("ca")), t.TempDir()
	cert, key, err := must(ca.Issue("etcd", time.Hour)).Write(dir, "etcd")
	if err != nil {
		t.Fatal(err)
	}
	address := redistest.StartEtcd(t, noGateway, "--cert-file", cert, "--key-file", key, "--client-cert-auth",
		"--trusted-ca-file", must(ca.Write(dir, "ca")), "--bcrypt-cost", "4").Addr()
	as := func(commonName, username, password string) *etcd {
		cfg := &tls.Config{RootCAs: ca.Pool(), ServerName: "etcd", Certificates: []tls.Certificate{must(must(ca.Issue(commonName, time.Hour)).TLS())}}
		return open(t, EtcdSettings{Endpoints: []string{address}, Username: username, Password: func() string { return password },
			TLS: func(string) *tls.Config { return cfg }})
	}
	text := func(s string) []byte { return bytesField(1, []byte(s)) }
	second := func(s string) []byte { return bytesField(2, []byte(s)) }
	const readWrite = 2
	api := as("root", "", "").api
	for _, step := range []struct {
		method string
		a, b   []byte
	}{
		{"UserAdd", text("root"), second("unused")}, {"RoleAdd", text("root"), nil}, {"UserGrantRole", text("root"), second("root")},
		{"UserAdd", text("proxy"), second("secret")}, {"RoleAdd", text("proxy"), nil}, {"UserGrantRole", text("proxy"), second("proxy")},
		{"RoleGrantPermission", text("proxy"), bytesField(2, numberField(1, readWrite), second("ringmain/"), bytesField(3, []byte("ringmain0")))},
		{"UserAdd", text("guest"), second("secret")}, {"AuthEnable", nil, nil},
	} {
		if _, err := api.call(t.Context(), etcdMember{url: "https://" + address}, "Auth/"+step.method, step.a, step.b); err != nil {
			t.Fatalf("%s: %v", step.method, err)
		}
	}
	storetest.Conforms(t, as("unknown", "proxy", "secret"))
	for name, c := range map[string]struct {
		store *etcd
		want  string // in the error
	}{
		"certificate of the account":     {as("proxy", "", ""), ""},
		"certificate of another account": {as("guest", "proxy", "secret"), ""},
		"certificate without a name":     {as("", "proxy", "secret"), ""},
		"wrong password":                 {as("unknown", "proxy", "wrong"), "rejects the user or the password"},
		"no permission":                  {as("unknown", "guest", "secret"), `readwrite on the prefix "ringmain/"`},
		"no login":                       {as("unknown", "", ""), "topology.etcd.auth"},
	} {
		_, swapped, err := c.store.Register(name).Swap(t.Context(), 0, "text")
		if c.want == "" && (err != nil || !swapped) || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: swapped is %v, and the error %v", name, swapped, err)
		}
		if rejected := errors.Is(err, servererr.ErrLoginRejected); rejected != (name == "wrong password") {
			t.Errorf("%s: counts as a rejected login: %v", name, rejected)
		}
	}
	s, expired := as("unknown", "proxy", "secret"), "expired"
	s.token.Store(&expired)
	if _, _, err := s.Register("x").Load(t.Context()); err != nil {
		t.Errorf("after the login has expired: %v", err)
	}
}

func TestBrokenAnswersAreErrorsAndNoSwapIsRepeated(t *testing.T) {
	for name, c := range map[string]struct{ status, body string }{
		"no status":      {"", "\x00\x00\x00\x00\x00"},
		"no message":     {"0", ""},
		"cut short":      {"0", "\x00\x00\x00\x00\x09\x10\x01"},
		"compressed":     {"0", "\x01\x00\x00\x00\x02\x10\x01"},
		"broken field":   {"0", "\x00\x00\x00\x00\x02\x12\x09"},
		"another server": {"", "{}"},
	} {
		var requests atomic.Int32
		server := newHTTP2Server(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.Header().Set("Grpc-Status", c.status)
			_, _ = w.Write([]byte(c.body))
		})
		server.Start()
		r := open(t, EtcdSettings{Endpoints: []string{server.Listener.Addr().String()}}).Register("x")
		if _, _, err := r.Swap(t.Context(), 0, "text"); !errors.Is(err, errNotEtcd) || requests.Load() != 1 {
			t.Errorf("%s: Swap: %v after %d requests", name, err, requests.Load())
		}
		if _, _, err := r.Load(t.Context()); !errors.Is(err, errNotEtcd) {
			t.Errorf("%s: Load: %v", name, err)
		}
	}
}

func TestReverseProxyWithoutHTTP2IsNamedAsTheCause(t *testing.T) {
	const cause = "that a reverse proxy, if any, passes HTTP/2"
	behind := &url.URL{Scheme: "http", Host: redistest.StartEtcd(t).Addr()}
	for name, start := range map[string]func(*httptest.Server){
		"plain":            (*httptest.Server).Start,
		"TLS":              (*httptest.Server).StartTLS,
		"TLS without ALPN": func(s *httptest.Server) { s.TLS = &tls.Config{NextProtos: []string{}}; s.StartTLS() },
		"HTTP/1 to etcd":   func(s *httptest.Server) { s.EnableHTTP2 = true; s.StartTLS() },
	} {
		front := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(behind))
		start(front)
		set := EtcdSettings{Endpoints: []string{front.Listener.Addr().String()}}
		if front.TLS != nil {
			set.TLS = func(string) *tls.Config { return front.Client().Transport.(*http.Transport).TLSClientConfig }
		}
		if _, _, err := open(t, set).Register("x").Load(t.Context()); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got %v", name, err)
		}
		front.Close()
		if _, _, err := open(t, set).Register("x").Load(t.Context()); err == nil || strings.Contains(err.Error(), cause) {
			t.Errorf("%s, once nothing listens: got %v", name, err)
		}
	}
}
