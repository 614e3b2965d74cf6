package production

import (
	"crypto/x509"
	"errors"
	"time"
)

// VerifyDespiteEnd checks a certificate, which its issuers follow in chain, as if neither these nor the authorities had an end. Signatures
// count as usual, and so does the name unless it is "". authorities is a PEM text, or "" for those of the system.
func VerifyDespiteEnd(chain []*x509.Certificate, authorities, name string) error {
	return verifyChain(prolonged(chain), prolonged(parseCertificates(authorities)), name)
}

// HasEnded reports whether a certificate is only invalid because it, an issuer or its authority has ended. Both arguments are PEM texts.
func HasEnded(certificate, authorities string) bool {
	chain := parseCertificates(certificate)
	return verifyChain(chain, parseCertificates(authorities), "") != nil && VerifyDespiteEnd(chain, authorities, "") == nil
}

func verifyChain(chain, authorities []*x509.Certificate, name string) error {
	if len(chain) == 0 {
		return errors.New("there is no certificate")
	}
	options := x509.VerifyOptions{DNSName: name, Intermediates: poolOf(chain[1:])}
	if len(authorities) > 0 {
		options.Roots = poolOf(authorities)
	}
	_, err := chain[0].Verify(options)
	return err
}

// prolonged returns copies that end tomorrow. Their signatures stay valid, because these cover the encoded form.
func prolonged(list []*x509.Certificate) (copies []*x509.Certificate) {
	for _, certificate := range list {
		longer := *certificate
		longer.NotAfter = time.Now().AddDate(0, 0, 1)
		copies = append(copies, &longer)
	}
	return copies
}

func poolOf(list []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range list {
		pool.AddCert(certificate)
	}
	return pool
}

func parseCertificates(text string) (list []*x509.Certificate) {
	for _, block := range certificatesIn(file{text: text}) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, certificate)
		}
	}
	return list
}
