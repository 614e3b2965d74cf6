package lock

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// One proxy has extended a lock on the servers 0 and 1. Another one hears first from 1 and 2.
func TestReadFindsTheExtensionOfAnotherProxy(t *testing.T) {
	for name, c := range map[string]struct {
		silence     time.Duration // of server 0
		least, most int           // PTTL
	}{
		"the third answer is late":   {5 * time.Millisecond, 19_000, 20_000},
		"the third answer is absent": {5 * time.Second, 1, 10_000},
	} {
		t.Run(name, func(t *testing.T) {
			sc := newScene(t, 3, 2)
			sc.expect(0, "SET lock:a t1 NX PX 10000", "+OK")
			sc.cutOff(0, 2)
			sc.expect(0, "RINGMAIN.EXTEND lock:a t1 PX 20000", ":1")
			sc.servers[0].pause()
			var reply string
			sc.proxies[1].command("PTTL lock:a", func(r string) { reply = r })
			sc.pass(c.silence)
			sc.servers[0].resume()
			sc.pass(time.Millisecond)
			if left, err := strconv.Atoi(strings.Trim(reply, ":\r\n")); err != nil || left < c.least || left > c.most {
				t.Errorf("PTTL is %q, want %d to %d", reply, c.least, c.most)
			}
		})
	}
}
