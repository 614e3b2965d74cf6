package voting

import (
	"cmp"
	"strconv"
	"time"
)

// Starting a script and checking its guard cost a server more than taking a lock or changing a counter. So the calls of one iteration wait until
// its end, and those with the same script share a request: a batch.

// maxBatchKeys limits the keys of a batch, and thereby its time on the server and the size of its reply.
const maxBatchKeys = 64

// batched returns the body of Script.Batch. KEYS has the keys of all calls. For each call, ARGV has the number of its keys, the
// number of its arguments, and these arguments. For each call, the reply has the number of its values, and these values.
func batched(body string) string {
	return "local function one(KEYS, ARGV)\n" + body + `
end
local keys, args, unpack = KEYS, ARGV, unpack
local reply, size, key, arg = {}, 0, 1, 1
while args[arg] do
  local nextKey, nextArg = key + args[arg], arg + 2 + args[arg+1]
  local values = one({unpack(keys, key, nextKey-1)}, {unpack(args, arg+2, nextArg-1)})
  reply[size+1] = #values
  for i = 1, #values do reply[size+1+i] = values[i] end
  size, key, arg = size + 1 + #values, nextKey, nextArg
end
return reply`
}

// queuedCall is a call that waits for the end of the iteration.
type queuedCall struct {
	Call
	done func(Answer)
}

// enqueue keeps a call for sendQueued.
func (s *server) enqueue(c Call, done func(Answer)) {
	c.Era = cmp.Or(c.Era, s.q.era)
	if s.queued = append(s.queued, queuedCall{c, done}); len(s.queued) == 1 {
		s.q.AtEnd(s.sendQueued)
	}
}

// sendQueued checks each call again, because a request carries the identity and the settings that the server has by now.
func (s *server) sendQueued() {
	calls := s.queued
	s.queued = nil // for the calls that the answers cause
	allowed := calls[:0]
	for _, c := range calls {
		if s.admit(c.Call, c.done) {
			allowed = append(allowed, c)
		}
	}
	if len(allowed) == 1 {
		s.sendBatch(allowed)
		return
	}
	for _, batch := range formBatches(allowed) {
		s.sendBatch(batch)
	}
}

// formBatches groups calls that have the same script and time limit. Calls on the same key keep their order, so that a lock is not
// refused because its release comes later. A call without keys stays alone.
func formBatches(calls []queuedCall) (batches [][]queuedCall) {
	type sort struct {
		script *Script
		within time.Duration
	}
	var sizes []int                              // the number of keys in each batch
	latest := map[sort]int{}                     // the last batch of each sort
	usedIn := make(map[string]int, 2*len(calls)) // the last batch with each key
	for _, c := range calls {
		at, joins := latest[sort{c.Script, c.Within}]
		joins = joins && len(c.Keys) > 0 && sizes[at] > 0 && sizes[at]+len(c.Keys) <= maxBatchKeys
		for _, key := range c.Keys {
			joins = joins && usedIn[key] <= at
		}
		if !joins {
			at, batches, sizes = len(batches), append(batches, nil), append(sizes, 0)
			latest[sort{c.Script, c.Within}] = at
		}
		batches[at], sizes[at] = append(batches[at], c), sizes[at]+len(c.Keys)
		for _, key := range c.Keys {
			usedIn[key] = at
		}
	}
	return batches
}

// sendBatch sends calls that admit has accepted in one request.
func (s *server) sendBatch(calls []queuedCall) {
	first := calls[0]
	if len(calls) == 1 {
		s.q.call(s, first.Call, first.done)
		return
	}
	keys, args := make([]string, 0, len(calls)*len(first.Keys)), make([]string, 0, len(calls)*(2+len(first.Args)))
	for _, c := range calls {
		keys = append(keys, c.Keys...)
		args = append(append(args, strconv.Itoa(len(c.Keys)), strconv.Itoa(len(c.Args))), c.Args...)
	}
	s.q.call(s, Call{Script: first.Script.Batch, Keys: keys, Args: args, Within: first.Within, Era: first.Era}, func(a Answer) {
		if a.Outcome == NotDone && s.disputes(keys) { // the settings have just changed, which need not concern all keys
			for _, c := range calls {
				s.q.Call(c.Call, c.done)
			}
			return
		}
		for i, own := range splitAnswer(a, len(calls)) {
			calls[i].done(own)
		}
	})
}

// splitAnswer returns the answer for each call of a batch. If the values do not fit the calls, all outcomes are Unknown.
func splitAnswer(a Answer, calls int) []Answer {
	answers := make([]Answer, 0, calls)
	rest := a.Values
	for len(answers) < calls && len(rest) > 0 && rest[0].Int >= 0 && rest[0].Int < int64(len(rest)) {
		end := 1 + int(rest[0].Int)
		answers, rest = append(answers, Answer{Outcome: Done, Values: rest[1:end:end]}), rest[end:]
	}
	if len(answers) == calls && len(rest) == 0 {
		return answers
	}
	if a.Outcome == Done {
		a = Answer{Outcome: Unknown, Reason: unexpectedAnswer}
	}
	answers = answers[:calls]
	for i := range answers {
		answers[i] = a
	}
	return answers
}
