package app

import (
	"testing"
	"time"
)

func TestPausesGrowWithTheAgeOfARefusal(t *testing.T) {
	first := time.Unix(1e9, 0)
	for _, c := range []struct {
		outlook         outlook
		age, took, want time.Duration
	}{
		{mayPass, 0, 0, 5 * time.Second},
		{mayPass, 5 * time.Minute, time.Second, 30 * time.Second},
		{mayPass, 24 * time.Hour, time.Second, time.Minute},
		{mayPass, time.Hour, 10 * time.Minute, 10 * time.Minute},
		{awaitsQuorum, time.Hour, 6 * time.Second, 5 * time.Second},
	} {
		now := first.Add(c.age)
		if next, _ := (retries{refusedSince: first}).after(c.outlook, "cause", now.Add(-c.took), now); next.due.Sub(now) != c.want {
			t.Errorf("%+v: the pause is %v", c, next.due.Sub(now))
		}
	}
}

func TestFurtherAttemptsOnlyLogANewCauseOnceAMinute(t *testing.T) {
	var state retries
	for _, step := range []struct {
		second int64
		cause  string
		want   bool
	}{{0, "a", true}, {5, "a", false}, {10, "b", false}, {60, "b", true}, {65, "c", false}, {600, "b", false}, {605, "a", true}} {
		now, isNews := time.Unix(1e9+step.second, 0), false
		if state, isNews = state.after(mayPass, step.cause, now, now); isNews != step.want {
			t.Errorf("%+v: logged: %v", step, isNews)
		}
	}
}
