package fairness

import (
	"testing"
	"time"

	"ringmain/internal/metric"
)

// holder is a session with a fixed Usage. It records whether it was cut off.
type holder struct {
	Session
	client MemoryClient
	usage  Usage
	cut    bool
}

func (h *holder) Memory() *MemoryClient  { return &h.client }
func (h *holder) Usage() Usage           { return h.usage }
func (h *holder) Cut(metric.Cut, string) { h.cut = true }

// A client has waited for priority for longer than timeouts.client_stall. When it gets priority, Ringmain must not disconnect it at once.
func TestClientThatHasWaitedForPriorityIsNotCutOff(t *testing.T) {
	limits := Limits{Output: 128 << 20, Stall: 30 * time.Second}
	since := time.Second + 2*limits.Stall
	s := &holder{client: MemoryClient{stuck: true, hasPriority: true, prioritySince: since}, usage: Usage{Unread: 1 << 20, Replies: 1 << 20, LastInput: time.Second}}
	h := progress{s: s}
	if h.check(since+limits.Stall/2, limits); s.cut {
		t.Fatal("the client is disconnected, although Ringmain has kept it waiting")
	}
	if h.check(since+4*limits.Stall, limits); !s.cut {
		t.Error("the client stays connected, although it neither reads nor sends anything")
	}
}
