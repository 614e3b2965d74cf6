package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/config"
)

// With such checks, only health.reroute_after can take a hanging server out.
func onlyRerouteAfter(c *config.Config) {
	mainPool(c).Timeouts = config.DefaultPool().Timeouts
	h := &mainPool(c).Health
	h.Fall, h.RerouteAfter = 100, config.DefaultPool().Health.RerouteAfter
}

func TestHangingServerIsReroutedAndReturnsWithTheValuesOfItsRefuges(t *testing.T) {
	a := newOutageTest(t, onlyRerouteAfter)
	client := dial(t, a.proxy.Addr())
	succeed(t, a.server.Stop())
	expect(t, "a read during the hang", client.do("GET", "{x}"), "$-1\r\n")
	for _, write := range [][]string{
		{"SET", "{x}", "new"}, {"SET", "{x}mortal", "v", "EX", "1000"}, {"HSET", "{x}hash", "f", "v"}, {"ZADD", "{x}\xff\x00", "1.5", "m"},
		{"SET", "{x}large", strings.Repeat("x", 16_378)}, {"RPUSH", "{x}list", "a", strings.Repeat("x", 16_378)},
	} {
		if reply := client.do(write...); strings.HasPrefix(reply, "-") {
			t.Fatalf("%s gets %q", write[0], reply)
		}
	}
	ttlBefore := client.do("PTTL", "{x}mortal")
	a.resume()
	if !a.proxy.log.contains("rerouted keys are copied home") {
		t.Fatal("no key is copied home")
	}
	expect(t, "a string", client.do("GET", "{x}"), "$3\r\nnew\r\n")
	expect(t, "its TTL", client.do("TTL", "{x}"), ":-1\r\n")
	expect(t, "a hash", client.do("HGET", "{x}hash", "f"), "$1\r\nv\r\n")
	expect(t, "a sorted set", client.do("ZSCORE", "{x}\xff\x00", "m"), "$3\r\n1.5\r\n")
	expect(t, "the large keys", client.do("EXISTS", "{x}large", "{x}list"), ":0\r\n")
	var before, after int
	if _, err := fmt.Sscanf(ttlBefore+client.do("PTTL", "{x}mortal"), ":%d\r\n:%d", &before, &after); err != nil || after <= 0 || after > before {
		t.Errorf("the TTL was %d ms, and is %d ms (%v)", before, after, err)
	}
}
