package discovery

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
)

// testTimeout is a generous time limit, which only a failing test reaches.
const testTimeout = 30 * time.Second

// rig is a Watcher for two primaries, with its sentinels.
type rig struct {
	*testing.T
	sentinels []*sentineltest.Fake
	w         *Watcher
	moves     chan string
	log       *safeBuffer
}

type safeBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// newRig has three sentinels, of which only the first n can be reached.
func newRig(t *testing.T, n int) *rig {
	r := &rig{T: t, moves: make(chan string, 100), log: &safeBuffer{}}
	s := Settings{Masters: []string{"one", "two"}, Timeout: testTimeout, Log: slog.New(slog.NewTextHandler(r.log, nil))}
	for i := range 3 {
		if i >= n {
			s.Sentinels = append(s.Sentinels, redistest.FreeAddress(t))
			continue
		}
		f := sentineltest.NewFake(t)
		r.sentinels = append(r.sentinels, f)
		s.Sentinels = append(s.Sentinels, f.Address)
	}
	r.w = New(s)
	r.w.Moved = func(_ context.Context, master int, to Answer) {
		r.moves <- fmt.Sprintf("%s=%s@%d", s.Masters[master], to.Address, to.Epoch)
	}
	return r
}

func (r *rig) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { _ = r.w.Run(ctx) })
	r.Cleanup(func() {
		cancel()
		ended.Wait()
	})
}

// moved checks the next move.
func (r *rig) moved(want string) {
	r.Helper()
	select {
	case got := <-r.moves:
		if got != want {
			r.Errorf("moved %s, want %s", got, want)
		}
	case <-time.After(testTimeout):
		r.Fatalf("never moved %s", want)
	}
}

// eventually waits for a condition.
func (r *rig) eventually(what string, condition func() bool) {
	r.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(testTimeout); !condition(); <-tick.C {
		if time.Now().After(end) {
			r.Fatalf("never happened: %s", what)
		}
	}
}

func TestOneRoundFindsPrimariesAlthoughASentinelIsDown(t *testing.T) {
	r := newRig(t, 2)
	r.sentinels[0].SetPrimary("one", "10.0.0.1:7001", 3, false)
	r.sentinels[1].SetPrimary("one", "10.0.0.2:7001", 4, false)
	r.w.Ask(context.Background())
	if got := r.w.Primary(0); got != (Answer{"10.0.0.2:7001", 4}) {
		t.Errorf("the first is at %v", got)
	}
	if got := r.w.Primary(1); got != (Answer{}) {
		t.Errorf("the second is at %v", got)
	}
	if got := r.w.Unknown(1); got != "has no known primary: no sentinel knows of two" {
		t.Error(got)
	}
	for _, want := range []string{"cause=\"it knows no primary called \\\"two\\\"\"", "connection refused"} {
		if !strings.Contains(r.log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, r.log)
		}
	}
}

func TestNoPrimaryIsKnownWithoutSentinels(t *testing.T) {
	r := newRig(t, 0)
	r.w.Ask(context.Background())
	if got, why := r.w.Primary(0), r.w.Unknown(0); got != (Answer{}) || why != "has no known primary: no sentinel answers" {
		t.Errorf("%v, %s", got, why)
	}
}

func TestAnnouncedFailoverIsFollowedAtOnce(t *testing.T) {
	r := newRig(t, 3)
	for _, s := range r.sentinels {
		s.SetPrimary("one", "10.0.0.1:7001", 3, false)
	}
	r.w.Ask(context.Background())
	r.run()
	for epoch := 4; epoch < 24; epoch++ { // faster than the regular interval
		r.sentinels[epoch%3].SetPrimary("one", fmt.Sprintf("10.0.0.%d:7001", epoch), epoch, false)
		r.w.Soon()
		r.moved(fmt.Sprintf("one=10.0.0.%d:7001@%d", epoch, epoch))
	}
	r.eventually("the announcement is heard", func() bool {
		r.sentinels[1].SetPrimary("one", "10.0.0.99:7001", 99, true)
		return r.w.Primary(0).Epoch == 99
	})
	r.moved("one=10.0.0.99:7001@99")
}

func TestOutdatedSentinelChangesNothing(t *testing.T) {
	r := newRig(t, 3)
	for _, s := range r.sentinels {
		s.SetPrimary("one", "10.0.0.2:7001", 5, false)
		s.SetPrimary("two", "10.0.0.3:7001", 0, false)
	}
	r.w.Ask(context.Background())
	r.run()
	r.sentinels[0].SetPrimary("one", "10.0.0.1:7001", 4, true)
	r.sentinels[1].SetPrimary("one", "10.0.0.1:7001", 4, true)
	r.sentinels[2].Forget("one")
	before := [3]int{}
	for i, s := range r.sentinels {
		before[i] = s.Asked()
	}
	r.eventually("all are asked again", func() bool {
		r.w.Soon()
		return r.sentinels[0].Asked() > before[0]+4 && r.sentinels[1].Asked() > before[1]+4 && r.sentinels[2].Asked() > before[2]+4
	})
	r.sentinels[2].SetPrimary("two", "10.0.0.4:7001", 1, true)
	r.moved("two=10.0.0.4:7001@1") // and nothing else before
	if got := r.w.Primary(0); got != (Answer{"10.0.0.2:7001", 5}) {
		t.Errorf("the first is at %v", got)
	}
}

func TestAnAddressNeverGetsALaterEpochThanItsOwn(t *testing.T) {
	for _, epoch := range []int{4, 6} { // the sentinel goes back, or forward
		r := newRig(t, 1)
		r.sentinels[0].SetPrimary("one", "10.0.0.2:7001", 5, false)
		r.sentinels[0].SetPrimaryMidway("one", "10.0.0.1:7001", epoch)
		r.w.Ask(context.Background())
		r.w.Close()
		if got := r.w.Primary(0); got.Address != "10.0.0.1:7001" || got.Epoch > uint64(epoch) {
			t.Errorf("after a change to the epoch %d, the primary is at %v", epoch, got)
		}
	}
}

func TestUnknownPrimariesAreFoundLater(t *testing.T) {
	r := newRig(t, 1)
	r.w.Ask(context.Background())
	r.run()
	r.sentinels[0].SetPrimary("two", "[::1]:7001", 1, false)
	r.w.Soon()
	r.moved("two=[::1]:7001@1")
}

func TestWatcherLogsInToSentinels(t *testing.T) {
	r := newRig(t, 1)
	r.sentinels[0].SetPrimary("one", "10.0.0.1:7001", 1, false)
	r.sentinels[0].RequirePassword("hunter2")
	r.w.Ask(context.Background())
	if got := r.w.Primary(0); got != (Answer{}) || !strings.Contains(r.log.String(), "NOAUTH") {
		t.Errorf("without it: %v\n%s", got, r.log)
	}
	s := r.w.settings
	s.Password = func() string { return "hunter2" }
	w := New(s)
	w.Ask(context.Background())
	if got := w.Primary(0); got != (Answer{"10.0.0.1:7001", 1}) || strings.Contains(r.log.String(), "hunter2") {
		t.Errorf("with it: %v\n%s", got, r.log)
	}
}

func TestWatcherLogsInWithThePasswordThatTheSentinelNeeds(t *testing.T) {
	r := newRig(t, 1)
	r.sentinels[0].SetPrimary("one", "10.0.0.1:7001", 1, false)
	known := []string{"new", "old"}
	s := r.w.settings
	s.Password = func() string { return known[0] }
	s.NextPassword = func(rejected []string) (string, bool) {
		for _, password := range known {
			if !slices.Contains(rejected, password) {
				return password, true
			}
		}
		return "", false
	}
	for _, needed := range []string{"old", "new"} {
		r.sentinels[0].RequirePassword(needed)
		w := New(s)
		w.Ask(context.Background())
		if got := w.Primary(0); got != (Answer{"10.0.0.1:7001", 1}) {
			t.Errorf("the sentinel needs the %s password: %v\n%s", needed, got, r.log)
		}
	}
	l := &login{settings: s}
	l.credentials()
	if !l.next(new([]string)) || l.earlier != "old" {
		t.Errorf("after the new password was rejected, %q is used", l.earlier)
	}
	l.credentials()
	if !l.next(new([]string)) || l.earlier != "" {
		t.Errorf("after the old password was rejected, %q is used", l.earlier)
	}
}

func TestInvalidAddressesAreIgnored(t *testing.T) {
	for _, address := range []string{"10.0.0.1:0", "10.0.0.1:65536", "a b:7001", "a\r\nb:7001", strings.Repeat("a", 300) + ":7001"} {
		r := newRig(t, 1)
		r.sentinels[0].SetPrimary("one", address, 1, false)
		r.w.Ask(context.Background())
		if got := r.w.Primary(0); got != (Answer{}) {
			t.Errorf("%q is taken for %v", address, got)
		}
	}
}
