package fleet

import (
	"testing"
	"time"
)

func TestSilenceCountsFromTheOldestOpenRequest(t *testing.T) {
	const address = "10.0.0.1:6379"
	heard, addresses := hearings{}, map[string]bool{address: true}
	expect := func(what string, now, want time.Duration) {
		t.Helper()
		if got := heard.silenceOf(address, now); got != want {
			t.Errorf("%s: the silence is %v, want %v", what, got, want)
		}
	}
	heard.ask(addresses, time.Second)
	heard.ask(addresses, 2*time.Second)
	expect("no answer", 3*time.Second, 2*time.Second)
	heard.answer(notice{address: address, asked: time.Second})
	expect("a late answer", 3*time.Second, time.Second)
	heard.answer(notice{address: address, asked: 2 * time.Second})
	expect("this process stands still", time.Minute, 0)
	for round := range time.Duration(10 * maxOpen) {
		heard.ask(addresses, time.Minute+round*askInterval)
	}
	expect("a long silence", time.Hour, time.Hour-time.Minute)
	if open := len(heard[address].open); open > maxOpen {
		t.Errorf("it remembers %d requests", open)
	}
}

func TestOnlyATroubledRoundWakesItsReaderForEachAnswer(t *testing.T) {
	b := inbox{arrived: make(chan struct{}, 1), round: time.Hour}
	for _, round := range []struct {
		what           string
		after          time.Duration
		answers, wakes int
	}{
		{"calm", askInterval, 3, 1},
		{"one server is silent", askInterval, 2, 0},
		{"after that", askInterval, 3, 3},
		{"calm again", askInterval, 3, 1},
		{"after a standstill", time.Second, 3, 3},
	} {
		b.begin(b.round+round.after, 3)
		wakes := 0
		for range round.answers {
			if b.add(notice{asked: b.round}); len(b.arrived) > 0 {
				<-b.arrived
				wakes++
			}
		}
		if notices, isComplete := b.take(); wakes != round.wakes || len(notices) != round.answers || isComplete != (round.answers == 3) {
			t.Errorf("%s: %d wake-ups for %d answers; the round is complete: %v", round.what, wakes, len(notices), isComplete)
		}
	}
}

func TestPermitsThatArriveTooLateMakeCommandsWaitForALimitedTime(t *testing.T) {
	const limit = 5 * time.Second
	var l lapse
	now := time.Hour
	if l.renew(now+fleetPermit, now, limit); l.since != now+fleetPermit {
		t.Errorf("a permit is overdue %v after its end", l.since-now-fleetPermit)
	}
	now += 3 * time.Second
	if l.renew(l.until, now, limit); l.since != l.until {
		t.Error("the wait begins again without an answer")
	}
	for began := now; now < began+2*limit; now += time.Second {
		l.renew(now-time.Second, now, limit)
		if want := min(now, began+limit); l.since != want {
			t.Errorf("after %v, the permit is overdue since %v, want %v", now-began, l.since-began, want-began)
		}
	}
}
