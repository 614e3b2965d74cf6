package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/certtest"
)

func authority(t *testing.T) *certtest.Authority {
	t.Helper()
	a, err := certtest.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// issue writes a certificate and its key, and returns the paths of both files.
func issue(t *testing.T, a *certtest.Authority, name string, life time.Duration) (cert, key string) {
	t.Helper()
	c, err := a.Issue(name, life)
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err = c.Write(t.TempDir(), name)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func withListenerTLS(address, cert, key, ca string) string {
	return fmt.Sprintf("listeners:\n  - address: %s\n    tls:\n      cert_file: %s\n      key_file: %s\n      client_ca_file: %s\n"+
		"pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n", address, cert, key, ca)
}

func TestErrorsNameInvalidCertificateFiles(t *testing.T) {
	a := authority(t)
	cert, key := issue(t, a, "one", time.Hour)
	_, otherKey := issue(t, a, "other", time.Hour)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct{ text, want string }{
		"another's key":        {withListenerTLS("127.0.0.1:1", cert, otherKey, ""), "f:5: listeners[0].tls.key_file: "},
		"not a key":            {withListenerTLS("127.0.0.1:1", cert, secret, ""), "f:5: listeners[0].tls.key_file: "},
		"not a certificate":    {withListenerTLS("127.0.0.1:1", secret, key, ""), "f:4: listeners[0].tls.cert_file: "},
		"not an authority":     {withListenerTLS("127.0.0.1:1", cert, key, secret), "f:6: listeners[0].tls.client_ca_file: "},
		"a missing file":       {withListenerTLS("127.0.0.1:1", cert, key, secret+"-not"), "f:6: listeners[0].tls.client_ca_file: "},
		"a pool's authority":   {"pools:\n  main:\n    nodes: ['h:1']\n    tls:\n      ca_file: " + secret, "f:5: pools.main.tls.ca_file: "},
		"a pool's wrong key":   {"pools:\n  main:\n    nodes: ['h:1']\n    tls:\n      cert_file: " + cert + "\n      key_file: " + otherKey, "f:6: pools.main.tls.key_file: "},
		"a key as certificate": {withListenerTLS("127.0.0.1:1", key, key, ""), "f:4: listeners[0].tls.cert_file: "},
		"no client_ca_file":    {withListenerTLS("0.0.0.0:1", cert, key, ""), "f:2: listeners[0].address: "},
	} {
		_, err := Parse("f", []byte(test.text))
		var problems Problems
		if !errors.As(err, &problems) || len(problems) != 1 || !strings.HasPrefix(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}
	}
}

func TestListenerWithClientCertificatesMayBeOpen(t *testing.T) {
	a := authority(t)
	cert, key := issue(t, a, "one", time.Hour)
	ca, err := a.Write(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	c := mustParse(t, withListenerTLS("0.0.0.0:1", cert, key, ca))
	if len(c.Warnings) > 0 || !c.Listeners[0].Secure.On || c.Pools["main"].Secure.On {
		t.Errorf("got %+v", c)
	}
	if len(c.Certificates) != 1 || c.Certificates[0].Path != "listeners[0].tls.cert_file" || c.Certificates[0].Name != "localhost" {
		t.Errorf("certificates: %+v", c.Certificates)
	}
}

func TestExpiredCertificateIsAWarning(t *testing.T) {
	cert, key := issue(t, authority(t), "old", -time.Minute)
	c := mustParse(t, withListenerTLS("127.0.0.1:1", cert, key, ""))
	if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0].Error(), `:4: listeners[0].tls.cert_file: the certificate for "localhost" has expired on `) {
		t.Errorf("got %v", c.Warnings)
	}
}

func TestEmptyMappingTurnsOnTLS(t *testing.T) {
	for text, want := range map[string]bool{"": false, "tls:": false, "tls: {}": true, "tls: {server_name: redis.internal}": true} {
		c := mustParse(t, "pools:\n  main:\n    nodes: [{name: a, address: 'h:1'}]\n    "+text+"\n")
		if got := c.Pools["main"].Secure.On; got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
