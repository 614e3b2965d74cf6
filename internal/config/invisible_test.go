package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const unseenSamples = "\x01\x1b\x7f\v\u0085\u00a0\u00ad\u034f\u061c\u115f\u1680\u180e\u2003\u200b\u200c\u200d\u200e\u2028\u2029\u202e\u202f" +
	"\u2060\u2066\u2800\u3000\u3164\ue000\ufe0f\ufeff\uffa0\ufffc\U000e0041\U000e0100"

// messagesOf returns the errors or warnings about a file, and the configuration if it is valid.
func messagesOf(text string) (string, *Config) {
	c, err := Parse("f", []byte(text))
	if err != nil {
		return err.Error(), nil
	}
	messages := fmt.Sprint(asErrors(c.Warnings))
	c.Warnings = nil
	return messages, c
}

func TestAnInvisibleCharacterIsNamedOrHasNoEffect(t *testing.T) {
	const file = "pools:\n  a:\n    nodes:\n      - {name: n, address: 'h:1'}\n    auth:\n      password: hunter2\nroutes:\n  - prefix: \"s:\"\n    pool: a\n  - pool: a\n"
	_, want := messagesOf(file)
	for _, r := range "\x1b\u00a0\u200b\u200d\u2028\u3164" {
		for i := range len(file) {
			text := file[:i] + string(r) + file[i:]
			messages, got := messagesOf(text)
			if !strings.Contains(messages, fmt.Sprintf("%U", r)) && !reflect.DeepEqual(got, want) || strings.Contains(messages, "hunter2") {
				t.Errorf("%+q: %s", text, messages)
			}
		}
	}
}

func TestAnInvisibleCharacterFromOutsideTheFileIsNamed(t *testing.T) {
	const pool = "pools: {main: {nodes: ['h:1']}}\n"
	name := filepath.Join(t.TempDir(), "secret")
	for _, r := range unseenSamples {
		secret := "hunter2" + string(r)
		t.Setenv("RINGMAIN_TEST_SECRET", secret)
		write(t, name, secret+"\n")
		for text, valid := range map[string]bool{
			"routes: [{prefix: '${RINGMAIN_TEST_SECRET}', pool: main}, {pool: main}]": true,
			"users: [{name: a, access: read, password: '${RINGMAIN_TEST_SECRET}'}]":   true,
			"users: [{name: a, access: read, password_env: RINGMAIN_TEST_SECRET}]":    true,
			"users: [{name: a, access: read, password_file: '" + name + "'}]":         true,
			"admin: {token_file: '" + name + "'}":                                     false,
			"tracing: {headers_env: RINGMAIN_TEST_SECRET}":                            false,
		} {
			messages, c := messagesOf(pool + text)
			if !strings.Contains(messages, fmt.Sprintf("(%U) at the end", r)) || strings.Contains(messages, "hunter2") || valid != (c != nil) {
				t.Errorf("%U in %s: %s", r, text, messages)
			}
		}
	}
}

func TestJoinersInWordsAndEmojiAreNoMistake(t *testing.T) {
	for _, prefix := range []string{"\u0645\u06cc\u200c\u0631\u0648", "\U0001f469\u200d\U0001f680", "\u2764\ufe0f\u200d\U0001f525", "1\ufe0f\u20e3"} {
		if messages, _ := messagesOf("pools: {main: {nodes: ['h:1']}}\nroutes: [{prefix: '" + prefix + "', pool: main}, {pool: main}]"); strings.Contains(messages, "U+") {
			t.Errorf("%+q: %s", prefix, messages)
		}
	}
}

func TestACommentThatSwallowsASettingIsReported(t *testing.T) {
	if messages, _ := messagesOf("pools: {main: {nodes: ['h:1']}}\n# four\u2028loops: 4\n"); !strings.Contains(messages, "f:2: contains an invisible line separator (U+2028)") {
		t.Errorf("got %s", messages)
	}
}

func TestImportNamesInvisibleCharacters(t *testing.T) {
	for _, server := range []string{"h:1:1 a\u00a0", "h:1:1 a\u200d", "'h:1:1 a\u3164'", "'h:1:1\u200b'"} {
		imported, err := ImportNutcracker("f", []byte("a:\n  listen: 127.0.0.1:1\n  redis: true\n  servers:\n    - "+server+"\n"), false)
		if err == nil {
			err = Problems(imported.Notes)
		}
		if !strings.Contains(err.Error(), "(U+") {
			t.Errorf("%+q: %v", server, err)
		}
	}
}
