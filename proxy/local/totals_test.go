package local

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/router"
)

func TestOwnDatabaseOfPoolIsShownAsZero(t *testing.T) {
	v := viewOf(3, "db0:keys=2,expires=0,avg_ttl=0\r\ndb3:keys=7,expires=1,avg_ttl=9\r\n")
	if text := payload(t, string(testAnswers().AppendInfo(nil, 2, []string{"keyspace"}, v))); text != "# Keyspace\r\ndb0:keys=7,expires=1,avg_ttl=9\r\n" {
		t.Errorf("%q", text)
	}
}

func TestInfoSumsKeysWithExpiringFields(t *testing.T) {
	v := viewOf(0, "db0:keys=2,expires=0,avg_ttl=0,subexpiry=1\r\ndb1:keys=1,expires=0,avg_ttl=0,keys_with_volatile_items=0\r\n")
	v.Totals.Add("another", [][]byte{redcon.AppendBulkString(nil, "db0:keys=3,expires=0,avg_ttl=0,subexpiry=2\r\ndb1:keys=1,expires=0,avg_ttl=0\r\n")}, false)
	want := "# Keyspace\r\ndb0:keys=5,expires=0,avg_ttl=0,subexpiry=3\r\ndb1:keys=2,expires=0,avg_ttl=0,keys_with_volatile_items=0\r\n"
	if text := payload(t, string(testAnswers().AppendInfo(nil, 2, []string{"keyspace"}, v))); text != want {
		t.Errorf("%q, want %q", text, want)
	}
}

func TestTotalsIgnoreInvalidValues(t *testing.T) {
	totals := NewTotals(0, router.Refuges{})
	for _, text := range []string{"used_memory:99999999999999999999\r\n", "used_memory:-5\r\n", "used_memory:9223372036854775807\r\n",
		"used_memory:9223372036854775807\r\n", "db0:\r\n", "db0:keys\r\n", "db0:keys=x,=,,expires=1,avg_ttl=9223372036854775807\r\n", ":\r\n", "\r\n",
		"db:keys=1\r\n", "db-1:keys=1\r\n", "dbx:keys=1\r\n", "maxmemory_policy:a\r\n", "maxmemory_policy:b\r\n", "maxmemory_policy:b\r\n"} {
		totals.Add("a", [][]byte{redcon.AppendBulkString(nil, text)}, false)
	}
	totals.Add("b", nil, false)
	totals.Add("c", [][]byte{[]byte(":1\r\n")}, false)
	if sum := totals.sums["used_memory"]; sum != math.MaxInt64 {
		t.Errorf("used_memory is %d: it must stop at the highest number instead of overflowing", sum)
	}
	if k := totals.keyspaces[0]; len(totals.keyspaces) != 1 || k.keys != 0 || k.expires != 1 || k.averageTTL() <= 0 {
		t.Errorf("keyspaces %+v: only the valid fields of db0 count", totals.keyspaces)
	}
	if len(totals.missing) != 2 {
		t.Errorf("missing %v: b and c have sent no valid reply", totals.missing)
	}
	if policy := totals.agreed("maxmemory_policy"); policy != "mixed" {
		t.Errorf("maxmemory_policy is %q, although it differs", policy)
	}
	for i := range 2 * maxDatabases {
		totals.Add("a", [][]byte{redcon.AppendBulkString(nil, "db"+strconv.Itoa(i)+":keys=1\r\n")}, false)
	}
	if len(totals.keyspaces) != maxDatabases {
		t.Errorf("%d databases are kept", len(totals.keyspaces))
	}
}

func TestConnectedSlavesIsTheLowestNumberThatWaitCanReach(t *testing.T) {
	const (
		online  = "slave0:ip=a,port=1,state=online,offset=7,lag=0\r\n"
		copying = "slave1:ip=b,port=1,state=wait_bgsave,offset=0,lag=0\r\n"
	)
	bulk := func(text string) string { return string(redcon.AppendBulkString(nil, text)) }
	three := bulk("connected_slaves:3\r\n")
	for name, test := range map[string]struct {
		replies     []string
		limit, want int
	}{
		"no server has answered":    {nil, 9, 0},
		"the lowest":                {[]string{three, bulk("connected_slaves:2\r\n"), three}, 9, 2},
		"one awaits its copy":       {[]string{bulk("connected_slaves:2\r\n" + online + copying)}, 9, 1},
		"the node awaits fewer":     {[]string{three}, 1, 1},
		"a server refuses INFO":     {[]string{three, "-NOPERM no\r\n"}, 9, 0},
		"a server does not tell it": {[]string{three, bulk("role:master\r\n")}, 9, 0},
	} {
		v := &View{Totals: NewTotals(0, router.Refuges{})}
		for _, reply := range test.replies {
			v.Totals.AddReplicas([][]byte{[]byte(reply)}, test.limit)
		}
		text := string(testAnswers().AppendInfo(nil, 2, []string{"replication"}, v))
		if !strings.Contains(text, "\r\nconnected_slaves:"+strconv.Itoa(test.want)+"\r\n") {
			t.Errorf("%s: %q, want %d", name, text, test.want)
		}
	}
}
