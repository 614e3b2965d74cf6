package preflight

import (
	"strings"
	"testing"
)

func TestMonitorShowsOnlyApplicationsThatUseData(t *testing.T) {
	own := ownAddresses{}
	for _, step := range [][2]string{
		{`+1.1 [0 h:1] "CLIENT" "SETNAME" "ringmain-follower"`, ""},
		{`+1.1 [0 h:1] "GET" "k"`, ""},
		{`+1.1 [0 lua] "GET" "k"`, ""},
		{`+1.1 [0 h:2] "AUTH" "(redacted)"`, ""},
		{`+1.1 [0 h:2] "ping"`, ""},
		{`+1.1 [3 [::1]:3] "set" "k" "] \"v"`, "[::1]:3"},
	} {
		if got := own.applicationIn(step[0]); got != step[1] {
			t.Errorf("%s shows %q, want %q", step[0], got, step[1])
		}
	}
}

func TestOnlyCommandsWithoutClientsValuesMayBeOwnVisits(t *testing.T) {
	for words, want := range map[string]bool{
		`"script" "exists" "0"`: true, `"SCAN" "0"`: true, `"GET" "__ringmain:marker"`: true,
		`"SET" "k" "__ringmain:marker"`: false, `"GET" "script"`: false, `"EVALSHA" "0" "0"`: false, `"FLUSHALL"`: false,
	} {
		if mayBeOwnVisit("+1.1 [0 [::1]:3] "+words) != want {
			t.Errorf("%s: want %v", words, want)
		}
	}
}

func FuzzMonitorLine(f *testing.F) {
	f.Add(`+1.1 [0 h:1] "GET" "k"`)
	f.Fuzz(func(t *testing.T, line string) {
		origin, _, _ := strings.Cut(line[strings.Index(line, " [")+1:], `] "`)
		if address := (ownAddresses{}).applicationIn(line); !strings.Contains(origin, address) {
			t.Errorf("%q quotes a command of %q", address, line)
		}
	})
}
