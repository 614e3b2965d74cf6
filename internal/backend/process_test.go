package backend

import (
	"strings"
	"testing"
)

func TestProcessChangedReplacesAndFencesConnections(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	formerPeer := l.ready(7, "r1")
	l.server.Conn(3, 0)
	presentPeer := l.acceptDial()
	presentPeer.send("%0\r\n")
	presentPeer.replyHandshake(3, "r2")
	l.write(c, 1)
	l.server.ProcessChanged("127.0.0.1:7002", "r2", true)
	formerPeer.deliverAbort()
	if !formerPeer.aborted || presentPeer.aborted {
		t.Fatalf("aborted: the former server's connection %v, the present one's %v", formerPeer.aborted, presentPeer.aborted)
	}
	l.acceptWitness("r2")
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") || !strings.Contains(got, "was replaced by another server") {
		t.Errorf("the write's outcome is %q", got)
	}
	l.acceptDial().replyHandshake(4, "r2")
	l.write(c, 2)
	if len(l.server.pendingKills) != 1 || l.server.pendingKills[0].runID != "r1" {
		t.Errorf("pending kills %v", l.server.pendingKills)
	}
}

func TestProcessChangedIgnoresFormerAddress(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.server.ProcessChanged("127.0.0.1:7003", "r2", true)
	if peer.aborted {
		t.Error("the connection is closed")
	}
}

func TestFactsReportProcessChangeOnce(t *testing.T) {
	var f Facts
	f.processes.reached("r1")
	if f.ProcessChanged("r1") {
		t.Error("reported although all connections lead to r1")
	}
	f.processes.reached("r2")
	if !f.ProcessChanged("r2") {
		t.Error("not reported although one connection leads to r1, another to r2")
	}
	if f.ProcessChanged("r2") {
		t.Error("reported twice")
	}
}
