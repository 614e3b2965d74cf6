package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// modesAt returns the modes that a reload obeys for the setting with a path.
func modesAt(path string) []reloadMode {
	modes := []reloadMode{reloadLive, reloadRestart}
	switch top, _, isNested := strings.Cut(path, "."); {
	case top == "pools" && isNested:
		return append(modes, reloadReplace, reloadLiveUnlessManaged, reloadNodes, reloadHashing, reloadAccess, reloadRefuge, reloadManaged, reloadOutage)
	case top == "pools", top == "routes":
		return append(modes, reloadRoutes)
	case top == "quorums":
		return append(modes, reloadReplace, reloadQuorumServers)
	case top == "locks", top == "counters":
		return append(modes, reloadPatterns)
	}
	return modes
}

func TestEverySettingDeclaresHowItIsReloaded(t *testing.T) {
	checkReloadTags(t, reflect.TypeFor[Config](), "", reloadRule{})
}

// checkReloadTags checks all settings within a section.
func checkReloadTags(t *testing.T, section reflect.Type, path string, outer reloadRule) {
	switch section.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		checkReloadTags(t, section.Elem(), path, outer)
	case reflect.Struct:
		index, keys := fieldsOf(section)
		for _, key := range keys {
			field, at := section.Field(index[key]), join(path, key)
			rule := ruleOf(field, outer)
			switch {
			case declaredRule(field).mode == "":
				t.Errorf("%s has no tag reload: choose one in reload_rule.go", at)
			case !slices.Contains(modesAt(at), rule.mode):
				t.Errorf("%s has the reload mode %q, but needs one of %v", at, rule.mode, modesAt(at))
			case (rule.mode == reloadRestart) != (rule.subject != ""):
				t.Errorf("%s: the mode restart needs a subject after a comma, and no other mode has one", at)
			}
			checkReloadTags(t, field.Type, at, rule)
		}
	}
}

func TestNameOfAPoolDoesNotChangeHowItIsReloaded(t *testing.T) {
	before := mustParse(t, "pools: {moves: {nodes: ['h:1']}}")
	after := mustParse(t, "pools: {moves: {nodes: ['h:1'], database: 1}}")
	if !before.ReplacedPools(after)["moves"] {
		t.Error("the pool keeps its connections to the earlier database")
	}
}
