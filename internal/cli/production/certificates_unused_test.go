package production

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOperatorsJoinedCertificatesAreKeptOrNamed(t *testing.T) {
	dir, hosts := t.TempDir(), []string{"db1"}
	own, errOwn := newCertificates(hosts, "")
	other, errOther := newCertificates(hosts, "")
	first, second := other[authorityCertificate].text, own[authorityCertificate].text
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	err := errors.Join(errOwn, errOther, write(authorityCertificate, "\ufeff"+first+second+strings.ReplaceAll(second, "CERTIFICATE", "PKCS7")),
		write("db1.crt", own["db1/"+hostCertificate].text), write("db1.key", own["db1/"+hostKey].text))
	if err != nil {
		t.Fatal(err)
	}
	if read, err := newCertificates(hosts, dir); read[authorityCertificate].text != first+second {
		t.Errorf("the machines do not get both authorities: %v", err)
	}
	if warnings := UnusedBlocks(dir); len(warnings) != 1 || !strings.Contains(warnings[0], `ca.crt", the block at line`) {
		t.Errorf("the warnings are %q", warnings)
	}
	if err := write(authorityCertificate, strings.TrimSpace(first)+second); err != nil {
		t.Fatal(err)
	}
	if _, err := newCertificates(hosts, dir); err == nil || !strings.Contains(err.Error(), "ca.crt has a damaged block at line 1") {
		t.Errorf("got %v", err)
	}
}
