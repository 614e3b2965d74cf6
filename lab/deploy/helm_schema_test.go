package deploy

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	commands "ringmain/internal/command"
	"ringmain/internal/config"
)

var update = flag.Bool("update", false, "write the generated parts of the chart's schema")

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
		t.Errorf("%s is out of date: run RINGMAIN_ALL=1 go test -C lab ./deploy -run ChartSchema -update", file)
	}
}

// The chart checks auth.allowCommands against this list. As part of the schema, all of it would be in the error.
func TestChartFilesListTheCommandsThatCanBeAllowed(t *testing.T) {
	var want strings.Builder
	add := func(c *commands.Command) {
		if c.Policy != commands.Refused || c.IsContainer() {
			fmt.Fprintln(&want, strings.ToLower(c.Written()))
		}
	}
	for c := range commands.All() {
		add(c)
		for sub := range c.Subcommands() {
			add(sub)
		}
	}
	if file := filepath.Join(chart, "files", "commands.txt"); *update {
		write(t, file, want.String())
	} else if read(t, file) != want.String() {
		t.Errorf("%s is out of date: run RINGMAIN_ALL=1 go test -C lab ./deploy -run ChartFiles -update", file)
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
