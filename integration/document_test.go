package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/resp"
)

// The section Limits has the errors, and leaves the settings to the reference.
func TestLimitsPageNamesEverySettingDefaultAndError(t *testing.T) {
	section := func(page, heading string) string {
		_, text, _ := strings.Cut(pageText(t, page), "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
		return text
	}
	d, p := config.Default(), config.DefaultPool()
	for heading, settings := range map[string]any{"`limits`": d.Limits, "`timeouts`": d.Timeouts, "`pools.NAME.timeouts`": p.Timeouts} {
		text, v := section("reference/configuration.md", heading), reflect.ValueOf(settings)
		for i := range v.NumField() {
			name, value := v.Type().Field(i).Tag.Get("yaml"), fmt.Sprint(v.Field(i))
			if !regexp.MustCompile(`\| .` + name + `. \|[^|]+\| .` + regexp.QuoteMeta(value) + `. \|`).MatchString(text) {
				t.Errorf("the section %s of docs/reference/configuration.md lacks %s with the default %s", heading, name, value)
			}
		}
	}
	for _, e := range []string{resp.TextMaxClients, "ERR Protocol error"} {
		if !strings.Contains(section("guarantees.md", "Limits"), e) {
			t.Errorf("the section Limits of docs/guarantees.md does not say %q", e)
		}
	}
}

// This test checks every metric that a page names, and its labels reason, kind and result.
func TestMetricsInDocumentsExist(t *testing.T) {
	known, err := os.ReadFile("../internal/admin/testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	pages := manualPages(t)
	for _, folders := range []string{"*", "*/*", "*/*/*"} {
		designs, err := filepath.Glob("../" + folders + "/DESIGN.md")
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, designs...)
	}
	metric, label := regexp.MustCompile(`\bringmain_[a-z_]+`), regexp.MustCompile(`\b(?:reason|kind|result)="[a-z_]+"`)
	found := 0
	for _, page := range append(pages, "../README.md", "../ARCHITECTURE.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range append(metric.FindAllString(string(text), -1), label.FindAllString(string(text), -1)...) {
			found++
			if !strings.Contains(string(known), name) {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
	if found < 10 {
		t.Errorf("only %d names found", found)
	}
}

func TestExampleOfACacheInDocumentsIsValid(t *testing.T) {
	data, err := os.ReadFile("../docs/caches.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(data), "```yaml\n")
	example, _, found := strings.Cut(example, "```")
	if !found {
		t.Fatal("there is no example")
	}
	c, err := config.Parse("docs/caches.md", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	if !c.Pools["main"].Reroutes() || len(c.Warnings) > 0 {
		t.Errorf("it does not reroute, or has warnings: %v", c.Warnings)
	}
}

func TestExamplesOfFleetsInDocumentsAreValid(t *testing.T) {
	blocks := blocksOf(t, "../docs/servers.md", "yaml")
	if len(blocks) < 4 {
		t.Fatalf("there are %d examples, want one for members with each kind of store, and one for sidecars", len(blocks))
	}
	_, pools, _ := strings.Cut(blocks[0], "\npools:")
	for i, block := range blocks {
		if i > 0 { // the others only show what differs
			block += "pools:" + pools
		}
		c, err := config.Parse("docs/servers.md", []byte(block))
		if err != nil {
			t.Errorf("%s%v", block, err)
			continue
		}
		unexpected := slices.DeleteFunc(c.Warnings, func(p config.Problem) bool {
			return strings.HasSuffix(p.Message, "set tls, or let only the members connect")
		})
		if !c.Pools["main"].Replicates() || !c.Topology.Shared() || len(unexpected) > 0 {
			t.Errorf("%sit does not fail over with others, or has warnings: %v", block, unexpected)
		}
	}
}

// Every text in the first column of a table in docs/errors.md must occur in the code. … and quoted names stand for
// details.
func TestErrorsAndLogMessagesInDocumentsExist(t *testing.T) {
	data, err := os.ReadFile("../docs/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	code := sourceOf(t, "../*/*.go") + sourceOf(t, "../*/*/*.go") + sourceOf(t, "../internal/*/*/*.go") + sourceOf(t, "../internal/*/*/*/*.go")
	row := regexp.MustCompile("(?m)^\\| (`.*?) \\|")
	text := regexp.MustCompile("`([^`]+)`")
	detail := regexp.MustCompile(`"[a-z]+"|1/3|1s|__ringmain:|\bcounter may\b|…`)
	class := regexp.MustCompile(`^([A-Z]+ )+`) // such as ERR, which the code may add elsewhere
	found := 0
	for _, match := range row.FindAllStringSubmatch(string(data), -1) {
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
	data, err := os.ReadFile("../docs/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	logged := regexp.MustCompile(`\.(?:Warn|Error)\("([^":]+)(:?)`).FindAllStringSubmatch(sourceOf(t, "../internal/topology/*.go"), -1)
	if len(logged) < 7 {
		t.Errorf("only %d messages found", len(logged))
	}
	for _, message := range logged {
		if message[2] == "" && !strings.Contains(string(data), "`"+message[1]) {
			t.Errorf("docs/errors.md does not explain %q", message[1])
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
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(data)
	}
	return all.String()
}
