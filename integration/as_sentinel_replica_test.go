package integration

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// instanceField returns a field of the first instance in a Sentinel's reply.
func instanceField(reply, name string) string {
	words := strings.Fields(strings.NewReplacer("[", " ", "]", " ").Replace(reply))
	if i := slices.Index(words, name); i >= 0 {
		return words[min(i+1, len(words)-1)]
	}
	return ""
}

func TestPredisReadsWithAndWithoutASentinelsReplicaListener(t *testing.T) {
	tier.All(t, "needs client libraries")
	t.Parallel()
	for replica, reader := range map[string]int{"": 1, ", {address: '127.0.0.1:0', mode: replica}": 2} {
		server := redistest.Start(t)
		r := startFrom(t, "listeners: [{address: '127.0.0.1:0', mode: sentinel}, '127.0.0.1:0'"+replica+"]\n"+plainPool(server))
		ctx, stop := context.WithCancel(t.Context())
		output := make(chan string)
		go func() { output <- countingProgram("/usr/bin/php", "php/sentinel.php")(ctx, "Predis", r.addrs[:1]) }()
		counts := happens(testTimeout, func() bool { return askOnce(server.Addr(), "EXISTS", "Predis") == "1" })
		stop()
		if got := <-output; !counts || !strings.Contains(got, "read from "+r.addrs[reader]+"\n") {
			t.Errorf("with the listeners %v, Predis counts: %v, and says %s", r.addrs, counts, got)
		}
	}
}

func TestSentinelsReplicaListenerDescribesItselfLikeARealReplica(t *testing.T) {
	t.Parallel()
	primary, replica := redistest.Start(t, "repl-diskless-sync-delay", "0"), redistest.Start(t)
	host, port, _ := net.SplitHostPort(primary.Addr())
	expect(t, "REPLICAOF", askOnce(replica.Addr(), "REPLICAOF", host, port), "OK")
	eventually(t, "the replica is in sync", func() bool { return strings.Contains(askOnce(replica.Addr(), "ROLE"), " connected ") })
	r := startFrom(t, fmt.Sprintf(`
listeners:
  - {address: '127.0.0.1:0', announce: '%s', mode: replica}
  - {address: '127.0.0.1:0', announce: '%s'}
  - {address: '127.0.0.1:0', mode: sentinel}
`, replica.Addr(), primary.Addr())+plainPool(primary))
	expect(t, "the master", dial(t, r.addrs[2]).do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), addressReply(primary.Addr()))
	expect(t, "the replica", instanceField(askOnce(r.addrs[2], "SENTINEL", "SLAVES", "mymaster"), "name"), replica.Addr())

	ours, theirs := dial(t, r.addrs[0]), dial(t, replica.Addr())
	withoutOffset := func(role string) string { return role[:strings.LastIndex(role, ":")] }
	expect(t, "ROLE", withoutOffset(ours.do("ROLE")), withoutOffset(theirs.do("ROLE")))
	expect(t, "HELLO", instanceField(askOnce(r.addrs[0], "HELLO"), "role"), instanceField(askOnce(replica.Addr(), "HELLO"), "role"))
	first := func(w *wire) string {
		return strings.Join(strings.Split(w.do("INFO", "replication"), "\r\n")[1:6], " ")
	}
	expect(t, "INFO", first(ours), first(theirs))
	expect(t, "SET", ours.do("SET", "key", "1"), "+OK\r\n")
}

func TestSentinelClientsFollowTheReplicaOfTheirMember(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{agreeing: 3})
	listed := func(m *sentinelProxy) string {
		return instanceField(askOnce(m.sentinel, "SENTINEL", "REPLICAS", "mymaster"), "name")
	}
	for _, m := range f.members {
		eventually(t, "the member lists the replica of the named one", func() bool { return listed(m) == f.members[0].replica })
	}
	w := dial(t, f.members[1].sentinel)
	w.do("SUBSCRIBE", "+slave")
	succeed(t, f.members[0].Terminate(testTimeout))
	heir := favouriteOf(f.members[1:])
	for announced := f.members[0]; announced != heir; { // just after the start, a substitute can come first
		event := w.next()
		i := slices.IndexFunc(f.members, func(m *sentinelProxy) bool { return strings.Contains(event, "slave "+m.replica+" ") })
		if i <= 0 {
			t.Fatalf("the event %q names no other member's replica", event)
		}
		announced = f.members[i]
	}
	eventually(t, "it is the replica of the new master", func() bool {
		return listed(f.members[1]) == heir.replica && f.members[1].names() == heir.keys
	})
}

func TestSentinelSendsClientsWithTLSToListenersWithTLS(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	certs := newTestCerts(t)
	for _, names := range []string{"", "mymaster"} {
		r := startFrom(t, fmt.Sprintf(`
listeners:
  - {address: '127.0.0.1:0', sentinel_names: [%[1]s]}
  - {address: '127.0.0.1:0', mode: replica}
  - {address: '127.0.0.1:0', mode: sentinel}
  - {address: '127.0.0.1:0', sentinel_names: [%[1]s], %[2]s}
  - {address: '127.0.0.1:0', mode: replica, %[2]s}
  - {address: '127.0.0.1:0', mode: sentinel, %[2]s}
pools: {main: {embedded: 1}}`, names, fmt.Sprintf("tls: {cert_file: '%s', key_file: '%s'}", certs.files().Cert, certs.files().Key)))
		for first, connect := range map[int]func(string) *wire{
			0: func(address string) *wire { return dial(t, address) },
			3: func(address string) *wire { return dialTLS(t, address, certs.client(t, "", "")) },
		} {
			master, replica, w := r.addrs[first], r.addrs[first+1], connect(r.addrs[first+2])
			expect(t, "the master", w.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), addressReply(master))
			_, port, _ := net.SplitHostPort(master)
			if list, role := w.do("SENTINEL", "REPLICAS", "mymaster"), connect(replica).do("ROLE"); !strings.Contains(list, replica) || !strings.Contains(role, port) {
				t.Errorf("want the replica %s of %s, got %q with the role %q", replica, master, list, role)
			}
		}
	}
}
