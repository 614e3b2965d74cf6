package config

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// byteOrderMark is at the beginning of files from some editors, even in UTF-8.
const byteOrderMark = "\ufeff"

// fileText is the text of a configuration file.
type fileText struct {
	// original is the text before plainBlanks.
	text, original string
	// notUTF8 is set if some characters of the file are not valid UTF-8, for example because they are in Latin-1. The
	// YAML library replaces each of these characters with U+FFFD.
	notUTF8 bool
	lines   []string
}

// newFileText decodes a file. In the result, all lines end with \n. Unusual spaces are replaced with ordinary spaces
// where YAML expects these.
func newFileText(data []byte) (*fileText, *Problem) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(decodeText(data))
	s := &fileText{text: text, original: text, notUTF8: !utf8.ValidString(text)}
	if !s.notUTF8 {
		s.text = plainBlanks(text)
	}
	s.lines = strings.Split(s.text, "\n")
	if before, _, found := strings.Cut(s.text, "\x00"); found {
		return s, &Problem{Line: 1 + strings.Count(before, "\n"),
			Message: "contains zero bytes: a part of the file is in UTF-16 or UTF-32, or is not text; save the file as UTF-8"}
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

// decodeText converts data to UTF-8, and removes the byte-order mark. It recognises UTF-16 by this mark. Without a
// mark, it recognises UTF-16 by the zero bytes in the first two characters, if these are ASCII. If data is not
// UTF-16, it stays as it is.
func decodeText(data []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		order, data = binary.LittleEndian, data[2:]
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		order, data = binary.BigEndian, data[2:]
	case len(data) < 4:
	case data[0] != 0 && data[1] == 0 && data[2] != 0 && data[3] == 0:
		order = binary.LittleEndian
	case data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		order = binary.BigEndian
	}
	if order == nil {
		return strings.TrimPrefix(string(data), byteOrderMark)
	}
	units := make([]uint16, 0, len(data)/2+1)
	for ; len(data) >= 2; data = data[2:] {
		units = append(units, order.Uint16(data))
	}
	if len(data) > 0 {
		units = append(units, utf8.RuneError)
	}
	return string(utf16.Decode(units))
}
