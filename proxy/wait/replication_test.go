package wait

import (
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/resp"
	"ringmain/router"
)

const info = "# Replication\r\nrole:master\r\nconnected_slaves:3\r\n" +
	"slave0:ip=127.0.0.1,port=1,state=online,offset=70,lag=0\r\n" +
	"slave1:ip=127.0.0.1,port=2,state=online,offset=69,lag=1,type=replica\r\n" +
	"slave2:ip=127.0.0.1,port=3,state=wait_bgsave,offset=70,lag=0\r\nmaster_repl_offset:70\r\n"

func TestOnlyOnlineReplicasOfAPrimaryCount(t *testing.T) {
	o, ok := readOffsets(resp.AppendVerbatim(nil, 3, info))
	if !ok || o.Reached(o.Primary) != 1 || o.Reached(69) != 2 {
		t.Errorf("%+v, %v", o, ok)
	}
	for _, reply := range [][]byte{nil, []byte("-NOPERM no\r\n"), redcon.AppendBulkString(nil, strings.Replace(info, "role:master", "role:slave", 1))} {
		if _, ok := readOffsets(reply); ok {
			t.Errorf("%q is accepted", reply)
		}
	}
}

func TestUnknownVersionsNeedAReplicatedMark(t *testing.T) {
	for version, want := range map[string]bool{"6.2.14": true, "7.0.15": true, "7.2.0": false, "10.0.1": false, "": false, "df-1": false} {
		if anyCommandMarks(version) != want {
			t.Errorf("%q: want %v", version, want)
		}
	}
}

func TestEachHashSlotHasATag(t *testing.T) {
	for slot := range router.HashSlots {
		if tag := hashTag(slot); router.HashSlotOf([]byte(strings.Trim(tag, "{}"))) != slot {
			t.Fatalf("%s is not in slot %d", tag, slot)
		}
	}
}

func FuzzReplies(f *testing.F) {
	f.Add(redcon.AppendBulkString(nil, info))
	f.Add([]byte("*2\r\n:1\r\n:2\r\n"))
	f.Fuzz(func(t *testing.T, reply []byte) {
		readOffsets(reply)
		if n, _ := replicasIn(atMost(reply, 0)); n > 0 {
			t.Errorf("%d replicas", n)
		}
	})
}
