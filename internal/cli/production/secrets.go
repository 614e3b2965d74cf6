package production

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"time"
)

// raftName is the name in the certificate of the Raft members.
const raftName = "ringmain-raft"

// The files with secrets that need special care.
const (
	ServerPasswordFile = "server-password"
	serverLoginFile    = "server-login.conf" // the same password, for the servers
	tokenFile          = "token"
	raftCertificate    = "raft.crt"
	raftKey            = "raft.key"
)

// newPassword returns a file with a password. It has only letters and digits, so URLs need no escapes.
func newPassword() file { return file{rand.Text() + "\n", secret} }

// newPasswords returns the files with the passwords of a set-up.
func newPasswords() folder {
	f := folder{tokenFile: newPassword()}
	for _, name := range []string{"password", "admin-password", "sentinel-password", ServerPasswordFile} {
		f[name] = newPassword()
		f[previousOf(name)] = f[name]
	}
	f[serverLoginFile] = file{"requirepass " + f[ServerPasswordFile].text, secret}
	return f
}

// newRaftKey returns the key and the self-signed certificate with which Raft members recognise each other. They share both, so there
// is no authority to guard. The certificate never expires, because all failovers would end on that day.
func newRaftKey() (folder, error) {
	certificate, key, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: raftName}, DNSNames: []string{raftName},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, nil)
	return folder{raftCertificate: certificate, raftKey: key}, err
}
