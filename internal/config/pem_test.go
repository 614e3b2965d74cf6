package config

import (
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/certtest"
)

// chainTexts returns a certificate, its issuer and its key.
func chainTexts(t testing.TB) (leaf, issuer, key string) {
	authority, err := certtest.NewAuthority("issuer")
	if err != nil {
		t.Fatal(err)
	}
	c, err := authority.Issue("leaf", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return string(c.Cert), string(authority.PEM()), string(c.Key)
}

// oneFileFor returns files that all have the same path and text.
func oneFileFor(t *testing.T, text string) CertificateFiles {
	path := filepath.Join(t.TempDir(), "all.pem")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return CertificateFiles{path, path, path, "ca_file"}
}

func TestJoinedPEMFilesAreReadWholeOrRefused(t *testing.T) {
	leaf, issuer, key := chainTexts(t)
	crlf := strings.NewReplacer("\n", "\r\n").Replace
	ways := map[string]func(string) string{
		"plain":            func(s string) string { return s },
		"byte order mark":  func(s string) string { return byteOrderMark + s },
		"CRLF and Ctrl-Z":  func(s string) string { return crlf(s) + "\x1a" },
		"CR":               strings.NewReplacer("\n", "\r").Replace,
		"no final newline": strings.TrimSpace,
		"a final blank":    func(s string) string { return s + " " },
		"blank lines":      func(s string) string { return s + "\n \n\t" },
		"with a heading":   func(s string) string { return "Bag Attributes\n    friendlyName: Zürich\n" + s },
		"UTF-16LE":         func(s string) string { return string(wide(binary.LittleEndian, byteOrderMark, crlf(s))) },
		"UTF-16BE":         func(s string) string { return string(wide(binary.BigEndian, byteOrderMark, s)) },
	}
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(leaf + issuer))
	readsWhole := func(text string) bool {
		files := oneFileFor(t, text)
		read, err := files.Read()
		if err != nil {
			if !strings.Contains(err.Error(), "byte order mark") {
				t.Errorf("the cause is missing: %v", err)
			}
			return false
		}
		c, err := files.Credentials(read)
		if err != nil || len(c.Certificates[0].Certificate) != 2 || !c.CAs.Equal(want) || files.Unused(read) != nil {
			t.Errorf("a block is lost: %v, %v in %q", err, files.Unused(read), text)
		}
		return true
	}
	for first, saveFirst := range ways {
		if !readsWhole(saveFirst(leaf + issuer + key)) {
			t.Errorf("%s: a file that was saved as a whole is refused", first)
		}
		for _, saveSecond := range ways {
			readsWhole(saveFirst(leaf+key) + saveSecond(issuer))
		}
	}
}

func TestDamagedPEMBlockIsRefusedWithItsLine(t *testing.T) {
	leaf, issuer, key := chainTexts(t)
	lines := strings.SplitAfter(issuer, "\n")
	for name, block := range map[string]string{
		"cut off":                 issuer[:200],
		"only its end":            lines[len(lines)-2],
		"indented":                "  " + strings.Join(lines, "  "),
		"on one line":             strings.ReplaceAll(issuer, "\n", " "),
		"after a byte order mark": byteOrderMark + issuer,
		"with typographic dashes": strings.ReplaceAll(issuer, "-----", "—–"),
		"joined to the next":      strings.TrimSpace(issuer) + issuer,
	} {
		want := fmt.Sprintf("has a damaged block at line %d: copy it again", 1+strings.Count(leaf+key, "\n"))
		if _, err := oneFileFor(t, leaf+key+block).Read(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

func TestUnusablePEMBlockGetsAWarningWithItsLine(t *testing.T) {
	leaf, issuer, key := chainTexts(t)
	lines := strings.SplitAfter(issuer, "\n")
	for name, c := range map[string]struct{ block, want string }{
		"a line less":   {strings.Replace(issuer, lines[2], "", 1), "is not a valid certificate"},
		"other type":    {strings.ReplaceAll(issuer, "CERTIFICATE", "PKCS7"), "is neither"},
		"more keys":     {key + key, "is a further private key: remove it (1 later block"},
		"commented out": {"#" + strings.Join(lines, "#"), ""},
		"parameters":    {string(pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS", Bytes: []byte{6}})), ""},
	} {
		var cfg Config
		var v validator
		cfg.readCertificate(&v, "tls", oneFileFor(t, leaf+key+c.block))
		warnings := cfg.Warnings
		want := fmt.Sprintf("line %d cannot be used, because it %s", 1+strings.Count(leaf+key, "\n"), c.want)
		switch {
		case len(v.problems) > 0, c.want == "" && len(warnings) > 0:
			t.Errorf("%s: %v, %v", name, v.problems, warnings)
		case c.want != "" && (len(warnings) != 1 || !strings.Contains(warnings[0].Message, want)):
			t.Errorf("%s: the warnings are %v, want %q", name, warnings, want)
		}
	}
}

func TestProgramWithACertificateInsideIsNoText(t *testing.T) {
	leaf, _, _ := chainTexts(t)
	if program := "\x7fELF\x02\x01\x00\r\n" + leaf; PlainText([]byte(program)) != program {
		t.Error("it has changed")
	}
}

func FuzzCertificateIsReadOrNamedWhateverSurroundsIt(f *testing.F) {
	leaf, issuer, _ := chainTexts(f)
	f.Add(strings.TrimSpace(issuer), issuer)
	f.Add(issuer[:100], "x")
	f.Add(byteOrderMark, "\r\n-----END ")
	f.Fuzz(func(t *testing.T, before, after string) {
		text := PlainText([]byte(before + strings.TrimSpace(leaf) + after))
		read := x509.NewCertPool()
		read.AppendCertsFromPEM([]byte(text))
		whole := read.Clone()
		whole.AppendCertsFromPEM([]byte(leaf))
		if CheckPEM(text) == nil && UnusedPEM(text) == "" && !read.Equal(whole) {
			t.Errorf("it is skipped in silence:\n%s", text)
		}
	})
}
