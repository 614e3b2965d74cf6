package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// selfSigned returns the files of a certificate without any name, which has signed itself.
func selfSigned(t *testing.T) redistest.TLSFiles {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	succeed(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	template.Subject.Organization = []string{"a service"}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	succeed(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	succeed(t, err)
	write := func(kind string, b []byte) string {
		file := filepath.Join(t.TempDir(), "file.pem")
		succeed(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}), 0o600))
		return file
	}
	file := write("CERTIFICATE", certificate)
	return redistest.TLSFiles{Cert: file, CA: file, Key: write("PRIVATE KEY", private)}
}

func TestASelfSignedCertificateIsPinnedOrNotChecked(t *testing.T) {
	t.Parallel()
	own, other := selfSigned(t), selfSigned(t)
	server := redistest.StartTLS(t, own, "tls-auth-clients", "no")
	text := func(tls string) string {
		return poolText("nodes: ['%s'], health: {timeout: 10s}, timeouts: {connect: 10s}, tls: {%s}", server.Addr(), tls)
	}
	for tls, works := range map[string]bool{
		"": false, "ca_file: " + own.CA: false, "verify: ca, ca_file: " + other.CA: false, "verify: ca, ca_file: " + own.CA: true, "verify: none": true,
	} {
		r := startFrom(t, text(tls))
		if reply := dial(t, r.Addr()).do("SET", "k", "v"); (reply == "+OK\r\n") != works {
			t.Errorf("with {%s}: %q", tls, reply)
		}
		r.stop()
	}
	operatorWith(t, text("")).refuses("set tls.verify: ca", "check", "--servers")
	operatorWith(t, text("verify: none")).prints("warning: ", "check", "--offline")
	operatorWith(t, text("verify: ca")).refuses("ca_file: is required", "check", "--offline")
}

func TestSentinelsWithTLSNameAPrimaryWithoutRole(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	files, primary := selfSigned(t), redistest.Start(t)
	_, port := hostPort(imitate(t, primary, "ROLE").Addr())
	program, err := redistest.Redis()
	succeed(t, err)
	program.Ready, program.Args = nil, func(own int, dir string) ([]string, error) {
		file := filepath.Join(dir, "sentinel.conf")
		return []string{file, "--sentinel"}, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport 0\ntls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-auth-clients no\n"+
			"sentinel monitor one 127.0.0.1 %s 1\n", own, files.Cert, files.Key, port), 0o600)
	}
	text := poolText("discovery: sentinel, nodes: [{name: a, master: one}], health: {timeout: 10s}, sentinel: {addresses: ['%s'], tls: {verify: ca, ca_file: %s}}",
		redistest.StartProgram(t, program).Addr(), files.CA)
	w := dial(t, startFrom(t, text).Addr())
	eventually(t, "the primary is used", func() bool { return w.do("SET", "k", "v") == "+OK\r\n" })
	operatorWith(t, text).prints("127.0.0.1:"+port, "check", "--servers")
}
