package config

import (
	"strings"
	"testing"
)

func TestWrongIndentationIsExplainedAtItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"pools:\n  main:\n    nodes: ['h:1']\n   database: 2\n":                                "f:4:",
		"pools:\n  main:\n    nodes:\n      - name: a\n          address: 'h:1'\n":             "f:5:",
		"pools:\n  main:\n    nodes:\n      - name: a\n      address: 'h:1'\n":                 "f:5:",
		"pools:\n  main:\n    nodes:\n      - name: a\n       address: 'h:1'\n":                "f:5:",
		"# mine\n pools:\n  main:\n    nodes: ['h:1']\n\nloops: 1\n":                           "f:6:",
		"pools:\n  main:\n    nodes:\n    - 'h:1' # one\n    - 'h:2'\n    loops: 1\n   a: 1\n": "f:7:",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), "indentation") {
			t.Errorf("%s:\ngot %v\nwant %s", text, err, want)
		}
	}
}

func TestCommonSyntaxErrorsAreExplained(t *testing.T) {
	for line, want := range map[string]string{
		"- name: a, address: 'h:1'":    "a text with a colon before a space",
		"- {name: a}, {name: b}":       "nothing follows a closing quote or bracket",
		"{name: a}\n      {name: b}":   "nothing follows a closing quote or bracket",
		"- {name: a, addr":             "a closing bracket is missing; the bracket opens in line 4",
		"- {{ host }}:1":               "a template that was not rendered",
		"- {name: a: b, address: h:1}": "a colon before a space must be in quotes",
		"- {address:h:1}":              "a space is missing after the colon",
		"- 'h:1'# the first":           "a space is missing before the #",
		"- 'h:1'\n\t- 'h:2'":           "a tab cannot indent a line",
		"- 'h:1'\n```":                 "comes from the page",
		"- [::1]:6379":                 "must be in quotes",
		`- ["h:1”, "h:2"]`:             "typographic quotes",
		"// the first\n      - 'h:1'":  "a comment must begin with #",
		"– h:1\n      – h:2":           "only looks like the character on the keyboard",
		"-h:1\n      -h:2":             "a space is missing after the dash",
		"* h:1\n      * h:2":           `the elements of a list begin with "- "`,
		"- 'h:1'\n      -{name: b}":    "a space follows each dash",
		"nodes: - 'h:1'":               "a list must begin on the line after its key",
		"- 'h:1'\n$ ringmain check":    "is neither a key with a colon",
	} {
		_, err := Parse("f", []byte("pools:\n  main:\n    nodes:\n      "+line+"\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "f:4:") && !strings.HasPrefix(err.Error(), "f:5:") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s:\ngot %v\nwant %s", line, err, want)
		}
	}
}

func TestFilesOfOtherProgramsAreRecognised(t *testing.T) {
	for text, want := range map[string]string{
		"# Redis\nbind 127.0.0.1\nport 6379\nrequirepass hunter2\n":  "f:2: is from the configuration of a Redis server",
		"sentinel monitor a 127.0.0.1 6379 2\n":                      "f:1: is from the configuration of a Redis server or sentinel",
		"Port 6379\n":                                                "f:1: is from the configuration of a Redis server",
		"WorkerThreads 4\nAuthority {\n}\n":                          "f:1: is from the configuration of Predixy",
		"pools: {main: {embedded: 1}}\nkind: x\napiVersion: v1\n":    "f:2:1: kind: unknown key; known keys: listeners, admin, users, loops, zone, limits, timeouts, drain, log, slowlog, tracing, pools, routes, databases, quorums, locks, counters, may_forget, accept, topology\nf:3:1: apiVersion: unknown key: the file is for Kubernetes",
		"frontend redis\n  bind *:6379\n":                            "f:1: is from the configuration of HAProxy",
		"[pools.main]\npassword = \"hunter2\"\n":                     "f:1: is written like a TOML or INI file",
		"<!DOCTYPE html>\n<html><body>Please log in</body></html>\n": "f:1: is HTML or XML",
		"+pools:\n+  main:\n":                                        "f:1: is from a patch",
		"requirepass hunter2: x\n":                                   "f:1: is from the configuration of a Redis server",
	} {
		_, err := Parse("f", []byte(text))
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s:\ngot %v\nwant %s", text, err, want)
		}
	}
}

func TestAYAMLDirectiveIsIgnored(t *testing.T) {
	mustParse(t, "%YAML 1.2\n---\npools: {main: {embedded: 1}}\n")
}

func TestAFileThatWasCutOffIsSuspected(t *testing.T) {
	const text = "pools:\n  main:\n    nodes:\n      - {name: a, addr"
	if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), "missing; the file may have been cut off") {
		t.Errorf("got %v", err)
	}
	if _, err := Parse("f", []byte(text+"\n")); err == nil || strings.Contains(err.Error(), "cut off") {
		t.Errorf("got %v", err)
	}
}
