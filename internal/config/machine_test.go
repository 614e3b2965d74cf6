package config

import (
	"strings"
	"testing"
)

func TestSpellingsOfAHostAreOneMachine(t *testing.T) {
	for want, c := range map[string]struct{ hosts, addresses []string }{
		"db.example": {[]string{"DB.example", "db.example."}, []string{"db.EXAMPLE.:1"}},
		"fd00::1":    {[]string{"FD00:0::1", "[fd00::1]"}, []string{"[fd00:0:0::1]:1"}},
		"10.0.0.1":   {[]string{"10.0.0.1", "::ffff:10.0.0.1"}, []string{"10.0.0.1:1"}},
		"127.0.0.1":  {[]string{"LocalHost", "::1"}, []string{"localhost:1", "[::1]:1", "unix:/run/redis.sock"}},
		"127.0.0.2":  {[]string{"127.0.0.2"}, []string{"127.0.0.2:1"}},
		"":           {[]string{"", "db:1", "[::1]:1", "unix:/run/redis.sock", "10.0.0", "a b"}, []string{"", "db", ":1"}},
	} {
		for _, host := range c.hosts {
			if got := Machine(host); got != want {
				t.Errorf("Machine(%q) is %q, want %q", host, got, want)
			}
		}
		for _, address := range c.addresses {
			if got := MachineOf(address); got != want {
				t.Errorf("MachineOf(%q) is %q, want %q", address, got, want)
			}
		}
	}
}

func TestAllCopiesOnOneMachineAreAWarningExceptOnLoopback(t *testing.T) {
	for node, want := range map[string]string{
		"address: 'db:1', replicas: ['DB.:2', 'db:3']":      "pools.main.nodes[0]: has all its copies on db,",
		"address: '[fd00::1]:1', replicas: ['[fd00::1]:2']": "has all its copies on fd00::1,",
		"address: 'db:1', replicas: ['db:2', 'other:1']":    "",
		"address: 'db:1'": "",
		"address: 'localhost:1', replicas: ['[::1]:2']":     "",
		"address: '127.0.0.2:1', replicas: ['127.0.0.2:2']": "",
	} {
		var got string
		for _, w := range mustParse(t, withReplicas("", "{name: a, "+node+"}")).Warnings {
			got += w.Error()
		}
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: warns %q, want %q", node, got, want)
		}
	}
}
