package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestSentinelClientsHaveTheirOwnPlaces(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Foreign)
	t.Parallel()
	const places, full = 8, "-ERR max number of clients reached\r\n"
	r := startFrom(t, fmt.Sprintf(`
listeners: ['127.0.0.1:0', {address: '127.0.0.1:0', mode: sentinel}]
loops: 2
limits: {clients: %d}
pools: {main: {embedded: 1}}`, places))
	var subscribers []*wire
	for range places {
		w := dial(t, r.addrs[1])
		expect(t, "SUBSCRIBE", w.do("SUBSCRIBE", "+switch-master")[:4], "*3\r\n")
		subscribers = append(subscribers, w)
	}
	for range 3 * places { // they stay open
		expect(t, "a further client of the Sentinel", dial(t, r.addrs[1]).next(), full)
	}

	var application *wire
	for range places {
		application = dial(t, r.addr)
		expect(t, "SET", application.do("SET", "key", "1"), "+OK\r\n")
	}
	expect(t, "a further client for keys", dial(t, r.addr).next(), full)
	if info, want := application.do("INFO", "stats"), fmt.Sprintf("rejected_connections:%d\r", 3*places+1); !strings.Contains(info, want) {
		t.Errorf("INFO lacks %q: %q", want, info)
	}

	leaked := subscribers[0]
	leaked.do("UNSUBSCRIBE")
	eventually(t, "a new client takes the place of the idle one", func() bool {
		return strings.Contains(askOnce(r.addrs[1], "INFO", "stats"), "evicted_clients:1\r")
	})
	expectClosedInSilence(t, "the idle client", leaked)
	for _, w := range subscribers[1:] {
		expect(t, "a subscriber", w.do("PING"), array("pong", ""))
	}
	if !r.log.contains("the Sentinel listeners are full") {
		t.Error("the log has no warning")
	}
}

func TestSentinelClientsLeaveHalfOfTheOpenFiles(t *testing.T) {
	tier.Linux(t)
	t.Parallel()
	path, err := binary()
	succeed(t, err)
	sentinel := redistest.FreeAddress(t)
	proxy := redistest.StartProgram(t, redistest.Program{Name: "ringmain", Path: "/bin/sh", Within: testTimeout,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			// The test waits for the port of the last listener.
			text := fmt.Sprintf("listeners: [{address: '%s', mode: sentinel}, '127.0.0.1:%d']\nadmin: {address: ''}\nloops: 1\n"+
				"pools: {main: {embedded: 1}}", sentinel, port)
			return []string{"-c", `ulimit -n 200 && exec "$0" --config "$1"`, path, file}, os.WriteFile(file, []byte(text), 0o600)
		}})
	first := dial(t, sentinel)
	places := int(serverinfo.Info(first.do("INFO", "clients")).Number("maxclients"))
	if places < 10 || places > 20 {
		t.Fatalf("the Sentinel listener has %d places, although almost 40 descriptors are left for clients", places)
	}
	first.do("SUBSCRIBE", "+switch-master")
	for range places - 1 {
		expect(t, "SUBSCRIBE", dial(t, sentinel).do("SUBSCRIBE", "+switch-master")[:4], "*3\r\n")
	}
	for range 200 {
		expect(t, "a further client of the Sentinel", dial(t, sentinel).next(), "-ERR max number of clients reached\r\n")
	}
	for range places {
		expect(t, "an application", dial(t, proxy.Addr()).do("PING"), "+PONG\r\n")
	}
}
