package sentinel

import (
	"fmt"
	"net/netip"
	"testing"

	"ringmain/proxy/local"
	"ringmain/proxy/login"
	"ringmain/proxy/tenure"
	"ringmain/proxy/users"
)

func TestLoginWithAPreviousPasswordCountsForAWhileUnlessItStaysValid(t *testing.T) {
	own, accepted := users.New(nil), users.New(nil)
	own.Add(users.User{Name: users.Default, OfSentinel: true}, "new", "shared")
	accepted.Add(users.User{Name: users.Default}, "shared", "old")
	own.Accept(accepted)
	f := newFixture(local.ListenerSettings{Users: own})
	count := func() string {
		census, sum := login.Census{}, login.Tally{}
		f.CountOutdated(census)
		f.logins.CountArrivals(census)
		for _, tally := range census {
			sum.Add(tally)
		}
		return fmt.Sprint(sum.Connected, sum.Arrived)
	}
	c := f.connect()
	expect(t, "AUTH", c.do("AUTH shared"), "+OK\r\n")
	expect(t, "with the current password of the other account", count(), "0 0")
	c.do("AUTH old")
	expect(t, "with a previous one", count(), "1 1")
	c.Closed(nil)
	f.clock.now += login.Recent - 1
	expect(t, "after it has left", count(), "0 1")
	f.clock.now++
	expect(t, "later", count(), "0 0")
}

func TestNoClientOfAnOptionalListenerIsSentToAMemberThatRefusesIt(t *testing.T) {
	for _, roster := range []*tenure.Roster{nil, {Members: []tenure.Member{{ID: "2", Address: "10.0.0.2:6380"}, {ID: "3", Address: "10.0.0.3:6380"}}}} {
		f := newFixture(local.ListenerSettings{TLS: true, OptionalTLS: true})
		f.change(func(m *Master) {
			m.Own.Away, m.Others[0].OnlyPlain, m.Others[1].OnlyTLS, m.Roster = true, true, true, roster
		})
		for plain, want := range map[bool]string{true: "10.0.0.2", false: "10.0.0.3"} {
			c := f.connect()
			c.state.Plain = plain
			expect(t, fmt.Sprint("plain: ", plain), c.fields("SENTINEL MASTER main", "ip"), want)
		}
	}
}

func TestLocalClientsOfAnOptionalListenerCountAsOne(t *testing.T) {
	f := newFixture(local.ListenerSettings{TLS: true, OptionalTLS: true})
	f.setRoster("123")
	f.change(func(m *Master) {
		m.Others[0].OnlyPlain = true
		m.Roster = &tenure.Roster{Local: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Members: m.Roster.Members}
	})
	named := map[string]bool{}
	for i := range 20 {
		c := f.connect()
		c.remote = fmt.Sprintf("127.0.0.%d:1", i)
		named[c.fields("SENTINEL MASTER main", "ip")] = true
	}
	if len(named) != 1 {
		t.Errorf("they are sent to %v", named)
	}
}
