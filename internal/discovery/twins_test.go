package discovery

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
)

func TestAServerWithBothKindsOfAddressesCountsOnce(t *testing.T) {
	var found twins
	for _, step := range []struct {
		what string
		ids  map[string]string
		want string
	}{
		{"a twin, and a server with IPv6 alone", map[string]string{"10.0.0.1:1": "a", "[fd00::1]:1": "a", "[fd00::2]:1": "b"}, "[10.0.0.1:1 [fd00::2]:1]"},
		{"a new server is silent, and so are two others", map[string]string{"10.0.0.1:1": "", "[fd00::1]:1": "a", "[fd00::2]:1": "", "[fd00::3]:1": ""}, "[10.0.0.1:1 [fd00::2]:1]"},
		{"all answer", map[string]string{"10.0.0.1:1": "a", "[fd00::1]:1": "a", "[fd00::2]:1": "b", "[fd00::3]:1": "c"}, "[10.0.0.1:1 [fd00::2]:1 [fd00::3]:1]"},
		{"IPv4 is gone", map[string]string{"[fd00::1]:1": "a"}, "[[fd00::1]:1]"},
	} {
		var all []netip.AddrPort
		for address := range maps.Keys(step.ids) {
			all = append(all, netip.MustParseAddrPort(address))
		}
		slices.SortFunc(all, netip.AddrPort.Compare)
		if got := fmt.Sprint(found.without(t.Context(), all, func(_ context.Context, address string) string { return step.ids[address] })); got != step.want {
			t.Errorf("%s: got %s, want %s", step.what, got, step.want)
		}
	}
}
