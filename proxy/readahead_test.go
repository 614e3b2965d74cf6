package proxy

import (
	"testing"
	"time"
)

func TestStuckClientIsReadUntilBacklogIsFull(t *testing.T) {
	sc := newScene(t)
	s := sc.s
	s.backlog = &backlog{}
	s.backlog.Append(&sc.core.chunks, make([]byte, s.freeBacklog()-1))
	s.waits, s.stuck = inputPaused, true
	sc.client.buffered, sc.client.paused = 1<<20, true
	s.readFromStuck()
	if sc.client.paused {
		t.Error("the session does not read from the client, although its backlog is not full")
	}
}

// A client has waited for priority for longer than timeouts.client_stall. When it gets priority, Ringmain must not disconnect it at once.
func TestClientThatHasWaitedForPriorityIsNotCutOff(t *testing.T) {
	sc := newScene(t)
	s, stall := sc.s, sc.core.Limits.ClientStall
	s.stuck, s.hasPriority, s.lastInput, s.prioritySince = true, true, time.Second, time.Second+2*stall
	sc.client.buffered = 1 << 20
	h := memoryHolder{s: s, delivered: s.delivered()}
	if h.check(s.prioritySince + stall/2); s.gone {
		t.Fatal("the client is disconnected, although Ringmain has kept it waiting")
	}
	if h.check(s.prioritySince + 4*stall); !s.gone {
		t.Error("the client stays connected, although it neither reads nor sends anything")
	}
}
