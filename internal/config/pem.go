package config

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"

	"ringmain/internal/wording"
)

// Package pem skips every block that it cannot read. This file repairs what editors and cat do to PEM files, and names the rest.

const pemBegin, pemEnd = "-----BEGIN ", "-----END "

var (
	// encodingBytes removes byte order marks, the zeros of UTF-16, and the Ctrl-Z that the copy of Windows appends. PEM is ASCII, so
	// this even decodes a file whose parts have different encodings.
	encodingBytes = strings.NewReplacer(byteOrderMark, "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "", "\x1a", "")
	lineEnding    = regexp.MustCompile(`\r*\n|\r`)
	// joinedLine matches the end of a file whose last line has no newline or only blanks, and the first character of the next file.
	joinedLine = regexp.MustCompile(`(?m)^(` + pemEnd + `[A-Z0-9 ]+-----)[ \t]*(?:\n((?:[ \t]*\n)*)[ \t]+)?(\S)`)
)

// plainPEM returns a PEM file as Go and OpenSSL expect it. A block that is commented out stays so.
func plainPEM(data []byte) string {
	text := lineEnding.ReplaceAllString(encodingBytes.Replace(string(data)), "\n")
	return joinedLine.ReplaceAllString(text, "$1\n$2$3")
}

// isPEM reports whether a result of plainPEM is from a PEM file, rather than from another text or a program that mentions a block.
func isPEM(text string) bool {
	isBinary := strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' })
	return !isBinary && strings.Contains("\n"+text, "\n"+pemBegin)
}

// pemPart is a block, or the remains of one.
type pemPart struct {
	line  int
	block *pem.Block // nil if it cannot be decoded
}

// pemParts returns all that looks like a block in a text, except in comments.
func pemParts(text string) (parts []pemPart) {
	number, offset := 0, 0
	start := -1 // the offset of the block whose end has yet to come
	for line := range strings.Lines(text) {
		number++
		switch ends := strings.Contains(line, "--END"); {
		case strings.HasPrefix(strings.TrimSpace(line), "#"):
		case strings.Contains(line, "--BEGIN"):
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
	case b == nil:
		return "is incomplete, indented or damaged: copy it again from its source"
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
// and its parameters. text is a result of PlainText or CertificateFiles.Read, and is not quoted.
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
