package proxy

import (
	"testing"
	"time"

	"ringmain/proxy/chunks"
	"ringmain/proxy/fairness"
)

func TestStuckClientIsReadUntilBacklogIsFull(t *testing.T) {
	sc := newScene(t)
	s := sc.s
	s.ReadAhead()
	free := fairness.Limits{Output: sc.core.Limits.ClientOutput}.FreeBacklog()
	private[chunks.Queue](s, "backlog.Queue").Append(&sc.core.Chunks, make([]byte, free-1))
	sc.client.buffered = 1 << 20
	s.PauseInput()
	sc.loop.now = sc.loop.now.Add(time.Second) // the client is stuck by now
	sc.loop.runTimers()
	if sc.client.paused {
		t.Error("the session does not read from the client, although its backlog is not full")
	}
}
