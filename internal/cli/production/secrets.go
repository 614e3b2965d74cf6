package production

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"
)

// raftName is the name in the certificate of the Raft members.
const raftName = "ringmain-raft"

// newPasswords returns the files with the passwords of a set-up. These have only letters and digits, so URLs need no escapes.
func newPasswords() folder {
	server := rand.Text()
	return folder{
		"password":          {rand.Text() + "\n", secret},
		"admin-password":    {rand.Text() + "\n", secret},
		"sentinel-password": {rand.Text() + "\n", secret},
		"server-password":   {server + "\n", secret},
		"server-login.conf": {"requirepass " + server + "\n", secret},
	}
}

// newRaftKey returns the key and the self-signed certificate with which Raft members recognise each other. They share both, so there
// is no authority to guard. The certificate never expires, because all failovers would end on that day.
func newRaftKey() (folder, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: raftName}, DNSNames: []string{raftName},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	return folder{
		"raft.crt": {string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})), plain},
		"raft.key": {string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), secret},
	}, nil
}
