package integration

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startHAProxy runs HAProxy with the manual's lines in front of three members.
func startHAProxy(t *testing.T, members []*sentinelProxy) *redistest.Server {
	t.Helper()
	page, err := os.ReadFile("../docs/applications.md")
	succeed(t, err)
	block := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the manual has no lines for HAProxy")
	}
	text := string(block[1])
	for i, m := range members {
		_, port, _ := net.SplitHostPort(m.probes)
		text = strings.Replace(text, fmt.Sprintf("10.0.0.2%d:6380 port 9381", i+1), m.Addr()+" port "+port, 1)
	}
	if !strings.Contains(text, "bind 127.0.0.1:6379\n") || strings.Contains(text, "10.0.0.") {
		t.Fatalf("the manual has other addresses than this test replaces:\n%s", text)
	}
	return redistest.StartProgram(t, redistest.Program{Name: "haproxy", Path: "haproxy", Missing: "haproxy not found: run `make deps`",
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "haproxy.cfg")
			lines := strings.Replace(text, "127.0.0.1:6379", fmt.Sprint("127.0.0.1:", port), 1)
			return []string{"-db", "-n", "100", "-f", file}, os.WriteFile(file, []byte(lines), 0o600)
		}})
}

func TestHAProxyLeavesAMemberThatIsCutOff(t *testing.T) {
	tier.All(t, "needs HAProxy")
	tier.Long(t)
	tier.Linux(t)
	t.Parallel()
	f := startSentinelFleet(t, fleetShape{withoutSentinels: true})
	cut, balancer := f.members[0], startHAProxy(t, f.members)
	port := fmt.Sprintf("tcp_port:%d\r\n", cut.Port())
	var client *wire
	reachesMember := func() bool {
		client = dial(t, balancer.Addr())
		client.command("INFO", "server")
		reply, _ := client.receive() // HAProxy closes the connection while it knows no server
		return strings.Contains(reply, port)
	}
	eventually(t, "a client reaches the member", reachesMember)

	succeed(t, f.network.Isolate(cut.Server))
	expectClosedInSilence(t, "the client of the member", client)
	if status := probeStatus(cut.probes, "/readyz"); status != http.StatusOK {
		t.Errorf("/readyz returns %d, want 200", status)
	}
	for range 2 * len(f.members) {
		if reachesMember() {
			t.Fatal("a new client reaches the member")
		}
	}
	awaitReply(t, balancer.Addr(), "OK", "SET", "key", "value")

	succeed(t, f.network.Heal())
	eventually(t, "a client reaches the member again", reachesMember)

	succeed(t, cut.RequestStop())
	<-cut.Done()
	for range 2 * len(f.members) { // before the probes have failed often enough
		expect(t, "a new client after a member has stopped", askOnce(balancer.Addr(), "PING"), "PONG")
	}
}
