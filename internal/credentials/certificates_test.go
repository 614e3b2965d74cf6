package credentials

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/certtest"
)

// renewed are Certificates whose files the test replaces.
type renewed struct {
	*testing.T
	*Certificates
	authority *certtest.Authority
	dir       string
	log       strings.Builder
}

func newRenewed(t *testing.T) *renewed {
	authority, err := certtest.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	r := &renewed{T: t, authority: authority, dir: t.TempDir()}
	r.write("one")
	settings := config.ListenerTLS{CertFile: filepath.Join(r.dir, "pair.crt"), KeyFile: filepath.Join(r.dir, "pair.key")}
	r.Certificates, err = ReadCertificates("here", settings.Files(), slog.New(slog.NewTextHandler(&r.log, nil)), ForClients)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// write replaces the files by a certificate with this name.
func (r *renewed) write(name string) {
	r.Helper()
	issued, err := r.authority.Issue(name, time.Hour)
	if err != nil {
		r.Fatal(err)
	}
	if _, _, err := issued.Write(r.dir, "pair"); err != nil {
		r.Fatal(err)
	}
}

// expect checks the name of the certificate that is in use now.
func (r *renewed) expect(want string) {
	r.Helper()
	if got := r.Config().Certificates[0].Leaf.Subject.CommonName; got != want {
		r.Errorf("the certificate in use is %s, want %s", got, want)
	}
}

// expectLater pretends that checkInterval has passed, so that the files are checked again, and then calls expect.
func (r *renewed) expectLater(want string) {
	r.Helper()
	r.checked = r.checked.Add(-checkInterval)
	r.expect(want)
}

func TestChangedCertificatesAreUsedAfterTheInterval(t *testing.T) {
	r := newRenewed(t)
	r.write("two")
	r.expect("one")
	r.expectLater("two")
	if r.Config().MinVersion != tls.VersionTLS12 || r.Config().ClientAuth != tls.NoClientCert {
		t.Error("the version or the certificates of clients are not as configured")
	}
}

func TestInvalidCertificateFilesAreIgnoredAndLoggedOnce(t *testing.T) {
	r := newRenewed(t)
	if err := os.WriteFile(filepath.Join(r.dir, "pair.key"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r.expectLater("one")
	}
	r.write("two")
	r.expectLater("two")
	if n := strings.Count(r.log.String(), "cannot be used"); n != 1 {
		t.Errorf("the error is logged %d times:\n%s", n, &r.log)
	}
}
