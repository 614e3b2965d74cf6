package docs

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every text in the first column of a table in docs/errors.md must occur in the code. … and quoted names stand for
// details.
func TestErrorsAndLogMessagesInDocumentsExist(t *testing.T) {
	data := read(t, "errors.md")
	code := sourceOf(t, "../*/*.go") + sourceOf(t, "../*/*/*.go") + sourceOf(t, "../internal/*/*/*.go") + sourceOf(t, "../internal/*/*/*/*.go")
	row := regexp.MustCompile("(?m)^\\| (`.*?) \\|")
	text := regexp.MustCompile("`([^`]+)`")
	detail := regexp.MustCompile(`"[a-z]+"|1/3|1s|__ringmain:|\bcounter may\b|…`)
	class := regexp.MustCompile(`^([A-Z]+ )+`) // such as ERR, which the code may add elsewhere
	found := 0
	for _, match := range row.FindAllStringSubmatch(data, -1) {
		for _, said := range text.FindAllStringSubmatch(match[1], -1) {
			found++
			for _, part := range detail.Split(class.ReplaceAllString(said[1], ""), -1) {
				part = strings.TrimSuffix(strings.TrimSpace(part), " safe")
				if !strings.Contains(code, part) && !strings.Contains(code, strings.TrimPrefix(part, "server ")) {
					t.Errorf("%q is nowhere in the code: %q", said[1], part)
				}
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d texts found", found)
	}
}

// Each step of rerouting that operators should know about has a log message. One that explains itself after a colon needs no row.
func TestLogMessagesOfReroutingAreDocumented(t *testing.T) {
	data := read(t, "errors.md")
	logged := regexp.MustCompile(`\.(?:Warn|Error)\("([^":]+)(:?)`).FindAllStringSubmatch(sourceOf(t, "../internal/topology/*.go"), -1)
	if len(logged) < 7 {
		t.Errorf("only %d messages found", len(logged))
	}
	for _, message := range logged {
		if message[2] == "" && !strings.Contains(data, "`"+message[1]) {
			t.Errorf("docs/errors.md does not explain %q", message[1])
		}
	}
}

// Each row of the table begins with an error, in which … stands for details.
func TestErrorsOfLocksAndCountersInDocumentsExist(t *testing.T) {
	code := sourceOf(t, "../internal/consensus/lock/*.go") + sourceOf(t, "../internal/consensus/counter/*.go") + sourceOf(t, "../internal/consensus/voting/*.go") +
		sourceOf(t, "../proxy/*.go") + sourceOf(t, "../proxy/session/*.go") +
		sourceOf(t, "../proxy/quorumkeys/*.go") + sourceOf(t, "../proxy/multi/*.go") +
		sourceOf(t, "../internal/quorums/*.go") + sourceOf(t, "../internal/consensus/lock/scripts/*.go") + sourceOf(t, "../internal/fleet/patterns/*.go")
	code = regexp.MustCompile(`misfit\.\w+\.Errorf\(\s*"`).ReplaceAllString(code, `"ERR `) // as that method does
	row := regexp.MustCompile("(?m)^\\| (`[A-Z]+ .*?) \\|")
	details := strings.NewReplacer(`1/3 servers of quorum "safe"`, "…", "the counter may", "the … may")
	found := 0
	page := "errors.md"
	data := read(t, page)
	_, errors, ok := strings.Cut(data, "\n## Locks and counters\n")
	if !ok {
		t.Fatalf("%s has no errors of locks and counters", page)
	}
	errors, _, _ = strings.Cut(errors, "\n## ")
	for _, match := range row.FindAllStringSubmatch(errors, -1) {
		for _, text := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(match[1], -1) {
			found++
			for part := range strings.SplitSeq(details.Replace(text[1]), "…") {
				part = strings.TrimPrefix(part, "UNCERTAIN ")
				if part = strings.Trim(part, " :"); len(part) > 3 && !strings.Contains(code, strings.TrimSuffix(part, " safe")) {
					t.Errorf("%s: %q is in no error: %q", page, text[1], part)
				}
			}
		}
	}
	if found < 10 {
		t.Errorf("only %d errors found", found)
	}
}

func TestLogLinesOfQuorumsInDocumentsExist(t *testing.T) {
	code, found := sourceOf(t, "../internal/consensus/voting/*.go"), 0
	for _, page := range []string{"quorums.md", "errors.md"} {
		data := read(t, page)
		text := strings.Join(strings.Fields(data), " ")
		for _, line := range regexp.MustCompile("`((?:server of a quorum|the clock of a server) [^`]*)`").FindAllStringSubmatch(text, -1) {
			if found++; !strings.Contains(code, strconv.Quote(line[1])) {
				t.Errorf("%s: there is no log line %q", page, line[1])
			}
		}
	}
	if found < 4 {
		t.Errorf("only %d lines of the log are named", found)
	}
}

func TestEveryCodeOfAConditionIsDocumented(t *testing.T) {
	page := read(t, "errors.md")
	codes := regexp.MustCompile(`(?m)^\t\w+ +Code = "(\w+)"`).FindAllStringSubmatch(sourceOf(t, "../internal/state/condition*.go"), -1)
	if len(codes) < 10 {
		t.Errorf("only %d codes found", len(codes))
	}
	for _, code := range codes {
		if !strings.Contains(page, "`"+code[1]+"`") {
			t.Errorf("%s is missing in docs/errors.md", code[1])
		}
	}
}

// sourceOf returns the text of source files, without tests.
func sourceOf(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "../internal/testkit/") {
			continue
		}
		data := read(t, file)
		all.WriteString(data)
	}
	return all.String()
}
