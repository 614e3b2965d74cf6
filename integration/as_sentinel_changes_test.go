package integration

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/tenure"
)

// changingFleet has three Raft members with files like those of ringmain generate production. Clients are sent to the last one.
type changingFleet struct {
	t       *testing.T
	members []*installed
	files   map[*installed]string
}

func startChangingFleet(t *testing.T) *changingFleet {
	tier.Needs(t, tier.Turn)
	f, raft, list := &changingFleet{t: t, files: map[*installed]string{}}, newRaftMembers(t, 3), startRedis(t, 2, "repl-diskless-sync-delay", "0")
	var roster tenure.Roster
	for _, address := range raft.listen {
		p := newInstalled(t)
		f.files[p] = fmt.Sprintf(`
listeners:
- {address: '127.0.0.1:$KEYS', announce: 'localhost:$KEYS', tls: false, mode: standalone}
- {address: '127.0.0.1:$REPLICA', announce: 'localhost:$REPLICA', tls: false, mode: replica}
- {address: '127.0.0.1:$SENTINEL', announce: 'localhost:$SENTINEL', tls: false, mode: sentinel, agree: true, auth: {password: own}, accept_users: true}
topology: {store: raft, raft: {address: '%s', members: %s, data: '%s'}}
users: [{name: default, access: write, password: app}]
pools:
  main:
    managed: true
    spread: ['cache:']
    strict_keys: true
    split_transactions: true
    %s
    nodes: [{name: a, address: '%s', replicas: ['%s']}]
`, address, yamlList(raft.listen), t.TempDir(), unhurried, list[0].Addr(), list[1].Addr())
		p.launch(f.files[p])
		f.members = append(f.members, p)
		roster.Members = append(roster.Members, tenure.Member{Address: p.announced(), Stint: "any", Ceded: []string{"any"}})
	}
	favourite, _ := roster.Named("127.0.0.1:1")
	for i, p := range f.members {
		if p.announced() == favourite.Address {
			f.members[i], f.members[2] = f.members[2], p
		}
	}
	for _, p := range f.members {
		p.prints("status --wait 1m")
		p.await("the members agree", func() bool {
			return strings.Contains(p.Log(), "the members agree") && p.master("mymaster", nil) == favourite.Address && askOnce(p.keys, "AUTH", "app") == "OK"
		})
	}
	return f
}

func (p *installed) announced() string { return strings.Replace(p.keys, "127.0.0.1", "localhost", 1) }

// master returns the address for a name, or the error. secure may be nil.
func (p *installed) master(name string, secure *tls.Config) string {
	c := redis.NewSentinelClient(&redis.Options{Addr: p.sentinel, Password: "own", TLSConfig: secure, ReadTimeout: testTimeout, MaxRetries: -1, DialerRetries: 1})
	defer c.Close()
	address, err := c.GetMasterAddrByName(context.Background(), name).Result()
	if err != nil {
		return err.Error()
	}
	return net.JoinHostPort(address[0], address[1])
}

// change replaces texts in the file of a member.
func (f *changingFleet) change(p *installed, pairs ...string) {
	f.files[p] = strings.NewReplacer(pairs...).Replace(f.files[p])
	p.configure(f.files[p])
}

// undisturbed fails the test if a client of mymaster is refused, disconnected or sent elsewhere while do runs.
func (f *changingFleet) undisturbed(secure *tls.Config, do func()) {
	t, home := f.t, f.members[2]
	connect := func() *redis.Client {
		return redis.NewClient(&redis.Options{Addr: home.keys, Password: "app", TLSConfig: secure, ReadTimeout: testTimeout, MaxRetries: -1, DialerRetries: 1})
	}
	var subscribers []*wire
	for _, p := range f.members {
		p.await("clients are sent home", func() bool { return p.master("mymaster", secure) == home.announced() })
		var w *wire
		if secure == nil {
			w = dial(t, p.sentinel)
		} else {
			w = dialTLS(t, p.sentinel, secure)
		}
		loggedInWith(w, "app").do("PSUBSCRIBE", "*")
		subscribers = append(subscribers, w)
	}
	lasting := connect()
	defer lasting.Close()
	id, err := lasting.ClientID(t.Context()).Result()
	succeed(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	work.Go(func() {
		for i := 0; ctx.Err() == nil && !t.Failed(); i++ {
			if got := f.members[i%3].master("mymaster", secure); got != home.announced() {
				t.Errorf("member %d answers %s", i%3, got)
			}
			brief := connect()
			if err := brief.Incr(t.Context(), "count").Err(); err != nil {
				t.Errorf("a new client: %v", err)
			}
			_ = brief.Close()
			time.Sleep(20 * time.Millisecond) // the pace of the load
		}
	})
	do()
	if now, err := lasting.ClientID(t.Context()).Result(); now != id {
		t.Errorf("the lasting client was disconnected: %v", err)
	}
	for _, w := range subscribers {
		for event := w.do("PING"); !strings.Contains(event, "pong"); event = w.next() {
			if strings.Contains(event, "mymaster") {
				t.Errorf("a subscriber gets %q", event)
			}
		}
	}
}

func TestFleetGainsAndLosesACacheUnnoticedByClientsOfMymaster(t *testing.T) {
	tier.Long(t)
	f, caches := startChangingFleet(t), startRedis(t, 3)
	f.undisturbed(nil, func() {
		var listener string
		for _, p := range f.members {
			listener = redistest.FreeAddress(t)
			f.change(p, "listeners:", "listeners:\n- {address: '"+listener+"', pool: cache}",
				"pools:\n", "routes: [{pool: main}]\npools:\n  cache:\n    on_node_down: reroute\n"+nodes(servers(caches...)))
			p.prints("reload")
			c := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "cache", SentinelAddrs: []string{p.sentinel}, SentinelPassword: "own", Password: "app"})
			p.await("the cache serves", func() bool { return c.Set(t.Context(), listener, "value", 0).Err() == nil })
			_ = c.Close()
		}
		succeed(t, caches[0].Stop())
		caches[1].Kill()
		caches[2].Kill()
		for _, p := range f.members {
			w := loggedInWith(dial(t, p.sentinel), "own")
			p.await("the cache is down", func() bool { return strings.Contains(w.do("SENTINEL", "MASTER", "cache"), "s_down") })
			if got := w.do("SENTINEL", "MASTER", "mymaster"); strings.Contains(got, "s_down") {
				t.Errorf("mymaster is %q", got)
			}
		}
	})
	first := f.members[0]
	first.Kill()
	succeed(t, first.Restart())
	first.await("mymaster outlasts a restart", func() bool { return first.master("mymaster", nil) == f.members[2].announced() })
}

func TestFleetTurnsOnTLSForClientsOneMemberAtATime(t *testing.T) {
	tier.Long(t)
	f, certs := startChangingFleet(t), newTestCerts(t)
	secure := certs.client(t, "", "")
	f.undisturbed(nil, func() {
		for i, p := range f.members {
			f.change(p, "tls: false", "tls: "+certs.setting(true))
			p.prints("reload")
			if i == 0 {
				expect(t, "the only member with TLS", p.master("mymaster", secure), p.announced())
			}
			p.notices(api.PlainClients, "as default", "127.0.0.1:")
		}
	})
	f.undisturbed(secure, func() {
		for _, p := range f.members {
			f.change(p, "optional: true", "optional: false")
			p.prints("reload", "Plain clients lose access")
			p.awaitEndOf(api.PlainClients)
		}
	})
}
