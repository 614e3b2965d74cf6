package counter

import (
	"math"
	"slices"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/dbkey"
	"ringmain/resp"
)

// Do executes a command; see voting.Engine. cancel is always nil, because commands are executed even if the client
// disconnects. c.Args and c.Keys are only used during the call.
func (e *Engine) Do(c voting.Command, done misfit.ReplyFunc) (cancel func()) {
	p := &e.patterns[c.Pattern]
	o, perKey, err := parse(&c, p)
	if err != nil {
		done.Fail(err)
		return nil
	}
	for _, k := range c.Keys {
		if !IsName(c.Args[k]) {
			done.Fail(misfit.Other.Errorf("the name of a counter is longer than 1024 bytes"))
			return nil
		}
	}
	o.protocol, o.done = uint8(c.Protocol), done
	if !perKey {
		e.submit(e.register(c.Args[c.Keys[0]]), p, o)
		return nil
	}
	j := &joinedReply{results: make([]result, len(c.Keys)), pending: len(c.Keys), list: c.Name == "mget", writes: !o.op.reads(),
		protocol: c.Protocol, done: done}
	for i, k := range c.Keys {
		o.done, o.onResult = nil, func(r result) { j.add(i, r) }
		e.submit(e.register(c.Args[k]), p, o)
	}
	return nil
}

// IsName reports whether a result of dbkey.Name is short enough for a counter.
func IsName[T dbkey.Text](name T) bool { return len(dbkey.Key(name)) <= maxKeyLen }

// register returns the name of the register that stores a client's key. The result is valid until the next call.
func (e *Engine) register(key []byte) []byte {
	e.name = append(append(e.name[:0], clientRegister...), key...)
	return e.name
}

// Allows has the names of the supported commands, for error messages.
const Allows = "INCR, DECR, INCRBY, DECRBY, GET, MGET, SET without a TTL, SETNX, GETSET, GETDEL, DEL, UNLINK, EXISTS, TYPE, STRLEN, TTL and PTTL"

// parse converts a command to an operation. If perKey is true, the caller must execute this operation on each key
// separately, and combine the results.
func parse(c *voting.Command, p *Pattern) (o operation, perKey bool, err *misfit.Error) {
	args := c.Args
	arity := 2 // the number of arguments, including the command's name; a negative arity such as -2 means at least 2
	switch c.Name {
	case "incr":
		o.arg = 1
	case "decr":
		o.arg = -1
	case "incrby", "decrby", "getset", "setnx":
		arity = 3
		if len(args) == arity {
			err = parseWithInteger(&o, c.Name, args[2])
		}
	case "set":
		arity = -3
		if len(args) >= 3 {
			err = parseSet(&o, args)
		}
	case "get":
		o.op = opGet
	case "mget":
		o.op, arity, perKey = opGet, -2, true
	case "getdel":
		o.op, o.replyForm = opDelete, replyOld
	case "del", "unlink":
		o.op, o.replyForm, arity, perKey = opDelete, replyCount, -2, true
	case "exists":
		o.op, arity, perKey = opExists, -2, true
	case "type":
		o.op = opType
	case "strlen":
		o.op = opLen
	case "ttl", "pttl":
		o.op = opTTL
	default:
		return o, false, misfit.Unsupported.Errorf("'%s' is not supported on counter keys (%s): they allow %s", c.Name, p.Name, Allows)
	}
	if n := len(args); arity > 0 && n != arity || n < -arity {
		return o, false, misfit.AsInRedis(resp.TextWrongArity(c.Name))
	}
	perKey = perKey && (len(c.Keys) > 1 || c.Name == "mget") // MGET returns a list even for one key
	return o, perKey, err
}

// parseWithInteger parses a command that has a key and an integer as its arguments.
func parseWithInteger(o *operation, name string, arg []byte) *misfit.Error {
	var isInteger bool
	o.arg, isInteger = resp.ParseInteger(arg)
	switch {
	case name == "getset":
		o.op, o.replyForm = opSet, replyOld
	case name == "setnx":
		o.op, o.replyForm, o.when = opSet, replyCount, ifMissing
	case name == "decrby" && isInteger && o.arg == math.MinInt64:
		return misfit.AsInRedis("ERR decrement would overflow")
	case name == "decrby":
		o.arg = -o.arg
	}
	return o.integerError(isInteger)
}

// integerError refuses an argument that is no integer. Redis would store any value, but increments only by integers, too.
func (o *operation) integerError(isInteger bool) *misfit.Error {
	switch {
	case isInteger:
		return nil
	case o.op == opSet:
		return &misfit.Error{Cause: misfit.NotInteger, Text: resp.TextNotInteger}
	}
	return misfit.AsInRedis(resp.TextNotInteger)
}

// ttlOptions are the options of SET that set a TTL. The next argument is the TTL.
var ttlOptions = []string{"EX", "PX", "EXAT", "PXAT"}

// parseSet parses the options of SET. KEEPTTL has no effect, because counters have no TTL.
func parseSet(o *operation, args [][]byte) *misfit.Error {
	o.op = opSet
	ttl := false
	for i := 3; i < len(args); i++ {
		switch option := strings.ToUpper(string(args[i])); {
		case option == "NX" && o.when != ifExists:
			o.when = ifMissing
		case option == "XX" && o.when != ifMissing:
			o.when = ifExists
		case option == "GET":
			o.replyForm = replyOld
		case option == "KEEPTTL" && !ttl:
		case slices.Contains(ttlOptions, option) && i+1 < len(args) && !ttl:
			ttl = true
			i++
		default:
			return misfit.AsInRedis(resp.TextSyntax)
		}
	}
	if ttl {
		return misfit.Expiry.Errorf("a TTL is not supported on counter keys, which never expire; keep rate limits in a pool: give them a pattern of their own with mode: owner, first in `counters`" +
			" (only for rate limits, because these keys then start over)")
	}
	var isInteger bool
	o.arg, isInteger = resp.ParseInteger(args[2])
	return o.integerError(isInteger)
}

// joinedReply collects the results of a command with several keys. Each key has its own register, so the command is
// executed on each key separately.
type joinedReply struct {
	results  []result
	pending  int
	list     bool // the reply is a list with the result for each key; if false, it is the sum of the results
	writes   bool // the command can change the keys
	protocol int
	done     misfit.ReplyFunc
}

// add stores the result for one key. After the last result, it sends the reply.
func (j *joinedReply) add(i int, r result) {
	j.results[i] = r
	if j.pending--; j.pending > 0 {
		return
	}
	j.done(j.reply())
}

func isUncertain(r *result) bool { return strings.HasPrefix(r.text, uncertain) }

// reply returns the encoded reply. If the command has failed for some keys, the reply is an error. This error is
// UNCERTAIN if the command has changed other keys, or may have changed them.
func (j *joinedReply) reply() ([]byte, *misfit.Error) {
	sum, done := int64(0), 0
	var failed *result
	for i := range j.results {
		r := &j.results[i]
		if r.kind != isError {
			sum, done = sum+r.n, done+1
			continue
		}
		if failed == nil || isUncertain(r) && !isUncertain(failed) { // the reply is UNCERTAIN if one of the results is
			failed = r
		}
	}
	switch {
	case failed != nil && j.writes && done > 0 && !isUncertain(failed):
		r := refusal(failed.cause, uncertain+" some of the keys were changed, others not: "+failed.text)
		return r.append(nil, j.protocol), r.err()
	case failed != nil:
		return failed.append(nil, j.protocol), failed.err()
	case !j.list:
		return result{n: sum}.append(nil, j.protocol), nil
	}
	reply := redcon.AppendArray(nil, len(j.results))
	for _, r := range j.results {
		reply = r.append(reply, j.protocol)
	}
	return reply, nil
}
