package redistest_test

import (
	"net"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

func TestNetworkHoldsOnlyTheConnectionsOfAnOutage(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	await := func(what string, condition func() bool) {
		t.Helper()
		for end := time.Now().Add(testTimeout); !condition(); <-time.After(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timeout waiting until " + what)
			}
		}
	}
	primary := redistest.Start(t, "repl-diskless-sync-delay", "0")
	replica := redistest.Start(t)
	relay := redistest.StartRelay(t, primary.Addr())
	var network redistest.Network
	network.Add(relay, primary)
	host, port, _ := net.SplitHostPort(relay.Addr())
	must(replica.Do("REPLICAOF", host, port))
	replicaHas := func(value string) func() bool {
		return func() bool { got, _ := replica.Do("GET", "k"); return got == value }
	}
	client := dial(t, relay.Addr())
	must(primary.Do("SET", "k", "copied"))
	await("the replica has its copy", replicaHas("copied")) // the stream only begins afterwards
	send(t, client, "SET k first\r\n")
	expect(t, client, "+OK\r\n")
	await("the replica has the first value", replicaHas("first"))

	must(nil, network.Hold(replica, primary))
	later := dial(t, relay.Addr())
	send(t, later, "SET k second\r\n")
	expect(t, later, "+OK\r\n")
	await("the stream is held", func() bool { return network.Held(redistest.ToClient) > 0 })
	if !replicaHas("first")() {
		t.Error("the replica has got a write that is held")
	}
	must(nil, network.Heal())
	await("the replica has the second value", replicaHas("second"))

	must(nil, network.Isolate(primary, replica))
	send(t, client, "PING\r\n")
	send(t, dial(t, relay.Addr()), "PING\r\n")
	await("an old and a new connection are held", func() bool { return network.Held(redistest.ToServer) == 2*len("PING\r\n") })
	must(primary.Do("SET", "k", "third"))
	await("the isolated servers reach each other", replicaHas("third"))
	must(nil, network.Heal())
	expect(t, client, "+PONG\r\n")
}
