package config

import "testing"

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
