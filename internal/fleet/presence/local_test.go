package presence

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// newFleetAt returns agreeing members in a network, whose machines also have an IPv6 address. Member i is at the address i+1.
func newFleetAt(t *testing.T, network int) *testFleet {
	f := &testFleet{T: t, now: time.Hour, agree: true}
	for i, id := range []string{"a", "b", "c"} {
		p := f.start(id, fmt.Sprintf("10.0.%d.%d", network, i+1), true)
		p.addresses = []netip.Addr{netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", i+1))}
	}
	f.run(10 * time.Second)
	return f
}

// answersAt returns what the members tell a client that each of them sees at another address.
func (f *testFleet) answersAt(addresses ...string) (ids string) {
	for i, address := range addresses {
		ids += f.proxies[i].names(net.JoinHostPort(address, "1"))
	}
	return ids
}

func TestClientGetsOneAnswerAtWhateverLocalAddressesTheMembersSeeIt(t *testing.T) {
	for network := range 8 { // each has other orders
		f := newFleetAt(t, network)
		a, b, c := f.proxies[0].host, f.proxies[1].host, f.proxies[2].host
		for way, seen := range map[string][]string{
			"behind Istio":                     {"127.0.0.6", "127.0.0.6", "127.0.0.6"},
			"behind Istio, by both families":   {"127.0.0.6", "::6", "::ffff:127.0.0.6"},
			"behind a mesh at 127.0.0.1":       {"127.0.0.1", "127.0.0.1", "::1"},
			"behind a mesh at its own address": {a, b, c},
			"on a member's machine":            {"127.0.0.1", a, "::ffff:" + a},
			"there, at its own name":           {b, "127.0.1.1", b},
			"there, by both families":          {c, "2001:db8::3", "::1"},
		} {
			if got := f.answersAt(seen...); got != strings.Repeat(got[:1], 3) {
				t.Errorf("a client %s is sent to %s", way, got)
			}
		}
	}
}

func TestClientsOnTheMachineOfANewMemberGetTheShortLease(t *testing.T) {
	f := newFleetAt(t, 0)
	a := f.proxies[0]
	a.freezes(freezeLimit) // which ends the first strict tenure
	f.run(time.Second)
	before := a.Office().Seating()
	f.start("d", "10.0.0.4", true)
	f.run(3 * time.Second)
	s := a.Office().Seating()
	there, elsewhere := s.MovesClient(before, "main", "10.0.0.4:1"), s.MovesClient(before, "main", "10.9.0.1:1")
	if !s.Regroups(before) || !there || elsewhere || !s.Strict.Valid() {
		t.Errorf("they move: %v, others move: %v, their tenure lasts: %v", there, elsewhere, s.Strict.Valid())
	}
}

func TestCrashOfAMemberRegroupsNoClient(t *testing.T) {
	f := newFleetAt(t, 0)
	before := f.proxies[0].Office().Seating()
	f.proxies[2].frozen = true
	if f.run(time.Minute); f.proxies[0].Office().Seating().Regroups(before) {
		t.Error("the clients on its machine have another order")
	}
}

func TestAddressThatAMachineGetsLaterBecomesLocal(t *testing.T) {
	f := newFleetAt(t, 0)
	a, c := f.proxies[0], f.proxies[2]
	before := a.Office().Seating()
	for i := range 2 * maxMachineAddresses {
		c.addresses = append(c.addresses, netip.AddrFrom4([4]byte{10, 1, 0, byte(i)}))
	}
	f.run(machineInterval)
	if a.expects(true, "b c"); !a.Office().Seating().MovesClient(before, "main", "10.1.0.0:1") {
		t.Error("the other members do not know the address")
	}
}
