package replio

import (
	"strconv"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// This file has the commands for a node's write counter. Package backend raises it.

// BeginCounter is the script that sets the counter KEYS[1] to ARGV[1] unless it is higher, and KEYS[2] to ARGV[2]. The PERSIST changes
// nothing, but a full server then accepts the writes.
const BeginCounter = `redis.call('PERSIST', KEYS[1])
redis.call('SET', KEYS[2], ARGV[2])
if (tonumber(redis.pcall('GET', KEYS[1])) or 0) < tonumber(ARGV[1]) then redis.call('SET', KEYS[1], ARGV[1]) end
return 1`

// counterCommands has an example of each command with which proxies raise the counter.
var counterCommands = [][]string{
	{"EVAL", "return", "1", state.CounterKey},
	{"MULTI"},
	{"EXEC"},
	{"INCR", state.CounterKey},
	{"PERSIST", state.CounterKey},
}

// readCounter returns the value of the counter, or 0 if it is missing or no number.
func readCounter(ask remote.Asker) (int64, error) {
	text, err := ask.Text("GET", state.CounterKey)
	counter, _ := strconv.ParseInt(text, 10, 64)
	return counter, err
}

func checkCounter(ask remote.Asker, op replset.CheckCounter) (r replset.Result) {
	if !op.HasRights {
		if r.Unfit, r.Err = lacksOneOf(ask, counterCommands); !r.Unfit.IsZero() || r.Err != nil {
			return refusalAsUnfit(r)
		}
	}
	counter, err := readCounter(ask)
	if err != nil {
		return replset.Result{Err: err}
	}
	stated, err := ask.Text("GET", state.FormatKey) // reading also keeps both from being evicted
	return replset.Result{Err: err, Counts: counter >= state.CounterBase && stated != ""}
}

func (s *Servers) beginCounter(ask remote.Asker, op replset.BeginCounter) replset.Result {
	defer s.pin(op.Primary, op.RunID)()
	err := ask.Do("EVAL", BeginCounter, "2", state.CounterKey, state.FormatKey, strconv.FormatInt(state.CounterBase, 10), state.CountingStatement)
	return refusalAsUnfit(replset.Result{Err: err})
}

// refusalAsUnfit turns the error of a command that the server lacks or forbids into Result.Unfit.
func refusalAsUnfit(r replset.Result) replset.Result {
	if remote.IsRefusal(r.Err) {
		return replset.Result{Unfit: state.Condition{Code: state.RefusesInspection, Detail: r.Err.Error()}}
	}
	return r
}
