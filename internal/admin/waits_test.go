package admin

import (
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
)

func TestLatestOutageOfAnyLoopIsShownForAWhile(t *testing.T) {
	began := time.Unix(1000, 0)
	ended := began.Add(time.Second)
	var sum metric.Waited
	sum.Add(&metric.Waited{Latest: &metric.Outage{Began: began, Ended: ended, Ends: [metric.WaitEnds]uint64{4, 2, 1}, Longest: time.Second}})
	sum.Add(&metric.Waited{Latest: &metric.Outage{Began: began, Ended: began, Ends: [metric.WaitEnds]uint64{1}}})
	want := api.Outage{Began: began, Ended: ended, Commands: 7, LongestSeconds: 1, Failed: 1, Forgotten: 2}
	if got := outageOf(sum.Latest, ended.Add(outageShown)); got == nil || *got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := outageOf(sum.Latest, ended.Add(outageShown+time.Second)); got != nil {
		t.Errorf("an old outage is shown: %+v", got)
	}
}
