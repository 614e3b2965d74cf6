// Package chartfiles has the tests that check the generated files of the Helm chart. With -update, they write these files.
package chartfiles

import (
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/config"
)

var update = flag.Bool("update", false, "write the generated files of the chart")

const (
	deploy = "../../deploy/"
	chart  = deploy + "helm/ringmain"
)

// object is a decoded JSON object.
type object = map[string]any

// Flux drops symbolic links, and Helm cannot read outside the chart. So the chart has copies.
func TestChartFilesAreRealCopies(t *testing.T) {
	for name, source := range map[string]string{"alerts.yaml": "prometheus/alerts.yaml", "dashboard.json": "grafana/ringmain.json"} {
		if name = filepath.Join(chart, "files", name); *update {
			write(t, name, read(t, deploy+source))
		} else if read(t, name) != read(t, deploy+source) {
			t.Errorf("%s differs from %s: run go generate ./...", name, source)
		}
	}
	err := filepath.WalkDir(chart, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink != 0 {
			t.Errorf("%s is a symbolic link", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Helm cannot refer to another file, so the chart's schema has copies of the definitions that it uses, each in one line.
func TestChartSchemaHasTheSettingsOfTheConfiguration(t *testing.T) {
	var source struct{ Definitions map[string]object }
	if err := json.Unmarshal([]byte(config.Schema), &source); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(chart, "values.schema.json")
	own := regexp.MustCompile(`(?m)^    "[A-Z]\w*": .*\n`).ReplaceAllString(read(t, file), "")
	var copies strings.Builder
	copied := map[string]bool{}
	var copyUsedBy func(text string)
	copyUsedBy = func(text string) {
		for _, found := range regexp.MustCompile(`#/definitions/([A-Z]\w*)`).FindAllStringSubmatch(text, -1) {
			if name := found[1]; !copied[name] {
				copied[name] = true
				dropDescriptions(source.Definitions[name])
				definition, _ := json.Marshal(source.Definitions[name]) // it came from JSON
				fmt.Fprintf(&copies, "    %q: %s,\n", name, definition)
				copyUsedBy(string(definition))
			}
		}
	}
	copyUsedBy(own)
	const start = "\"definitions\": {\n"
	if want := strings.Replace(own, start, start+copies.String(), 1); *update {
		write(t, file, want)
	} else if read(t, file) != want {
		t.Errorf("%s is out of date: run go generate ./...", file)
	}
}

// The chart checks auth.allowCommands against this list. As part of the schema, all of it would be in the error.
func TestChartFilesListTheCommandsThatCanBeAllowed(t *testing.T) {
	var want strings.Builder
	add := func(c *command.Command) {
		if c.Policy != command.Refused || c.IsContainer() {
			fmt.Fprintln(&want, strings.ToLower(c.Written()))
		}
	}
	for c := range command.All() {
		add(c)
		for sub := range c.Subcommands() {
			add(sub)
		}
	}
	if file := filepath.Join(chart, "files", "commands.txt"); *update {
		write(t, file, want.String())
	} else if read(t, file) != want.String() {
		t.Errorf("%s is out of date: run go generate ./...", file)
	}
}

// dropDescriptions removes what only editors need, so that a new comment or default does not change the chart.
func dropDescriptions(schema object) {
	delete(schema, "description")
	delete(schema, "default")
	properties, _ := schema["properties"].(object)
	for _, property := range properties {
		if nested, ok := property.(object); ok {
			dropDescriptions(nested)
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
