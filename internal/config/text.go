package config

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var errZeroBytes = errors.New("contains zero bytes, so it is UTF-16 without a byte order mark, UTF-32, or no text: save it as UTF-8")

// decodeText returns the text of a file in UTF-8, or in UTF-16 with a byte order mark. Without a mark, the bytes stay as they are.
func decodeText(data []byte) (string, error) {
	text, _, err := transform.String(encodings.BOMOverride(transform.Nop), string(data))
	if strings.Contains(text, "\x00") {
		return "", errZeroBytes
	}
	return text, err
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// PlainText returns the text of a file as an editor on Linux would have saved it: in UTF-8, without a byte order mark or CR.
// Binary data stays as it is.
func PlainText(data []byte) string {
	text, err := decodeText(data)
	if err != nil {
		return string(data)
	}
	return lineEnds.Replace(text)
}

// fileText is the text of a YAML file.
type fileText struct {
	text  string
	lines []string
	// notUTF8 is set if U+FFFD stands for invalid bytes, such as those of Latin-1. They do no harm in comments.
	notUTF8 bool
	aliases *aliases
}

// newFileText decodes a file. It refuses control characters, for which the YAML library names no line, and the line separators of
// Unicode, where it would end a line that editors show as one.
func newFileText(data []byte) (*fileText, *Problem) {
	text, err := decodeText(data)
	if err != nil {
		return nil, &Problem{Message: err.Error()}
	}
	s := &fileText{text: lineEnds.Replace(strings.ToValidUTF8(text, "\ufffd")), notUTF8: !utf8.ValidString(text)}
	s.lines = strings.Split(s.text, "\n")
	for i, line := range s.lines {
		for _, r := range line {
			if unicode.IsControl(r) && r != '\t' || strings.ContainsRune(lineSeparators+standIn+"\ufffe\uffff", r) {
				c, _ := firstUnseen(string(r))
				return s, &Problem{Line: i + 1, Message: c.clause + ": delete it, or write it as an escape within double quotes"}
			}
		}
	}
	return s, nil
}

// line returns a line of the file, counted from 1, or "" if there is no such line.
func (s *fileText) line(n int) string {
	if s == nil || n < 1 || n > len(s.lines) {
		return ""
	}
	return s.lines[n-1]
}
