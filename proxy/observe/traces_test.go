package observe

import (
	"math"
	"testing"
)

func TestSamplerChoosesTheConfiguredShare(t *testing.T) {
	for _, share := range []float64{0, 0.001, 0.3, 1} {
		var s Sampler
		s.Use(NewTraceQueue(false, share, &TraceCounts{}))
		const commands = 1_000_000
		chosen := 0.0
		for range commands {
			if s.Due() {
				chosen++
			}
		}
		// Six standard deviations: a correct sampler fails once in 500 million runs.
		if want := share * commands; math.Abs(chosen-want) > 6*math.Sqrt(want*(1-share)) {
			t.Errorf("%v: %v of %d commands are chosen", share, chosen, commands)
		}
	}
	s := Sampler{next: 1, sample: 1}
	if s.Use(nil); s.Due() {
		t.Error("without a queue, a command is chosen")
	}
	s = Sampler{sample: 1e-300}
	if n := s.distance(math.Nextafter(1, 0)); n <= 0 {
		t.Errorf("the distance is %d", n)
	}
}

func TestFullQueueDropsAndCounts(t *testing.T) {
	counts := &TraceCounts{}
	q := NewTraceQueue(true, 0, counts)
	for range maxQueued + 3 {
		q.Add(&Trace{})
	}
	if got := counts.Dropped.Load(); got != 3 || len(q.Commands()) != maxQueued {
		t.Errorf("%d are dropped, %d wait", got, len(q.Commands()))
	}
}
