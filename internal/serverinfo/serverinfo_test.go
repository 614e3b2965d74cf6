package serverinfo

import (
	"slices"
	"testing"
)

const valkey = Info("# Server\r\nredis_version:7.2.4\r\nvalkey_version:9.0.3\r\nserver_mode:cluster\r\nother_run_id:no\r\nrun_id:abc\r\n" +
	"executable:C:\\valkey\r\nhz:10\r\n\r\n# Keyspace\r\ndb0:keys=7,expires=1\r\ndbx:keys=4\r\ndb3:expires=0\r\ndb15:keys=1")

func TestFieldsAreFoundByTheirWholeName(t *testing.T) {
	got := []string{valkey.RunID(), valkey.Mode(), valkey.Release(), valkey.Text("executable"), valkey.Text("version"), Info("run_id:first").RunID()}
	if want := []string{"abc", "cluster", "valkey 9.0.3", `C:\valkey`, "", "first"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if hz, text := valkey.Number("hz"), valkey.Number("run_id"); hz != 10 || text != 0 {
		t.Errorf("the numbers are %d and %d", hz, text)
	}
}

func TestADatabaseWithoutACountIsStillListed(t *testing.T) {
	want := []Database{{0, 7, "keys=7,expires=1"}, {3, Unknown, "expires=0"}, {15, 1, "keys=1"}}
	if got := slices.Collect(valkey.Databases()); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAFigureIsFoundOnlyByItsWholeName(t *testing.T) {
	d := Database{figures: "keys_with_volatile_items=2,keys=7,expires=-1,avg_ttl=x"}
	for name, want := range map[string]int64{"keys": 7, "keys_with_volatile_items": 2, "expires": 0, "avg_ttl": 0} {
		if n, found := d.Figure(name); n != want || !found {
			t.Errorf("%s is %d, %v", name, n, found)
		}
	}
	if _, found := d.Figure("ttl"); found {
		t.Error("the end of a name counts as a figure")
	}
}

func TestClientsAreNotConfusedWithTheirLibraries(t *testing.T) {
	const list = "id=3 addr=10.0.0.1:5 laddr=10.0.0.2:6379 name=a=b idle=4 flags=S db=2 sub=0 psub=1 ssub=0 lib-name=other\n\nid=4 name= sub=0\n"
	want := []Client{{ID: "3", Address: "10.0.0.1:5", LocalAddress: "10.0.0.2:6379", Name: "a=b", Database: "2", Flags: "S", Subscribes: true, Idle: 4}, {ID: "4"}}
	if got := slices.Collect(Clients(list)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestEachReplicaHasAnOffset(t *testing.T) {
	const info = Info("role:master\r\nslave0:ip=::1,state=online,offset=70,lag=0\r\nslave1:state=wait_bgsave,offset=x\r\n" +
		"master_repl_offset:90\r\n")
	if got := info.Replicas(); !slices.Equal(got, []Replica{{IP: "::1", State: "online", Online: true, Offset: 70}, {State: "wait_bgsave"}}) {
		t.Errorf("got %v", got)
	}
}

func FuzzTexts(f *testing.F) {
	f.Add(string(valkey))
	f.Add("id=1 name=x idle=-\ndb-1:keys=-1\ndb1:keys=99999999999999999999")
	f.Add("# role\r\nx:role:a\r\nrole_b:c\r\n role:d\r\nrole:e")
	f.Fuzz(func(t *testing.T, text string) {
		seen := map[string]bool{}
		for name, value := range Info(text).Fields() {
			if got := Info(text).Text(name); !seen[name] && got != value {
				t.Errorf("field %q is %q, want %q", name, got, value)
			}
			seen[name] = true
		}
		for d := range Info(text).Databases() {
			if d.Number < 0 || d.Keys < Unknown {
				t.Errorf("the database is %v", d)
			}
		}
		for c := range Clients(text) {
			if c == (Client{}) {
				t.Error("a client is empty")
			}
		}
	})
}
