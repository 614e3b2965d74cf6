package docs

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/pagetest"
)

func TestExampleOfACacheInDocumentsIsValid(t *testing.T) {
	data := read(t, "caches.md")
	_, example, _ := strings.Cut(data, "```yaml\n")
	example, _, found := strings.Cut(example, "```")
	if !found {
		t.Fatal("there is no example")
	}
	c, err := config.Parse("docs/caches.md", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	if !c.Pools["main"].Reroutes() || len(c.Warnings) > 0 {
		t.Errorf("it does not reroute, or has warnings: %v", c.Warnings)
	}
}

func TestExamplesOfFleetsInDocumentsAreValid(t *testing.T) {
	blocks := examplesIn(t, "servers.md")
	if len(blocks) < 4 {
		t.Fatalf("there are %d examples, want one for members with each kind of store, and one for sidecars", len(blocks))
	}
	_, pools, _ := strings.Cut(blocks[0], "\npools:")
	for i, block := range blocks {
		if i > 0 { // the others only show what differs
			block += "pools:" + pools
		}
		c, err := config.Parse("docs/servers.md", []byte(block))
		if err != nil {
			t.Errorf("%s%v", block, err)
			continue
		}
		unexpected := slices.DeleteFunc(c.Warnings, func(p config.Problem) bool {
			return strings.HasSuffix(p.Message, "set tls, or let only the members connect")
		})
		if !c.Pools["main"].Replicates() || !c.Topology.Shared() || len(unexpected) > 0 {
			t.Errorf("%sit does not fail over with others, or has warnings: %v", block, unexpected)
		}
	}
}

func TestExamplesOfLocksAndCountersInDocumentsAreValid(t *testing.T) {
	found := 0
	for _, page := range []string{"quorums.md", "locks.md", "../README.md"} {
		for _, block := range examplesIn(t, page) {
			if !strings.Contains(block, "locks:") && !strings.Contains(block, "counters:") {
				continue
			}
			found++
			if !strings.Contains(block, "quorums:") {
				block += "quorums: {safe: {embedded: 3}}\n"
			}
			if c, err := config.Parse(page, []byte("pools: {main: {nodes: [{name: a, address: 'h:1'}]}}\n"+block)); err != nil {
				t.Errorf("%s:\n%s%v", page, block, err)
			} else if c.Quorums["safe"].Embedded == 0 && len(c.Warnings) > 0 {
				t.Errorf("%s:\n%s%v", page, block, c.Warnings)
			}
		}
	}
	if found < 4 {
		t.Errorf("only %d examples found", found)
	}
}

// examplesIn returns the YAML blocks of a page.
func examplesIn(t *testing.T, page string) (examples []string) {
	t.Helper()
	for _, block := range pagetest.Blocks(read(t, page)) {
		if block.Language == "yaml" {
			examples = append(examples, block.Content)
		}
	}
	return examples
}
