package replica

import (
	"testing"
	"time"
)

func TestBudgetAllowsItsShareOfReadsAndASmallBurst(t *testing.T) {
	b := budget{share: 0.05}
	b.fill()
	sent := 0
	for range 10_000 {
		b.read()
		if b.take() {
			sent++
		}
	}
	if least, most := 10_000/20, 10_000/20+maxReads; sent < least || sent > most {
		t.Errorf("%d of 10000 reads were sent again, want %d to %d", sent, least, most)
	}
}

func TestQuietPoolSavesUpNoMoreThanTheBurst(t *testing.T) {
	b := budget{share: 1}
	for range 10_000 {
		b.read()
	}
	sent := 0
	for b.take() {
		sent++
	}
	if sent != maxReads {
		t.Errorf("%d reads were sent again at once, want %d", sent, maxReads)
	}
}

func TestLargeDiscardedRepliesUseUpTheBudget(t *testing.T) {
	b := budget{share: 0.05}
	b.fill()
	b.discarded(maxBytes + 100_000)
	if b.take() {
		t.Fatal("a read is sent again although too many bytes were discarded")
	}
	b.replied(1_900_000) // of which 5 % may be discarded
	if b.take() {
		t.Fatal("a read is sent again too early")
	}
	b.replied(200_000)
	if !b.take() {
		t.Error("no read is sent again although clients have got enough replies")
	}
}

func TestReadsAreLateBeyondThe99thPercentileOfTheLastMinute(t *testing.T) {
	var d recentDelays
	now := time.Hour
	for i := range 1000 {
		delay := 3 * time.Millisecond
		if i%50 == 0 { // 2 %
			delay = 100 * time.Millisecond
		}
		d.add(now, delay)
	}
	if got := d.percentile99(now); got < 65*time.Millisecond || got > 132*time.Millisecond { // the bounds of the bucket
		t.Errorf("got %v, want about 100ms", got)
	}
	now += 30 * time.Second
	for range 9000 {
		d.add(now, 3*time.Millisecond)
	}
	if got := d.percentile99(now); got < 2*time.Millisecond || got > 5*time.Millisecond {
		t.Errorf("got %v with more fast replies, want about 3ms", got)
	}
	if got := d.percentile99(now + 2*time.Minute); got != 0 {
		t.Errorf("got %v from replies that are more than a minute old", got)
	}
}

func TestPercentileNeedsEnoughRepliesAndIsNeverBelowAMillisecond(t *testing.T) {
	var d recentDelays
	for range minDelays - 1 {
		d.add(0, time.Microsecond)
	}
	if got := d.percentile99(0); got != 0 {
		t.Errorf("got %v from %d replies", got, minDelays-1)
	}
	d.add(0, time.Microsecond)
	if got := d.percentile99(0); got != minAfter {
		t.Errorf("got %v for fast replies, want %v", got, minAfter)
	}
}
