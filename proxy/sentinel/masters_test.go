package sentinel

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"ringmain/proxy/local"
	"ringmain/proxy/tenure"
)

// change replaces the fixture's Master with a changed copy.
func (f *fixture) change(edit func(*Master)) {
	m := f.view.Masters[0]
	m.Others = slices.Clone(m.Others)
	edit(&m)
	f.directory.Set([]Master{m})
	f.Refresh()
}

// addVariants gives them to the members 1 and 2. The third has none.
func addVariants(m *Master) {
	for _, p := range []*Proxy{&m.Own, &m.Others[0]} {
		host := p.Address.Host
		p.Replica, p.TLS, p.TLSReplica = Address{host, "6381"}, Address{host, "7380"}, Address{host, "7381"}
	}
}

// fields returns the values of some fields of the first instance in the reply to a request.
func (c *testConn) fields(request string, names ...string) string {
	lines := strings.Split(c.do(request), "\r\n")
	var values []string
	for _, name := range names {
		values = append(values, lines[slices.Index(lines, name)+2])
	}
	return strings.Join(values, " ")
}

func TestMasterStandsInForAMissingReplicaListener(t *testing.T) {
	c := newFixture(local.ListenerSettings{}).connect()
	expect(t, "REPLICAS", c.fields("SENTINEL REPLICAS main", "name", "flags"), "10.0.0.1:6380 slave")
	expect(t, "SLAVES", c.fields("SENTINEL SLAVES main", "name", "flags"), "10.0.0.1:6380 o_down,slave")
}

func TestClientsGetTheListenersOfOneProxyThatMatchTheirTLS(t *testing.T) {
	roster := func(id, address string) func(*Master) {
		return func(m *Master) {
			m.Roster = &tenure.Roster{Host: netip.MustParseAddr("10.1.0.1"), Members: []tenure.Member{{ID: id, Address: address}}}
		}
	}
	for _, test := range []struct {
		name       string
		edit       func(*Master)
		plain, tls string
	}{
		{"its own", func(*Master) {}, "10.0.0.1:6381 6380 slave", "10.0.0.1:7381 7380 slave"},
		{"a substitute", func(m *Master) { m.Own.Away = true }, "10.0.0.2:6381 6380 slave", "10.0.0.2:7381 7380 slave"},
		{"no replica with TLS", func(m *Master) { m.Own.TLSReplica = Address{} }, "10.0.0.1:6381 6380 slave", "10.0.0.1:7380 7380 o_down,slave"},
		{"itself in a roster", roster("1", "10.1.0.1:6380"), "10.1.0.1:6381 6380 slave", "10.1.0.1:7381 7380 slave"},
		{"another in a roster", roster("2", "10.0.0.2:6380"), "10.0.0.2:6381 6380 slave", "10.0.0.2:7381 7380 slave"},
		{"one without variants", roster("3", "10.0.0.3:6380"), "10.0.0.3:6380 6380 o_down,slave", "10.0.0.3:6380 6380 o_down,slave"},
	} {
		for hasTLS, want := range map[bool]string{false: test.plain, true: test.tls} {
			f := newFixture(local.ListenerSettings{TLS: hasTLS})
			f.change(addVariants)
			f.change(test.edit)
			c := f.connect()
			expect(t, test.name, c.fields("SENTINEL SLAVES main", "name", "master-port", "flags"), want)
			expect(t, test.name+", the master", c.fields("SENTINEL MASTER main", "port"), strings.Fields(want)[1])
		}
	}
}

func TestClientWithTLSLearnsOfSentinelsWithTLS(t *testing.T) {
	for hasTLS, want := range map[bool]string{false: "26379", true: "27379"} {
		f := newFixture(local.ListenerSettings{TLS: hasTLS})
		f.change(func(m *Master) {
			m.Others[0].Sentinels, m.Others[0].Secure = []Address{{"10.0.0.2", "26379"}, {"10.0.0.2", "27379"}}, []int{1}
			m.Others[1].Secure = []int{-1} // from the store
		})
		expect(t, "the port", f.connect().fields("SENTINEL SENTINELS main", "port"), want)
	}
}

func TestSubscribersHearWhichReplicaToLeave(t *testing.T) {
	f := newFixture(local.ListenerSettings{TLS: true})
	c := f.connect()
	c.do("SUBSCRIBE +sdown +slave +switch-master")
	event := func(channel, text string) string { return words("message", channel, text) }

	f.change(addVariants)
	expect(t, "a new replica", c.take(), event("+slave", "slave 10.0.0.1:7381 10.0.0.1 7381 @ main 10.0.0.1 7380"))
	f.change(func(m *Master) { m.Health.Replicas++ })
	expect(t, "no change of addresses", c.take(), "")
	f.change(func(m *Master) { m.Own.Away = true })
	expect(t, "another proxy", c.take(), event("+sdown", "master main 10.0.0.1 7380")+event("+switch-master", "main 10.0.0.1 7380 10.0.0.2 7380")+
		event("+sdown", "slave 10.0.0.1:7381 10.0.0.1 7381 @ main 10.0.0.2 7380")+event("+slave", "slave 10.0.0.2:7381 10.0.0.2 7381 @ main 10.0.0.2 7380"))
	f.change(func(m *Master) { m.Others[0].TLSReplica = Address{} })
	expect(t, "a removed replica", c.take(), event("+sdown", "slave 10.0.0.2:7381 10.0.0.2 7381 @ main 10.0.0.2 7380"))
}

func TestMonitoringSeesTroubleBeforeClientsRefuseTheMaster(t *testing.T) {
	for _, test := range []struct {
		health               Health
		isAway               bool
		master, info, quorum string
	}{
		{Health{Replicas: 2, Quorum: 2}, false, "master 2 2", "status=ok,address=10.0.0.1:6380,slaves=2,", "+OK 3 usable"},
		{Health{NodeDown: true}, false, "master 0 1", "status=sdown,address=10.0.0.1:6380,slaves=0,", "+OK 3 usable"},
		{Health{Unserved: true}, false, "s_down,master 0 1", "status=sdown,", "+OK 3 usable"},
		{Health{Unserved: true}, true, "master 0 1", "status=sdown,", "+OK 3 usable"},
		{Health{NoQuorum: true, Quorum: 2}, false, "master 0 2", "status=ok,", "-NOQUORUM 1 usable"},
		{Health{Follows: true}, false, "master 0 1", "status=ok,", "+OK 1 usable Sentinels. This follower"},
		{Health{Follows: true, NoQuorum: true}, false, "master 0 1", "status=ok,", "-NOQUORUM 1 usable"},
	} {
		f := newFixture(local.ListenerSettings{})
		f.change(func(m *Master) { m.Health, m.Own.Away = test.health, test.isAway })
		c := f.connect()
		expect(t, "MASTER", c.fields("SENTINEL MASTER main", "flags", "num-slaves", "quorum"), test.master)
		if info, quorum := c.do("INFO sentinel"), c.do("SENTINEL CKQUORUM main"); !strings.Contains(info, test.info) || !strings.HasPrefix(quorum, test.quorum) {
			t.Errorf("%+v: got %q and %q", test, info, quorum)
		}
	}
}
