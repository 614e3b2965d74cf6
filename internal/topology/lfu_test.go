package topology

import (
	"fmt"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/redistest"
)

func TestOwnKeysAreCreatedWithTheHighestCountUnderLFU(t *testing.T) {
	s := redistest.Start(t, "maxmemory-policy", "allkeys-lfu", "lfu-decay-time", "0")
	do := func(args ...string) string {
		words := make([]any, len(args))
		for i, arg := range args {
			words[i] = arg
		}
		reply, err := s.Do(words...)
		if err != nil {
			t.Fatalf("%.200q: %v", args, err)
		}
		return fmt.Sprint(reply)
	}
	for _, c := range []struct {
		key  string
		args []string
	}{
		{state.MarkerKey, []string{"SET", state.MarkerKey, "marker"}},
		{state.MarkerKey, []string{"EVAL", replaceMarker, "1", state.MarkerKey, "marker"}},
		{state.MarkerKey, []string{"EVAL", FlushRefuge, "1", state.MarkerKey, "marker"}},
		{state.NoticeKey, []string{"EVAL", state.PutNotice, "1", state.NoticeKey, "fleet", "7", "{}"}},
		{state.RosterKey, []string{"EVAL", state.BeginRoster, "2", state.RosterKey, state.NoticeKey, "fleet", "7", "id"}},
		{record.Key(0), []string{"EVAL", record.Begin, "1", record.Key(0), "1000"}},
	} {
		want, value := do(c.args...), do("DUMP", c.key)
		do("DEL", c.key)
		do("SCRIPT", "FLUSH")
		got := ""
		for _, command := range ForLFU(c.args) {
			got = do(command...)
		}
		if got != want || do("OBJECT", "FREQ", c.key) != "255" || do("DUMP", c.key) != value || do("PTTL", c.key) != "-1" {
			t.Errorf("%s is not raised in place: the reply is %q, want %q", c.key, got, want)
		}
		if c.args[0] == "EVAL" && c.args[1] == FlushRefuge && do("SCRIPT", "EXISTS", flushDigest) != "[1]" {
			t.Error("a start would not recognise the server")
		}
	}
}
