package remote

import (
	"errors"
	"slices"
)

// Pipeline sends the Args of some calls to database 0 of one server, in their order and without waiting in between. It returns when each
// has its Reply or Err.
type Pipeline func(calls []Call)

// ReadAhead sends questions that change nothing in one round trip, and returns an Asker that has their answers. Between machines that
// stall, each round trip can cost a whole stall.
//
// The Asker passes on the answers in their order, and may skip some. From the first command that is not among the rest, it sends
// each with ask. So no answer is older than the one before. Only one goroutine may use it.
func (ask Asker) ReadAhead(send Pipeline, questions [][]string) Asker {
	calls := make([]Call, len(questions))
	for k, args := range questions {
		calls[k].Args = args
	}
	send(calls)
	return func(args ...string) ([]byte, error) {
		k := slices.IndexFunc(calls, func(sent Call) bool { return slices.Equal(sent.Args, args) })
		if k < 0 || errors.Is(calls[k].Err, ErrNoPermit) { // ask waits for the next permit
			calls = nil
			return ask(args...)
		}
		answered := calls[k]
		calls = calls[k+1:]
		return answered.Reply, answered.Err
	}
}
