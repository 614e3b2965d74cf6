package voting

import (
	"slices"
	"testing"

	"ringmain/internal/state"
)

func TestPoolsKnowTheKeysOfAQuorumsServer(t *testing.T) {
	if want := []string{IdentityKey, initKey, unfinishedRepairKey}; !slices.Equal(state.QuorumKeys, want) {
		t.Errorf("pools look for %q, want %q", state.QuorumKeys, want)
	}
}
