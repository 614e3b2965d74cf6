package credentials

import (
	"crypto/x509"
	"log/slog"
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/certtest"
)

func TestUrgencyDependsOnTheLifetime(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		life, left time.Duration
		want       Urgency
	}{
		{3650 * day, 31 * day, Lasts}, {3650 * day, 29 * day, EndsSoon}, {3650 * day, 6 * day, EndsVerySoon},
		{90 * day, 29 * day, Lasts}, {90 * day, 20 * day, EndsSoon},
		{day, 7 * time.Hour, Lasts}, {day, 5 * time.Hour, EndsSoon}, {day, 2 * time.Hour, EndsVerySoon}, {day, -time.Second, EndsVerySoon},
	} {
		if got := (Validity{NotBefore: now.Add(c.left - c.life), NotAfter: now.Add(c.left)}).Urgency(now); got != c.want {
			t.Errorf("%v left of %v: %d", c.left, c.life, got)
		}
	}
}

func TestPredecessorInABundleOnlyCountsWhileAClientNeedsIt(t *testing.T) {
	now := time.Now()
	old, errOld := certtest.SelfSigned("same", now.Add(time.Hour))
	next, errNext := certtest.SelfSigned("same", time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC))
	if errOld != nil || errNext != nil {
		t.Fatal(errOld, errNext)
	}
	both, key, err := (&certtest.Certificate{Cert: slices.Concat(next.Cert, old.Cert), Key: next.Key}).Write(t.TempDir(), "both")
	if err != nil {
		t.Fatal(err)
	}
	files := (&config.ListenerTLS{CertFile: both, KeyFile: key, ClientCAFile: both}).Files()
	w := NewCertificateWatch(func() []config.TLSSection { return []config.TLSSection{{Path: "tls", Files: files}} }, slog.New(slog.DiscardHandler))
	w.Refresh()
	expect := func(at time.Time, ofAuthority Urgency) {
		t.Helper()
		if ends := w.Ends(at); len(ends) != 2 || ends[0].Urgency(at) != Lasts || ends[1].Urgency(at) != ofAuthority {
			t.Errorf("%+v", ends)
		}
	}
	expect(now, Lasts)
	filesAt(files).current.Load().noteClient([][]*x509.Certificate{parseCertificates(string(old.Cert))})
	expect(now, EndsVerySoon)
	expect(now.Add(2*day), Lasts)
}

func TestIssuerInTheChainCanEndFirst(t *testing.T) {
	authority := newRenewed(t).authority
	leaf, err := authority.Issue("leaf", 100*day)
	if err != nil {
		t.Fatal(err)
	}
	chain := chainOf(parseCertificates(string(slices.Concat(leaf.Cert, leaf.Key, authority.PEM()))))
	if first := mostUrgent(validities(chain), time.Now()); first.Name != "test" {
		t.Errorf("%+v", first)
	}
}
