package follow

import (
	"testing"

	"ringmain/internal/config"
)

func TestMemberContinuesSidecarsWithItsPatternsOrWithNone(t *testing.T) {
	const plain, quorum = "pools: {main: {nodes: ['a:1', 'b:1']}}\n", "quorums: {safe: {nodes: ['q:1', 'q:2', 'q:3']}}\n"
	parse := func(text string) *config.Config {
		cfg, err := config.Parse("test", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	same := unmanagedPlacements(parse("topology: {sole_proxy: true}\npools: {main: {managed: true, nodes: ['b:1', 'a:1']}}\n"+
		quorum+"locks: [{keys: 'lock:*', quorum: safe}]"), config.InlinePool)
	for sidecar, want := range map[string]bool{
		plain: true,
		plain + quorum + "locks: [{keys: 'lock:*', quorum: safe}]": true,
		plain + quorum + "locks: [{keys: 'job:*', quorum: safe}]":  false,
		"pools: {main: {nodes: ['a:1', 'c:1']}}":                   false,
	} {
		if same[PlacementOf(parse(sidecar))] != want {
			t.Errorf("it continues this sidecar: %t\n%s", !want, sidecar)
		}
	}
}
