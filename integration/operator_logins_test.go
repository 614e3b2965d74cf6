package integration

import (
	"strings"
	"testing"
)

func TestPasswordInAnOperatorsArgumentReachesNeitherOutputNorEvents(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)
	p := startSole(t, durablePool, nodesAt(s...))
	for _, server := range []string{"redis://:hunter2@" + s[0].Addr(), "me:hunter2@" + s[0].Addr()} {
		for _, command := range []string{"failover main a --to", "failover main", "drain", "servers main remove", "servers main add b"} {
			out, err := p.run(append(strings.Fields(command), server)...)
			if _, events := p.http.get(t, "/api/events"); err == nil || strings.Contains(out+events, "hunter2") {
				t.Fatalf("%s %s: %v\n%s%s", command, server, err, out, events)
			}
		}
	}
}
