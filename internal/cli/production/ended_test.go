package production

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"time"
)

// ended returns a certificate with its end in the past.
func ended(t *testing.T, certificate, issuer, issuerKey file) file {
	t.Helper()
	signer, err := tls.X509KeyPair([]byte(issuer.text), []byte(issuerKey.text))
	must(t, err)
	template := parseCertificates(certificate.text)[0]
	template.NotAfter = time.Now().Add(-time.Hour)
	signed, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, template.PublicKey, signer.PrivateKey)
	must(t, err)
	return file{string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})), plain}
}

func TestFirstStepReplacesOnlyTheCertificatesThatHaveEnded(t *testing.T) {
	for _, name := range []string{hostCertificate, authorityCertificate, raftCertificate} {
		s := mustNew(t, three, withEverything())
		f, authority := s.folders["db1"], s.top[authorityCertificate]
		switch name {
		case hostCertificate:
			f[name] = ended(t, f[name], authority, s.top[authorityKey])
		case authorityCertificate:
			s.trust(ended(t, authority, authority, s.top[authorityKey]))
		case raftCertificate:
			s.put(name, ended(t, f[name], f[name], f[raftKey]))
		}
		other := s.folders[three[1]]
		key, memberKey := other[hostKey], other[raftKey]
		must(t, s.Rotate([]string{changeAuthority, changeRaft}))
		if (other[hostKey] != key) != (name == authorityCertificate) || (other[raftKey] != memberKey) != (name == raftCertificate) {
			t.Errorf("after the end of %s, the wrong certificates are replaced", name)
		}
		checkAccepts(t, other, f)
		takeAllSteps(t, written(t, s), (*Setup).Continue)
	}
}

func TestEndedAuthorityIsReplacedDuringAnotherChange(t *testing.T) {
	for _, replace := range []func(*Setup) error{
		func(s *Setup) error { return s.Rotate([]string{changeAuthority}) },
		func(s *Setup) error { return s.UseTLS(operatorCertificates(t, three...)) },
	} {
		s := mustNew(t, three, withEverything())
		must(t, s.Rotate([]string{"password"}))
		if replace(s) == nil {
			t.Fatal("a valid authority is replaced without steps")
		}
		s.trust(ended(t, s.top[authorityCertificate], s.top[authorityCertificate], s.top[authorityKey]))
		must(t, replace(s))
		takeAllSteps(t, written(t, s), (*Setup).Continue)
	}
}

func TestCertificatesThatEndWhileTheAuthorityChangesAreRenewed(t *testing.T) {
	dir := operatorCertificates(t, three...)
	rotate := func(name string) func(*Setup) error {
		return func(s *Setup) error { return s.Rotate([]string{name}) }
	}
	bring := func(s *Setup) error { return s.UseTLS(dir) }
	for name, c := range map[string]struct{ begin, renew func(*Setup) error }{
		"--rotate certificates":         {rotate(changeAuthority), rotate("certificates")},
		"--rotate authority":            {rotate(changeAuthority), rotate(changeAuthority)},
		"--certificates":                {bring, bring},
		"--rotate after the operator's": {bring, rotate("certificates")},
	} {
		s := mustNew(t, three, withEverything())
		must(t, c.begin(s))
		if c.renew(s) == nil {
			t.Errorf("%s replaces valid certificates before applications have the new authority", name)
		}
		const next = nextFolder + authorityCertificate
		s.top[next] = file{s.top[next].text, secret} // as with a strict umask
		f, steps := s.folders["db1"], s.stepCount()
		f[hostCertificate] = ended(t, f[hostCertificate], s.top[authorityCertificate], s.top[authorityKey])
		if err := c.renew(s); err != nil || len(s.endedHosts()) > 0 || s.stepCount() != steps {
			t.Fatalf("%s leaves ended certificates on %v, at step %d: %v", name, s.endedHosts(), s.stepCount(), err)
		}
		checkAccepts(t, s.folders[three[1]], f)
		takeAllSteps(t, written(t, s), (*Setup).Continue)
	}
}

func TestNewCertificatesThatEndBeforeTheLastStepAreRenewed(t *testing.T) {
	s := mustNew(t, three, withEverything())
	must(t, s.Rotate([]string{changeAuthority}))
	must(t, s.Continue())
	f := s.folders["db1"]
	f[hostCertificate] = ended(t, f[hostCertificate], s.top[nextFolder+authorityCertificate], s.top[nextFolder+authorityKey])
	s.top[nextFolder+"db1/"+hostCertificate] = f[hostCertificate]
	must(t, s.Rotate([]string{"certificates"}))
	must(t, s.Continue())
	checkAccepts(t, s.folders[three[1]], f)
}
