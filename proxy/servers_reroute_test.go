package proxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/ioloop"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/proxy/tracking"
	"ringmain/resp"
	"ringmain/router"
)

// testRefuge is the database for keys whose own server is out.
const testRefuge = 15

// rerouteScene is a client of a core with servers that reroute. The test answers for the servers.
type rerouteScene struct {
	*poolScene
	conns []*serverConn
	dirty router.ServerSet // servers whose refuge still has old keys, so that it cannot be used
}

// serverConn is a connection to a server.
type serverConn struct {
	fakeConn
	h        ioloop.Handler // Ringmain's side of the connection
	place    router.Place   // the server, and the database that Ringmain has selected
	closed   bool
	requests []string // without a reply
}

func newRerouteScene(t *testing.T, servers int) *rerouteScene {
	core, loop := newUnconnectedCore(t, router.Pool{Refuge: testRefuge}, servers, nil)
	return rerouteSceneOf(t, core, loop)
}

func rerouteSceneOf(t *testing.T, core *Core, loop *fakeLoop) *rerouteScene {
	f := &poolScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}}
	r := &rerouteScene{poolScene: f}
	r.mayForget("*") // so that it takes blocking commands
	r.settle()
	f.s.Opened(f.client, nil)
	return r
}

// settle runs everything that happens without the test: handshakes, the closing of connections, and
// timers that are due.
func (r *rerouteScene) settle() {
	r.Helper()
	for range 8 {
		for i := len(r.conns); i < len(r.loop.dialled); i++ {
			w := &serverConn{h: r.loop.dialled[i], place: router.Place{Server: []rune(r.loop.dialledTo[i])[0] - 'a'}}
			w.keep = true
			r.conns = append(r.conns, w)
			w.h.Opened(&w.fakeConn, nil)
		}
		for _, w := range r.conns {
			w.handlesRequests()
			if w.aborted && !w.closed {
				w.closed, w.requests = true, nil
				w.h.Closed(ioloop.ErrAborted)
			}
		}
		r.loop.runTimers()
	}
}

// handlesRequests reads the output, and answers Ringmain's own requests.
func (w *serverConn) handlesRequests() {
	for text := []byte(w.takeOutput()); len(text) > 0 && !w.aborted; {
		n, rest, _ := resp.ArrayHeader(text)
		var words []string
		for range n {
			element, after, _ := resp.Element(rest)
			word, _ := resp.Bulk(element)
			words, rest = append(words, string(word)), after
		}
		text = rest
		request := strings.Join(words, " ")
		switch {
		case strings.HasPrefix(request, "SCRIPT EXISTS ") && len(words) == 9: // for the notes on an unknown script
			w.replies(noNotes)
		case request == "HELLO 3":
			w.replies("%0\r\n")
		case strings.HasPrefix(request, "CLIENT SETNAME"):
			w.replies("+OK\r\n")
		case request == "CLIENT ID":
			w.replies(":7\r\n")
		case request == "INFO server":
			w.replies(fmt.Sprintf("$8\r\nrun_id:%c\r\n", 'a'+w.place.Server))
		case strings.HasPrefix(request, "CLIENT KILL"):
			w.replies(":1\r\n")
		case request == "FUNCTION LIST WITHCODE":
			w.replies("-NOPERM this user may not list functions\r\n")
		case words[0] == "SELECT":
			n, _ := strconv.Atoi(words[1])
			w.place.Database, w.place.Rerouted = int32(n), n == testRefuge
			w.replies("+OK\r\n")
		default:
			w.requests = append(w.requests, request)
		}
	}
}

func (w *serverConn) replies(reply string) { w.h.Data([]byte(reply)) }

// expects checks that exactly these requests are pending on a connection to the place p, and
// returns this connection. Before Ringmain stops using a place, it sends PING there: the reply shows that no earlier
// request is pending any more.
func (r *rerouteScene) expects(p router.Place, requests ...string) *serverConn {
	r.Helper()
	r.settle()
	var seen []string
	for _, w := range r.conns {
		if len(w.requests) > 0 && w.place == p && slices.Equal(w.requests, requests) {
			w.requests = nil
			return w
		}
		for _, request := range w.requests {
			seen = append(seen, fmt.Sprint(w.place, " ", request))
		}
	}
	r.Fatalf("no connection to %v has the requests %q; pending are %q", p, requests, seen)
	return nil
}

// expectsNothing checks that no request is pending.
func (r *rerouteScene) expectsNothing() {
	r.Helper()
	r.settle()
	for _, w := range r.conns {
		if len(w.requests) > 0 {
			r.Errorf("%q is pending at %v", w.requests, w.place)
		}
	}
}

// view returns a view in which these servers are out, and their keys are rerouted.
func (r *rerouteScene) view(out ...int) router.View {
	return router.View{Out: router.NewServerSet(out...), Rerouted: router.NewServerSet(out...), Dirty: r.dirty, Refuge: testRefuge}
}

// serves makes the loop use a view.
func (r *rerouteScene) serves(v router.View) {
	r.Helper()
	uses := make([]servers.Use, len(r.core.Snapshot.Servers))
	for i := range uses {
		uses[i] = servers.Use{Address: string(rune('a' + i))}
		if v.Out.Has(i) {
			uses[i] = servers.Use{Down: "does not answer"}
		}
	}
	r.core.Servers.Serve(0, v, 0, uses)
	r.settle()
}

// takesOut takes a server out and reroutes its keys.
func (r *rerouteScene) takesOut(server int) {
	r.Helper()
	r.core.Servers.TakeOut(server, "does not answer")
	r.settle()
	r.serves(r.view(server))
}

// holdsForReturn holds back commands for a server that is out, before it returns to service.
// *settled becomes true when no commands are pending any more in the refuges, which will no longer
// be used. The test then calls serves.
func (r *rerouteScene) holdsForReturn(server int) (settled *bool) {
	r.Helper()
	var left []router.Place
	r.core.Servers.Snapshot().EachRefuge(func(p router.Place) { left = append(left, p) })
	settled = new(bool)
	r.core.Servers.Hold(0, server, r.view(), left, func() { *settled = true })
	r.settle()
	return settled
}

// holdsForDrain holds back commands for a server before it is taken out. *settled becomes true when
// no commands are pending on it any more.
func (r *rerouteScene) holdsForDrain(server int) (settled *bool) {
	r.Helper()
	settled = new(bool)
	home := router.Place{Server: int32(server)}
	refuge := router.Place{Server: int32(server), Database: testRefuge, Rerouted: true}
	r.core.Servers.Hold(0, server, r.view(), []router.Place{home, refuge}, func() { *settled = true })
	r.settle()
	return settled
}

// home returns the place of a server's own keys while it is in use.
func (r *rerouteScene) home(server int) router.Place { return router.Place{Server: int32(server)} }

// placeOf returns where a key is served.
func (r *rerouteScene) placeOf(key string) router.Place {
	return r.core.Servers.Snapshot().Pick(router.ByRoutes, []byte(key))
}

// forwards sends a command, and checks that it goes to this place and gets the reply from there.
func (r *rerouteScene) forwards(p router.Place, request, reply string) {
	r.Helper()
	if left := r.sends(request + "\r\n"); left != "" {
		r.Fatalf("%q waits", left)
	}
	r.expects(p, request).replies(reply)
	r.gets(reply)
}

// resumes sends the input that the session had not processed before.
func (r *rerouteScene) resumes(left string) string {
	r.Helper()
	if !r.client.resumed {
		r.Fatalf("the session did not continue with %q", left)
	}
	return r.sends(left)
}

// takesRecorded checks which keys were recorded for a server that is out, and empties the record.
func (r *rerouteScene) takesRecorded(server int, want ...string) {
	r.Helper()
	got := r.core.Servers.TakeMissed(server).Keys
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		r.Errorf("recorded %q, want %q", got, want)
	}
}

// twoKeys returns two keys of a server with the same hash tag.
func (r *rerouteScene) twoKeys(server int) (a, b string) {
	tag := r.keyOf(server, "t")
	return "{" + tag + "}a", "{" + tag + "}b"
}

func TestReadsAndWritesInRefugesAreRecorded(t *testing.T) {
	r := newRerouteScene(t, 3)
	a, b := r.twoKeys(0)
	other := r.keyOf(1, "other")
	r.takesOut(0)
	refuge := r.placeOf(a)
	if !refuge.Rerouted || refuge.Database != testRefuge || refuge.Server == 0 {
		t.Fatalf("%q is at %v", a, refuge)
	}
	r.forwards(refuge, "GET "+a, "$1\r\n1\r\n")
	r.takesRecorded(0, a)
	r.forwards(refuge, "SET "+a+" 1", "+OK\r\n")
	r.forwards(refuge, "SET "+a+" 2", "+OK\r\n")
	r.takesRecorded(0, a)
	r.forwards(r.home(1), "SET "+other+" 1", "+OK\r\n")
	r.takesRecorded(0)
	r.forwards(refuge, "RENAME "+a+" "+b, "+OK\r\n")
	r.takesRecorded(0, a, b)
	r.forwards(refuge, "SORT "+a+" STORE "+b, ":1\r\n")
	r.takesRecorded(0, a, b)
	r.forwards(refuge, "EVAL x 2 "+a+" "+b, ":1\r\n")
	r.takesRecorded(0, a, b)
	sum := scripts.DigestOf([]byte("x"))
	sha := string(sum[:])
	r.sends("EVALSHA " + sha + " 1 " + b + "\r\n")
	r.expects(refuge, "SCRIPT LOAD x", "EVALSHA "+sha+" 1 "+b).replies("$1\r\nx\r\n:1\r\n")
	r.gets(":1\r\n")
	r.takesRecorded(0, b)
	left := r.sends("FCALL f 1 " + b + "\r\n") // the first call waits for its library
	r.settle()
	r.resumes(left)
	r.expects(refuge, "FCALL f 1 "+b).replies(":1\r\n")
	r.gets(":1\r\n")
	r.takesRecorded(0, b)
	r.forwards(refuge, "FCALL_RO f 1 "+b, ":1\r\n")
	r.takesRecorded(0, b)
	r.forwards(refuge, "DEL "+a+" "+b, ":2\r\n")
	r.takesRecorded(0, a, b)
}

func TestKeysOfSplitCommandsInRefugesAreRecorded(t *testing.T) {
	r := newRerouteScene(t, 3)
	out, up := r.keyOf(0, "k"), r.keyOf(1, "k")
	r.takesOut(0)
	r.sends("MSET " + out + " 1 " + up + " 2\r\n")
	r.expects(r.placeOf(out), "MSET "+out+" 1").replies("+OK\r\n")
	r.expects(r.home(1), "MSET "+up+" 2").replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.takesRecorded(0, out)
	r.sends("MGET " + up + " " + out + "\r\n")
	r.expects(r.home(1), "MGET "+up).replies("*1\r\n$1\r\n2\r\n")
	r.expects(r.placeOf(out), "MGET "+out).replies("*1\r\n$1\r\n1\r\n")
	r.gets("*2\r\n$1\r\n2\r\n$1\r\n1\r\n")
	r.takesRecorded(0, out)
}

func TestTransactionsAndBlockingCommandsAreRecordedWhenSent(t *testing.T) {
	r := newRerouteScene(t, 3)
	a, b := r.twoKeys(0)
	r.takesOut(0)
	refuge := r.placeOf(a)
	r.sends("MULTI\r\nSET " + a + " 1\r\nGET " + b + "\r\n")
	r.takesRecorded(0)
	r.sends("EXEC\r\n")
	r.takesRecorded(0, a, b)
	r.expects(refuge, "MULTI", "SET "+a+" 1", "GET "+b, "EXEC").replies("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n")
	r.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n")
	r.forwards(refuge, "BLMOVE "+a+" "+b+" LEFT LEFT 0", "$1\r\nx\r\n")
	r.takesRecorded(0, a, b)
	r.forwards(refuge, "WATCH "+a, "+OK\r\n")
	r.sends("MULTI\r\nDEL " + b + "\r\nEXEC\r\n")
	r.expects(refuge, "MULTI", "DEL "+b, "EXEC").replies("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
	r.gets("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
	r.takesRecorded(0, b)
}

func TestOnlyDatabaseZeroIsRerouted(t *testing.T) {
	r := newRerouteScene(t, 3)
	key := r.keyOf(0, "k")
	for _, opt := range r.core.Backends {
		opt.Facts.SetDatabases(16)
	}
	r.takesOut(0)
	r.sends("SELECT 3\r\nGET " + key + "\r\nMGET " + key + " " + r.keyOf(0, "l") + "\r\n")
	isOut := "-CLUSTERDOWN node \"a\" (a) of pool \"main\" is down: it does not answer\r\n"
	r.gets("+OK\r\n" + isOut + isOut)
	up := r.keyOf(1, "k")
	r.forwards(router.Place{Server: 1, Database: 3}, "GET "+up, "$-1\r\n")
	r.sends("SELECT 0\r\n")
	r.gets("+OK\r\n")
	r.forwards(r.placeOf(key), "GET "+key, "$-1\r\n")
}

func TestKeysInDirtyRefugeAreUnavailable(t *testing.T) {
	r := newRerouteScene(t, 3)
	key := r.keyOf(0, "k")
	r.takesOut(0)
	r.dirty = router.NewServerSet(int(r.placeOf(key).Server))
	r.serves(r.view(0))
	r.sends("GET " + key + "\r\nMULTI\r\nSET " + key + " 1\r\nEXEC\r\n")
	isOut := "-CLUSTERDOWN node \"a\" (a) of pool \"main\" is down: it does not answer\r\n"
	r.gets(isOut + "+OK\r\n+QUEUED\r\n" + isOut)
	r.expectsNothing()
	r.takesRecorded(0)
}

func TestRefugeAndHomeOnSameServerAreDifferentPlaces(t *testing.T) {
	r := newRerouteScene(t, 2)
	out, up := r.keyOf(0, "k"), r.keyOf(1, "k")
	r.takesOut(0)
	for _, request := range []string{"RENAME " + out + " " + up, "SINTER " + up + " " + out} {
		r.sends(request + "\r\n")
		r.gets("-" + locate.ErrCrossSlot + "\r\n")
	}
	r.sends("MULTI\r\nINCR " + out + "\r\nINCR " + up + "\r\nEXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n-" + locate.ErrCrossSlot + multi.OrSplit + "\r\n-" + multi.ErrAbort + "\r\n")
	r.expectsNothing()
}

// commandKinds has a command for each way in which a session sends commands to a server. In the
// requests, "key" stands for the key.
var commandKinds = []struct{ request, reply string }{
	{"GET key", "$-1\r\n"},
	{"DEL key key", ":0\r\n"},
	{"MSETNX key 1", ":1\r\n"},
	{"EVAL x 1 key", ":1\r\n"},
	{"EVALSHA 0123456789012345678901234567890123456789 1 key", ":1\r\n"},
	{"BLPOP key 0", "*-1\r\n"},
	{"WATCH key", "+OK\r\n"},
}

// Before a server is drained or returns to service, commands on its keys are held back. Then they must go to the new
// place of their keys: a refuge after the drain, the server itself after its return.
func TestCommandsForHeldServerContinueAtNewPlace(t *testing.T) {
	for _, kind := range commandKinds {
		for _, drain := range []bool{false, true} {
			r := newRerouteScene(t, 3)
			key := r.keyOf(0, "k")
			request := strings.ReplaceAll(kind.request, "key", key)
			var settled *bool
			if drain {
				settled = r.holdsForDrain(0)
			} else {
				r.takesOut(0)
				settled = r.holdsForReturn(0)
			}
			left := r.sends(request + "\r\n")
			blocks := strings.HasPrefix(request, "BLPOP") // it waits outside the input, so that its timeout runs
			if (left == "") != blocks || r.client.resumed || !*settled {
				t.Fatalf("%s: left %q, settled %v", request, left, *settled)
			}
			r.expectsNothing()
			r.gets("")
			if drain {
				r.serves(r.view(0))
			} else {
				r.serves(r.view())
			}
			if !blocks {
				left = r.resumes(left)
			}
			if strings.HasPrefix(left, "EVALSHA") { // it waits for its notes
				r.settle()
				left = r.resumes(left)
			}
			if left != "" {
				t.Fatalf("%s still waits", request)
			}
			if r.placeOf(key).Rerouted != drain {
				t.Fatalf("the key is at %v", r.placeOf(key))
			}
			r.expects(r.placeOf(key), request).replies(kind.reply)
			r.gets(kind.reply)
		}
	}
}

func TestCommandsForAllServersWaitForHeldServer(t *testing.T) {
	for request, reply := range map[string]string{
		"DBSIZE": ":1\r\n", "KEYS *": "*0\r\n", "WAIT 1 0": ":1\r\n", "SCRIPT LOAD x": "$1\r\nx\r\n", "PUBSUB NUMPAT": ":0\r\n",
	} {
		r := newRerouteScene(t, 2)
		r.holdsForDrain(0)
		left := r.sends(request + "\r\n")
		if left == "" {
			t.Fatalf("%s does not wait", request)
		}
		r.expectsNothing()
		r.serves(r.view(0))
		if left = r.resumes(left); left != "" {
			t.Fatalf("%s still waits", request)
		}
		r.settle()
		for _, w := range r.conns {
			switch {
			case len(w.requests) == 0:
			case w.place.Server == 0:
				t.Errorf("%s: the server that is out got %q", request, w.requests)
			case strings.HasPrefix(w.requests[0], "SPUBLISH"): // the mark before WAIT
				w.replies(":0\r\n")
				w.replies(reply)
			case len(w.requests) == 2: // DBSIZE, and EXISTS for the marker
				w.replies(reply + ":1\r\n")
			case w.place.Rerouted && request == "DBSIZE":
				t.Errorf("DBSIZE of a refuge does not ask for its marker: %q", w.requests)
			default:
				w.replies(reply)
			}
		}
		if got := r.client.takeOutput(); strings.HasPrefix(got, "-") || got == "" {
			t.Errorf("%s: %q", request, got)
		}
	}
}

func TestTransactionWaitsForHeldServer(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.sends("MULTI\r\nSET " + key + " 1\r\n")
	r.holdsForDrain(0)
	left := r.sends("EXEC\r\n")
	r.gets("+OK\r\n+QUEUED\r\n")
	r.expectsNothing()
	r.serves(r.view(0))
	r.resumes(left)
	r.expects(r.placeOf(key), "MULTI", "SET "+key+" 1", "EXEC").replies("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
	r.gets("*1\r\n+OK\r\n")
}

func TestPublishContinuesAfterServerWasHeld(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.holdsForDrain(0)
	var left string
	for _, channel := range []string{"a", "b", "c", "d", "e", "f"} {
		if left = r.sends("PUBLISH " + channel + " x\r\n"); left != "" {
			break
		}
	}
	if left == "" {
		t.Fatal("no channel belongs to the server that is held")
	}
	r.serves(r.view(0))
	for left != "" {
		left = r.resumes(left)
	}
	r.settle()
	for _, w := range r.conns {
		for range w.requests {
			w.replies(":0\r\n")
		}
		w.requests = nil
	}
	if got := r.client.takeOutput(); strings.Trim(got, ":0\r\n") != "" {
		t.Errorf("%q", got)
	}
}

func TestTrackingClientWaitsForHeldServer(t *testing.T) {
	r := newRerouteScene(t, 2)
	key := r.keyOf(0, "k")
	r.startsTracking("")
	r.forwards(r.home(0), "GET "+key, "$1\r\n1\r\n")
	r.holdsForDrain(0)
	r.gets(string(tracking.InvalidateAll))
	left := r.sends("GET " + key + "\r\n")
	r.expectsNothing()
	r.serves(r.view(0))
	r.resumes(left)
	r.expects(r.placeOf(key), "CLIENT TRACKING ON", "GET "+key).replies("+OK\r\n$1\r\n1\r\n")
	r.gets("$1\r\n1\r\n")
}
