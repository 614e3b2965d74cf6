package multi

import (
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// In a pool of several nodes, a transaction can search like a script (see scripts/search.go): if all keys that the command concerns are
// together, their node gives the whole answer.

// ErrOtherNode is the reply to EXEC if such a command and the transaction's keys are not together.
const ErrOtherNode = "EXECABORT Transaction discarded because its keys are not together with those that its KEYS, SCAN or INFO concerns: send that command without MULTI"

const (
	reasonOtherServers = "not within MULTI, because it also concerns other servers"
	reasonWidePattern  = reasonOtherServers + ": send it outside the transaction, or match only keys that have one hash tag"
	reasonLaterTags    = reasonWidePattern + ", or " + scripts.HowToAccept
	reasonRefuges      = "not within MULTI while keys are rerouted: send it outside the transaction"
)

// search describes the keys that a command concerns: those that begin with start, or only start itself if isKey is set.
type search struct {
	start []byte
	isKey bool
}

// searchOf returns false unless a command searches keys. INFO counts as using the empty key, which is with those that are not spread.
func searchOf(cmd *command.Command, args [][]byte) (_ search, ok bool) {
	switch cmd.Policy {
	case command.PoolArrays:
		return searchFor(args[1]), true
	case command.PoolScan:
		var found search
		for i := 2; i+1 < len(args); i += 2 {
			if command.IsWord(args[i], "match") { // the last one counts
				found = searchFor(args[i+1])
			}
		}
		return found, true
	case command.PoolInfo:
		return search{isKey: true}, true
	}
	return search{}, cmd.Policy == command.PoolSum || cmd.Policy == command.PoolRandom || fanout.IsFlush(cmd)
}

// searchFor returns the search with a pattern. It resolves escapes, which the key_prefix of an account can have.
func searchFor(pattern []byte) search {
	var start []byte
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '*' || c == '?' || c == '[':
			return search{start: start}
		case c == '\\' && i+1 < len(pattern):
			i++
		}
		start = append(start, pattern[i])
	}
	return search{start: start, isKey: true}
}

// searchPlace is poolPlace for a pool of several nodes that is no Redis Cluster.
func searchPlace(s Client, cmd *command.Command, args [][]byte) (place router.Place, reason string) {
	f := s.Finder()
	found, ok := searchOf(cmd, args)
	switch {
	case !ok, cmd.Policy == command.PoolInfo && !f.Snapshot.IsAnchored(f.Scope, nil):
		return place, reasonOtherServers
	case f.Snapshot.PoolOf(f.Scope, found.start).Name != f.Snapshot.AllPlaces(f.Scope).Pool:
		return place, reasonOtherServers
	case !found.isKey && !f.Snapshot.ExtensionsTogether(f.Scope, found.start):
		if cmd.Policy == command.PoolArrays || cmd.Policy == command.PoolScan {
			return place, reasonWidePattern
		}
		return place, reasonOtherServers
	case !found.isKey && !s.Loop.UndeclaredKeys && !f.Snapshot.AllExtensionsTogether(f.Scope, found.start):
		return place, reasonLaterTags
	case fanout.IsFlush(cmd) && fanout.UsesRefuges(f.Snapshot, f.Scope): // a returning server must learn of the flush
		return place, reasonRefuges
	}
	return f.Place(found.start), ""
}

// noteNeed records what a queued command for a whole pool needs, so that a change of the pool can name it.
func noteNeed(s Client, cmd *command.Command, args [][]byte) {
	found, searches := searchOf(cmd, args)
	reach := scripts.MatchingKeys
	switch {
	case !searches:
		reach = scripts.OnlyNode
	case cmd.Policy == command.PoolInfo:
		reach = scripts.Anchor
	case found.isKey: // one key is always on one node
		return
	}
	s.Checker().NoteNeed(s.Servers().Snapshot().AllPlaces(poolScope(s, cmd)).Pool, metric.MixedTransaction, cmd, reach, found.start)
}

// searchesApart reports whether a command searches other keys than those that are together with the transaction's. Their node may be the
// same, but only by luck.
func (tx *Transaction) searchesApart(s Client, cmd *command.Command, args [][]byte) bool {
	found, _ := searchOf(cmd, args)
	return tx.tags.FirstKey != nil && !s.Finder().Together(tx.tags.FirstKey, found.start)
}
