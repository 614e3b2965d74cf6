package proxy

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/state/record"
	"ringmain/proxy/servers"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// These tests are about keys that a client sees missing while their server is out.

const emptyPage = "*2\r\n$1\r\n0\r\n*0\r\n"

func TestSoleProxyNotesOnlySearchesThatListKeys(t *testing.T) {
	for _, test := range []struct {
		input    string
		searched bool
	}{
		{"SCAN 0", true},
		{"SCAN 8 MATCH x*", true}, // begun before the server went out
		{"KEYS x*", true},
		{"SELECT 3\r\nKEYS *", true},
		{"MULTI\r\nKEYS @a*\r\nEXEC", true},
		{"SORT_RO @a GET @a*", true},
		{"MULTI\r\nKEYS {@up}*\r\nEXEC", false},
		{"SCAN nonsense", false},
		{"DBSIZE", false},
		{"RANDOMKEY", false},
		{"SSCAN @a 0", false},
	} {
		r := newRerouteScene(t, 3)
		for _, opt := range r.core.Backends {
			opt.Facts.SetDatabases(16)
		}
		a, _ := r.twoKeys(0)
		r.takesOut(0)
		r.sends(strings.NewReplacer("@a", a, "@up", r.keyOf(1, "k")).Replace(test.input) + "\r\n")
		if m := r.core.Servers.TakeMissed(0); m.Searched != test.searched || m.Undeclared {
			t.Errorf("after %q, the record is %+v", test.input, m)
		}
	}
}

func TestKeysOfARequestThatArrivesInPiecesAreRecorded(t *testing.T) {
	r := newRerouteScene(t, 3)
	out := r.keyOf(0, "k")
	r.takesOut(0)
	request := string(resp.AppendCommand(nil, slices.Concat([]string{"MGET", out}, slices.Repeat([]string{r.keyOf(1, "k")}, 2*session.MinMissing))...))
	left := r.sends(request[:100]) + request[100:]
	for range 100 {
		left = r.sends(left)
		r.settle()
	}
	r.takesRecorded(0, out)
}

func TestSearchOfAFleetOnlySucceedsIfARefugeHasVoidedTheRecord(t *testing.T) {
	last := router.Place{Server: 2, Database: testRefuge, Rerouted: true}
	for reply, want := range map[string]string{"+OK\r\n": "*", "-BUSY\r\n": "-BUSY"} {
		r := newRecordScene(t)
		r.sends("SCAN 0\r\n")
		r.expects(r.home(1), "SCAN 0").replies(emptyPage)
		r.gets("")
		r.expects(last, voids(record.Searched)).replies(reply)
		if got := r.client.takeOutput(); !strings.HasPrefix(got, want) {
			t.Errorf("after %q, SCAN gets %q", reply, got)
		}
		r.sends("KEYS *\r\n")
		for _, p := range []router.Place{r.home(1), r.home(2), {Server: 1, Database: testRefuge, Rerouted: true}} {
			r.expects(p, "KEYS *").replies("*0\r\n")
		}
		r.expects(last, "KEYS *", voids(record.Searched)).replies("*0\r\n" + reply)
		if got := r.client.takeOutput(); !strings.HasPrefix(got, want) {
			t.Errorf("after %q, KEYS gets %q", reply, got)
		}
	}
}

// A proxy with the next plan may already have written there.
func TestSearchOfAFleetSkipsNoDirtyRefuge(t *testing.T) {
	for _, dirty := range [][]int{{1}, {2}, {1, 2}} {
		for _, recorded := range []bool{false, true} {
			r := newRecordScene(t)
			r.dirty = router.NewServerSet(dirty...)
			r.follows(recorded)
			for _, request := range []string{"SCAN 0", "KEYS *"} {
				r.sends(request + "\r\n")
				r.gets("-CLUSTERDOWN pool \"main\" cannot be searched while its refuges are being cleared: try again\r\n")
			}
			r.expectsNothing()
		}
	}
}

func TestSearchFailsWhileAServerIsOutButNotRerouted(t *testing.T) {
	for out, name := range []string{"a", "b", "c"} {
		r := newRerouteScene(t, 3)
		r.serves(router.View{Out: router.NewServerSet(out), Refuge: testRefuge})
		for _, request := range []string{"SCAN 0", "KEYS *"} {
			r.sends(request + "\r\n")
			r.gets("-CLUSTERDOWN node \"" + name + "\" (" + name + ") of pool \"main\" is down: it does not answer\r\n")
		}
		r.expectsNothing()
		if r.core.Servers.TakeMissed(out).Searched {
			t.Errorf("a search that has failed costs %s its keys", name)
		}
	}
}

func TestSearchWaitsForAReturnThatMayBeCancelled(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	r.core.Servers.Hold(0, 0, r.view(), nil, func() {})
	left := r.sends("SCAN 1\r\n") // the last home
	r.expectsNothing()
	r.serves(r.view(0))
	r.resumes(left)
	r.expects(r.home(1), "SCAN 0").replies(emptyPage)
	r.gets("*2\r\n$1\r\n3\r\n*0\r\n") // the refuge follows
}

func TestFleetSendsANameOnlyUntilARefugeHasConfirmedIt(t *testing.T) {
	r := newRecordScene(t)
	get, missing := "GET "+r.a, "$-1\r\n"
	r.sends(get + "\r\n" + get + "\r\n")
	r.expects(r.refuge, adds(r.a), get, adds(r.a), get).replies(":1\r\n" + missing + ":1\r\n" + missing)
	r.gets(missing + missing)
	r.forwards(r.refuge, get, missing)

	r.sends("GET " + r.b + "\r\n")
	late := r.expects(r.refuge, adds(r.b), "GET "+r.b)
	r.follows(true) // perhaps for another outage
	late.replies(":1\r\n" + missing)
	r.gets(missing)
	r.sends("EXISTS " + r.a + " " + r.b + "\r\n")
	r.expects(r.refuge, adds(r.a, r.b), "EXISTS "+r.a+" "+r.b)
}

func TestFleetRemembersManyConfirmedNamesButNotAll(t *testing.T) {
	r := newRecordScene(t)
	get, missing := "GET "+r.a, "$-1\r\n"
	confirm := func(name string) {
		r.core.Servers.RecordKey(0, 0, []byte(name))
		r.core.Servers.SendRecords(r.core.Servers.Server(r.refuge.Server).Conn(2, testRefuge), false)
		r.expects(r.refuge, adds(name)).replies(":1\r\n")
	}
	confirm(r.a)
	confirm(strings.Repeat("x", 30_000*100)) // stands for the names of many keys
	r.forwards(r.refuge, get, missing)
	confirm(strings.Repeat("y", 30_000*100))
	r.sends(get + "\r\n")
	r.expects(r.refuge, adds(r.a), get)
}

func TestFleetSendsNoNamesToARecordThatItHasVoided(t *testing.T) {
	r := newRecordScene(t)
	sort := "SORT_RO " + r.a + " BY " + r.b + "*"
	r.sends(sort + "\r\n")
	r.expects(r.refuge, voids(record.Searched), sort).replies("+OK\r\n*0\r\n")
	r.gets("*0\r\n")
	r.forwards(r.refuge, "GET "+r.b, "$-1\r\n")
	r.follows(true)
	r.sends("GET " + r.b + "\r\n")
	r.expects(r.refuge, adds(r.b), "GET "+r.b)
}

func TestFleetVoidsTheRecordForAScriptThatDeclaresNoKeys(t *testing.T) {
	for _, input := range []string{"@", "MULTI\r\n@\r\nEXEC"} {
		core, loop := newUnconnectedCore(t, router.Pool{Refuge: testRefuge, Spread: &router.Spread{Prefixes: []string{"cache:"}}}, 3, nil)
		r := &recordScene{rerouteScene: rerouteSceneOf(t, core, loop)}
		anchor := int(r.placeOf("").Server)
		uses := []servers.Use{{Address: "a"}, {Address: "b"}, {Address: "c"}}
		uses[anchor] = servers.Use{Down: "does not answer", Recorded: true}
		r.core.Servers.Follow(0, &servers.Plan{View: r.view(anchor), Uses: uses, Held: -1})
		r.refuge = r.placeOf("")
		r.sends(strings.Replace(input, "@", `EVAL "return(redis.call('get','x'))" 0`, 1) + "\r\n")
		want := "EVAL " + record.Void + " 1 " + record.Key(anchor) + " " + record.Undeclared
		if sent := r.pending(); !slices.Contains(sent[:len(sent)-1], want) {
			t.Errorf("%q: sent %.60q", input, sent)
		}
	}
}

func TestTenantsKeysAreRecordedWithTheirPrefixAndItsCountsAreNoSearch(t *testing.T) {
	core, loop := newUnconnectedCore(t, router.Pool{Refuge: testRefuge}, 3, nil)
	set := users.New(nil)
	set.Add(users.User{Name: "a", Access: command.AccessAdmin, KeyPrefix: "a:"}, "p", "")
	core.Users, core.Local.Users = set, set
	r := rerouteSceneOf(t, core, loop)
	key, _ := r.twoKeys(0)
	r.takesOut(0)
	r.sends("AUTH a p\r\nGET " + key + "\r\nDBSIZE\r\n")
	if m := r.core.Servers.TakeMissed(0); !slices.Equal(m.Keys, []string{"a:" + key}) || m.Searched {
		t.Errorf("the record is %+v", m)
	}
	r.expects(r.home(1), "SCAN 0 COUNT 1000 MATCH a:*")
}
