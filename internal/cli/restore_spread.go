package cli

import (
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/wording"
	"ringmain/router"
)

// spreadAsSaved returns sentences that name spread as the reason why the anchor of a pool is too small, or "" if the pool spreads all keys
// that the saved one did. saved can be nil.
func spreadAsSaved(pool api.PoolState, saved *state.Layout) string {
	if saved == nil {
		return ""
	}
	savedNodes := 0
	for slot := range saved.Servers {
		if saved.HasKeys(slot) {
			savedNodes++
		}
	}
	is, was := router.MinimalPrefixes(pool.Spread.Prefixes), saved.Spread.Prefixes()
	both := router.MinimalPrefixes(slices.Concat(is, was))
	if savedNodes < 2 || was != nil && slices.Equal(both, is) {
		return ""
	}
	cure := fmt.Sprintf("Give the pool spread: %v, and reload", config.Prefixes(both))
	if word, ok := listInShell(both); was == nil {
		cure = "Remove the pool's setting spread, and reload"
	} else if ok {
		cure += " (in a generated set-up: ringmain generate production --update production --spread " + word + ", and apply that)"
	}
	return printable(fmt.Sprintf("The cause is spread: the saved pool has spread %v over %s, but this one only spreads %v, and gives all other keys to node %q.",
		config.Prefixes(was), wording.Count(savedNodes, "node"), config.Prefixes(is), pool.Spread.Anchor)) + "\n" + printable(cure) + ". Then run this command again."
}
