package integration

import (
	"fmt"
	"strings"
	"testing"
)

func TestClusterClientsGetTheAnnouncedAddress(t *testing.T) {
	text := func(announce string) string {
		return fmt.Sprintf("listeners: [{address: '127.0.0.1:0', announce: '%s'}]\nadmin: {address: ''}\npools: {main: {embedded: 1}}\n", announce)
	}
	r := startReloadable(t, text("redis.example.com:7000"))
	w := dial(t, r.addr)
	check := func(host, port string) {
		t.Helper()
		bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(host), host)
		for subcommand, want := range map[string]string{
			"SLOTS":  bulk + ":" + port + "\r\n",
			"SHARDS": ":" + port + "\r\n$2\r\nip\r\n" + bulk + "$8\r\nendpoint\r\n" + bulk,
			"NODES":  " " + host + ":" + port + "@",
		} {
			if got := w.do("CLUSTER", subcommand); !strings.Contains(got, want) {
				t.Errorf("CLUSTER %s: %q, want %q in it", subcommand, got, want)
			}
		}
	}
	check("redis.example.com", "7000")
	r.reload(text("[2001:db8::1]:7001"))
	check("2001:db8::1", "7001")
	r.reload(text(":7002"))
	check("127.0.0.1", "7002")
	r.reload(text(""))
	check(hostPort(r.addr))

	for _, wrong := range []string{"redis.example.com", "a:0", "0.0.0.0:7000", "unix:/run/a.sock", "a b:7000"} {
		if _, err := tryParse(text(wrong)); err == nil || !strings.Contains(err.Error(), "listeners[0].announce") {
			t.Errorf("announce: %s: %v", wrong, err)
		}
	}
}
