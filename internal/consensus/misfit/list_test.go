package misfit

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var start = time.Unix(1000, 0)

func TestSourceIsReportedOncePerIntervalWithItsLatestExample(t *testing.T) {
	var l List[string, int]
	reports := map[int]uint64{}
	for second := range 150 {
		if count := l.Note("a", second, start.Add(time.Duration(second)*time.Second)); count > 0 {
			reports[second] = count
		}
	}
	if len(reports) != 3 || reports[0] != 1 || reports[60] != 61 || reports[120] != 121 {
		t.Errorf("the reports by second are %v", reports)
	}
	last := start.Add(149 * time.Second)
	if got := l.Recent(last); len(got) != 1 || got[0] != (Seen[string, int]{"a", 120, 150, start, last}) {
		t.Errorf("the list has %+v", got)
	}
}

func TestSourceEndsAfterItsLatestCommandAndThenBeginsAnew(t *testing.T) {
	var l List[string, int]
	l.Note("a", 0, start)
	l.Note("a", 0, start.Add(time.Minute))
	end := start.Add(time.Minute + Memory)
	if len(l.Recent(end.Add(-1))) != 1 || len(l.Recent(end)) != 0 {
		t.Error("the source ends at another time")
	}
	if count := l.Note("a", 0, end); count != 1 || len(l.load()) != 1 {
		t.Errorf("after its end, the source has the count %d, among %d entries", count, len(l.load()))
	}
}

func TestFullListIgnoresNewSourcesUntilOneEnds(t *testing.T) {
	var l List[int, int]
	for source := range 10 * MaxSources {
		if isReported := l.Note(source, 0, start) > 0; isReported != (source < MaxSources) {
			t.Fatalf("source %d is reported: %t", source, isReported)
		}
	}
	if l.Note(-1, 0, start.Add(Memory)) != 1 || len(l.load()) != 1 {
		t.Errorf("the list still has %d entries", len(l.load()))
	}
}

func TestLoopsShareOneReportAndOneCount(t *testing.T) {
	var l List[string, int]
	var reports atomic.Int32
	var loops sync.WaitGroup
	for range 8 {
		loops.Go(func() {
			for range 1000 {
				if l.Note("a", 0, start) > 0 {
					reports.Add(1)
				}
			}
		})
	}
	loops.Wait()
	if got := l.Recent(start); reports.Load() != 1 || len(got) != 1 || got[0].Count != 8000 {
		t.Errorf("%d reports of %+v", reports.Load(), got)
	}
}

func TestKnownSourceNeedsNeitherTheLockNorMemory(t *testing.T) {
	var l List[Refusal, Example]
	l.Note(Refusal{}, Example{}, start)
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := testing.AllocsPerRun(10, func() { l.Note(Refusal{}, Example{}, start) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestLocksWithOneBeginningLeaveRoomForOthers(t *testing.T) {
	var l Lists
	for _, name := range strings.Split("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPa", "") {
		l.NoteCached(CachedLocks{Glob: "user:" + name + ":lock"}, "", start)
	}
	l.NoteCached(CachedLocks{Glob: "mutex:*"}, "", start)
	if got := l.Recent(start).Cached; len(got) != maxAlike+1 || got[0].Count != 2 || got[maxAlike].Source.Glob != "mutex:*" {
		t.Errorf("the sources are %+v", got)
	}
}
