package config

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"ringmain/internal/wording"
)

// CheckPEM returns an error if a PEM file has a block that pem.Decode would skip in silence. The error is a clause to follow the file's
// name, and shows nothing from the file. text is a result of PlainText.
func CheckPEM(text string) error {
	// After a byte order mark of UTF-16, the dashes of a part in another encoding become U+2D2D or U+2D00.
	if strings.ContainsAny(text, "\x00\u2d2d\u2d00") {
		return errors.New("is binary, mixes encodings, or is UTF-16 without a byte order mark: save it in PEM format as UTF-8")
	}
	for _, part := range pemParts(text) {
		if part.block == nil {
			return fmt.Errorf("has a damaged block at line %d: copy it again from its source; its BEGIN and END must be on lines of their own, "+
				"with plain dashes, and without indentation or a byte order mark", part.line)
		}
	}
	return nil
}

// pemPart is a block, or the remains of one.
type pemPart struct {
	line  int
	block *pem.Block // nil if it cannot be decoded
}

// pemBegin and pemEnd also match the typographic dashes of a block that was copied from a page.
var pemBegin, pemEnd = regexp.MustCompile(`(--|[–—]-*)BEGIN`), regexp.MustCompile(`(--|[–—]-*)END`)

// pemParts returns all that looks like a block in a text, except in comments.
func pemParts(text string) (parts []pemPart) {
	number, offset := 0, 0
	start := -1 // the offset of the block whose end has yet to come
	for line := range strings.Lines(text) {
		number++
		switch ends := pemEnd.MatchString(line); {
		case strings.HasPrefix(strings.TrimSpace(line), "#"):
		case pemBegin.MatchString(line):
			parts = append(parts, pemPart{line: number})
			start = offset
		case ends && start < 0:
			parts = append(parts, pemPart{line: number})
		case ends:
			parts[len(parts)-1].block, _ = pem.Decode([]byte(text[start : offset+len(line)]))
			start = -1
		}
		offset += len(line)
	}
	return parts
}

// fault returns a clause with advice if the part is of no use, and otherwise "".
func (p pemPart) fault() string {
	switch b := p.block; {
	case b == nil: // see CheckPEM
	case b.Type == "CERTIFICATE":
		if _, err := x509.ParseCertificate(b.Bytes); err != nil || len(b.Headers) > 0 {
			return "is not a valid certificate: replace or remove it"
		}
	case !p.isKey() && !strings.HasSuffix(b.Type, " PARAMETERS"):
		return "is neither a plain CERTIFICATE nor a PRIVATE KEY: convert it with openssl, or remove it"
	}
	return ""
}

func (p pemPart) isKey() bool {
	return p.block != nil && strings.HasSuffix(p.block.Type, "PRIVATE KEY")
}

// UnusedPEM names the first block of a PEM file that has no effect, with advice, or returns "". One file may have certificates, a key
// and its parameters. text is a result of PlainText, and is not quoted.
func UnusedPEM(text string) (clause string) {
	keys, others := 0, 0
	for _, part := range pemParts(text) {
		fault := part.fault()
		if part.isKey() {
			if keys++; keys > 1 {
				fault = "is a further private key: remove it"
			}
		}
		switch {
		case fault == "":
		case clause == "":
			clause = fmt.Sprintf("the block at line %d cannot be used, because it %s", part.line, fault)
		default:
			others++
		}
	}
	if others > 0 {
		clause += " (" + wording.Count(others, "later block") + " cannot be used either)"
	}
	return clause
}
