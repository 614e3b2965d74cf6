package proxy

import (
	"io"
	"testing"
	"time"

	"ringmain/proxy/session"
)

func TestSplitWriteThatAFullServerHasRefusedIsNotSentAgain(t *testing.T) {
	f := newForgetScene(t)
	f.send("MSET @a 1 @up 2")
	f.expects(f.home(0), "MSET "+f.a+" 1").replies("-LOADING Redis is loading the dataset in memory\r\n")
	f.expects(f.home(1), "MSET "+f.up+" 2").replies("-OOM command not allowed\r\n")
	f.passes(3 * session.MaxPause)
	f.getsReplies("-OOM ")
}

func TestSearchOfACacheThatIsNotSentAgainKeepsItsError(t *testing.T) {
	f := newForgetScene(t)
	f.send("SCAN 0")
	f.passes(f.core.Backends[0].Slow + time.Second)
	f.expects(f.home(0), "SCAN 0").h.Closed(io.EOF)
	f.passes(3 * session.MaxPause)
	f.getsReplies("-CLUSTERDOWN ")
}
