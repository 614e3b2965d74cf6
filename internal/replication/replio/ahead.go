package replio

import (
	"context"

	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file lists the questions of the ops that a failover waits for, so that each op takes one round trip. A list that misses a
// question only costs time.

// inspectQuestions returns what inspect usually asks.
func inspectQuestions() [][]string {
	return [][]string{
		pollQuestion(true),
		{"GET", state.MarkerKey},
		append([]string{"EXISTS"}, state.CountingKeys...),
		{"GET", state.CounterKey},
		{"GET", state.NoticeKey},
		{"INFO", "keyspace", "commandstats"},
		{"PING"},
		pollQuestion(false),
	}
}

// reviewQuestions returns what a review usually begins with. The first one of a server asks more for its traits, before the past.
func reviewQuestions(known traits.Traits) [][]string {
	if known.RunID == "" {
		return traits.Questions()
	}
	return append(traits.Questions(), pastQuestion())
}

// ahead is at, for a caller that is going to ask some questions.
func (s *Servers) ahead(ctx context.Context, address string, questions [][]string) remote.Asker {
	ask := s.at(ctx, address)
	if s.Pipeline == nil || ctx.Err() != nil {
		return ask
	}
	return ask.ReadAhead(func(calls []remote.Call) { s.Pipeline(ctx, address, calls) }, questions)
}
