package proxy

import (
	"fmt"
	"strings"
	"testing"
)

func TestDBSIZEIsSumOfAllServers(t *testing.T) {
	f := newPoolScene(t, 3)
	f.sends("DBSIZE\r\n")
	for i, reply := range []string{":1\r\n", ":20\r\n", ":300\r\n"} {
		f.gets("")
		f.answers(i, reply)
	}
	f.gets(":321\r\n")
}

func TestPoolCommandIsNotSentIfOneServerIsDown(t *testing.T) {
	f := newPoolScene(t, 3)
	// Server b closes its connection, and refuses the next two.
	f.loop.dialled[1].Closed(nil)
	f.loop.dialled[len(f.loop.dialled)-1].Opened(nil, fmt.Errorf("refused"))
	f.loop.lastTimer()
	f.loop.dialled[len(f.loop.dialled)-1].Opened(nil, fmt.Errorf("refused"))
	f.sends("FLUSHALL\r\n")
	if got := f.client.takeOutput(); !strings.HasPrefix(got, "-CLUSTERDOWN node \"b\"") {
		t.Errorf("the client gets %q", got)
	}
	f.sends("PING\r\n")
	f.gets("+PONG\r\n")
}
