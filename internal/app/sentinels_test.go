package app

import (
	"testing"

	"ringmain/internal/config"
)

func TestAnnouncedAddressHasNoHostForAllInterfaces(t *testing.T) {
	for _, c := range []struct{ bound, announce, want string }{
		{"10.0.0.1:6380", "", "10.0.0.1:6380"},
		{"[::1]:6380", "", "[::1]:6380"},
		{"0.0.0.0:6380", "", ":6380"},
		{"[::]:6380", ":7000", ":7000"},
		{"10.0.0.1:6380", ":7000", "10.0.0.1:7000"},
		{"[::]:6380", "redis.example.com:7000", "redis.example.com:7000"},
	} {
		if got := announced(config.Listener{Announce: c.announce}, c.bound); got != c.want {
			t.Errorf("%s with announce %q: got %s, want %s", c.bound, c.announce, got, c.want)
		}
	}
}
