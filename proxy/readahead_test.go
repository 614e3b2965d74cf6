package proxy

import (
	"testing"
	"time"
)

func TestStuckClientIsReadUntilBacklogIsFull(t *testing.T) {
	sc := newScene(t)
	s := sc.s
	s.backlog = &backlog{}
	s.backlog.Append(&sc.core.chunks, make([]byte, sc.core.Limits.memory().FreeBacklog()-1))
	sc.client.buffered = 1 << 20
	s.pauseInput()
	sc.loop.now = sc.loop.now.Add(time.Second) // the client is stuck by now
	sc.loop.runTimers()
	if sc.client.paused {
		t.Error("the session does not read from the client, although its backlog is not full")
	}
}
