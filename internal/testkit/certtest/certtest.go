// Package certtest creates certificates for tests and benchmarks.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

// Authority is a certificate authority.
type Authority struct {
	Name string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// Certificate is a certificate and its key, in PEM.
type Certificate struct{ Cert, Key []byte }

// lastSerial is the serial number of the newest certificate.
var lastSerial atomic.Int64

// NewAuthority returns a new certificate authority.
func NewAuthority(name string) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(lastSerial.Add(1)), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{Name: name, cert: cert, key: key}, err
}

// PEM returns the certificate of the authority.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// Pool returns a certificate pool that contains only this authority.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return pool
}

// Issue creates a certificate that clients and servers can use. It contains the hosts 127.0.0.1, ::1, localhost and name.
// The certificate became valid an hour ago, and expires after the duration validFor. If validFor is negative, the
// certificate has already expired.
func (a *Authority) Issue(name string, validFor time.Duration) (*Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(lastSerial.Add(1)), Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(min(0, validFor) - time.Hour), NotAfter: now.Add(validFor),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    []string{"localhost", name},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return &Certificate{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}),
	}, nil
}

// TLS converts the certificate for crypto/tls.
func (c *Certificate) TLS() (tls.Certificate, error) { return tls.X509KeyPair(c.Cert, c.Key) }

// Write writes the certificate and its key to name.crt and name.key in dir, and returns the paths.
func (c *Certificate) Write(dir, name string) (cert, key string, err error) {
	cert, key = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	if err := replace(cert, c.Cert); err != nil {
		return "", "", err
	}
	return cert, key, replace(key, c.Key)
}

// Write writes the authority's certificate to name.crt in dir, and returns the path.
func (a *Authority) Write(dir, name string) (string, error) {
	path := filepath.Join(dir, name+".crt")
	return path, replace(path, a.PEM())
}

// replace replaces a file atomically.
func replace(path string, data []byte) error {
	next := path + ".next"
	if err := os.WriteFile(next, data, 0o600); err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	return os.Rename(next, path)
}

// MutualTLS returns configurations for a server and a client that check each other's certificate.
func MutualTLS() (server, client *tls.Config, err error) {
	a, err := NewAuthority("both")
	if err != nil {
		return nil, nil, err
	}
	issued, err := a.Issue("localhost", time.Hour)
	if err != nil {
		return nil, nil, err
	}
	cert, err := issued.TLS()
	if err != nil {
		return nil, nil, err
	}
	certs := []tls.Certificate{cert}
	return &tls.Config{Certificates: certs, ClientCAs: a.Pool(), ClientAuth: tls.RequireAndVerifyClientCert},
		&tls.Config{Certificates: certs, RootCAs: a.Pool(), ServerName: "127.0.0.1"}, nil
}
