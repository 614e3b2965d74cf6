package proxy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/state/record"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/router"
)

// recordScene is a rerouteScene in a fleet. Server 0 is out with a record, and owns the keys a and b.
type recordScene struct {
	*rerouteScene
	a, b   string
	refuge router.Place
}

func newRecordScene(t *testing.T) *recordScene {
	r := &recordScene{rerouteScene: newRerouteScene(t, 3)}
	r.a, r.b = r.twoKeys(0)
	r.follows(true)
	r.refuge = r.placeOf(r.a)
	return r
}

func (r *recordScene) follows(recorded bool) {
	uses := []servers.Use{{Down: "does not answer", Recorded: recorded}, {Address: "b"}, {Address: "c"}}
	r.core.Servers.Follow(0, &servers.Plan{View: r.view(0), Uses: uses, Held: -1, Keeping: servers.Keeping{Shared: true}})
	r.settle()
}

func adds(names ...string) string {
	return "EVAL " + record.Add + " 1 " + record.Key(0) + " " + strings.Join(names, " ")
}

func voids(reason string) string { return "EVAL " + record.Void + " 1 " + record.Key(0) + " " + reason }

// pending returns the requests on the only connection to the refuge that has any.
func (r *recordScene) pending() []string {
	r.settle()
	return r.conns[slices.IndexFunc(r.conns, func(w *serverConn) bool { return w.place == r.refuge && len(w.requests) > 0 })].requests
}

func TestFleetRecordsEveryKindOfUseFirstOnTheSameConnection(t *testing.T) {
	const script = "return(redis.call('del',KEYS[1]))"
	digest := scripts.DigestOf([]byte(script))
	for _, test := range []struct{ input, first string }{
		{"GET @a", adds("@a")},
		{"HSCAN @a 0", adds("@a")},
		{"EXISTS @a @up @b", adds("@a", "@b")},
		{"XREAD BLOCK 0 STREAMS @a 0", adds("@a")},
		{"SORT_RO @a BY nosort GET #", adds("@a")},
		{"SORT_RO @a BY @b*", voids(record.Searched)},
		{"SORT @a GET # GET @b*->f", voids(record.Searched)},
		{"MULTI\r\nKEYS @a*\r\nEXEC", voids(record.Searched)},
		{"MULTI\r\nSCAN 0 MATCH @a*\r\nEXEC", voids(record.Searched)},
		{`EVAL_RO "return(redis.call('get',KEYS[1]))" 1 @a`, adds("@a")},
		{`EVAL_RO "return(redis.call('get',ARGV[1]))" 1 @a @b`, voids(record.Undeclared)},
		{`EVAL "return(redis.call('exists',ARGV[1]))" 1 @a @b`, voids(record.Undeclared)},
		{`EVAL "return(redis.call('keys',KEYS[1]..'*'))" 1 @a`, voids(record.Undeclared)},
		{`EVAL "return(redis.call('dbsize'))" 1 @a`, adds("@a")},
		{"FCALL_RO f 1 @a", voids(record.Undeclared)},
		{"SET @a 1", adds("@a")},
		{"DEL @a @b", adds("@a", "@b")},
		{"MSET @a 1 @up 2", adds("@a")},
		{"BLMOVE @a @b LEFT LEFT 0", adds("@a", "@b")},
		{"MULTI\r\nGET @a\r\nDEL @b\r\nEXEC", adds("@a", "@b")},
		{`EVAL "` + script + `" 1 @a`, adds("@a")},
		{"EVALSHA " + string(digest[:]) + " 1 @b", adds("@b")},
		{`EVAL "return(redis.call('del',KEYS[1]..'x'))" 1 @a`, voids(record.Undeclared)},
		{"MULTI\r\n" + `EVAL "return(redis.call('del',ARGV[1]))" 1 @a x` + "\r\nEXEC", voids(record.Undeclared)},
		{"EVALSHA " + strings.Repeat("0", 40) + " 1 @a", voids(record.Undeclared)},
		{"FCALL f 1 @a", voids(record.Undeclared)},
	} {
		r := newRecordScene(t)
		r.core.Scripts.Keep([]byte(script))
		keys := strings.NewReplacer("@a", r.a, "@b", r.b, "@up", r.keyOf(1, "k"))
		if left := r.sends(keys.Replace(test.input) + "\r\n"); left != "" { // a function waits for its library
			r.settle()
			r.resumes(left)
		}
		sent := slices.DeleteFunc(r.pending(), func(request string) bool {
			return strings.HasPrefix(request, "SCRIPT LOAD")
		})
		if want := keys.Replace(test.first); sent[0] != want || len(sent) == 1 {
			t.Errorf("%.80q: sent %q, want %q first", test.input, sent, want)
		}
	}
}

func TestFleetRecordsAHeavyWriteOnItsOwnConnection(t *testing.T) {
	r := newRecordScene(t)
	r.core.Heavy.Learn(r.loop.Elapsed(), command.ByName([]byte("getdel")).ID(), []byte(r.a))
	r.sends("GETDEL " + r.a + "\r\n")
	r.expects(r.refuge, adds(r.a), "GETDEL "+r.a)
	if inUse, _ := r.core.Servers.Server(r.refuge.Server).DedicatedCount(); inUse != 1 {
		t.Errorf("%d dedicated connections", inUse)
	}
}

func TestWriteIsNotAcknowledgedIfItsRecordIsRefused(t *testing.T) {
	r := newRecordScene(t)
	r.sends("DEL " + r.a + "\r\n")
	r.expects(r.refuge, adds(r.a), "DEL "+r.a).replies("-NOPERM no scripts\r\n:0\r\n")
	r.settle()
	r.loop.now = r.loop.now.Add(time.Second) // for the witness, and the next attempt to connect
	r.settle()
	if got := r.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") {
		t.Errorf("the client got %q", got)
	}
	r.sends("DEL " + r.a + "\r\n")
	r.expects(r.refuge, "SET "+record.Key(0)+" "+record.Refused+"NOPERM no scripts XX", "DEL "+r.a).replies("+OK\r\n:0\r\n")
	r.gets(":0\r\n")
	r.follows(false)
	r.forwards(r.refuge, "DEL "+r.a, ":0\r\n")
	r.follows(true)
	r.sends("DEL " + r.a + "\r\n")
	r.expects(r.refuge, adds(r.a), "DEL "+r.a)
}

func TestFlushOfAFleetOnlySucceedsIfARefugeHasVoidedTheRecord(t *testing.T) {
	last := router.Place{Server: 2, Database: testRefuge, Rerouted: true}
	flush := strings.Join([]string{"EVAL", fanout.FlushHome, "5", fanout.Marker, fanout.Notice, fanout.Counter, fanout.Format, record.Key(0), "15", "0", "FLUSHALL"}, " ")
	for _, reply := range []string{"+OK\r\n", "-BUSY\r\n"} {
		r := newRecordScene(t)
		r.sends("FLUSHALL\r\n")
		r.expects(r.home(1), flush).replies("+OK\r\n")
		r.expects(r.home(2), flush).replies("+OK\r\n")
		r.expects(last, voids(record.Flushed)).replies(reply)
		if got := r.client.takeOutput(); got == "" || got[0] != reply[0] {
			t.Errorf("after %q, the client got %q", reply, got)
		}
	}
	r := newRecordScene(t)
	r.dirty = router.NewServerSet(1, 2)
	r.follows(true)
	r.sends("FLUSHALL\r\n")
	r.gets("-CLUSTERDOWN pool \"main\" cannot be flushed while its refuges are being cleared: try again\r\n")
	r.expectsNothing()
}

// The coordinator cannot close a connection that has not selected the refuge yet. A write that it carried later would be
// acknowledged after the record was read, and the returning server would keep the old value.
func TestWriteThatAwaitsAConnectionFailsWhenItsRecordMayBeRead(t *testing.T) {
	for _, test := range []struct {
		name     string
		held     int
		recorded bool
		fails    bool
	}{
		{"the return is announced", 0, true, true},
		{"the record has ended", -1, false, true},
		{"another plan", -1, true, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRecordScene(t)
			r.sends("SET " + r.a + " new\r\n")
			uses := []servers.Use{{Down: "does not answer", Recorded: test.recorded}, {Address: "b"}, {Address: "c"}}
			r.core.Servers.Follow(0, &servers.Plan{View: r.view(0), Uses: uses, Held: test.held})
			if !test.fails {
				r.expects(r.refuge, adds(r.a), "SET "+r.a+" new")
				return
			}
			r.expectsNothing()
			if got := r.client.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN ") {
				t.Errorf("the client got %q", got)
			}
		})
	}
}

func TestNamesOfOneIterationShareAScript(t *testing.T) {
	r := newRecordScene(t)
	permit := &backend.Permit{Clock: r.loop.Elapsed}
	permit.Set(r.loop.Elapsed() + time.Hour)
	r.core.Backends[r.refuge.Server].Permit = permit
	r.core.Servers.Server(r.refuge.Server).Conn(2, testRefuge)
	r.settle()
	const missing = "$-1\r\n"
	r.sends("GET " + r.a + "\r\nGET " + r.b + "\r\n")
	r.loop.endIteration()
	r.expects(r.refuge, adds(r.a, r.b), "GET "+r.a, "GET "+r.b).replies(":1\r\n" + missing + missing)
	r.gets(missing + missing)
	r.sends("GET " + r.b + "\r\n")
	r.loop.endIteration()
	r.expects(r.refuge, "GET "+r.b).replies(missing)

	r.follows(true) // the loop forgets the names
	for _, key := range []string{r.a, r.b} {
		r.sends("GET " + key + "\r\n")
		r.loop.endIteration()
	}
	r.expects(r.refuge, adds(r.a), "GET "+r.a, adds(r.b), "GET "+r.b)
}
