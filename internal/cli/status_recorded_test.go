package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

var update = flag.Bool("update", false, "write testdata/status.txt")

// recordedLines returns the lines of the files in the testdata of package findings that match the patterns.
func recordedLines(t *testing.T, patterns ...string) (lines []string) {
	for _, pattern := range patterns {
		paths, _ := filepath.Glob("../admin/findings/testdata/" + pattern)
		if len(paths) == 0 {
			t.Fatalf("no recording matches %s", pattern)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			lines = append(lines, strings.Split(strings.TrimSpace(string(text)), "\n")...)
		}
	}
	return lines
}

// recordedSentences returns all sentences that findings consist of.
func recordedSentences(t *testing.T) (list []string) {
	labelled := regexp.MustCompile(`^(?:text|action|clause)[:+] +(.+)`)
	for _, line := range recordedLines(t, "kinds/*", "shared.txt", "clauses.txt") {
		if m := labelled.FindStringSubmatch(line); m != nil {
			list = append(list, m[1])
		}
	}
	if len(list) == 0 {
		t.Fatal("the recordings have another format")
	}
	return list
}

// statusPrinter changes the folder, and returns a function that runs ringmain status for a reply of the proxy. That checks the exit
// status, the findings and --json, and returns what is printed for the findings and after them.
func statusPrinter(t *testing.T) func(reply string) (findings, tables string) {
	var served atomic.Value
	routes := http.NewServeMux()
	routes.HandleFunc("/api/status", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, served.Load()) })
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	configure(t, server.Listener.Addr().String(), "")

	return func(reply string) (findings, tables string) {
		served.Store(reply)
		var sent, passed struct {
			Level           string
			Findings, Pools []map[string]any
		}
		if err := json.Unmarshal([]byte(reply), &sent); err != nil {
			t.Fatal(err)
		}
		run := func(args ...string) string {
			code, stdout, stderr := callHere(t, args...)
			if want := map[string]int{"warning": ExitWarning, "critical": ExitCritical}[sent.Level]; code != want || stderr != "" {
				t.Errorf("%v exits with %d and %q, want %d, for %s", args, code, stderr, want, reply)
			}
			return stdout
		}
		if out := run("status", "--json"); json.Unmarshal([]byte(out), &passed) != nil || !reflect.DeepEqual(passed, sent) {
			t.Errorf("--json prints\n%sfor\n%s", out, reply)
		}
		for _, f := range sent.Findings {
			if f["level"] != "ok" {
				findings += strings.ToUpper(f["level"].(string)) + ": "
			}
			findings += fmt.Sprintln(f["text"])
			if action, found := f["action"]; found {
				findings += fmt.Sprintln(" ", action)
			}
		}
		tables, found := strings.CutPrefix(run("status"), findings)
		if !found {
			t.Errorf("the output is\n%sand does not begin with\n%s", tables, findings)
		}
		return findings, tables
	}
}

// testdata/status.txt has the whole output for a few replies. For a reply of each kind, it has the rows that differ from a healthy pool's.
func TestStatusPrintsEachFindingAsRecorded(t *testing.T) {
	whole, wordless := recordedLines(t, "replies.txt"), recordedLines(t, "wordless_replies.txt")
	path, err := filepath.Abs("testdata/status.txt")
	if err != nil {
		t.Fatal(err)
	}
	status := statusPrinter(t)

	var printed strings.Builder
	for entry := range slices.Chunk(whole, 2) {
		findings, tables := status(entry[1])
		_, asJSON, _ := callHere(t, "status", "--json")
		fmt.Fprintf(&printed, "%s\n$ ringmain status\n%s%s$ ringmain status --json\n%s\n", entry[0], findings, tables, asJSON)
	}
	rowsOf := func(reply string) (rows []string) {
		_, tables := status(reply)
		for line := range strings.Lines(tables) {
			rows = append(rows, strings.Join(strings.Fields(line), " "))
		}
		return slices.DeleteFunc(rows, func(row string) bool { return row == "" })
	}
	healthy := rowsOf(whole[1])
	for entry := range slices.Chunk(wordless, 2) {
		rows := rowsOf(entry[1])
		fmt.Fprintln(&printed, entry[0])
		printMissing := func(sign string, rows, from []string) {
			for _, row := range rows {
				if !slices.Contains(from, row) {
					fmt.Fprintf(&printed, "\t%s %s\n", sign, row)
				}
			}
		}
		printMissing("-", healthy, rows)
		printMissing("+", rows, healthy)
	}
	if *update {
		if err := os.WriteFile(path, []byte(printed.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || string(stored) != printed.String() {
		t.Errorf("the output differs from %s (%v): run the test with -update, and check the difference", path, err)
	}
}

func TestStatusPrintsEachSentenceUnchanged(t *testing.T) {
	v := verdict{Level: "warning", Quorums: []quorumState{}}
	for _, sentence := range recordedSentences(t) {
		v.Findings = append(v.Findings, finding{Level: "warning", Text: sentence, Action: sentence})
	}
	reply, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	statusPrinter(t)(string(reply))
}

func TestFindingsAdviseOnlyCommandsAndFlagsThatExist(t *testing.T) {
	command, flagName := regexp.MustCompile("(?:^|[` /])ringmain ([a-z]+)([^`,:;]*)"), regexp.MustCompile(` (--[a-z-]+)`)
	checked := 0
	for _, sentence := range recordedSentences(t) {
		for _, m := range command.FindAllStringSubmatch(sentence, -1) {
			args := []string{m[1], "--help"}
			if m[1] == "quorum" {
				args = slices.Insert(args, 1, strings.Trim(strings.Fields(m[2])[0], "."))
			}
			code, help, _ := callHere(t, args...)
			if checked++; code != ExitOK {
				t.Errorf("%v exits with %d: %s", args, code, sentence)
			}
			for _, name := range flagName.FindAllStringSubmatch(m[2], -1) {
				if !regexp.MustCompile(name[1] + `[^a-z-]`).MatchString(help) {
					t.Errorf("ringmain %s has no %s: %s", m[1], name[1], sentence)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no sentence has a command")
	}
}
