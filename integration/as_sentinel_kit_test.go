package integration

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/proxy/tenure"
)

// sentinelProxy is a Ringmain process with a listener for keys, one as its replica, and one as a Sentinel.
type sentinelProxy struct {
	*redistest.Server
	// keys, replica and sentinel are the addresses that it announces, and probes is its admin.probe_address.
	keys, replica, sentinel, probes string
	// sentinelListen is the address of the Sentinel listener itself, which sees those of its clients.
	sentinelListen string
}

// sentinelFleet has three members in front of one durable node. All their connections to the store and to the server cross network.
type sentinelFleet struct {
	network redistest.Network
	server  *redistest.Server
	members []*sentinelProxy
}

// fleetShape says how a sentinelFleet differs from the usual one.
type fleetShape struct {
	// cutsClients is set if the connections of clients cross the network, too.
	cutsClients bool
	// withoutSentinels leaves the Sentinel and replica listeners out, and withoutReplicas only the latter.
	withoutSentinels, withoutReplicas bool
	// agreeing is the number of members with `agree`. If all have it, the first is the one to which they send clients at 127.0.0.1.
	agreeing int
	// server is the node's server, or nil for a new one.
	server *redistest.Server
}

// startText runs Ringmain with a configuration in which $PORT stands for the port of a listener.
func startText(t *testing.T, text string) *redistest.Server {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	return redistest.StartProgram(t, redistest.Program{Name: "ringmain", Path: path, Within: testTimeout,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			return []string{"--config", file}, os.WriteFile(file, []byte(strings.ReplaceAll(text, "$PORT", fmt.Sprint(port))), 0o600)
		}})
}

// startSentinelFleet needs etcd. It returns once all members serve and know each other.
func startSentinelFleet(t *testing.T, shape fleetShape) *sentinelFleet {
	t.Helper()
	f := &sentinelFleet{server: shape.server}
	if f.server == nil {
		f.server = redistest.Start(t)
	}
	toServer := redistest.StartRelay(t, f.server.Addr())
	f.network.Add(toServer, f.server)
	etcd := redistest.StartEtcd(t) // three Raft members would keep losing their leader on a busy machine
	toStore := redistest.StartRelay(t, etcd.Addr())
	f.network.Add(toStore, etcd)
	for i := range 3 {
		sentinelListen := redistest.FreeAddress(t)
		toKeys, toSentinel := redistest.StartRelay(t, sentinelListen), redistest.StartRelay(t, sentinelListen)
		m := &sentinelProxy{keys: toKeys.Addr(), sentinel: toSentinel.Addr(), probes: redistest.FreeAddress(t), sentinelListen: sentinelListen}
		second := fmt.Sprintf("{address: '%s', announce: '%s', mode: sentinel, agree: %v}", sentinelListen, m.sentinel, i < shape.agreeing)
		replicaListen := redistest.FreeAddress(t)
		toReplica := redistest.StartRelay(t, replicaListen)
		m.replica = toReplica.Addr()
		if !shape.withoutReplicas {
			second += fmt.Sprintf(", {address: '%s', announce: '%s', mode: replica}", replicaListen, m.replica)
		}
		if shape.withoutSentinels {
			second = ""
		}
		text := fmt.Sprintf(`
listeners: [{address: '127.0.0.1:$PORT', announce: '%s'}, %s]
admin: {address: '', probe_address: '%s'}
loops: 1
topology: {store: etcd, etcd: {endpoints: ['%s']}}
pools:
  main:
    managed: true
    on_node_down: wait
    timeouts: {connect: 10s, request: 30s, slow: 60s, wait: 60s}
    nodes: [{name: a, address: '%s'}]
`, m.keys, second, m.probes, toStore.Addr(), toServer.Addr())
		m.Server = startText(t, text)
		toKeys.SetTarget(m.Addr()) // its port is only known now
		if shape.cutsClients {
			f.network.Add(toKeys, m.Server)
			f.network.Add(toReplica, m.Server)
			f.network.Add(toSentinel, m.Server)
		}
		f.members = append(f.members, m)
	}
	for _, m := range f.members {
		m.awaitServing(t)
		if !shape.withoutSentinels {
			eventually(t, "the member knows both others", func() bool {
				return strings.HasPrefix(askOnce(m.sentinel, "SENTINEL", "CKQUORUM", "mymaster"), "OK 3 ") && (shape.agreeing == 3 || m.names() == m.keys)
			})
		}
	}
	if shape.agreeing == 3 {
		f.awaitAgreement(t)
	}
	return f
}

// awaitAgreement moves the member to the front to which all send clients at 127.0.0.1, once none of them refuses these any more.
func (f *sentinelFleet) awaitAgreement(t *testing.T) {
	t.Helper()
	// Until the last member has entered the roster, the others can agree on a substitute.
	named := favouriteOf(f.members).keys
	eventuallyWithin(t, 3*testTimeout, "the members agree", func() bool {
		for i, m := range f.members {
			if !strings.Contains(m.Log(), "the members agree") || m.names() != named || askOnce(m.Addr(), "PING") != "PONG" {
				return false
			}
			if m.keys == named {
				f.members[0], f.members[i] = m, f.members[0]
			}
		}
		return f.members[0].keys == named
	})
}

// favouriteOf returns the member to which some members send clients at 127.0.0.1 once all substitutes have given way.
func favouriteOf(members []*sentinelProxy) *sentinelProxy {
	var complete tenure.Roster
	for _, m := range members {
		complete.Members = append(complete.Members, tenure.Member{Address: m.keys, Stint: "any", Ceded: []string{"any"}})
	}
	favourite, _ := complete.Named("127.0.0.1:1")
	return members[slices.IndexFunc(members, func(m *sentinelProxy) bool { return m.keys == favourite.Address })]
}

// withBothRules runs a test on a fleet without `agree`, and on one with it.
func withBothRules(t *testing.T, test func(*testing.T, *sentinelFleet)) {
	for name, agreeing := range map[string]int{"each names itself": 0, "they agree": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startSentinelFleet(t, fleetShape{agreeing: agreeing}))
		})
	}
}

// askOnce sends a command on a new connection, and returns the reply or the error as text.
func askOnce(address string, args ...any) string {
	c, err := redistest.Dial(address, testTimeout)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	reply, err := c.Do(args...)
	if err != nil {
		return err.Error()
	}
	return strings.NewReplacer("%!s(int64=", "", ")", "").Replace(fmt.Sprintf("%s", reply))
}

// names returns the address to which the proxy sends clients.
func (p *sentinelProxy) names() string {
	host, port, _ := strings.Cut(strings.Trim(askOnce(p.sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), "[]"), " ")
	return net.JoinHostPort(host, port)
}

// probeStatus returns the status of a probe, or 0 if there is no response.
func probeStatus(address, path string) int {
	client := http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + path)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (p *sentinelProxy) awaitServing(t *testing.T) {
	t.Helper()
	eventuallyWithin(t, 3*testTimeout, "the proxy serves keys", func() bool { return probeStatus(p.probes, "/servez") == http.StatusOK })
}

// awaitReply repeats a command through a proxy until it gets a reply, which a proxy that was starved of processor time can refuse.
func awaitReply(t *testing.T, address, want string, args ...any) {
	t.Helper()
	eventually(t, fmt.Sprintf("%v returns %s", args, want), func() bool { return askOnce(address, args...) == want })
}

// subscribeToSwitches returns a connection that has subscribed to +switch-master.
func (p *sentinelProxy) subscribeToSwitches(t *testing.T) *wire {
	t.Helper()
	w := dial(t, p.sentinel)
	w.do("SUBSCRIBE", "+switch-master")
	return w
}

// awaitSwitch reads messages until one tells the clients of mymaster to leave an address, and returns the address that it names instead.
func awaitSwitch(t *testing.T, w *wire, from string) string {
	t.Helper()
	for {
		lines := strings.Split(w.next(), "\r\n")
		words := strings.Fields(lines[len(lines)-2])
		if len(words) != 5 {
			t.Fatalf("the message %q does not have five words", lines)
		}
		if words[0] == "mymaster" && net.JoinHostPort(words[1], words[2]) == from {
			return net.JoinHostPort(words[3], words[4])
		}
	}
}

// expectClosedInSilence checks that the proxy closes a connection without sending anything.
func expectClosedInSilence(t *testing.T, what string, w *wire) {
	t.Helper()
	reply, err := w.receive()
	if err == nil || os.IsTimeout(err) {
		t.Errorf("%s: got %q and %v, want %v or a reset", what, reply, err, io.EOF)
	}
}
