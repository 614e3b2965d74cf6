package store

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/storetest"
)

func TestEtcdIsAStore(t *testing.T) {
	s := OpenEtcd(EtcdSettings{Endpoints: []string{"127.0.0.1:1", redistest.StartEtcd(t).Addr()}, Prefix: "ringmain/", Timeout: 20 * time.Second})
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, _, err := s.Register("x").Load(t.Context()); err == nil {
		t.Error("an endpoint that refuses connections has answered")
	}
	storetest.Conforms(t, s) // on the other endpoint
}

// startSecureEtcd starts etcd with the user root, whose password is "secret", behind a proxy that adds TLS. It
// returns settings for it, without a password.
func startSecureEtcd(t *testing.T) EtcdSettings {
	t.Helper()
	address := redistest.StartEtcd(t).Addr()
	api, root := open(t, EtcdSettings{}).api, bytesField(1, []byte("root"))
	for _, step := range []struct {
		method string
		a, b   []byte
	}{{"UserAdd", root, bytesField(2, []byte("secret"))}, {"UserGrantRole", root, bytesField(2, []byte("root"))}, {"AuthEnable", nil, nil}} {
		if _, err := api.call(t.Context(), etcdMember{url: "http://" + address}, "Auth/"+step.method, step.a, step.b); err != nil {
			t.Fatalf("%s: %v", step.method, err)
		}
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = api.Transport
	front := httptest.NewUnstartedServer(proxy)
	front.EnableHTTP2 = true
	front.StartTLS()
	t.Cleanup(front.Close)
	return EtcdSettings{Endpoints: []string{front.Listener.Addr().String()}, Username: "root", Prefix: "x/", Timeout: 20 * time.Second,
		TLS: func(string) *tls.Config { return front.Client().Transport.(*http.Transport).TLSClientConfig }}
}

func TestEtcdWithLoginAndTLS(t *testing.T) {
	set, password := startSecureEtcd(t), "wrong"
	set.Password = func() string { return password }
	s := OpenEtcd(set).(*etcd)
	t.Cleanup(func() { _ = s.Close() })
	if _, _, err := s.Register("x").Load(t.Context()); err == nil {
		t.Error("a wrong password is accepted")
	}
	password = "secret"
	storetest.Conforms(t, s)
	expired := "expired"
	s.token.Store(&expired)
	if _, _, err := s.Register("x").Load(t.Context()); err != nil {
		t.Errorf("after the login has expired: %v", err)
	}
}

func TestEtcdAcceptsThePreviousPassword(t *testing.T) {
	set := startSecureEtcd(t)
	set.Password = func() string { return "new" } // which etcd does not accept yet
	set.NextPassword = func(rejected []string) (string, bool) { return "secret", !slices.Contains(rejected, "secret") }
	s := OpenEtcd(set)
	t.Cleanup(func() { _ = s.Close() })
	if _, _, err := s.Register("x").Load(t.Context()); err != nil {
		t.Error(err)
	}
}
