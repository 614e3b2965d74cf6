package record_test

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/topology"
)

// refuge is a connection to database 15 of a real server.
type refuge struct {
	*testing.T
	conn *redistest.Conn
}

var key = record.Key(2)

// newRefuge returns a refuge with an empty record that has room for three short names.
func newRefuge(t *testing.T) refuge {
	conn, err := redistest.Start(t).Dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	r := refuge{t, conn}
	r.do("SELECT", 15)
	r.do("EVAL", record.Begin, 1, key, 3*(48+1))
	return r
}

func (r refuge) do(args ...any) string {
	r.Helper()
	reply, err := r.conn.Do(args...)
	if err != nil {
		r.Fatalf("%.20q: %v", args, err)
	}
	return fmt.Sprint(reply)
}

func (r refuge) expect(want string, args ...any) {
	r.Helper()
	if got := r.do(args...); !strings.HasPrefix(got, want) {
		r.Errorf("%q: %q, want %q", args, got, want)
	}
}

func (r refuge) add(names ...any) { r.do(append([]any{"EVAL", record.Add, 1, key}, names...)...) }

func TestRecordCountsEachNameOnceAndEndsWhenItIsTooLarge(t *testing.T) {
	r := newRefuge(t)
	r.add("a", "b", "a")
	r.add("b", "c")
	r.expect("4", "HLEN", key)
	r.expect("0", "HGET", key, record.Room)
	r.add("d")
	r.expect(record.TooLarge, "GET", key)
	r.add("e")
	r.expect(record.TooLarge, "GET", key)
}

func TestRemovedNamesGiveTheirRoomBack(t *testing.T) {
	r := newRefuge(t)
	r.add("a", "b", "c")
	r.do("CONFIG", "SET", "maxmemory", 1)
	r.do("EVAL", record.Remove, 1, key, "a", "b", "a", "absent")
	r.expect("2", "HLEN", key)
	r.expect("98", "HGET", key, record.Room)
}

func TestEvictedRecordStaysMissing(t *testing.T) {
	r := newRefuge(t)
	r.do("DEL", key)
	r.add("a")
	r.do("EVAL", record.Remove, 1, key, "a")
	r.do("EVAL", record.Void, 1, key, record.Flushed)
	r.expect("0", "DBSIZE")
}

func TestRecordSaysWhyAServerHasRefusedAName(t *testing.T) {
	for reason, cause := range map[string][]any{"OOM": {"CONFIG", "SET", "maxmemory", 1}, "": {"ACL", "SETUSER", "default", "-@hash"}} {
		r := newRefuge(t)
		r.do(cause...)
		r.add("a")
		if got := r.do("GET", key); !strings.HasPrefix(got, record.Refused) || !strings.Contains(got, reason) {
			t.Errorf("after %q, the record is %q", cause, got)
		}
	}
}

func TestFullServerBeginsAndVoidsRecords(t *testing.T) {
	r := newRefuge(t)
	r.do("CONFIG", "SET", "maxmemory", 1)
	r.do("EVAL", record.Void, 1, key, record.Flushed)
	r.expect(record.Flushed, "GET", key)
	r.do("EVAL", record.Begin, 1, key, 7)
	r.expect("7", "HGET", key, record.Room)
}

func TestFlushOfARefugeKeepsOnlyTheGivenRecords(t *testing.T) {
	r := newRefuge(t)
	r.add("a")
	r.do("MSET", "a", 1, record.Key(3), "other")
	flush := []any{"EVAL", topology.FlushRefuge, 1, state.MarkerKey, "marker", 15, key}
	r.do(flush...)
	r.expect("1", "HEXISTS", key, "a")
	r.expect("2", "DBSIZE")
	r.do("ACL", "SETUSER", "default", "-move")
	r.do(flush...)
	r.expect("1", "DBSIZE")
	r.do("ACL", "SETUSER", "default", "-flushdb")
	if reply, err := r.conn.Do(flush...); err == nil {
		t.Errorf("a refused flush returns %v", reply)
	}
	r.do("SELECT", 0)
	r.expect("0", "DBSIZE")
}
