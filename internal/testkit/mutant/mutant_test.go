package mutant

import (
	"errors"
	"strings"
	"testing"
)

var tie = Mutant{Promise: Locks, Name: "a tie is enough", File: "sample.go", Code: "return «2*votes > servers» &&", Wrong: "2*votes >= servers",
	Test: "TestMajority/a tie", Says: "a tie wins"}

func changed(m Mutant, change func(*Mutant)) Mutant {
	change(&m)
	return m
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestRowsMustMatchTheSourceAndTheTests(t *testing.T) {
	t.Chdir("testdata/sample")
	second := Mutant{Name: tie.Name, File: "sample.go", Code: "«servers > 0»", Wrong: "true"}
	for want, table := range map[string][]Mutant{
		"":                    {tie, second},
		"0 times":             {changed(tie, func(m *Mutant) { m.Code = "«votes > 1»" })},
		"2 times":             {changed(tie, func(m *Mutant) { m.Code = "«votes»" })},
		"marks no expression": {changed(tie, func(m *Mutant) { m.Code = "2*votes" })},
		"gone.go":             {changed(tie, func(m *Mutant) { m.File = "gone.go" })},
		"has no TestGone":     {changed(tie, func(m *Mutant) { m.Test = "TestGone" })},
		"needs a Promise":     {changed(tie, func(m *Mutant) { m.Promise = "" })},
		"what that Says":      {changed(tie, func(m *Mutant) { m.Says = "" })},
		"a Test":              {second},
		"two mutants":         {tie, changed(tie, func(m *Mutant) { m.Code = second.Code })},
	} {
		_, err := mutate(table)
		wantError(t, errors.Join(err, checkTests(table)), want)
	}
}

func TestMutantIsOnlyCaughtByASoundTestThatFailsWithItsMessage(t *testing.T) {
	t.Chdir("testdata/sample")
	harmless := changed(tie, func(m *Mutant) { m.Name, m.Code, m.Wrong = "harmless", "«servers > 0»", "true" })
	crash := Mutant{Name: "crash", File: "sample.go", Code: "list[«0»]", Wrong: "1", Test: "TestFirst", Says: "index out of range"}
	files, err := mutate([]Mutant{tie, harmless, crash})
	if err != nil {
		t.Fatal(err)
	}
	p, err := Build(t.TempDir(), files)
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, tie.passes(p), "")
	wantError(t, tie.isCaught(p), "")
	wantError(t, harmless.isCaught(p), "does not fail")
	wantError(t, crash.isCaught(p), "exit status 2")
	wantError(t, changed(tie, func(m *Mutant) { m.Says = "another fault" }).isCaught(p), "does not fail")
	wantError(t, Mutant{Test: "TestBroken"}.passes(p), "exit status 1")
	wantError(t, Mutant{Test: "TestSkipped"}.passes(p), errNotRun.Error())
	wantError(t, Mutant{Test: "TestMajority/gone"}.passes(p), errNotRun.Error())
}
