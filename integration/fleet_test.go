package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// inFleet makes a proxy reroute together with others: it agrees with them in etcd, or only follows if etcd is nil.
func inFleet(etcd *redistest.Server) option {
	return func(c *config.Config) {
		c.Topology = config.Topology{Store: "follow"}
		if etcd != nil {
			c.Topology = config.Topology{Store: "etcd", Etcd: config.Etcd{Endpoints: []string{etcd.Addr()}, Prefix: "ringmain/"}}
		}
	}
}

// fleetKeys are spread over all servers.
const fleetKeys = 40

// refusals writes keys through a proxy, and returns how many commands got an error.
func refusals(t *testing.T, address string) (n int) {
	t.Helper()
	w := dial(t, address)
	defer w.Close()
	for i := range fleetKeys {
		if reply := w.do("SET", fmt.Sprint("key", i), "value"); strings.HasPrefix(reply, "-") {
			n++
		}
	}
	return n
}

func TestFleetServesWhileItsStoreIsDown(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	etcd := redistest.StartEtcd(t)
	f := &fleet{proxies: []*ringmain{start(t, servers(list...), rerouting(soon), inFleet(etcd), withAdminToken), start(t, servers(list...), rerouting(soon), inFleet(nil), withAdminToken)}}
	everywhere := func(what string, ok func(refused int) bool) {
		t.Helper()
		for _, proxy := range f.proxies {
			eventually(t, what, func() bool { return ok(refusals(t, proxy.Addr())) })
		}
	}
	none := func(refused int) bool { return refused == 0 }
	everywhere("the fleet serves all keys", none)
	succeed(t, etcd.Stop())
	f.keepsServing(t, "without the store")
	list[0].Kill()
	everywhere("only the keys of the server that is down are refused", func(refused int) bool { return refused > 0 && refused < fleetKeys*2/3 })
	for _, proxy := range f.proxies {
		proxy.awaitTopLine(t, "critical", "Node a of pool main is down")
	}
	succeed(t, etcd.Continue())
	everywhere("the other servers have taken over the keys", none)
}

func TestAnotherProxyDecidesWhenTheCoordinatorHasStopped(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	etcd := redistest.StartEtcd(t)
	decides := func(r *ringmain) bool { view := r.poolState(t).View; return view != nil && view.Decides }
	first := start(t, servers(list...), rerouting(soon), inFleet(etcd), withAdminToken)
	eventually(t, "the first proxy decides", func() bool { return decides(first) })
	second := start(t, servers(list...), rerouting(soon), inFleet(etcd), withAdminToken)
	eventually(t, "both serve", func() bool { return refusals(t, first.Addr()) == 0 && refusals(t, second.Addr()) == 0 })
	first.stop()
	list[0].Kill()
	eventually(t, "the second proxy decides and reroutes", func() bool { return decides(second) && refusals(t, second.Addr()) == 0 })
}

// fleet has three servers and proxies for them: two that agree in etcd, and one that follows. The first proxy has an account
// of its own on the servers.
type fleet struct {
	servers []*redistest.Server
	etcd    *redistest.Server
	proxies []*ringmain
}

// firstAccount is the account of the first proxy of a fleet.
const firstAccount = "first"

func asFirst(c *config.Config) {
	mainPool(c).Auth = config.Auth{Username: firstAccount, Password: config.NewSecret("secret")}
}

func newFleet(t *testing.T, more ...option) *fleet {
	t.Helper()
	f := &fleet{servers: startRedis(t, 3), etcd: redistest.StartEtcd(t)}
	for _, s := range f.servers {
		onRedis(t, s, "0", "ACL SETUSER "+firstAccount+" on >secret ~* &* +@all")
	}
	for i, store := range []*redistest.Server{f.etcd, f.etcd, nil} {
		options := append([]option{rerouting(soon), inFleet(store), withAdminToken}, more...)
		if i == 0 {
			options = append(options, asFirst)
		}
		f.proxies = append(f.proxies, start(t, servers(f.servers...), options...))
	}
	f.serves(t, "all keys are served")
	return f
}

// serves waits until all proxies serve all keys.
func (f *fleet) serves(t *testing.T, what string) {
	t.Helper()
	for _, r := range f.proxies {
		eventually(t, what, func() bool { return refusals(t, r.Addr()) == 0 })
	}
}

func TestAnyProxyWithTheStoreDrainsForAll(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	t.Parallel()
	proxies := newFleet(t).proxies
	state := func(r *ringmain) string { return r.poolState(t).Servers[1].State }
	for _, r := range proxies[:2] {
		o := newOperator(t, r)
		o.must("drain", "b")
		for i, other := range proxies {
			eventually(t, fmt.Sprintf("proxy %d knows that the server is drained", i), func() bool { return state(other) == "rerouted" })
			if n := refusals(t, other.Addr()); n > 0 {
				t.Errorf("proxy %d refuses %d keys", i, n)
			}
		}
		if out, err := o.run("drain", "b"); err == nil || !strings.Contains(out, "is drained already") {
			t.Errorf("drained twice: %s, %v", out, err)
		}
		o.must("undrain", "b")
		for i, other := range proxies {
			eventually(t, fmt.Sprintf("proxy %d uses the server", i), func() bool { return state(other) == "up" })
		}
	}
	if out, err := newOperator(t, proxies[2]).run("drain", "b"); err == nil || !strings.Contains(out, "only follows") || !strings.Contains(out, "such as 127.0.0.1\n") {
		t.Errorf("drained by a follower: %s, %v", out, err)
	}
	view := proxies[2].poolState(t).View
	if view == nil || view.Epoch == 0 || view.Decides || view.Coordinator == "" || view.PermitSeconds <= 0 {
		t.Errorf("the follower's view is %+v", view)
	}
}

func TestDrainedServerStaysOutWhenAnotherProxyDecides(t *testing.T) {
	tier.Needs(t, tier.Foreign)
	t.Parallel()
	proxies := newFleet(t).proxies
	decides := func(r *ringmain) bool { return r.poolState(t).View.Decides }
	first, second := proxies[0], proxies[1]
	if decides(second) {
		first, second = second, first
	}
	newOperator(t, first).must("drain", "b")
	epoch := first.poolState(t).View.Epoch
	first.stop()
	eventually(t, "the other proxy decides", func() bool { return decides(second) })
	eventually(t, "its first view is in use", func() bool { return second.poolState(t).View.Epoch > epoch })
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); { // long enough for a healthy server to be used again
		tier.Think()
		if s := proxies[2].poolState(t).Servers[1]; s.State != "rerouted" || s.Reason != "is drained" {
			t.Fatalf("the server is %+v", s)
		}
	}
	newOperator(t, second).submit("undrain", "b")
	eventually(t, "the server is in use", func() bool { return proxies[2].poolState(t).Servers[1].State == "up" })
}

func TestOneProxyAloneTakesNoServerOut(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	proxies := f.proxies
	onRedis(t, f.servers[0], "0", "ACL SETUSER "+firstAccount+" off", "CLIENT KILL USER "+firstAccount)
	eventually(t, "the proxy that cannot log in refuses the server's keys", func() bool { return refusals(t, proxies[0].Addr()) > 0 })
	proxies[0].awaitTopLine(t, "critical", "Node a of pool main is down")
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); { // longer than it takes to reroute
		tier.Think()
		for i, r := range proxies[1:] {
			if n := refusals(t, r.Addr()); n > 0 {
				t.Fatalf("proxy %d refuses %d keys", i+1, n)
			}
			if s := r.poolState(t).Servers[0]; s.State != "up" {
				t.Fatalf("proxy %d: %+v", i+1, s)
			}
		}
	}
	onRedis(t, f.servers[0], "0", "ACL SETUSER "+firstAccount+" on")
	eventually(t, "the proxy can log in again", func() bool { return refusals(t, proxies[0].Addr()) == 0 })
	eventually(t, "the server is usable", func() bool { return proxies[0].poolState(t).Servers[0].Unusable == nil })
}

// Everything in etcd is lost, and etcd begins anew.
func TestFleetServesWithANewStore(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	f := newFleet(t)
	roles := func() (n int) {
		for _, r := range f.proxies {
			n += strings.Count(r.log.String(), "this proxy decides")
		}
		return n
	}
	client := dial(t, f.proxies[1].Addr())
	expect(t, "SET", client.do("SET", "kept", "v"), "+OK\r\n")
	before := roles()
	f.etcd.Kill()
	succeed(t, os.RemoveAll(filepath.Join(f.etcd.Dir(), "data")))
	succeed(t, f.etcd.Restart())
	eventually(t, "a proxy decides with the new store", func() bool { return roles() > before })
	// The proxies may use their old permit for another moment, and then refuse all keys until they have a new one.
	eventually(t, "a value from before", func() bool { return client.do("GET", "kept") == "$1\r\nv\r\n" })
	f.serves(t, "the fleet serves all keys with the new store")
	f.servers[2].Kill()
	f.serves(t, "the fleet reroutes with the new store")
}

func TestFleetUsesDataThatIsAdopted(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	for _, s := range list {
		for i := range fleetKeys {
			if _, err := s.Do("SET", fmt.Sprint("key", i), "old"); err != nil {
				t.Fatal(err)
			}
		}
	}
	etcd := redistest.StartEtcd(t)
	r := start(t, servers(list...), rerouting(soon), inFleet(etcd), withAdminToken)
	eventually(t, "the data is refused", func() bool { return strings.Contains(r.poolState(t).Servers[0].Reason, "ringmain adopt main") })
	newOperator(t, r).must("adopt", "main")
	for i := range fleetKeys {
		key := fmt.Sprint("key", i)
		eventually(t, key+" is served", func() bool { return dial(t, r.Addr()).do("GET", key) == "$3\r\nold\r\n" })
	}
}

// A proxy with another hash function would place keys elsewhere.
func TestProxiesOfAFleetFollowTheHashOfThePlanButNeedItsRefuge(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	hashed := start(t, servers(f.servers...), rerouting(soon), inFleet(nil), func(c *config.Config) { mainPool(c).Hash = "crc32" })
	other := start(t, servers(f.servers...), rerouting(soon), inFleet(nil), func(c *config.Config) { mainPool(c).RefugeDatabase = 14 })
	eventually(t, "the keys are where the others look for them", func() bool {
		return setAll(t, hashed.Addr(), "new") == 0 && countValues(t, f.proxies[0].Addr(), "new") == fleetKeys
	})
	if n := refusals(t, other.Addr()); n != fleetKeys {
		t.Errorf("with another refuge, %d of %d keys are refused", n, fleetKeys)
	}
	f.serves(t, "the others serve")
}

// Two proxies use the same servers, but different keys in etcd, so they cannot agree.
func TestFleetsThatShareServersAreReported(t *testing.T) {
	t.Parallel()
	list, etcd := startRedis(t, 3), redistest.StartEtcd(t)
	otherPrefix := func(c *config.Config) { c.Topology.Etcd.Prefix = "other/" }
	first := start(t, servers(list...), rerouting(soon), inFleet(etcd))
	second := start(t, servers(list...), rerouting(soon), inFleet(etcd), otherPrefix)
	eventually(t, "one of them reports the other", func() bool {
		const message = "other proxies reroute the same servers with another topology.store or prefix"
		return strings.Contains(first.log.String()+second.log.String(), message)
	})
}

// The members have no clients, and their next regular probes are minutes away.
func TestIdleMembersVoteOnACrashAtOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list, store := startRedis(t, 3), newRaftMembers(t, 3)
	rare := func(c *config.Config) { mainPool(c).Health.Interval = 10 * config.Minute }
	for range store.addresses {
		start(t, servers(list...), rerouting(soon), rare, store.inFleet)
	}
	follower := start(t, servers(list...), rerouting(soon), inFleet(nil))
	served := func() bool { return refusals(t, follower.Addr()) == 0 }
	eventually(t, "the fleet serves all keys", served)
	list[0].Kill()
	eventually(t, "the other servers have taken over the keys", served)
}
