package integration

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/hostname"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// testNames has the host names that only the proxies in this process can resolve, each with an IP address or a dnsFault.
var testNames sync.Map

// dnsFault is how the resolver fails for one of testNames.
type dnsFault string

const (
	servfail dnsFault = "SERVFAIL"
	nxdomain dnsFault = "NXDOMAIN"
	noAnswer dnsFault = "no answer"
)

func init() {
	system := hostname.System.Resolve
	hostname.System.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
		switch value, _ := testNames.Load(host); value {
		case nil:
			return system(ctx, host)
		case noAnswer:
			<-ctx.Done()
			return nil, ctx.Err()
		case servfail, nxdomain:
			return nil, &net.DNSError{Err: fmt.Sprint(value), Name: host, IsNotFound: value == nxdomain}
		default:
			return []netip.Addr{netip.MustParseAddr(value.(string))}, nil
		}
	}
}

// namedServer is a server with one of testNames.
type namedServer struct {
	*redistest.Server
	host, address string
}

func startNamed(t *testing.T) *namedServer {
	s := &namedServer{Server: redistest.Start(t, "repl-diskless-sync-delay", "0")}
	s.host = fmt.Sprintf("redis-%d.invalid", s.Pid())
	s.address = fmt.Sprint(s.host, ":", s.Port())
	testNames.Store(s.host, "127.0.0.1")
	return s
}

// startWithNames starts a sole proxy whose nodes a, b and so on have these addresses, and waits until all replicas are in sync.
func startWithNames(t *testing.T, nodes ...[]string) *ringmain {
	t.Helper()
	text, replicas := "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: '127.0.0.1:0'}\ntopology: {sole_proxy: true}\n", 0
	text += "pools:\n  main:\n    managed: true\n    nodes:\n"
	for i, list := range nodes {
		text += fmt.Sprintf("      - {name: %s, address: '%s', replicas: ['%s']}\n", nodeName(i), list[0], strings.Join(list[1:], "', '"))
		replicas += len(list) - 1
	}
	r := startFrom(t, text)
	eventually(t, "all replicas are in sync", func() bool { return r.replicasInSync(t) == replicas })
	return r
}

func (r *ringmain) replicasInSync(t *testing.T) (n int) {
	for _, s := range r.poolState(t).Servers {
		if s.Replica || s.Replication == nil {
			continue
		}
		for _, replica := range s.Replication.Replicas {
			if replica.State == api.ReplicaInSync {
				n++
			}
		}
	}
	return n
}

// replies reports whether a command on a new connection gets a reply.
func (r *ringmain) replies(t *testing.T, want any, args ...any) bool {
	client := redis.NewClient(&redis.Options{Addr: r.addr, MaxRetries: -1})
	defer client.Close()
	return client.Do(t.Context(), args...).Val() == want
}

func TestFailoverNeedsNoNameServer(t *testing.T) {
	tier.Long(t)
	for _, failure := range []dnsFault{servfail, nxdomain, noAnswer} {
		t.Run(string(failure), func(t *testing.T) {
			list := []*namedServer{startNamed(t), startNamed(t), startNamed(t)}
			r := startWithNames(t, []string{list[0].address, list[1].address, list[2].address})
			eventually(t, "a write is acknowledged", func() bool { return r.replies(t, "OK", "SET", "k", "v") })
			for _, s := range list {
				testNames.Store(s.host, failure)
			}
			list[0].Kill()
			eventually(t, "a replica serves", func() bool { return r.replies(t, "v", "GET", "k") })
			eventually(t, "the other one follows it", func() bool {
				return r.replies(t, "OK", "SET", "later", "v") && r.replicasInSync(t) == 1 &&
					holds(t, list[1].Server, 0, "later") && holds(t, list[2].Server, 0, "later")
			})
		})
	}
}

// A replica resolves the host of REPLICAOF in its main thread when its primary has died, and musl can take 5 s for that.
func TestReplicaInSyncFollowsAnIPAddressAlsoAfterItsLinkHasFailed(t *testing.T) {
	servers := startRedis(t, 2, "repl-diskless-sync-delay", "0", "bind", "127.0.0.1 -::1")
	primary, replica := servers[0], servers[1]
	execute(t, replica, "REPLICAOF", "localhost", primary.Port())
	eventually(t, "the replica has a link by name", func() bool {
		return strings.Contains(fmt.Sprint(execute(t, replica, "INFO", "replication")), "master_link_status:up")
	})
	r := startWithNames(t, []string{fmt.Sprint("localhost:", primary.Port()), fmt.Sprint("localhost:", replica.Port())})
	expectAddress := func(when string) {
		t.Helper()
		if host := execute(t, replica, "ROLE").([]any)[1]; net.ParseIP(fmt.Sprint(host)) == nil {
			t.Fatalf("%s, the replica follows %v", when, host)
		}
	}
	info := func(s *redistest.Server) serverinfo.Info {
		return serverinfo.Info(fmt.Sprint(execute(t, s, "INFO", "everything")))
	}
	expectAddress("at first")
	orders := info(replica).Calls("replicaof")

	// To Ringmain, this looks as if the replica could not reach the IP address.
	execute(t, replica, "CONFIG", "SET", "masterauth", "wrong")
	execute(t, primary, "CLIENT", "KILL", "TYPE", "replica")
	eventually(t, "the replica is attached again", func() bool { return info(replica).Calls("replicaof") > orders })
	eventually(t, "it is in sync", func() bool { return r.replicasInSync(t) == 1 })
	expectAddress("after the failure")
	if copies := info(primary).Number("sync_full"); copies != 1 {
		t.Errorf("the replica has needed %d full copies", copies)
	}
}

func TestReplicasRejoinAfterSwappingAddresses(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	primaries, replicas := startRedis(t, 2, "repl-diskless-sync-delay", "0"), []*namedServer{startNamed(t), startNamed(t)}
	ips, port := []string{"127.0.0.2", "127.0.0.3"}, fmt.Sprint(replicas[0].Port())
	var relays []*redistest.Relay
	var nodes [][]string
	for i, s := range replicas {
		relay, err := redistest.NewRelayAt(ips[i]+":"+port, s.Addr())
		succeed(t, err)
		t.Cleanup(relay.Close)
		relays = append(relays, relay)
		testNames.Store(s.host, ips[i])
		nodes = append(nodes, []string{primaries[i].Addr(), s.host + ":" + port})
	}
	r := startWithNames(t, nodes...)

	for i, s := range replicas {
		execute(t, s.Server, "SAVE")
		s.Kill()
		relays[i].SetTarget(replicas[1-i].Addr())
	}
	for _, s := range replicas {
		succeed(t, s.Restart())
	}
	eventually(t, "both names lead to the other node's server", func() bool {
		_, body := r.get(t, "/api/pools")
		return r.replicasInSync(t) == 0 && strings.Count(body, string(state.OfOtherNode)) >= 2
	})
	for i, s := range replicas {
		testNames.Store(s.host, ips[1-i])
	}
	eventually(t, "both are in sync again", func() bool { return r.replicasInSync(t) == 2 })
	for i, s := range replicas {
		if role := execute(t, s.Server, "ROLE").([]any); role[2] != int64(primaries[i].Port()) {
			t.Errorf("the replica of node %s has the role %v", nodeName(i), role)
		}
	}
}

func TestServerAtTheAddressOfARemovedNameIsNotUsed(t *testing.T) {
	tier.Long(t)
	s := startNamed(t)
	r := startFrom(t, "listeners: [{address: '127.0.0.1:0'}]\npools: {main: {nodes: ['"+s.address+"']}}")
	eventually(t, "a write is acknowledged", func() bool { return r.replies(t, "OK", "SET", "k", "v") })
	testNames.Store(s.host, nxdomain)
	eventually(t, "the log tells of the resolver", func() bool { return r.log.contains("looking a name up fails", string(nxdomain)) })
	succeed(t, s.Restart())
	eventually(t, "the address is given up", func() bool {
		if r.replies(t, "OK", "SET", "k", "v") {
			t.Fatal("another process has got a write")
		}
		ips, _ := hostname.System.Known(s.address)
		return len(ips) == 0
	})
	testNames.Store(s.host, "127.0.0.1")
	eventually(t, "the name counts again", func() bool { return r.replies(t, "OK", "SET", "k", "v") })
}
