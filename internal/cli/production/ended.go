package production

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"
)

// endedHosts returns the machines whose certificates have ended.
func (s *Setup) endedHosts() []string {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(host string) bool {
		return !HasEnded(s.folders[host][hostCertificate].text, s.folders[host][authorityCertificate].text)
	})
}

// isHeldUpByEnd reports whether a change cannot be finished, because all certificates have ended. A new authority must not wait for it then.
func (s *Setup) isHeldUpByEnd() bool {
	return s.HasTLS() && s.IsChanging() && !s.isChangingAuthority() && len(s.endedHosts()) == len(s.Hosts)
}

// replaceAuthorityAtOnce changes to the operator's certificates in dir, or to a new authority if dir is "". It takes no step.
func (s *Setup) replaceAuthorityAtOnce(dir string) error {
	c, err := newCertificates(s.Hosts, dir)
	if err != nil {
		return err
	}
	s.prepare(c)
	if !c.has(authorityKey) {
		delete(s.top, nextFolder+authorityKey) // from turning TLS on
	}
	s.notef("All certificates have ended, so the new authority takes no steps. Applications need the new ca.crt. The earlier change is still under way.")
	return errors.Join(s.trustOnlyNextAuthority(), s.useNextCertificates())
}

// hasEndedInRotation reports whether certificates have ended while the authority changes. No step can be applied until they are replaced.
func (s *Setup) hasEndedInRotation() bool { return s.isChangingAuthority() && len(s.endedHosts()) > 0 }

// renewInRotation replaces these certificates by ones of the next authority. It takes no step, because the first has made the machines trust that.
func (s *Setup) renewInRotation() error {
	if key, isOwn := s.top[nextFolder+authorityKey]; isOwn { // the prepared ones may have ended, too
		c, err := issue(s.Hosts, s.top[nextFolder+authorityCertificate], key)
		if err != nil {
			return err
		}
		s.prepare(c)
	}
	if err := s.replaceEndedCertificates(); err != nil || len(s.endedHosts()) == 0 {
		return err
	}
	return errors.New("the certificates of the next authority have ended, too: bring new ones from it with --certificates DIR")
}

// replaceEndedCertificates gives these machines their next certificates. Nobody accepts ended ones, so waiting would only prolong the outage.
func (s *Setup) replaceEndedCertificates() error {
	ended := s.endedHosts()
	if len(ended) > 0 {
		s.notef("The certificates of %s have ended, so they already get those of the new authority. Applications need the new ca.crt to connect there.",
			strings.Join(ended, ", "))
	}
	return s.useNextCertificatesOn(ended)
}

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
