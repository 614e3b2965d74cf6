package local

import (
	"strings"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/router"
)

// viewOf returns a View with the INFO of one server.
func viewOf(own int, info string) *View {
	v := &View{Totals: NewTotals(own, router.Refuges{}), Counts: &Counts{Commands: make([]CommandCount, command.Len()+1), Errors: map[string]uint64{"ERR": 2, "WRONGTYPE": 1},
		Received: 100, Sent: 200, Blocked: 3, Tracking: 4},
		Servers: []ServerState{{Pool: "p", Name: "a", Address: "h:1", Version: "7.0.15", InFlight: 5}, {Index: 1, Pool: "p", Name: "b", Down: true}, {Index: 3, Pool: "q", Name: "c"}}}
	v.Counts.Commands[command.ByName([]byte("get")).ID()] = CommandCount{Calls: 2, Failed: 1, Rejected: 3, Spent: 5 * time.Microsecond}
	v.Totals.Add("a", [][]byte{redcon.AppendBulkString(nil, info)}, false)
	return v
}

// payload returns the text in a reply that is a single string.
func payload(t *testing.T, reply string) string {
	t.Helper()
	n, r := redcon.ReadNextRESP([]byte(reply))
	if n != len(reply) {
		t.Fatalf("%q is not one reply", reply)
	}
	return string(r.Data)
}

func TestInfoListsPoolsAfterReplicas(t *testing.T) {
	v := &View{Servers: []ServerState{{Pool: "p"}, {Pool: "p", Replica: true}, {Pool: "p", Replica: true}, {Pool: "q"}, {Pool: "q", Replica: true}}}
	reply := string(testAnswers().AppendInfo(nil, 2, []string{"pools"}, v))
	if text := payload(t, reply); text != "# Pools\r\npool0:name=p,servers=1,up=1\r\npool1:name=q,servers=1,up=1\r\n" {
		t.Errorf("INFO pools is %q", text)
	}
}

func TestInfoHasRequestedSections(t *testing.T) {
	v := viewOf(0, "used_memory:1000\r\nused_memory_rss:1500\r\nmaxmemory_policy:allkeys-lru\r\ndb0:keys=2,expires=0,avg_ttl=0\r\ndb3:keys=7,expires=1,avg_ttl=9\r\n")
	all := string(testAnswers().AppendInfo(nil, 2, nil, v))
	for _, want := range []string{"# Server\r\nredis_version:7.2.4\r\n", "uptime_in_days:1\r\n",
		"\r\n\r\n# Clients\r\nconnected_clients:3\r\n", "blocked_clients:3\r\ntracking_clients:4\r\n", "\r\n\r\n# Replication\r\nrole:master\r\n",
		"used_memory:1000\r\nused_memory_human:1000B\r\n", "mem_fragmentation_ratio:1.50\r\n", "maxmemory_policy:allkeys-lru\r\n",
		"total_commands_processed:11\r\ntotal_net_input_bytes:100\r\ntotal_net_output_bytes:200\r\ntotal_error_replies:3\r\n",
		"total_connections_received:7\r\n", "# Keyspace\r\ndb0:keys=2,expires=0,avg_ttl=0\r\ndb3:keys=7,expires=1,avg_ttl=9\r\n",
		"# Pools\r\npool0:name=p,servers=2,up=1\r\npool1:name=q,servers=1,up=1\r\n",
		"server0:name=a,pool=p,state=up,version=7.0.15,address=h:1,in_flight=5\r\nserver1:name=b,pool=p,state=down,version=,address=,in_flight=0\r\n",
		"# Errorstats\r\nerrorstat_ERR:count=2\r\nerrorstat_WRONGTYPE:count=1\r\n"} {
		if !strings.Contains(all, want) {
			t.Errorf("INFO lacks %q: %q", want, all)
		}
	}
	const stats = "# Commandstats\r\ncmdstat_get:calls=2,usec=5,usec_per_call=2.50,rejected_calls=3,failed_calls=1\r\n"
	if strings.Contains(all, "Commandstats") {
		t.Error("the default sections include Commandstats")
	}
	for _, name := range []string{"all", "EVERYTHING", "commandstats"} {
		if text := string(testAnswers().AppendInfo(nil, 2, []string{name}, v)); !strings.Contains(text, stats) {
			t.Errorf("INFO %s lacks the commands: %q", name, text)
		}
	}
	one := string(testAnswers().AppendInfo(nil, 2, []string{"CLIENTS"}, v))
	if text := payload(t, one); text != "# Clients\r\nconnected_clients:3\r\ncluster_connections:0\r\nmaxclients:9\r\nblocked_clients:3\r\ntracking_clients:4\r\n" {
		t.Errorf("INFO clients is %q", text)
	}
	if text := payload(t, string(testAnswers().AppendInfo(nil, 2, []string{"nothing"}, v))); text != "" {
		t.Errorf("an unknown section is %q", text)
	}
}

func TestInfoShowsConnectionFailureInsteadOfOutdatedHealthCheck(t *testing.T) {
	a := testAnswers()
	a.Verdicts = func() []Verdict {
		return []Verdict{
			{Since: time.Unix(5, 0), Reason: "answers again"},
			{Since: time.Unix(6, 0)}, // the last check of b has succeeded, but in viewOf, connections to it fail
			{Reason: "of a slot without a server"},
			{Down: true, State: "rerouted", Since: time.Unix(7, 0), Reason: "loads its data", More: ",hash_slots=3"},
		}
	}
	text := string(a.AppendInfo(nil, 2, []string{"servers"}, viewOf(0, "")))
	for _, want := range []string{"in_flight=5,since=5,reason=answers again\r\n", "name=b,pool=p,state=down,version=,address=,in_flight=0,reason=connections to it fail\r\n",
		"name=c,pool=q,state=rerouted,version=,address=,in_flight=0,since=7,reason=loads its data,hash_slots=3\r\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("INFO lacks %q: %q", want, text)
		}
	}
}

func TestInfoReplacesCommasInReasons(t *testing.T) {
	a := testAnswers()
	a.Verdicts = func() []Verdict { return []Verdict{{Reason: "refuses connections, and a probe\r\nfails"}} }
	text := string(a.AppendInfo(nil, 2, []string{"servers"}, viewOf(0, "")))
	if want := "reason=refuses connections; and a probe  fails\r\n"; !strings.Contains(text, want) {
		t.Errorf("INFO lacks %q: %q", want, text)
	}
}

func TestInfoOfTenantHidesDataOfOthers(t *testing.T) {
	v := viewOf(0, "db0:keys=2,expires=0,avg_ttl=0\r\n")
	text := string(testAnswers().AppendInfo(nil, 2, TenantSections([]string{"everything"}), v))
	for _, secret := range []string{"db0:", "name=", "cmdstat", "errorstat", "used_memory"} {
		if strings.Contains(text, secret) {
			t.Errorf("INFO shows %s: %q", secret, text)
		}
	}
}

func TestInfoNeedsOnlyWhatItsSectionsShow(t *testing.T) {
	for words, want := range map[string][2]bool{"": {true, true}, "server cluster": {}, "clients": {false, true}, "KEYSPACE": {true, false},
		"all": {true, true}, "nothing": {}, "commandstats": {false, true}} {
		if ofServers, ofLoops := InfoNeeds(strings.Fields(words)); ofServers != want[0] || ofLoops != want[1] {
			t.Errorf("INFO %s: servers %v, loops %v", words, ofServers, ofLoops)
		}
	}
}
