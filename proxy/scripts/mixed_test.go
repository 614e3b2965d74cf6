package scripts

import (
	"fmt"
	"testing"

	"ringmain/internal/metric"
)

func TestGeneratedScriptsDoNotCrowdOutCommands(t *testing.T) {
	var l MixedList
	added := 0
	use := func(kind metric.Mixed, name string) {
		if l.Count("main", kind, []byte(name)) && l.Add(MixedSource{"main", kind, name}, "first") {
			added++
		}
	}
	for i := range 2 * MaxSources {
		use(metric.MixedScript, fmt.Sprint(i))
	}
	for range 3 {
		use(metric.MixedCommand, "rename")
	}
	all := l.Findings()
	if want := (Finding{MixedSource{"main", metric.MixedCommand, "rename"}, "first", 3}); len(all) != MaxSources+1 || added != len(all) || all[0] != want {
		t.Errorf("%d findings, %d added, the first is %+v", len(all), added, all[0])
	}
}
