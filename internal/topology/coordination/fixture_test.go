package coordination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
)

const (
	testPermit = time.Second
	testMargin = 200 * time.Millisecond
	testRetry  = 100 * time.Millisecond
)

// fakeWorld is a FleetWorld and its clock, for a bubble of package synctest. The address of a server is its letter in durablePlan.
type fakeWorld struct {
	*pacetest.World
	t *testing.T

	mu         sync.Mutex // for the Coordinator's goroutines; the test only uses the fields while they wait
	value      string
	revision   uint64
	storeFails bool
	until      time.Duration  // of MayActUntil
	deaf       map[int]bool   // servers that refuse notices
	notices    map[int]uint64 // the epoch of each server's notice
	clients    map[int]string // each server's reply to CLIENT LIST
	killed     []string       // ids
	stalls     map[event]chan struct{}
}

// event is a moment at which a test can stall a request.
type event struct {
	name   string
	server int
}

var (
	loadRequest = event{name: "load request"}
	loadReply   = event{name: "load reply"}
	swapRequest = event{name: "swap request"}
	swapReply   = event{name: "swap reply"}
)

func noticeRequest(server int) event { return event{"notice request", server} }
func noticeReply(server int) event   { return event{"notice reply", server} }

func newFakeWorld(t *testing.T) *fakeWorld {
	return &fakeWorld{World: pacetest.New(), t: t, notices: map[int]uint64{}, clients: map[int]string{}, stalls: map[event]chan struct{}{}}
}

// coordinate returns a running Coordinator that continues the plan of a durable pool.
func (w *fakeWorld) coordinate(p state.Plan) *Coordinator {
	w.value = p.Encode()
	c := TakeRole(w.t.Context(), CoordinatorSettings{Pace: w, Last: &p, Permit: testPermit, Margin: testMargin, Retry: testRetry}, w, "next")
	w.run(c)
	return c
}

func (w *fakeWorld) run(c *Coordinator) *pacetest.Call {
	return w.begin(c.Run)
}

// begin is Begin for a function without a result.
func (w *fakeWorld) begin(f func()) *pacetest.Call {
	return w.Begin(func() error {
		f()
		return nil
	})
}

// stall makes the next request wait at an event. release lets it go on, and returns when all goroutines wait again.
func (w *fakeWorld) stall(at event) (release func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	released := make(chan struct{})
	w.stalls[at] = released
	return func() {
		w.t.Helper()
		if w.stalls[at] == released {
			w.t.Fatalf("nothing has reached %+v", at)
		}
		close(released)
		w.Advance(0)
	}
}

// pass waits without the lock while an event is stalled.
func (w *fakeWorld) pass(at event) {
	if released := w.stalls[at]; released != nil {
		delete(w.stalls, at)
		w.mu.Unlock()
		defer w.mu.Lock()
		w.Wait(w.t.Context(), pace.Never, released)
	}
}

func (w *fakeWorld) MayActUntil(t time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.until = t
}

// failStore sets storeFails while requests may be under way.
func (w *fakeWorld) failStore(fails bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.storeFails = fails
}

func (w *fakeWorld) mayAct() bool { return w.Clock() < w.until }

func (w *fakeWorld) Connect(server int, _ state.Listed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.notices, server)
}

func (w *fakeWorld) CallAt(ctx context.Context, address string, args ...string) ([]byte, error) {
	return w.Call(ctx, int(address[0]-'a'), 0, args...)
}

func (w *fakeWorld) PipelineAt(ctx context.Context, address string, calls []remote.Call) {
	for k := range calls {
		calls[k].Reply, calls[k].Err = w.CallAt(ctx, address, calls[k].Args...)
	}
}

func (w *fakeWorld) CallAll(ctx context.Context, calls []remote.Call) {
	for i := range calls {
		k := &calls[i]
		k.Reply, k.Err = w.Call(ctx, k.Server, k.Database, k.Args...)
	}
}

func (w *fakeWorld) Call(_ context.Context, server, _ int, args ...string) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case slices.Equal(args, []string{"CLIENT", "LIST"}):
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(w.clients[server]), w.clients[server]), nil
	case args[0] == "CLIENT":
		w.killed = append(w.killed, args[3])
	case args[0] == "FLUSHALL":
		delete(w.notices, server)
	case args[0] == "EVAL" && args[1] == state.HasNotice:
		if strconv.FormatUint(w.notices[server], 10) != args[5] {
			return []byte(":0\r\n"), nil
		}
	case args[0] == "EVAL":
		w.pass(noticeRequest(server))
		defer w.pass(noticeReply(server))
		return w.putNotice(server, args[5]), nil
	}
	return []byte(":1\r\n"), nil
}

func (w *fakeWorld) putNotice(server int, epochText string) []byte {
	epoch, _ := strconv.ParseUint(epochText, 10, 64)
	switch {
	case w.deaf[server]:
		return []byte("-ERR no\r\n")
	case w.notices[server] > epoch:
		return []byte(":0\r\n")
	}
	w.notices[server] = epoch
	return []byte(":1\r\n")
}

func (w *fakeWorld) Load() (string, uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pass(loadRequest)
	if w.storeFails {
		return "", 0, errors.New("unreachable")
	}
	defer w.pass(loadReply)
	return w.value, w.revision, nil
}

func (w *fakeWorld) Swap(revision uint64, value string) (uint64, bool, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pass(swapRequest)
	if w.storeFails {
		return 0, false, errors.New("unreachable")
	}
	if revision != w.revision {
		return w.revision, false, nil
	}
	w.value = value
	w.revision++
	defer w.pass(swapReply)
	return w.revision, true, nil
}
