package config

import (
	"crypto/x509"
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

func TestJoinedPEMFilesAreReadWholeHoweverEachWasSaved(t *testing.T) {
	leaf, issuer, key := chainTexts(t)
	crlf := strings.NewReplacer("\n", "\r\n").Replace
	wide := func(s string) string { return strings.Join(strings.Split(crlf(s), ""), "\x00") }
	ways := map[string]func(string) string{
		"plain":            func(s string) string { return s },
		"byte order mark":  func(s string) string { return byteOrderMark + s },
		"CRLF and Ctrl-Z":  func(s string) string { return crlf(s) + "\x1a" },
		"CR":               strings.NewReplacer("\n", "\r").Replace,
		"no final newline": strings.TrimSpace,
		"a final blank":    func(s string) string { return s + " " },
		"blank lines":      func(s string) string { return s + "\n \n\t" },
		"with a heading":   func(s string) string { return "Bag Attributes\n    friendlyName: Zürich\n" + s },
		"UTF-16LE":         func(s string) string { return "\xff\xfe" + wide(s) + "\x00" },
		"UTF-16BE":         func(s string) string { return "\xfe\xff\x00" + wide(s) },
	}
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(leaf + issuer))
	for first, saveFirst := range ways {
		for second, saveSecond := range ways {
			text := saveFirst(leaf) + saveSecond(issuer) + saveFirst(key)
			files := oneFileFor(t, text)
			read, _ := files.Read() // Credentials fails, too
			c, err := files.Credentials(read)
			if err != nil || len(c.Certificates[0].Certificate) != 2 || !c.CAs.Equal(want) || files.Unused(read) != nil {
				t.Errorf("%s, then %s: a block is lost: %v, %v", first, second, err, files.Unused(read))
			}
			if PlainText([]byte(text)) != read.Cert {
				t.Errorf("%s, then %s: the generator and the installer read another text", first, second)
			}
		}
	}
}

func TestUnusablePEMBlockGetsAWarningWithItsLine(t *testing.T) {
	leaf, issuer, key := chainTexts(t)
	lines := strings.SplitAfter(issuer, "\n")
	for name, c := range map[string]struct{ block, want string }{
		"cut off":       {issuer[:200], "is incomplete"},
		"only its end":  {lines[len(lines)-2], "is incomplete"},
		"indented":      {"  " + strings.Join(lines, "  "), "is incomplete, indented"},
		"on one line":   {strings.ReplaceAll(issuer, "\n", " "), "is incomplete"},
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
	f.Add(byteOrderMark, "\r\n"+pemEnd)
	f.Fuzz(func(t *testing.T, before, after string) {
		text := plainPEM([]byte(before + strings.TrimSpace(leaf) + after))
		read := x509.NewCertPool()
		read.AppendCertsFromPEM([]byte(text))
		whole := read.Clone()
		whole.AppendCertsFromPEM([]byte(leaf))
		if UnusedPEM(text) == "" && !read.Equal(whole) {
			t.Errorf("it is skipped in silence:\n%s", text)
		}
	})
}
