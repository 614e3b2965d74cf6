package findings

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state/advice"
)

func allRows() (rows []row) {
	for _, group := range table {
		rows = append(rows, group.rows...)
	}
	return rows
}

// TestFindingsAreAsRecorded checks that the files are those of the kinds that occur.
func TestEachKindHasOneRowAndARecording(t *testing.T) {
	files, err := os.ReadDir("testdata/kinds")
	if err != nil {
		t.Fatal(err)
	}
	recorded := map[Kind]bool{}
	for _, file := range files {
		recorded[Kind(strings.TrimSuffix(file.Name(), ".txt"))] = true
	}
	for _, r := range allRows() {
		if !recorded[r.kind] {
			t.Errorf("%s has two rows, or no recording: add a case to troublesOfKinds, and record it with -update", r.kind)
		}
		delete(recorded, r.kind)
	}
	for kind := range recorded {
		t.Errorf("%s has no row in the table", kind)
	}
}

const pageHead = `# Findings

<!-- Generated from the table in internal/admin/findings/table.go by go generate. -->

[The status](../monitoring.md) and the [dashboard](../monitoring.md#open-the-dashboard) report these kinds of findings. Texts can change, so scripts should go by the kind.

The tables give each kind's usual runbook, and the [steps](#steps) that its advice always has. A finding can name another runbook and
further steps for its cause, such as a server's [condition](../errors.md#act-on-a-condition-in-a-script). A finding about a durable pool otherwise refers to
%s.
`

const stepsHead = `
## Steps

On [generated machines](../machines.md) and in the [Helm chart](../kubernetes.md), a note after the advice says how to take these steps.
The commands here are for the first member of the release "ringmain" in the namespace "prod".

| step | platform | note |
|---|---|---|
`

// markdownLink returns a link from docs/reference to a guide. Unlike the dashboard's anchors, Markdown's have no commas.
func markdownLink(title string, reference action) string {
	return "[" + title + "](" + strings.NewReplacer("docs/", "../", ",", "").Replace(reference.link) + ")"
}

func runbookCell(r row, chart advice.Site) string {
	if r.runbook == "" {
		return ""
	}
	usual := section(r.runbook)
	cell := markdownLink(r.runbook, usual)
	if other := runbookAt(chart, true, r.runbook); other.link != "" && other.link != usual.link {
		cell += " (" + markdownLink("in the chart", other) + ")"
	}
	return cell
}

func stepsCell(r row) string {
	var names []string
	for _, note := range stepNotes {
		if r.steps&note.step != 0 {
			names = append(names, note.name)
		}
	}
	return strings.Join(slices.Compact(names), ". ")
}

func TestPageOfFindingsIsCurrent(t *testing.T) {
	chart := readingAt(0, inChart("ringmain-0", "durable")).Site
	var b strings.Builder
	fmt.Fprintf(&b, pageHead, markdownLink(changeRunbook, section(changeRunbook)))
	for _, group := range table {
		fmt.Fprintf(&b, "\n## %s\n\n| kind | meaning | runbook | steps |\n|---|---|---|---|\n", group.heading)
		for _, r := range group.rows {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", r.kind, r.meaning, runbookCell(r, chart), stepsCell(r))
		}
	}
	b.WriteString(stepsHead)
	for _, note := range stepNotes {
		if note.inChart != nil {
			fmt.Fprintf(&b, "| %s | Chart | %s |\n", note.name, strings.ReplaceAll(note.inChart(chart), "|", `\|`))
		}
		if note.onGenerated != "" {
			fmt.Fprintf(&b, "| %s | Generated machine | %s |\n", note.name, note.onGenerated)
		}
	}
	expectFile(t, "../../../docs/reference/findings.md", b.String())
}
