package voting

import (
	"math/rand/v2"
	"testing"
	"time"
)

func newWatch() *clockWatch { return &clockWatch{drift: 0.01, maxAnchorAge: time.Minute} }

// at returns a sample that was taken at the time now. The server's clock is ahead by the given time. there and back are the
// durations of the request and of the reply.
func at(now, ahead, there, back time.Duration) sample {
	return sample{server: now + ahead, sent: now - there, received: now + back}
}

func TestSteadyClockIsNotReported(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		w := newWatch()
		rate := 1 + (random.Float64()-0.5)*0.019 // within the allowed drift
		now := time.Hour
		for range 300 {
			now += time.Duration(random.ExpFloat64() * float64(300*time.Millisecond))
			s := at(now, 0, time.Duration(random.IntN(50e6)), time.Duration(random.IntN(50e6)))
			s.server = time.Duration(float64(now) * rate)
			if jump := w.add(s); jump != 0 {
				t.Fatalf("seed %d: a jump by %v", seed, jump)
			}
		}
	}
}

func TestClockStepIsDetectedDespiteLatency(t *testing.T) {
	const there, back = 3 * time.Millisecond, 4 * time.Millisecond
	for _, step := range []time.Duration{40 * time.Millisecond, -40 * time.Millisecond, time.Second, -time.Hour} {
		w := newWatch()
		now := time.Hour
		for range 50 {
			w.add(at(now, 0, there, back))
			now += 250 * time.Millisecond
		}
		if jump := w.add(at(now, step, there, back)); jump == 0 {
			t.Errorf("a step by %v is not found", step)
		}
		now += 250 * time.Millisecond
		if jump := w.add(at(now, step, there, back)); jump != 0 {
			t.Errorf("a step by %v is found twice", step)
		}
	}
}

func TestFastClockIsDetected(t *testing.T) {
	w := newWatch()
	now, ahead := time.Hour, time.Duration(0)
	for range 40 {
		if w.add(at(now, ahead, 0, 0)) != 0 {
			return
		}
		now += 250 * time.Millisecond
		ahead += 5 * time.Millisecond // 2 %
	}
	t.Errorf("ahead by %v", ahead)
}

// After ten hours without a sample, the clocks may differ by 600 ms: the tolerance for the drift of 1 % grows for one minute
// only.
func TestClockStepIsDetectedAfterLongPause(t *testing.T) {
	w := newWatch()
	w.add(at(time.Hour, 0, 0, 0))
	if w.add(at(11*time.Hour, 2*time.Second, 0, 0)) == 0 {
		t.Error("2 s after ten hours are not found")
	}
	w = newWatch()
	w.add(at(time.Hour, 0, 0, 0))
	if w.add(at(11*time.Hour, 500*time.Millisecond, 0, 0)) != 0 {
		t.Error("half a second after ten hours is reported, although a good clock may do that")
	}
}
