package integration

import (
	"regexp"
	"slices"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// poolConns returns the ids of the connections of event loops and the controller to a server.
func poolConns(t *testing.T, s *redistest.Server) []string {
	list := execute(t, s, "CLIENT", "LIST").(string)
	var ids []string
	for _, match := range regexp.MustCompile(`(?m)^id=(\d+) .* name=ringmain-[0-9a-f.]+ `).FindAllStringSubmatch(list, -1) {
		ids = append(ids, match[1])
	}
	return ids
}

func TestReloadOfNodesKeepsTheConnectionsOfThePool(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 2)
		p := startSole(t, mode, nodesAt(s[0]))
		storePlain(t, p.Addr())
		before := poolConns(t, s[0])
		p.beginMove(nodesAt(s...))
		p.finishMove()
		after := poolConns(t, s[0])
		if !slices.ContainsFunc(before, func(id string) bool { return slices.Contains(after, id) }) { // spare connections come and go
			t.Errorf("the connections were %q, and are %q", before, after)
		}
		expectPlain(t, p.Addr(), s...)
	})
}

func TestLaterReloadTakesThePlaceOfAMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 3)
		p := startSole(t, mode, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.beginMove(nodesAt(s[0], s[1]))
		p.change(nodesAt(s[0], s[2]))
		expectPlain(t, p.Addr(), s[0], s[2])
		p.beginMove(nodesAt(s[0], s[2], s[1]))
		p.change(nodesAt(s[0], s[2]))
		expectPlain(t, p.Addr(), s[0], s[2])
		if keyspace := execute(t, s[1], "INFO", "keyspace"); keyspace != "# Keyspace\r\n" {
			t.Errorf("the server that is no longer wanted has %q", keyspace)
		}
	})
}

// New timeouts replace the pool. Its next controller needs longer for its first markers than commands wait for it.
func TestReloadWaitsForTheKeysOfAPoolThatStartsSlowly(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...), "timeouts: {request: 20s, slow: 30s}")
	storePlain(t, p.Addr())
	execute(t, s[1], "CLIENT", "PAUSE", 6000, "WRITE")
	p.change(nodesAt(s[0]), "timeouts: {request: 21s, slow: 30s}")
	expectNoKeys(t, s[1])
	expectPlain(t, p.Addr(), s[0])
}
