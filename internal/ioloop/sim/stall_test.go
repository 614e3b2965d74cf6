package sim_test

import (
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
)

func TestStalledLoopHandlesTimersAndInputInEitherOrder(t *testing.T) {
	orders := map[string]bool{}
	for seed := range 20 {
		s, order := newScene(t, seed), ""
		client, _ := s.connect()
		s.onData = func(*recorder, []byte) { order += "input," }
		s.server.After(time.Second, func() { order += "timer," })
		s.server.Stall(2 * time.Second)
		s.server.Stall(time.Second) // does not shorten it
		s.server.Resume()           // does not end it
		client.conn.Write([]byte("x"))
		late := s.dial(time.Minute)
		if s.pass(1999 * time.Millisecond); order != "" || late.conn == nil {
			t.Fatalf("seed %d: during the stall, the loop has handled %q, and a dial has got %v", seed, order, late.conn)
		}
		s.pass(time.Second)
		orders[order] = true
	}
	if len(orders) != 2 || !orders["input,timer,"] || !orders["timer,input,"] {
		t.Errorf("the orders are %v", orders)
	}
}

func TestStallInHandlerDelaysTheEndOfTheIteration(t *testing.T) {
	eachSeed(t, func(s *scene, _ int) {
		var began, ended time.Time
		s.onData = func(r *recorder, _ []byte) {
			began = s.server.Now()
			r.conn.Write([]byte("reply"))
			s.server.AtEnd(func() { ended = s.server.Now() })
			s.server.Stall(time.Second)
		}
		client, _ := s.connect()
		client.conn.Write([]byte("x"))
		if s.pass(time.Second); len(client.got) > 0 || !ended.IsZero() {
			t.Fatal("the iteration of a stalled loop has ended")
		}
		s.wait("the reply arrives", func() bool { return string(client.got) == "reply" })
		if !ended.Equal(began) {
			t.Fatalf("the iteration has begun at %v, and ends at %v", began, ended)
		}
	})
}

func TestCrashEndsAStall(t *testing.T) {
	w := sim.New(1)
	loop, runs := w.NewLoop("host"), false
	loop.Stall(time.Hour)
	loop.Crash()
	loop.Post(func() { runs = true })
	if !w.RunUntil(func() bool { return runs }, time.Second) {
		t.Error("the next process stands still")
	}
}
