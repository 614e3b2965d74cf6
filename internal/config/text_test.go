package config

import (
	"encoding/binary"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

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
	for name, data := range map[string][]byte{
		"Windows line ends":            []byte(windows),
		"old Mac line ends":            []byte(strings.ReplaceAll(text, "\n", "\r")),
		"Latin-1 in a comment":         []byte(strings.Replace(text, "café", "caf\xe9", 1)),
		"blanks at the ends":           []byte(strings.ReplaceAll(text, "\n", " \t\n") + "\n\n"),
		"no-break spaces in a comment": []byte(strings.Replace(text, "# servers", "#\u00a0servers\u00a0", 1)),
		"a byte-order mark":            []byte(byteOrderMark + windows),
		"UTF-16, little-endian":        wide(binary.LittleEndian, byteOrderMark, windows),
		"UTF-16, big-endian":           wide(binary.BigEndian, byteOrderMark, text),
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

// The import would leave out an unknown key, and a server's name decides where its keys are.
func TestPastedFilesAreRefusedWithTheCause(t *testing.T) {
	const ours = "pools:\n  main:\n    nodes:\n      - h:1\n    auth:\n      password: hunter2\n"
	const theirs = "a:\n  listen: 127.0.0.1:1\n  redis: true\n  servers:\n    - h:1:1 one\n  redis_auth: hunter2\n"
	replace := func(old, with string) func(string) []byte {
		return func(s string) []byte { return []byte(strings.ReplaceAll(s, old, with)) }
	}
	for name, c := range map[string]struct {
		save func(string) []byte
		want string
	}{
		"UTF-16LE without a mark": {func(s string) []byte { return wide(binary.LittleEndian, "", s) }, "UTF-16 without a byte order mark"},
		"UTF-16BE without a mark": {func(s string) []byte { return wide(binary.BigEndian, "", s) }, "UTF-16 without a byte order mark"},
		"no-break indentation":    {replace("  ", "\u00a0 "), "no-break space (U+00A0)"},
		"only no-break spaces":    {replace(" ", "\u00a0"), "no-break space (U+00A0)"},
		"one after a colon":       {replace(": hunter2", ":\u00a0hunter2"), "no-break space (U+00A0)"},
		"one before a value":      {replace("hunter2", "\u00a0hunter2"), "f:6:"},
		"one after a value":       {replace("hunter2", "hunter2\u00a0"), "no-break space (U+00A0) at the end"},
		"one before a comment":    {replace("hunter2", "hunter2\u00a0# mine"), "no-break space (U+00A0) at position 8"},
		"a zero-width space":      {replace(": hunter2", "\u200b: hunter2"), "invisible character (U+200B)"},
		"tabs":                    {replace("  ", "\t"), "f:2:1: a tab cannot indent"},
		"Latin-1":                 {replace("hunter2", "hunter2\xfc"), "save the file as UTF-8"},
		"a colour of a terminal":  {replace("hunter2", "hunter2\x1b[0m"), "f:6: contains a control character (U+001B)"},
	} {
		_, errOurs := Parse("f", c.save(ours))
		_, errTheirs := ImportNutcracker("f", c.save(theirs), false)
		for _, err := range []error{errOurs, errTheirs} {
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s: got %v, want %s", name, err, c.want)
			}
		}
	}
}

func TestPasswordFileInUTF16NeedsItsMark(t *testing.T) {
	name := filepath.Join(t.TempDir(), "secret")
	write(t, name, string(wide(binary.LittleEndian, "", "hunter2\r\n")))
	if messages, c := messagesOf("pools: {main: {nodes: ['h:1'], auth: {password_file: '" + name + "'}}}"); c != nil || !strings.Contains(messages, "UTF-16 without a byte order mark") {
		t.Errorf("got %s", messages)
	}
}

func TestSpacesInValuesStay(t *testing.T) {
	for written, want := range map[string]string{
		"a\u00a0b":                   "a\u00a0b",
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
