package simredis_test

import (
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/simredis"
)

func TestCostlyCommandsRunOneAfterTheOther(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		f.host.Cost = func([][]byte) time.Duration { return time.Second }
		first, second := f.dial(), f.dial()
		f.send(first, "INCR n", "INCR n")
		f.send(second, "PING")
		for seconds := 1; seconds <= 3; seconds++ {
			f.world.Run(time.Duration(seconds)*time.Second - 100*time.Millisecond)
			if n := f.host.Executed("incr") + f.host.Executed("ping"); n != seconds || seconds == 1 && (first.Pending() || second.Pending()) {
				f.Fatalf("in second %d, %d commands have begun, or one has its reply too early", seconds, n)
			}
		}
		f.expect(first, ":1\r\n:2\r\n")
		f.expect(second, "+PONG\r\n")
	})
}

func TestHandshakesRunOneAfterTheOther(t *testing.T) {
	eachSeed(t, simredis.Options{}, func(f *fixture) {
		f.host.HandshakeTime = time.Second
		peers := []*sim.Peer{f.dial(), f.dial(), f.dial()}
		for _, p := range peers {
			f.send(p, "PING")
		}
		for _, p := range peers {
			f.expect(p, "+PONG\r\n")
		}
		if took := f.world.Now(); took.Truncate(time.Second) != 3*time.Second {
			f.Fatalf("three handshakes take %v", took)
		}
	})
}
