package findings

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state/advice"
)

// This file has rules for all combinations of scenarios and platforms. Unlike the recordings, -update cannot accept a breach.

// expectOfAll reports the first findings for which fault returns a complaint.
func expectOfAll(t *testing.T, fault func(s sighting) string) {
	t.Helper()
	count := 0
	for _, s := range sightings() {
		if complaint := fault(s); complaint != "" {
			t.Errorf("%s: %v", complaint, s)
			if count++; count == 10 {
				return
			}
		}
	}
}

func TestScenariosHaveDistinctNames(t *testing.T) {
	seen, valid := map[string]bool{}, regexp.MustCompile(`^(\w+/)?[\w+*.-]+$`)
	for _, s := range slices.Concat(troublesOfKinds(), variantsOfKinds(), variantsOfMisfits(), troublesOfConditions(), variantsOfConditions()) {
		if seen[s.name] || !valid.MatchString(s.name) {
			t.Errorf("two scenarios are called %q, or that is neither a word nor family/word", s.name)
		}
		seen[s.name] = true
	}
}

func TestAdviceNamesOnlyTheToolsOfItsPlatform(t *testing.T) {
	expectOfAll(t, func(s sighting) string {
		var foreign []string
		if s.reading.Site.InPod {
			foreign = append(foreign, "systemctl", "journalctl", "sudo ", advice.ServerCLI)
		} else {
			foreign = append(foreign, "kubectl")
		}
		if !s.reading.Site.InChart() {
			foreign = append(foreign, "helm ", "kubectl -n", "existingServers", podsRunbook, serverPodRunbook, memberPodRunbook)
		}
		for _, word := range foreign {
			if strings.Contains(s.Text+s.Action, word) {
				return "the platform has no " + word
			}
		}
		return ""
	})
}

// sentencesWithoutHint splits a text of the finding, and omits the chart's hint that can follow each of two runbooks.
func (s sighting) sentencesWithoutHint(text string) []string {
	hint := strings.TrimPrefix(runbookAt(s.reading.Site, false, damagedRunbook).text, section(damagedRunbook).text)
	return sentencesOf(strings.ReplaceAll(text, hint, ""))
}

func TestFindingsAreWholeSentencesAndSayNothingTwice(t *testing.T) {
	expectOfAll(t, func(s sighting) string {
		for _, text := range []string{s.Text, s.Action} {
			sentences := s.sentencesWithoutHint(text)
			switch {
			case s.Text == "", text != "" && !strings.HasSuffix(text, "."), text != strings.TrimSpace(text), strings.Contains(text, ".. "):
				return "a sentence is incomplete"
			case strings.Count(text, "`")%2 != 0, strings.Contains(text, "``"):
				return "a command is empty, or has no end"
			case strings.Contains(text, "%!"), strings.Contains(text, "<nil>"):
				return "a value is not filled in"
			case len(s.Nodes) <= 1 && len(slices.Compact(slices.Sorted(slices.Values(sentences)))) < len(sentences): // or once for each
				return "a sentence occurs twice"
			}
		}
		return ""
	})
}

// The recordings shorten the chart's addresses, and so would not show one that belongs to another platform.
func TestFindingsNameOnlyServersOfTheirReading(t *testing.T) {
	address := regexp.MustCompile(`[\w.-]+:6379`)
	expectOfAll(t, func(s sighting) string {
		text := s.Text + " " + s.Action + " " + strings.Join(s.Addresses, " ")
		if !strings.Contains(text, ":6379") {
			return ""
		}
		known := asJSON(t, []any{s.reading.Pools, s.reading.Quorums, slices.Collect(maps.Values(s.reading.Servers))})
		for _, named := range address.FindAllString(text, -1) {
			if !strings.Contains(known, `"`+named+`"`) {
				return "the reading has no " + named
			}
		}
		return ""
	})
}

// The recordings omit the sentence that only names the runbook.
func TestActionNamesItsRunbook(t *testing.T) {
	expectOfAll(t, func(s sighting) string {
		isNamed := s.Runbook == "" || strings.Contains(s.Action, s.Runbook)
		for _, m := range quotedHeading.FindAllStringSubmatch(s.Action, -1) {
			isNamed = isNamed || section(m[1]).link == s.Runbook && strings.Contains(s.Action, section(m[1]).text)
		}
		switch declared := rowOf(s.Kind); {
		case !isNamed:
			return "the action does not name " + s.Runbook
		case declared.runbook != "" && !declared.ifDurable && !strings.Contains(s.Action, "docs/"):
			return "the table has a runbook, but the action has none"
		}
		return ""
	})
}

func TestNotesEndTheActionInTheirOrder(t *testing.T) {
	expectOfAll(t, func(s sighting) string {
		if usesFlags(s.reading) { // a further note follows
			return ""
		}
		var notes action
		for _, note := range stepNotes {
			text := note.textAt(s.reading, true)
			if text != "" && strings.Contains(s.Action, text) {
				notes = join(notes, say(text))
			} else if text != "" && rowOf(s.Kind).steps&note.step != 0 && note.unless == 0 && !note.forServers {
				return "the table has the step " + note.name + ", but the action lacks its note"
			}
		}
		if !strings.HasSuffix(s.Action, notes.text) {
			return "the action does not end with its notes"
		}
		return ""
	})
}

// The recordings do not have the order of all sentences. With this rule, one example of each pair is enough.
func TestSentencesOfAKindKeepTheirOrder(t *testing.T) {
	seen := map[[3]string]bool{}
	expectOfAll(t, func(s sighting) string {
		if len(s.Nodes) > 1 { // each can have the same advice
			return ""
		}
		sentences := s.sentencesWithoutHint(s.Action)
		for i, later := range sentences {
			for _, earlier := range sentences[:i] {
				if seen[[3]string{string(s.Kind), later, earlier}] {
					return "elsewhere, " + later + " comes before " + earlier
				}
				seen[[3]string{string(s.Kind), earlier, later}] = true
			}
		}
		return ""
	})
}

func TestJSONHasEachSentence(t *testing.T) {
	expectOfAll(t, func(s sighting) string {
		var sent struct{ Text, Action string }
		if err := json.Unmarshal([]byte(asJSON(t, s.Finding)), &sent); err != nil || sent.Text != s.Text || sent.Action != s.Action {
			return "the JSON has other words"
		}
		return ""
	})
}
