package simtest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// One client pipelines requests with thousands of keys, while another one sends short commands.
func TestRequestsWithThousandsOfKeysKeepOrderAndDoNotBlockOthers(t *testing.T) {
	const keys = 9000
	for i := range uint64(tier.Seeds(4, 100)) {
		seed := tier.FirstSeed(t) + i
		s := newScriptWith(t, seed, options{servers: 2, loops: 1, clientOutput: 16 << 20, arguments: 1 << 20})
		a, b := s.connect("2"), s.connect("2")
		var names, pairs []string
		values := []byte(fmt.Sprintf("*%d\r\n", keys))
		for i := range keys {
			name, value := "key:"+strconv.Itoa(i), strings.Repeat("v", i%30)
			names, pairs = append(names, name), append(pairs, name, value)
			values = append(values, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)...)
		}
		sendTo(t, a, append([]string{"MSET"}, pairs...)...)
		sendTo(t, a, append([]string{"MGET"}, names...)...)
		sendTo(t, a, "SET", "key:7", "new")
		sendTo(t, a, append([]string{"EXISTS"}, names...)...)
		sendTo(t, a, append([]string{"DEL"}, names[1:]...)...)
		sendTo(t, a, "GET", "key:0")
		for i := range 20 {
			if got := s.do(b, "INCR", "n"); got != fmt.Sprintf(":%d\r\n", i+1) {
				t.Fatalf("seed %d: another client gets %q", seed, got)
			}
		}
		want := "+OK\r\n" + string(values) + "+OK\r\n" +
			fmt.Sprintf(":%d\r\n:%d\r\n$0\r\n\r\n", keys, keys-1)
		if !s.reads(a, want) {
			t.Fatalf("seed %d: the replies are wrong or out of order", seed)
		}
	}
}
