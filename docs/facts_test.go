package docs

import (
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/resp"
)

// The section Limits has the errors, and leaves the settings to the reference.
func TestLimitsPageNamesEverySettingDefaultAndError(t *testing.T) {
	section := func(page, heading string) string {
		_, text, _ := strings.Cut(read(t, page), "\n## "+heading+"\n")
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
	known := read(t, "../internal/admin/testdata/metrics.txt")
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
		text := read(t, page)
		for _, name := range append(metric.FindAllString(text, -1), label.FindAllString(text, -1)...) {
			found++
			if !strings.Contains(known, name) {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
	if found < 10 {
		t.Errorf("only %d names found", found)
	}
}
