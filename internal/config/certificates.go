package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"
)

// maxPEM is the maximum size of a file with certificates or keys.
const maxPEM = MiB

// CertificateFiles has the paths of the PEM files for a listener, for the servers of a pool or quorum, or for the
// collector of traces. A path is empty if there is no such file.
type CertificateFiles struct {
	Cert, Key, CA string
	// keyOfCA is the configuration key that sets the path CA: ca_file or client_ca_file.
	keyOfCA string
}

// PEM has the contents of the files in CertificateFiles. Two values of this type can be compared with ==.
type PEM struct{ Cert, Key, CA string }

// Credentials are the parsed contents of CertificateFiles. They are immutable.
type Credentials struct {
	// Certificates has the certificate that Ringmain presents. It is empty if there is none.
	Certificates []tls.Certificate
	// CAs has the certificates from the file CertificateFiles.CA. It is nil if there is no such file.
	CAs *x509.CertPool
}

// CertificateError is an error in one of the files. Its text contains nothing from the file.
type CertificateError struct {
	// Key is the configuration key of the file, such as key_file.
	Key string
	Err error
}

func (e *CertificateError) Error() string { return e.Key + ": " + e.Err.Error() }

// Unwrap returns the error of the file system or of crypto/tls.
func (e *CertificateError) Unwrap() error { return e.Err }

// Files returns the paths of the certificate files of a listener.
func (t *ListenerTLS) Files() CertificateFiles {
	return CertificateFiles{t.CertFile, t.KeyFile, t.ClientCAFile, "client_ca_file"}
}

// Files returns the paths of the certificate files for connections to servers.
func (t *PoolTLS) Files() CertificateFiles {
	return CertificateFiles{t.CertFile, t.KeyFile, t.CAFile, "ca_file"}
}

// The weaker values of PoolTLS.Verify.
const (
	VerifyCA   = "ca"
	VerifyNone = "none"
)

// ChecksName reports whether the name of a server must be in its certificate.
func (t *PoolTLS) ChecksName() bool { return t.Verify != VerifyCA && t.Verify != VerifyNone }

// pemFile is one of the CertificateFiles, with its setting and its field of a PEM.
type pemFile struct {
	key, name string
	text      *string
}

func (f CertificateFiles) with(p *PEM) []pemFile {
	return []pemFile{{"cert_file", f.Cert, &p.Cert}, {"key_file", f.Key, &p.Key}, {f.keyOfCA, f.CA, &p.CA}}
}

// Read reads the files, and refuses damaged ones. The error is a CertificateError.
func (f CertificateFiles) Read() (p PEM, err error) {
	for _, file := range f.with(&p) {
		if file.name == "" {
			continue
		}
		data, err := smallFile(file.name, maxPEM)
		if err != nil {
			return PEM{}, &CertificateError{file.key, err}
		}
		*file.text = PlainText(data)
		if err := CheckPEM(*file.text); err != nil {
			return PEM{}, &CertificateError{file.key, fmt.Errorf("%q %w", clip(file.name), err)}
		}
	}
	return p, nil
}

// Unused returns a warning for each file with a block that has no effect, see UnusedPEM. The other blocks may well suffice.
func (f CertificateFiles) Unused(p PEM) (warnings []*CertificateError) {
	named := map[string]bool{}
	for _, file := range f.with(&p) {
		if clause := UnusedPEM(*file.text); clause != "" && !named[file.name] {
			named[file.name] = true
			warnings = append(warnings, &CertificateError{file.key, fmt.Errorf("in %q, %s", clip(file.name), clause)})
		}
	}
	return warnings
}

// Credentials parses the contents of the files. The error is a CertificateError.
func (f CertificateFiles) Credentials(p PEM) (*Credentials, error) {
	c := &Credentials{}
	if f.Cert != "" {
		pair, err := tls.X509KeyPair([]byte(p.Cert), []byte(p.Key))
		if err != nil {
			return nil, &CertificateError{f.keyToBlame(p), fmt.Errorf("%q with %q: %w", clip(f.Cert), clip(f.Key), err)}
		}
		c.Certificates = []tls.Certificate{pair}
	}
	if f.CA != "" {
		c.CAs = x509.NewCertPool()
		if !c.CAs.AppendCertsFromPEM([]byte(p.CA)) {
			return nil, &CertificateError{f.keyOfCA, fmt.Errorf("%q contains no certificate in PEM format", clip(f.CA))}
		}
	}
	return c, nil
}

// keyToBlame is called if the certificate and the private key cannot be used together. It returns the setting that the
// error message must name: cert_file or key_file.
func (f CertificateFiles) keyToBlame(p PEM) string {
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(p.Cert)) {
		return "cert_file"
	}
	return "key_file"
}

// Certificate is a certificate that Ringmain presents.
type Certificate struct {
	// Path is the path of the certificate in the configuration, such as listeners[0].tls.cert_file.
	Path string
	// Name is a name that the certificate is valid for.
	Name string
	// The certificate is valid from NotBefore to NotAfter.
	NotBefore, NotAfter time.Time
}

// readCertificates reads all files with certificates and private keys, so that Ringmain finds errors in these files
// before it serves clients. For each certificate that Ringmain presents, it adds a description to c.Certificates.
func (c *Config) readCertificates() Problems {
	v := &validator{}
	for i := range c.Listeners {
		if t := &c.Listeners[i].Secure; t.On && t.CertFile != "" {
			c.readCertificate(v, fmt.Sprintf("listeners[%d].tls", i), t.Files())
		}
	}
	c.eachServerTLS(func(path string, t *PoolTLS) { c.readCertificate(v, path, t.Files()) })
	c.readCertificate(v, "tracing", c.Tracing.Files())
	return v.problems
}

// eachServerTLS calls f for each section that turns TLS on for connections to other programs.
func (c *Config) eachServerTLS(f func(path string, t *PoolTLS)) {
	visit := func(path string, t *PoolTLS) {
		if t.On {
			f(path+".tls", t)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		visit(join("pools", name), &c.Pools[name].Secure)
		visit(join("pools", name)+".sentinel", &c.Pools[name].Sentinel.Secure)
		c.Pools[name].eachAccess(join("pools", name), func(path string, s *ServerAccess) { visit(path, &s.Secure) })
	}
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		visit(join("quorums", name), &c.Quorums[name].Secure)
	}
	visit("topology.etcd", &c.Topology.Etcd.Secure)
	visit("topology.zookeeper", &c.Topology.ZooKeeper.Secure)
	visit("topology.raft", &c.Topology.Raft.Secure)
}

// readCertificate reads the files in f, and reports errors to v. If Ringmain presents a certificate from these files,
// readCertificate adds this certificate to c.Certificates. path is the path of the configuration section that names the
// files. Blocks without effect go to c.Warnings.
func (c *Config) readCertificate(v *validator, path string, f CertificateFiles) {
	if (f.Cert == "") != (f.Key == "") {
		return // one of the two files is missing, which the validation has already reported
	}
	p, err := f.Read()
	var loaded *Credentials
	if err == nil {
		loaded, err = f.Credentials(p)
	}
	unused := f.Unused(p)
	if bad := (*CertificateError)(nil); errors.As(err, &bad) {
		text := bad.Err.Error()
		for _, u := range unused { // the likely cause
			text += "; " + u.Err.Error()
		}
		v.problem(path+"."+bad.Key, "%s", text)
		return
	}
	for _, u := range unused {
		c.Warnings = append(c.Warnings, Problem{Path: path + "." + u.Key, Message: u.Err.Error()})
	}
	for _, pair := range loaded.Certificates {
		leaf := pair.Leaf
		c.Certificates = append(c.Certificates, Certificate{path + ".cert_file", CertificateName(leaf), leaf.NotBefore, leaf.NotAfter})
	}
}

// CertificateName returns one of the names that a certificate is valid for.
func CertificateName(leaf *x509.Certificate) string {
	switch {
	case len(leaf.DNSNames) > 0:
		return clip(leaf.DNSNames[0])
	case leaf.Subject.CommonName != "":
		return clip(leaf.Subject.CommonName)
	case len(leaf.IPAddresses) > 0:
		return leaf.IPAddresses[0].String()
	}
	return "no name"
}

// certificateWarnings returns warnings about certificates that have expired or are not valid yet.
func (c *Config) certificateWarnings(now time.Time) []Problem {
	w := &validator{}
	for _, cert := range c.Certificates {
		switch {
		case now.After(cert.NotAfter):
			w.problem(cert.Path, "the certificate for %q has expired on %s, so connections may be refused", cert.Name, cert.NotAfter.UTC().Format(time.DateTime))
		case now.Before(cert.NotBefore):
			w.problem(cert.Path, "the certificate for %q is not valid before %s, so connections may be refused", cert.Name, cert.NotBefore.UTC().Format(time.DateTime))
		}
	}
	return w.problems
}

// smallFile reads a regular file of at most limit bytes. It refuses pipes and devices, because reading from them
// sometimes never ends.
func smallFile(name string, limit Size) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, fileError(name, err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%q is not a regular file", clip(name))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, fileError(name, err)
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return nil, fileError(name, err)
	}
	if Size(len(data)) > limit {
		return nil, fmt.Errorf("%q is longer than %v", clip(name), limit)
	}
	return data, nil
}
