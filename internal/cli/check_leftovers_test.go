package cli

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

func TestCheckWarnsOfLeftoversWithoutFailing(t *testing.T) {
	a, b := redistest.Start(t), redistest.Start(t)
	text := fmt.Sprintf("pools:\n  main: {"+patient+"nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}\n"+
		"  sessions: {"+patient+"nodes: ['%[1]s']}\n"+
		"routes: [{pool: main}, {prefix: 's:', pool: sessions}]\n", a.Addr(), b.Addr())
	do := func(s *redistest.Server, args ...any) {
		if _, err := s.Do(args...); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 {
		do(a, "SET", fmt.Sprint("s:", i), "of the other pool")
		do(b, "SET", i, "of another program")
		do(b, "MOVE", i, 5)
	}
	if code, stdout, _ := call(t, text, "check", "--servers"); code != ExitOK || strings.Contains(stdout, "leftovers") {
		t.Errorf("without leftovers: exit code %d:\n%s", code, stdout)
	}
	do(b, "SET", "s:1", "left over")
	const want = "warning: pools.main: with this file, 1 of 1 sampled keys on b are leftovers."
	if code, stdout, _ := call(t, text, "check", "--servers"); code != ExitOK || !strings.Contains(stdout, want) {
		t.Errorf("with leftovers: exit code %d:\n%s", code, stdout)
	}
}
