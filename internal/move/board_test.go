package move

import (
	"testing"
	"time"
)

func TestWorkIsSpreadOverTheTimeThatTheRateDemands(t *testing.T) {
	b := &Board{Configured: func() int { return 1000 }}
	now := time.Hour
	for range 50 {
		now += b.Spend(100, now, 0)
	}
	if took := now - time.Hour; took != 5*time.Second {
		t.Errorf("5,000 keys take %v", took)
	}
	if pause := b.Spend(100, now+time.Hour, 10*time.Millisecond); pause != 90*time.Millisecond {
		t.Errorf("after an idle hour, the pause is %v", pause)
	}
}

func TestOrdersEndWithTheirMove(t *testing.T) {
	b, unlimited := &Board{Configured: func() int { return 1000 }}, 0
	order := Order{Cancel: true, Rate: &unlimited}
	expect := func(when string, cancelled bool, rate int) {
		t.Helper()
		if b.Cancelled() != cancelled || b.Status().Rate != rate {
			t.Errorf("%s: cancelled is %v, and the rate %d", when, b.Cancelled(), b.Status().Rate)
		}
	}
	b.Steer(order)
	b.Begin("add b", time.Time{})
	expect("after an order without a move", false, 1000)
	b.Steer(order)
	expect("during the move", true, 0)
	b.Update(func(s *Status) { s.Phase = Cancelled })
	expect("after its end", false, 1000)
}
