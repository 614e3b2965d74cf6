package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The integration tests open the same fixtures with the whole program.
func TestMarkersAndPlansOfEachReleaseAreReadWhole(t *testing.T) {
	archives, _ := filepath.Glob("../../integration/testdata/stored/*.tar.gz") // the pattern is valid
	if len(archives) == 0 {
		t.Fatal("the fixtures are missing")
	}
	for _, archive := range archives {
		texts, err := exec.CommandContext(t.Context(), "tar", "-xzOf", archive, "texts").Output()
		if err != nil || len(texts) == 0 {
			t.Fatalf("%s has no texts: %v", archive, err)
		}
		for line := range strings.Lines(string(texts)) {
			words := strings.SplitN(strings.TrimSpace(line), " ", 3)
			check := map[string]func(string) error{"marker": checkStoredMarker, "plan": checkStoredPlan}[words[1]]
			if err := check(words[2]); err != nil {
				t.Errorf("%s, scene %s: the %s %v:\n%s", filepath.Base(archive), words[0], words[1], err, words[2])
			}
		}
	}
}

func checkStoredMarker(text string) error {
	m, ok := ParseMarker(text)
	if !ok {
		return errors.New("is refused")
	}
	return findLoss(unwrap(text), unwrap(m.Encode()), "")
}

func checkStoredPlan(text string) error {
	p, err := DecodePlan(text)
	if err != nil {
		return fmt.Errorf("is refused: %w", err)
	}
	for _, s := range p.Servers {
		if s.Down != "" && s.Condition.IsZero() {
			return fmt.Errorf("has no condition for node %s", s.Name)
		}
	}
	stored := unwrap(text).(map[string]any)
	delete(stored, "format") // the writer states its own
	return findLoss(stored, unwrap(p.Encode()), "")
}

// unwrap decodes the JSON of a marker or a plan, without any cover or brackets.
func unwrap(text string) (value any) {
	var fields map[string]any
	_ = json.Unmarshal([]byte(strings.Trim(text, "[]")), &fields) // the caller has parsed it
	incarnation, _ := fields["incarnation"].(string)
	if i := strings.IndexByte(incarnation, '{'); i >= 0 && fields["run_id"] == "" {
		return unwrap(incarnation[i:])
	}
	return fields
}

// findLoss names a part of stored that written lacks or has changed. written may have further fields.
func findLoss(stored, written any, path string) (err error) {
	switch stored := stored.(type) {
	case map[string]any:
		fields, _ := written.(map[string]any)
		for name, value := range stored {
			err = errors.Join(err, findLoss(value, fields[name], path+"."+name))
		}
	case []any:
		list, _ := written.([]any)
		if len(list) != len(stored) {
			return fmt.Errorf("loses elements of %s", path)
		}
		for i, value := range stored {
			err = errors.Join(err, findLoss(value, list[i], path))
		}
	default:
		if stored != written {
			return fmt.Errorf("loses %s: %v becomes %v", path, stored, written)
		}
	}
	return err
}
