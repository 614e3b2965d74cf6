package proxy

import (
	"slices"
	"strings"
	"testing"

	"ringmain/resp"
)

func TestSCANVisitsAllServersAndOmitsForeignKeys(t *testing.T) {
	f := newPoolScene(t, 3)
	cursor := "0"
	var seen []string
	for i := range 3 {
		own, foreign := f.keyOf(i, "key:"), f.keyOf((i+1)%3, "other:")
		f.sends("SCAN " + cursor + " COUNT 100\r\n")
		f.answers(i, string(resp.AppendCommand([]byte("*2\r\n$1\r\n0\r\n"), own, foreign, "__ringmain:x")))
		reply := f.client.takeOutput()
		lines := strings.Split(reply, "\r\n")
		cursor = lines[2]
		seen = append(seen, lines[5])
		if len(lines) != 7 || lines[3] != "*1" || lines[5] != own {
			t.Fatalf("server %d: %q", i, reply)
		}
	}
	if cursor != "0" {
		t.Errorf("after the last server, the cursor is %s", cursor)
	}
	slices.Sort(seen)
	if len(slices.Compact(seen)) != 3 {
		t.Errorf("SCAN returned %q", seen)
	}
}

func TestSCANRefusesInvalidCursor(t *testing.T) {
	f := newPoolScene(t, 3)
	f.sends("SCAN x\r\n")
	f.gets("-ERR invalid cursor\r\n")
}
