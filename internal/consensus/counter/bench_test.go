package counter

import (
	"fmt"
	"testing"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// delayedServers are servers whose answers the test releases, so that commands can arrive in the meantime.
type delayedServers struct {
	*reliableServers
	answers []func()
}

func (s *delayedServers) Call(c voting.Call, done func(voting.Answer)) {
	s.answers = append(s.answers, func() { s.reliableServers.Call(c, done) })
}

// answer lets the servers answer all requests, also those that follow from their answers.
func (s *delayedServers) answer() {
	for len(s.answers) > 0 {
		s.answerPending()
	}
}

// answerPending lets the servers answer the requests that have been sent so far.
func (s *delayedServers) answerPending() {
	pending := s.answers
	s.answers = nil
	for _, answer := range pending {
		answer()
	}
}

// BenchmarkIncr measures an INCR without network and servers: with several clients on one key, and with many keys.
func BenchmarkIncr(b *testing.B) {
	for _, load := range []struct{ keys, clients int }{{1, 1}, {1, 64}, {1000, 1000}} {
		b.Run(fmt.Sprintf("keys=%d/clients=%d", load.keys, load.clients), func(b *testing.B) {
			f := newFixture(3)
			s := &delayedServers{reliableServers: f.reliableServers}
			f.engine.servers = s
			var commands []voting.Command
			for i := range load.keys {
				commands = append(commands, command(fmt.Sprintf("incr k%d", i)))
			}
			replies := 0
			done := func([]byte, *misfit.Error) { replies++ }
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				f.engine.Do(commands[i%load.keys], done)
				if i%load.clients == load.clients-1 {
					s.answer()
				}
			}
			s.answer()
			b.ReportMetric(float64(f.engine.Stats().Rounds)/float64(replies), "rounds/op")
		})
	}
}
