package proxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"ringmain/router"
)

// offsetsReply returns the reply to INFO replication of a primary with one replica.
func offsetsReply(primary, replica int) string {
	return string(redcon.AppendBulkString(nil, fmt.Sprintf(
		"role:master\r\nslave0:ip=h,port=1,state=online,offset=%d,lag=0\r\nmaster_repl_offset:%d\r\n", replica, primary)))
}

// waitsWithoutMarks returns a scene in which a client has written and sent WAIT, and the server has refused all marks.
func waitsWithoutMarks(t *testing.T) *rerouteScene {
	r := newRerouteScene(t, 1)
	r.sends("SET k v\r\n")
	r.expects(r.home(0), "SET k v").replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.sends("WAIT 1 0\r\n")
	r.expects(r.home(0), "SPUBLISH __ringmain:mark ").replies("-NOPERM channel\r\n")
	r.expects(r.home(0), "SET __ringmain:mark  PX 1", "DEL __ringmain:mark").replies("-OOM full\r\n:0\r\n")
	return r
}

func TestWaitWithoutMarksAwaitsTheOffsetAtItsBeginning(t *testing.T) {
	r := waitsWithoutMarks(t)
	r.expects(r.home(0), "INFO replication").replies(offsetsReply(100, 99))
	r.expects(r.home(0), "WAIT 2147483647 1").replies(":1\r\n")
	r.gets("")
	r.expects(r.home(0), "INFO replication").replies(offsetsReply(500, 100))
	r.gets(":1\r\n")
}

func TestWaitFailsWithoutMarksAndOffsets(t *testing.T) {
	r := waitsWithoutMarks(t)
	r.expects(r.home(0), "INFO replication").replies("-NOPERM info\r\n")
	if got := r.client.takeOutput(); !strings.HasPrefix(got, `-ERR cannot wait for the writes on node "a"`) || !strings.Contains(got, "OOM full") {
		t.Errorf("%q", got)
	}
}

func TestWaitCountsNoReplicaForWritesOnAServerThatIsOut(t *testing.T) {
	r := newRerouteScene(t, 2)
	r.settle()
	set := "SET " + r.keyOf(0, "k") + " v"
	r.sends(set + "\r\n")
	r.expects(r.home(0), set).replies("+OK\r\n")
	r.gets("+OK\r\n")
	r.takesOut(0)
	r.sends("WAIT 1 0\r\n")
	r.expects(r.home(1), "SPUBLISH __ringmain:mark ").replies(":0\r\n")
	r.expects(r.home(1), "WAIT 1 0").replies(":1\r\n")
	r.gets(":0\r\n")
}

// When the write is sent, nobody knows yet which process will get it.
func TestWaitCoversAWriteThatWaitedForTheFirstHandshake(t *testing.T) {
	for answering, want := range map[string]string{"x": ":1\r\n", "y": ":0\r\n"} { // y is the server after a restart
		core, loop := newUnconnectedCore(t, router.Pool{}, 1, nil)
		f := &poolScene{(&scene{T: t, core: core, loop: loop}).newClient(1)}
		f.sends("SET k v\r\n")
		f.acceptDedicated() // here, it is the shared connection
		f.server("+OK\r\n")
		f.gets("+OK\r\n")
		f.sends("WAIT 1 0\r\n")
		loop.dialled[1].Opened(&fakeConn{}, nil)
		f.newestSends(strings.Replace(handshakeReplies, "run_id:x", "run_id:"+answering, 1))
		f.newestSends(":0\r\n") // the mark
		f.newestSends(":1\r\n")
		f.gets(want)
	}
}
