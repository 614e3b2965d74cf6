package proxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// refuge returns the place on a server for keys of other servers that are out.
func (r *rerouteScene) refuge(server int) router.Place {
	return router.Place{Server: int32(server), Database: testRefuge, Rerouted: true}
}

// keyAt returns a key that belongs to the server owner, which is out, and that is served in the
// refuge of the server refuge.
func (r *rerouteScene) keyAt(owner, refuge int, prefix string) string {
	r.Helper()
	for n := range 10000 {
		key := fmt.Sprintf("%s%d", prefix, n)
		home := r.core.Servers.Snapshot().Home(router.ByRoutes, []byte(key))
		if int(home.Server) == owner && r.placeOf(key) == r.refuge(refuge) {
			return key
		}
	}
	r.Fatalf("no key of server %d is in the refuge of %d", owner, refuge)
	return ""
}

func TestDBSIZEExcludesMarkersAndUnusedRefuges(t *testing.T) {
	r := newRerouteScene(t, 3)
	existsOwn := strings.Join([]string{"EXISTS", fanout.Marker, fanout.Notice, fanout.Counter, fanout.Format}, " ")
	r.takesOut(0)
	r.sends("DBSIZE\r\n")
	r.expects(r.home(1), "DBSIZE").replies(":10\r\n")
	r.expects(r.home(2), "DBSIZE").replies(":20\r\n")
	r.expects(r.refuge(1), "DBSIZE", existsOwn).replies(":4\r\n:1\r\n")
	r.expects(r.refuge(2), "DBSIZE", existsOwn).replies(":5\r\n:0\r\n")
	r.gets(":38\r\n")
	r.dirty = router.NewServerSet(2)
	r.serves(r.view(0))
	r.sends("DBSIZE\r\n")
	r.expects(r.home(1), "DBSIZE").replies(":10\r\n")
	r.expects(r.home(2), "DBSIZE").replies(":20\r\n")
	r.expects(r.refuge(1), "DBSIZE", existsOwn).replies(":4\r\n:1\r\n")
	r.gets(":33\r\n")
	r.expectsNothing()
}

func TestKEYSOmitsKeysServedElsewhere(t *testing.T) {
	r := newRerouteScene(t, 3)
	r.takesOut(0)
	one, two, moved := r.keyOf(1, "k"), r.keyOf(2, "k"), r.keyAt(0, 2, "m")
	r.sends("KEYS *\r\n")
	r.expects(r.home(1), "KEYS *").replies(string(resp.AppendCommand(nil, one, moved)))
	r.expects(r.home(2), "KEYS *").replies(string(resp.AppendCommand(nil, two, moved)))
	r.expects(r.refuge(1), "KEYS *").replies(string(resp.AppendCommand(nil, one, fanout.Marker, moved)))
	r.expects(r.refuge(2), "KEYS *").replies(string(resp.AppendCommand(nil, moved, two, fanout.Marker)))
	r.gets(string(resp.AppendCommand(nil, one, two, moved)))
}

func TestKEYSUsesViewWithWhichItBegan(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	moved := r.keyAt(0, 1, "m")
	r.sends("KEYS *\r\n")
	r.expects(r.home(1), "KEYS *").replies("*0\r\n")
	w := r.expects(r.refuge(1), "KEYS *")
	r.holdsForReturn(0)
	w.replies(string(resp.AppendCommand(nil, moved)))
	r.gets(string(resp.AppendCommand(nil, moved)))
}

func TestRANDOMKEYIncludesRefuges(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	moved := r.keyAt(0, 1, "m")
	r.sends("RANDOMKEY\r\n")
	const draws = 32 // all but the last find the refuge's marker
	requests := slices.Repeat([]string{"RANDOMKEY", "DBSIZE"}, draws)
	r.expects(r.home(1), requests...).replies(strings.Repeat("$-1\r\n:0\r\n", draws))
	markers := strings.Repeat("$17\r\n__ringmain:marker\r\n:2\r\n", draws-1)
	r.expects(r.refuge(1), requests...).replies(fmt.Sprintf("%s$%d\r\n%s\r\n:2\r\n", markers, len(moved), moved))
	r.gets(fmt.Sprintf("$%d\r\n%s\r\n", len(moved), moved))
}

// scansPage sends a SCAN with the client's cursor, and returns the client's next cursor. Ringmain must send a SCAN with
// serverCursor to the place p. The server then returns its own next cursor, serverNext, and the keys.
func (r *rerouteScene) scansPage(cursor string, p router.Place, serverCursor int, serverNext string, keys ...string) (next string) {
	r.Helper()
	r.sends("SCAN " + cursor + "\r\n")
	page := "*2\r\n$" + strconv.Itoa(len(serverNext)) + "\r\n" + serverNext + "\r\n"
	r.expects(p, fmt.Sprint("SCAN ", serverCursor)).replies(string(resp.AppendCommand([]byte(page), keys...)))
	reply := strings.Split(r.client.takeOutput(), "\r\n")
	return reply[2]
}

// The four places have numbers: 0 is the home on server 0, 1 the home on server 1, 2 and 3 are their refuges. A client's
// cursor is 4 times the server's cursor, plus the number of the place.
func TestSCANVisitsHomesAndRefuges(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	moved := r.keyAt(0, 1, "m")
	cursor := r.scansPage("0", r.home(1), 0, "7", r.keyOf(1, "k"))
	if cursor != "29" { // 4*7 + 1
		t.Fatalf("cursor %s", cursor)
	}
	cursor = r.scansPage(cursor, r.home(1), 7, "0")
	if cursor != "3" {
		t.Fatalf("cursor %s", cursor)
	}
	cursor = r.scansPage(cursor, r.refuge(1), 0, "5", moved, fanout.Marker)
	if cursor != "23" { // 4*5 + 3
		t.Fatalf("cursor %s", cursor)
	}
	cursor = r.scansPage(cursor, r.refuge(1), 5, "0")
	if cursor != "0" {
		t.Fatalf("cursor %s", cursor)
	}
}

// The numbers of the places are those of TestSCANVisitsHomesAndRefuges.
func TestSCANContinuesIfItsPlaceIsNoLongerInUse(t *testing.T) {
	r := newRerouteScene(t, 2)
	// 23 is a cursor for place 3, a refuge that is not in use. No place follows, so the last one in use begins again.
	if cursor := r.scansPage("23", r.home(1), 0, "0"); cursor != "0" {
		t.Errorf("after the last home, the cursor is %s", cursor)
	}
	r.takesOut(0)
	// 8 is a cursor for place 0, which is out. Place 1 follows.
	if cursor := r.scansPage("8", r.home(1), 0, "0"); cursor != "3" {
		t.Errorf("after place 1, the cursor is %s, want 3 for the refuge on the same server", cursor)
	}
}

func TestPoolCommandsInOtherDatabaseAskHomesInUse(t *testing.T) {
	r := newRerouteScene(t, 2)
	for _, opt := range r.core.Backends {
		opt.Facts.SetDatabases(16)
	}
	r.takesOut(0)
	r.sends("SELECT 3\r\nDBSIZE\r\n")
	r.expects(router.Place{Server: 1, Database: 3}, "DBSIZE").replies(":5\r\n")
	r.gets("+OK\r\n:5\r\n")
	r.expectsNothing()
}

func TestPoolCommandsNameServersIfAllAreOut(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	r.serves(router.View{Out: router.NewServerSet(0, 1), Rerouted: router.NewServerSet(0), Refuge: testRefuge}) // b is out, too, and its keys are served nowhere
	for _, request := range []string{"DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY", "SCRIPT EXISTS x", "SCRIPT KILL", "WAIT 1 1", "PUBSUB NUMPAT"} {
		r.sends(request + "\r\n")
		r.gets("-CLUSTERDOWN no node of pool \"main\" is in use: \"a\", \"b\" are out\r\n")
	}
}

func TestFlushIsRecordedForServersThatAreOut(t *testing.T) {
	for request, words := range map[string]string{
		"FLUSHALL": "FLUSHALL", "FLUSHALL async": "FLUSHALL ASYNC", "FLUSHDB SYNC": "FLUSHDB SYNC",
	} {
		r := newRerouteScene(t, 3)
		script := fmt.Sprintf("EVAL %s 4 %s %s %s %s %d 0 %s", fanout.FlushHome, fanout.Marker, fanout.Notice, fanout.Counter, fanout.Format, testRefuge, words)
		r.sends(request + "\r\n")
		for i := range 3 {
			r.expects(r.home(i), script).replies("+OK\r\n")
		}
		r.gets("+OK\r\n")
		r.takesOut(0)
		if r.core.Servers.TakeMissed(0).Flushed {
			t.Error("a flush from before the outage is recorded")
		}
		r.sends(request + "\r\n")
		if !r.core.Servers.TakeMissed(0).Flushed {
			t.Errorf("%s was not recorded", request)
		}
		for i := 1; i < 3; i++ {
			r.expects(r.home(i), script).replies("+OK\r\n")
		}
		r.gets("+OK\r\n")
		r.expectsNothing()
	}
}

func TestFlushOfOtherDatabaseIsRecorded(t *testing.T) {
	r := newRerouteScene(t, 2)
	for _, opt := range r.core.Backends {
		opt.Facts.SetDatabases(16)
	}
	r.takesOut(0)
	r.sends("SELECT 3\r\nFLUSHDB\r\n")
	r.expects(router.Place{Server: 1, Database: 3}, "FLUSHDB").replies("+OK\r\n")
	r.gets("+OK\r\n+OK\r\n")
	if !r.core.Servers.TakeMissed(0).Flushed {
		t.Error("the flush was not recorded")
	}
}

func TestFlushIsRefusedIfKeysOfServerAreServedNowhere(t *testing.T) {
	r := newRerouteScene(t, 3)
	r.takesOut(0)
	r.serves(router.View{Out: router.NewServerSet(0, 1), Rerouted: router.NewServerSet(0), Refuge: testRefuge}) // b is out, too, and its keys are served nowhere
	r.sends("FLUSHALL\r\nFLUSHDB ASYNC\r\nFLUSHALL now\r\n")
	isOut := "-CLUSTERDOWN node \"b\" (b) of pool \"main\" is down: it does not answer\r\n"
	r.gets(isOut + isOut + "-ERR syntax error\r\n")
	r.expectsNothing()
	if r.core.Servers.TakeMissed(0).Flushed || r.core.Servers.TakeMissed(1).Flushed {
		t.Error("a refused flush was recorded")
	}
}

// flushServer is a connection to a real Redis server, for the tests of FlushHome.
type flushServer struct {
	*testing.T
	conn *redistest.Conn
}

// do executes a command, and returns its reply as text.
func (s *flushServer) do(args ...any) string {
	s.Helper()
	reply, err := s.conn.Do(args...)
	if err != nil {
		s.Fatalf("%v: %v", args, err)
	}
	return fmt.Sprint(reply)
}

// fills puts a key into each of the databases 0, 3 and testRefuge. It leaves testRefuge selected.
func (s *flushServer) fills() {
	s.Helper()
	for _, database := range []int{0, 3, testRefuge} {
		s.do("SELECT", database)
		s.do("SET", "key", 1)
	}
}

// flushes executes the script FlushHome with a command, such as FLUSHDB ASYNC.
func (s *flushServer) flushes(command string) {
	s.Helper()
	args := []any{"EVAL", fanout.FlushHome, 4, fanout.Marker, fanout.Notice, fanout.Counter, fanout.Format, testRefuge, 0}
	for _, word := range strings.Fields(command) {
		args = append(args, word)
	}
	if got := s.do(args...); got != "OK" {
		s.Errorf("%s: %s", command, got)
	}
}

func TestFlushScriptKeepsMarkerAndOtherDatabases(t *testing.T) {
	conn, err := redistest.Start(t, "maxmemory-policy", "noeviction").Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s := &flushServer{t, conn}
	for command, want := range map[string]string{ // the numbers of keys in the databases 0, 3 and testRefuge
		"FLUSHDB": "0 1 1", "FLUSHDB ASYNC": "0 1 1", "FLUSHALL": "0 0 1", "FLUSHALL SYNC": "0 0 1",
	} {
		for _, memory := range []int{0, 1} { // without a limit, and with one that is exceeded
			s.fills()
			s.do("SET", fanout.Marker, "the marker")
			s.do("CONFIG", "SET", "maxmemory", memory)
			s.flushes(command)
			s.do("CONFIG", "SET", "maxmemory", 0)
			var sizes []string
			for _, database := range []int{0, 3, testRefuge} {
				s.do("SELECT", database)
				sizes = append(sizes, s.do("DBSIZE"))
			}
			if got, marker := strings.Join(sizes, " "), s.do("GET", fanout.Marker); marker != "the marker" || got != want {
				t.Errorf("%s, maxmemory %d: the databases have %s keys, want %s; the marker is %q", command, memory, got, want, marker)
			}
		}
		s.do("DEL", fanout.Marker)
		if s.flushes(command); s.do("EXISTS", fanout.Marker) != "0" {
			t.Errorf("%s: the script created a marker", command)
		}
	}
}

func TestScriptIsLoadedOnServerAfterItsReturn(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	body := "return 1"
	sum := scripts.DigestOf([]byte(body))
	sha := string(sum[:])
	key := r.keyOf(0, "k")
	r.sends(string(resp.AppendCommand(nil, "SCRIPT", "LOAD", body)))
	loaded := "$40\r\n" + sha + "\r\n"
	r.expects(r.home(1), "SCRIPT LOAD "+body).replies(loaded)
	r.client.takeOutput()
	r.holdsForReturn(0)
	r.serves(r.view())
	r.sends("EVALSHA " + sha + " 1 " + key + "\r\n")
	r.expects(r.home(0), "SCRIPT LOAD "+body, "EVALSHA "+sha+" 1 "+key).replies(loaded + ":1\r\n")
	r.gets(":1\r\n")
}

func TestCommandsForAllServersAreRefusedWhileOneIsOut(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	large := strings.Repeat("x", scripts.MaxBody+1)
	for _, request := range [][]byte{
		resp.AppendCommand(nil, "FUNCTION", "LOAD", "x"), resp.AppendCommand(nil, "FUNCTION", "FLUSH"), resp.AppendCommand(nil, "SCRIPT", "LOAD", large),
	} {
		r.sends(string(request))
		r.gets("-CLUSTERDOWN node \"a\" (a) of pool \"main\" is down: it does not answer\r\n")
	}
	r.sends("SCRIPT FLUSH\r\n")
	r.expects(r.home(1), "SCRIPT FLUSH").replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.sends("PUBSUB NUMPAT\r\n")
	r.expects(r.home(1), "PUBSUB NUMPAT").replies(":0\r\n")
	r.gets(":0\r\n")
}

func TestWAITAsksOnlyServersInUse(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.takesOut(0)
	r.sends("WAIT 1 0\r\n")
	r.expects(r.home(1), "SPUBLISH __ringmain:mark ").replies(":0\r\n")
	r.expects(r.home(1), "WAIT 1 0").replies(":1\r\n")
	r.gets(":1\r\n")
}

func TestClientsCannotUseRefugeAsDatabase(t *testing.T) {
	r := newRerouteScene(t, 2)
	for _, opt := range r.core.Backends {
		opt.Facts.SetDatabases(32)
	}
	up, out := r.keyOf(1, "k"), r.keyOf(0, "k")
	outOfRange := "-" + resp.TextDatabase + "\r\n"
	r.sends("SELECT 15\r\nSELECT 16\r\nMOVE " + up + " 15\r\nCOPY " + up + " " + up + " DB 15\r\nCONFIG GET databases\r\n")
	r.gets(strings.Repeat(outOfRange, 4) + "*2\r\n$9\r\ndatabases\r\n$2\r\n15\r\n")
	r.forwards(r.home(1), "MOVE "+up+" 14", ":1\r\n")
	r.takesOut(0)
	r.sends("MOVE " + out + " 1\r\nCOPY " + out + " " + out + " REPLACE DB 1\r\nSWAPDB 0 1\r\n")
	got := r.client.takeOutput()
	for _, want := range []string{"-ERR MOVE to a database is not", "-ERR COPY to a database is not", "-ERR command 'swapdb' is not"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	r.expectsNothing()
}

func TestINFOCountsKeysInRefugesAsDatabaseZero(t *testing.T) {
	r := newRerouteScene(t, 2)
	text := "# Keyspace\r\ndb0:keys=5,expires=2,avg_ttl=1000\r\ndb15:keys=4,expires=2,avg_ttl=0\r\ndb16:keys=1,expires=0,avg_ttl=0\r\n"
	info := fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	r.sends("INFO keyspace\r\n")
	r.expects(r.home(0), "INFO").replies(info)
	r.expects(r.home(1), "INFO").replies(info)
	if got := r.client.takeOutput(); !strings.Contains(got, "db0:keys=10,expires=4,") || strings.Contains(got, "db1") {
		t.Errorf("%q", got)
	}
	r.takesOut(0)
	r.sends("INFO keyspace\r\n")
	r.expects(r.home(1), "INFO").replies(info)
	if got := r.client.takeOutput(); !strings.Contains(got, "db0:keys=8,expires=4,") || strings.Contains(got, "db1") {
		t.Errorf("%q", got)
	}
}

func TestSubscribeDoesNotWaitForServerThatIsOut(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.sends("SUBSCRIBE one\r\n")
	r.confirmsSubscriptions("subscribe one", 0, 1)
	r.gets("*3\r\n$9\r\nsubscribe\r\n$3\r\none\r\n:1\r\n")
	r.takesOut(0)
	r.sends("SUBSCRIBE two\r\n")
	r.confirmsSubscriptions("subscribe two", 1)
	r.gets("*3\r\n$9\r\nsubscribe\r\n$3\r\ntwo\r\n:2\r\n")
}
