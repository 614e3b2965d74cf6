package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// serversOf returns the name, address and weight of each server of a pool, as `ringmain servers` shows them. cleaning is
// true while Ringmain still has to delete old data on a server.
func (o *operator) serversOf(pool string) (list []string, cleaning bool) {
	o.t.Helper()
	out, err := o.run("servers", pool, "--json")
	if err != nil {
		o.t.Fatalf("ringmain servers: %v\n%s", err, out)
	}
	var known struct {
		Servers []struct {
			Name, Address string
			Weight        int
			Cleaning      bool
		}
	}
	succeed(o.t, json.Unmarshal([]byte(out), &known))
	for _, s := range known.Servers {
		list = append(list, fmt.Sprint(s.Name, " ", s.Address, " ", s.Weight))
		cleaning = cleaning || s.Cleaning
	}
	return list, cleaning
}

// change changes the list of servers. Before that, it waits until the old data that earlier changes have left on the
// servers is deleted.
func (o *operator) change(args ...string) {
	o.t.Helper()
	tier.Needs(o.t, tier.Race)
	eventually(o.t, "the servers have no leftovers", func() bool {
		_, cleaning := o.serversOf("main")
		return !cleaning
	})
	o.must(append([]string{"servers", "main", "--yes"}, args...)...)
}

// Servers are added, removed, weighted and moved, while clients write and read through three proxies. A server that was
// removed comes back with its old data.
func TestNothingStaleIsReadWhileTheListOfServersChanges(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	tier.Needs(t, tier.Turn)
	t.Parallel()
	rounds := 1
	if torture() {
		rounds = 20
	}
	list, spare, etcd := startRedis(t, 3), redistest.Start(t), redistest.StartEtcd(t)
	first := start(t, servers(list...), rerouting(patient), inFleet(etcd), withAdminToken)
	options := ledger.Options{Actors: 6, Pairs: 60, Cold: 60, Seed: 51, Addr: first.Addr()}
	for _, store := range []*redistest.Server{etcd, nil} {
		options.Others = append(options.Others, start(t, servers(list...), rerouting(patient), inFleet(store)).Addr())
	}
	load := ledger.New(options)
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	o := newOperator(t, first)
	load.Begin()
	for range rounds {
		o.change("add", "d", spare.Addr())
		o.change("weight", "d", "2")
		o.change("remove", "d")
		o.change("add", "d", spare.Addr())
		o.change("remove", "b")
		o.change("move", "c", list[1].Addr())
		o.change("add", "b", list[2].Addr())
		o.change("remove", "d")
		o.change("move", "c", spare.Addr())
		o.change("move", "b", list[1].Addr())
		o.change("move", "c", list[2].Addr())
	}
	load.End()
	succeed(t, load.Read(testTimeout))
	checkLedger(t, load)
	if load.Hits.Load() < load.Reads.Load()/4 {
		t.Errorf("few reads found a value: %v", load)
	}
}

// patient is an interval of health checks that is long enough for a busy machine: servers that reply slowly are not
// marked down.
const patient = time.Second

func TestListOfServersIsWhatTheProxiesHaveAgreedOn(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	o := newOperator(t, f.proxies[0])
	before, _ := o.serversOf("main")
	out, err := o.run("servers", "main", "weight", "a", "3")
	if now, _ := o.serversOf("main"); err != nil || !strings.Contains(out, "Nothing has changed") || !slices.Equal(now, before) {
		t.Errorf("a preview: %s, %v; the servers are %q", out, err, now)
	}
	o.change("weight", "a", "3")
	// A proxy whose configuration has the old weight, lacks a server, and names one that is not used.
	outdated := func(c *config.Config) {
		p := mainPool(c)
		p.Nodes = append(p.Nodes[:2:2], config.Node{Name: "x", Address: redistest.Start(t).Addr(), Weight: 1})
	}
	late := start(t, servers(f.servers...), rerouting(soon), inFleet(nil), withAdminToken, outdated)
	f.proxies = append(f.proxies, late)
	f.serves(t, "all keys are served")
	for i := range fleetKeys {
		key := fmt.Sprint("key", i)
		expect(t, "SET", dial(t, f.proxies[i%4].Addr()).do("SET", key, "new"), "+OK\r\n")
		expect(t, "GET", dial(t, f.proxies[(i+1)%4].Addr()).do("GET", key), "$3\r\nnew\r\n")
	}
	state := late.poolState(t)
	if want := "a has weight 3, not 1, c is missing, x is not in the list"; state.Differs != want {
		t.Errorf("the difference is %q, want %q", state.Differs, want)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(yamlOf(configuration(t, servers(f.servers...), rerouting(soon), inFleet(nil), outdated))), 0o600))
	out, err = (&operator{t, file}).run("check")
	if want := "warning: pools.main.nodes: differ from the list that the running proxies use (" + state.Differs + "). If you have just edited them"; err != nil || !strings.Contains(out, want) {
		t.Errorf("ringmain check: %v\n%s\nwant %s", err, out, want)
	}
	if log := late.log.String(); strings.Count(log, "the nodes in the configuration are not the servers that all proxies use") != 1 {
		t.Errorf("the log says %s", log)
	}
	if out, err := newOperator(t, late).run("servers", "main", "remove", "a", "--yes"); err == nil || !strings.Contains(out, "only follows") {
		t.Errorf("changed by a follower: %s, %v", out, err)
	}
}

func TestRemovedServerBringsBackNoOldValue(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	o := newOperator(t, f.proxies[1])
	client := dial(t, f.proxies[2].Addr())
	write := func(value string) {
		t.Helper()
		for i := range fleetKeys {
			expect(t, "SET", client.do("SET", fmt.Sprint("key", i), value), "+OK\r\n")
		}
	}
	write("old")
	o.change("remove", "b")
	write("new")
	for i := range fleetKeys { // from now on, only the removed server b has values, and these are old
		expect(t, "DEL", client.do("DEL", fmt.Sprint("key", i)), ":1\r\n")
	}
	o.change("add", "b", f.servers[1].Addr())
	for i := range fleetKeys {
		expect(t, "a deleted key", client.do("GET", fmt.Sprint("key", i)), "$-1\r\n")
	}
	foreign := redistest.Start(t)
	onRedis(t, foreign, "0", "SET key foreign", "ACL SETUSER "+firstAccount+" on >secret ~* &* +@all")
	if out, err := o.run("servers", "main", "add", "d", foreign.Addr(), "--yes"); err == nil || !strings.Contains(out, "holds data that is not known") {
		t.Errorf("a server with foreign data: %s, %v", out, err)
	}
	if out, err := o.run("servers", "main", "add", "d", "127.0.0.1:1", "--yes"); err == nil || !strings.Contains(out, "cannot be used") {
		t.Errorf("an unreachable server: %s, %v", out, err)
	}
}
