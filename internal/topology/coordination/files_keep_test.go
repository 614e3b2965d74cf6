package coordination

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestChangeThatKeepsDataWaitsForAllMembersAndIsStored(t *testing.T) {
	used, file, live := layoutNamed("a"), layoutNamed("bc"), []string{"A", "B"}
	f := &Files{Complete: true}
	for _, member := range live {
		f.Enter(member, member, file)
	}
	read := func() (stored *Files) {
		text, err := json.Marshal(f)
		if err != nil || json.Unmarshal(text, &stored) != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return stored
	}
	f.EnterKeepData("A", "old:1")
	if v, awaited := read().Judge(file, used, live); v != AwaitsKeepData || !slices.Equal(awaited, []string{"B"}) {
		t.Errorf("the verdict is %v, and waits for %v", v, awaited)
	}

	f.EnterKeepData("B", "old:1")
	f.agree(file, used)
	if current := read(); !reflect.DeepEqual(current, f) {
		t.Errorf("%+v has become %+v", f, current)
	}
}
