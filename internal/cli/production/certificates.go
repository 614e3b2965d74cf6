package production

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The files for TLS. Each machine has its certificate and key, and the certificates of the authority. These are also at the top, for
// applications. The key of the set-up's own authority is only there.
const (
	hostCertificate      = "tls.crt"
	hostKey              = "tls.key"
	authorityCertificate = "ca.crt"
	authorityKey         = "ca.key"
)

// How long certificates are valid, in years. Apple's systems refuse those of servers for more than 825 days.
const (
	authorityYears = 20
	hostYears      = 2
)

// certificates has the files of an authority under the names above, and HOST/tls.crt and HOST/tls.key for some hosts.
type certificates = folder

// newCertificates returns the operator's certificates in dir, or those of a new authority if dir is "".
func newCertificates(hosts []string, dir string) (certificates, error) {
	if dir != "" {
		return readCertificates(hosts, dir)
	}
	certificate, key, err := sign(&x509.Certificate{
		Subject:  pkix.Name{CommonName: "Ringmain authority " + rand.Text()[:8]}, // OpenSSL tells authorities apart by their names
		NotAfter: time.Now().AddDate(authorityYears, 0, 0),
		IsCA:     true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
	if err != nil {
		return nil, err
	}
	return issue(hosts, certificate, key)
}

// issue returns new certificates of an authority for hosts.
func issue(hosts []string, certificate, key file) (certificates, error) {
	authority, err := tls.X509KeyPair([]byte(certificate.text), []byte(key.text))
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w; put them back, or begin anew with --rotate authority", authorityCertificate, authorityKey, err)
	}
	c := certificates{authorityCertificate: certificate, authorityKey: key}
	for _, host := range hosts {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: fmt.Sprintf("%.64s", host)}, NotAfter: time.Now().AddDate(hostYears, 0, 0),
			DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
			BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = slices.Insert(template.IPAddresses, 0, ip)
		} else {
			template.DNSNames = slices.Insert(template.DNSNames, 0, host)
		}
		if c[host+"/"+hostCertificate], c[host+"/"+hostKey], err = sign(template, &authority); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// sign returns a certificate with a new key. Without an authority, it signs itself.
func sign(template *x509.Certificate, authority *tls.Certificate) (certificate, key file, _ error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return file{}, file{}, err
	}
	if authority == nil {
		authority = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	if template.NotBefore.IsZero() {
		template.NotBefore = time.Now().AddDate(0, 0, -1) // for clocks that are behind
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, private.Public(), authority.PrivateKey)
	if err != nil {
		return file{}, file{}, err
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	return file{string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})), plain},
		file{string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})), secret}, err
}

// readCertificates reads and checks the operator's files: ca.crt, and for each host HOST.crt and HOST.key, or else tls.crt and tls.key.
func readCertificates(hosts []string, dir string) (certificates, error) {
	const needs = "--certificates needs a folder with ca.crt, and with HOST.crt and HOST.key for each machine, or tls.crt and tls.key for all"
	authority, err := readFile(filepath.Join(dir, authorityCertificate))
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, needs)
	}
	c := certificates{authorityCertificate: bundle(authority)}
	for _, host := range hosts {
		base := filepath.Join(dir, host)
		certificate, err := readFile(base + ".crt")
		if shared, errShared := readFile(filepath.Join(dir, hostCertificate)); errors.Is(err, fs.ErrNotExist) && errShared == nil {
			base, certificate, err = filepath.Join(dir, "tls"), shared, nil
		}
		var key file
		if err == nil {
			key, err = readFile(base + ".key")
		}
		if err != nil {
			return nil, fmt.Errorf("%w; %s", err, needs)
		}
		c[host+"/"+hostCertificate], c[host+"/"+hostKey] = bundle(certificate), file{key.text, secret}
		if err := verify(c, host, authority); err != nil {
			return nil, fmt.Errorf("%s.crt does not do for %s: %w. It must be valid now, have this name among its alternative names, and match its key, "+
				"which has no passphrase. Intermediate certificates follow it in its file, and ca.crt has the root, all in PEM format", base, host, err)
		}
	}
	return c, nil
}

// verify returns an error unless both proxies and replicas that trust an authority accept a host's certificate.
func verify(c certificates, host string, authority file) error {
	pair, err := tls.X509KeyPair([]byte(c[host+"/"+hostCertificate].text), []byte(c[host+"/"+hostKey].text))
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Intermediates.AppendCertsFromPEM([]byte(bundle(c[host+"/"+hostCertificate], authority).text))
	for _, block := range certificatesIn(authority) {
		// Unlike Go, a replica does not end its search at an intermediate certificate.
		if one, err := x509.ParseCertificate(block.Bytes); err == nil && slices.Equal(one.RawIssuer, one.RawSubject) {
			options.Roots.AddCert(one)
		}
	}
	_, err = pair.Leaf.Verify(options)
	return err
}

func certificatesIn(f file) (blocks []*pem.Block) {
	for block, rest := pem.Decode([]byte(f.text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// bundle returns the certificates in some files, each once, and nothing else that these have, such as a key.
func bundle(files ...file) file {
	var texts []string
	for _, f := range files {
		for _, block := range certificatesIn(f) {
			if text := string(pem.EncodeToMemory(block)); !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		}
	}
	return file{strings.Join(texts, ""), plain}
}
