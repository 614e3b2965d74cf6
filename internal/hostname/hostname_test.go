package hostname

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestAddressesAreTriedInOneOrderWhateverDNSAnswers(t *testing.T) {
	for answer, want := range map[string]string{
		"fd00::1 10.0.0.2 ::ffff:10.0.0.1 10.0.0.2": "[10.0.0.1 10.0.0.2 fd00::1]",
		"::1 127.0.0.1": "[127.0.0.1]",
		"10.0.0.9 10.0.0.8 10.0.0.7 10.0.0.6 10.0.0.5 10.0.0.4 10.0.0.3 10.0.0.2 fd00::1": "[10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5 fd00::1]",
	} {
		var ips []netip.Addr
		for text := range strings.FieldsSeq(answer) {
			ips = append(ips, netip.MustParseAddr(text))
		}
		if got := fmt.Sprint(Order(ips)); got != want {
			t.Errorf("%s: got %s, want %s", answer, got, want)
		}
	}
}
