package credentials

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"

	"ringmain/internal/config"
)

// This file decides which certificates connections depend on, and when their end needs an operator.

// Urgency says how close a certificate is to its end.
type Urgency int

// A certificate EndsSoon in the last quarter of its life, but at most for 30 days, and EndsVerySoon from its last tenth on, but at most
// 7 days before its end. Automatic renewals usually happen when a third is left, so they cause neither.
const (
	Lasts Urgency = iota
	EndsSoon
	EndsVerySoon
)

const day = 24 * time.Hour

// Validity is the life of a certificate. Name may come from another machine.
type Validity struct {
	Name                string
	NotBefore, NotAfter time.Time
}

// Urgency returns the urgency at the time now.
func (v Validity) Urgency(now time.Time) Urgency {
	switch life, left := v.NotAfter.Sub(v.NotBefore), v.NotAfter.Sub(now); { // Sub saturates after 292 years
	case left <= 0, left < min(life/10, 7*day):
		return EndsVerySoon
	case left < min(life/4, 30*day):
		return EndsSoon
	}
	return Lasts
}

func validities(certificates []*x509.Certificate) (list []Validity) {
	for _, c := range certificates {
		list = append(list, Validity{config.CertificateName(c), c.NotBefore, c.NotAfter})
	}
	return list
}

// mostUrgent returns the element to renew first, of a list that must not be empty.
func mostUrgent(list []Validity, now time.Time) Validity {
	return slices.MinFunc(list, func(a, b Validity) int {
		return cmp.Or(cmp.Compare(b.Urgency(now), a.Urgency(now)), a.NotAfter.Compare(b.NotAfter))
	})
}

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// parseCertificates returns the certificates in a PEM text, and skips everything else.
func parseCertificates(text string) (list []*x509.Certificate) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			list = append(list, c)
		}
	}
	return list
}

// maxChain limits the search for issuers.
const maxChain = 8

// chainOf returns the first certificate of a file with its issuers. The others do not matter, such as its predecessor in a file that
// also is the CA.
func chainOf(file []*x509.Certificate) (chain []*x509.Certificate) {
	for issuers := file[:min(len(file), 1)]; len(issuers) > 0 && len(chain) < maxChain; {
		last := slices.MaxFunc(issuers, byEnd)
		if chain = append(chain, last); bytes.Equal(last.RawIssuer, last.RawSubject) {
			break
		}
		issuers = slices.DeleteFunc(slices.Clone(file), func(c *x509.Certificate) bool {
			return !bytes.Equal(last.RawIssuer, c.RawSubject) || last.CheckSignatureFrom(c) != nil
		})
	}
	return chain
}

// longestLasting returns the verified chain that ends last, or nil. Connections work as long as any is valid.
func longestLasting(chains [][]*x509.Certificate) []*x509.Certificate {
	if len(chains) == 0 {
		return nil
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return cmp.Or(byEnd(slices.MinFunc(a, byEnd), slices.MinFunc(b, byEnd)), byEnd(a[len(a)-1], b[len(b)-1]))
	})
}

// noteClient records which authority a client with these verified chains depends on.
func (c *contents) noteClient(chains [][]*x509.Certificate) {
	if chain := longestLasting(chains); chain != nil {
		if i := slices.IndexFunc(c.authorities, chain[len(chain)-1].Equal); i >= 0 {
			c.needed[i].Store(time.Now().Unix())
		}
	}
}

// neededAuthorities returns the authority that ends last, and those that a client has depended on within a day. The others may be
// predecessors, or parts of a large bundle. If a server depends on one, its chain shows that.
func (c *contents) neededAuthorities(now time.Time) (list []*x509.Certificate) {
	if len(c.authorities) == 0 {
		return nil
	}
	for i, authority := range c.authorities {
		if now.Sub(time.Unix(c.needed[i].Load(), 0)) < day {
			list = append(list, authority)
		}
	}
	return append(list, slices.MaxFunc(c.authorities, byEnd))
}
