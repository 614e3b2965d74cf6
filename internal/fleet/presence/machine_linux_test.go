package presence

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAddressesAreFoundWithoutNetlink(t *testing.T) {
	if found := addressesInProc(); !slices.Contains(found, netip.MustParseAddr("127.0.0.1")) {
		t.Errorf("found %v", found)
	}
}
