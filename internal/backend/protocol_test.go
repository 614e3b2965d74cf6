package backend

import (
	"strings"
	"testing"
)

func TestNobodyWaitsForAServerThatLacksRESP3(t *testing.T) {
	for reply, lasts := range map[string]bool{
		"ERR unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `default`, `secret`": true,
		"NOPROTO unsupported protocol version":                                                    true,
		"ERR max number of clients reached":                                                       false,
		"BUSY Redis is busy running a script":                                                     false,
	} {
		l := newTestLoop(t)
		c := l.server.Conn(3, 0)
		l.acceptDial().send("-" + reply + "\r\n")
		if f := c.Refusal(); f.Lasting() != lasts || strings.Contains(f.Text, "secret") {
			t.Errorf("after %q, clients get %q", reply, f.Text)
		}
	}
}
