package config

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

// wide is text in UTF-16.
func wide(order binary.AppendByteOrder, mark, text string) []byte {
	var data []byte
	for _, unit := range utf16.Encode([]rune(mark + text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestEncodingsAndLineEndsDoNotMatter(t *testing.T) {
	const text = "# café 北京\npools:\n  main:\n    # servers\n\n    nodes: [{name: a, address: 'h:1'}]\n" +
		"    auth: {username: \"two\n      words\", password: 'pass wörd 😀'}\n"
	want := mustParse(t, text)
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	spaced := strings.NewReplacer("  main:", "\u00a0 main:\u00a0", "    auth: {", "\u3000\u00a0\u2003 auth:\u00a0{\u200b", "name: a, ", "name:\u00a0a,\u00a0",
		"# servers", "\u00a0# servers").Replace(text)
	for name, data := range map[string][]byte{
		"Windows line ends":              []byte(windows),
		"old Mac line ends":              []byte(strings.ReplaceAll(text, "\n", "\r")),
		"a byte-order mark":              []byte(byteOrderMark + windows),
		"UTF-16, little-endian":          wide(binary.LittleEndian, byteOrderMark, windows),
		"UTF-16, big-endian":             wide(binary.BigEndian, byteOrderMark, text),
		"UTF-16 without a mark":          wide(binary.LittleEndian, "", text),
		"UTF-16, big-endian, no mark":    wide(binary.BigEndian, "", text),
		"other blanks between the words": []byte(spaced),
	} {
		got, err := Parse("config.yaml", data)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v %+v\nwant %+v %+v", name, got, got.Pools["main"], want, want.Pools["main"])
		}
	}
}

func TestSpacesInValuesStay(t *testing.T) {
	for written, want := range map[string]string{
		"a\u00a0b":                   "a\u00a0b",
		"a\u00a0b\u00a0 ":            "a\u00a0b",
		"\u00a0a\u00a0# comment":     "a",
		"'\u00a0a\u00a0'":            "\u00a0a\u00a0",
		"\"a\\\"\u00a0#b\u00a0\"":    "a\"\u00a0#b\u00a0",
		"it's:\u00a0so":              "it's:\u00a0so",
		"|-\n      a\u00a0\n      b": "a\u00a0\nb",
	} {
		c, err := Parse("f", []byte("pools:\n  main:\n    nodes: ['h:1']\n    auth:\n     password: "+written+"\n     username: x\n"))
		if err != nil {
			t.Errorf("%q: %v", written, err)
		} else if got := c.Pools["main"].Auth; got.Password.Reveal() != want || got.Username != "x" {
			t.Errorf("%q became %q", written, got.Password.Reveal())
		}
	}
}

func TestErrorsHaveTheLineOfTheFile(t *testing.T) {
	const text = "# one\n\n# three\npools:\n  # five\n  main:\n\n    # eight\n    embedded: 99\n"
	for name, data := range map[string]string{"LF": text, "CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "CR": strings.ReplaceAll(text, "\n", "\r")} {
		if _, err := Parse("f", []byte(data)); err == nil || !strings.HasPrefix(err.Error(), "f:9: pools.main.embedded: ") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Ordinary text and the number of lines must stay the same.
func FuzzPlainBlanksStay(f *testing.F) {
	for _, text := range []string{"a: b", "\u00a0a:\u00a0[b,\u00a0'c\u00a0']\u00a0# d\u00a0", "- |\n\u00a0 a\u00a0\n- \"b", "a: {b:\u200bc}\u200b\n", "- - >-\n    x\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ToValidUTF8(text, "")
		once := plainBlanks(text)
		if strings.Count(once, "\n") != strings.Count(text, "\n") {
			t.Fatalf("%q became %q", text, once)
		}
		if words := strings.FieldsFunc(text, isBlank); strings.Join(words, "") != strings.Join(strings.FieldsFunc(once, isBlank), "") {
			t.Fatalf("%q became %q", text, once)
		}
		forced := blanks{in: []rune(strings.Join(strings.FieldsFunc(text, isBlank), " ")), starting: true, inKey: true}
		want := string(forced.in)
		if got := forced.run(); got != want {
			t.Fatalf("%q became %q", want, got)
		}
	})
}
