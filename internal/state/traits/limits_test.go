package traits

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/resp"
)

func TestLimitsFollowFromWhatAServerRefuses(t *testing.T) {
	for _, c := range []struct {
		info, refused, want string
		stops               bool
	}{
		{"redis_version:7.0.15", "", "", false},
		{"redis_version:6.0.16", "", "", false},
		{"redis_version:4.0.0\r\nkvrocks_version:2.9.0", "", "", false},
		{"redis_version:6.0.5", "", "PERSIST", false},
		{"redis_version:5.0.14", "HELLO CLIENT", "Upgrade it to Redis 6.0", true},
		{"redis_version:7.0.15", "HELLO", "refuses HELLO", true},
		{"redis_version:7.0.15", "CLIENT", "refuses CLIENT TRACKING", true},
		{"redis_version:7.0.15", "MEMORY", "refuses MEMORY USAGE, so", true},
		{"redis_version:7.0.15", "SCAN DUMP", "refuses SCAN, DUMP, so", true},
		{"redis_version:7.0.15", "RESTORE TIME COMMAND", "", false},
		{"redis_version:7.0.15", "REPLCONF", "backup fails", false},
		{"redis_version:7.0.15\r\ndb15:keys=1,expires=0,avg_ttl=0", "", "", false},
		{"redis_version:7.0.15\r\ndb16:keys=1,expires=0,avg_ttl=0", "", "databases 17 or more", false},
		{"redis_version:7.0.15", "CONFIG", "notify-keyspace-events, databases, appendfsync, save", false},
	} {
		limits, err := ReadLimits(func(args ...string) ([]byte, error) {
			switch {
			case slices.Contains(strings.Fields(c.refused), args[0]):
				return []byte("-ERR unknown command\r\n"), nil
			case args[0] == "CONFIG":
				return resp.AppendCommand(nil, eventsSetting, "", "databases", "16", "appendfsync", "no", "save", ""), nil
			}
			return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(c.info), c.info), nil
		})
		matches := len(limits) == 1 && strings.Contains(limits[0].Text, c.want) && limits[0].StopsMove == c.stops
		if err != nil || c.want == "" && len(limits) > 0 || c.want != "" && !matches {
			t.Errorf("%+v: the limits are %v, %v", c, limits, err)
		}
	}
}

func TestBusyServerIsNotTakenForALimitedOne(t *testing.T) {
	limits, err := ReadLimits(func(...string) ([]byte, error) { return []byte("-BUSY Redis is busy running a script\r\n"), nil })
	if err == nil || limits != nil {
		t.Errorf("the limits are %v, %v", limits, err)
	}
}
