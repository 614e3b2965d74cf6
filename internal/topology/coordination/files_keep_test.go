package coordination

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"ringmain/internal/state"
)

func TestEarlierReleaseTakesNoPartInAChangeThatKeepsData(t *testing.T) {
	used, file, live := layoutNamed("a"), layoutNamed("bc"), []string{"A", "B"}
	f := &Files{Complete: true}
	for _, member := range live {
		f.Enter(member, member, file)
	}
	// read returns f as this release reads it, and as one does that has no methods for JSON.
	read := func() (current, earlier *Files) {
		current, earlier = &Files{}, &Files{}
		text, err := json.Marshal(f)
		if err != nil || json.Unmarshal(text, current) != nil || json.Unmarshal(text, (*filesText)(earlier)) != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return current, earlier
	}
	f.EnterKeepData("A", "old:1")
	current, earlier := read()
	if v, awaited := current.Judge(file, used, live); v != AwaitsKeepData || !slices.Equal(awaited, []string{"B"}) {
		t.Errorf("the verdict is %v, and waits for %v", v, awaited)
	}
	if v, _ := earlier.Judge(file, used, live); v != AwaitsFiles {
		t.Errorf("the earlier release has the verdict %v", v)
	}

	f.EnterKeepData("B", "old:1")
	f.agree(file, used)
	if current, earlier = read(); !reflect.DeepEqual(current, f) {
		t.Errorf("%+v has become %+v", f, current)
	}
	if slices.Contains(earlier.Standing, state.Fingerprint(file)) {
		t.Error("the earlier release would accept the goal")
	}
}
