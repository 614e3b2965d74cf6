package presence

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
)

const (
	fibTrie = `Main:
  +-- 10.0.0.0/24 2 0 2
     |-- 10.0.0.0
        /24 link UNICAST
     |-- 10.0.0.1
        /32 host LOCAL
     |-- 10.0.0.255
        /32 link BROADCAST
Local:
     |-- 10.0.0.1
        /32 host LOCAL
`
	inet6 = "20010db8000000000000000000000001 02 40 00 80     eth0\n20010db8"
)

func TestTablesOfLinuxGiveOnlyOwnAddresses(t *testing.T) {
	if got := fmt.Sprint(parseFIBTrie(fibTrie), parseInet6(inet6)); got != "[10.0.0.1] [2001:db8::1]" {
		t.Errorf("they give %s", got)
	}
}

func FuzzAddressTables(f *testing.F) {
	f.Add(fibTrie)
	f.Add(inet6)
	f.Fuzz(func(t *testing.T, text string) {
		if slices.Contains(append(parseFIBTrie(text), parseInet6(text)...), netip.Addr{}) {
			t.Error("an address is invalid")
		}
	})
}
