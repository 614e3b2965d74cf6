package presence

import "testing"

func TestProcessThatGainsAnImplicitNameInAnUpgradeIsTheSameProxy(t *testing.T) {
	with := func(masters map[string]string) entry {
		return entry{Listeners: Listeners{Masters: masters, Sentinels: []string{"a:2"}}}
	}
	earlier, later := with(map[string]string{"main": "a:1"}), with(map[string]string{"main": "a:1", "mymaster": "a:1"})
	if !earlier.isSameProxy(later) || !later.isSameProxy(earlier) {
		t.Error("it counts as two proxies")
	}
	if later.isSameProxy(with(map[string]string{"main": "b:1"})) {
		t.Error("one with another address counts as the same")
	}
}
