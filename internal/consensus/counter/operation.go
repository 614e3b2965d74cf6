package counter

import (
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/resp"
)

// op is the kind of an operation.
type op uint8

const (
	opAdd op = iota // INCR, DECR, INCRBY and DECRBY; arg is the number to add
	opSet           // SET and similar commands; arg is the new value
	opDelete
	opCopy  // for repairs: changes nothing, but makes the servers accept the current state again
	opSwap  // replaces the text of the register (see texts.go), if arg is the current revision of this text
	opAdopt // gives the value arg to a counter that was never changed, see ordinary.go
	// The following operations only read.
	opGet
	opExists
	opType
	opLen
	opTTL     // TTL and PTTL
	opLoad    // returns the text and its revision
	opInspect // like opGet, but the result for a deleted counter is a status
)

// reads reports whether an operation of this kind changes nothing.
func (o op) reads() bool { return o >= opGet }

// condition is an option of SET. It decides whether opSet changes the counter.
type condition uint8

const (
	always    condition = iota
	ifMissing           // NX
	ifExists            // XX
)

// replyForm is the form of the reply to opSet and opDelete.
type replyForm uint8

const (
	replyOK    replyForm = iota // OK, or null if the operation had no effect
	replyCount                  // 1, or 0 if the operation had no effect
	replyOld                    // the previous value
)

// operation is a pending operation on one counter.
type operation struct {
	op        op
	when      condition
	replyForm replyForm
	protocol  uint8
	answered  bool // the client has already got a reply, but the operation is still in the batch
	arg       int64
	text      string         // the new text, for opSwap
	since     voting.Instant // time of arrival
	// Exactly one of the functions done and onResult is set. done gets the encoded reply, and onResult gets the
	// result.
	done     misfit.ReplyFunc
	onResult func(result)
}

// kind is the type of a reply.
type kind uint8

const (
	isInt kind = iota
	isBulk
	isNull
	isStatus
	isError
)

// result is the result of an operation.
type result struct {
	kind  kind
	cause misfit.Cause // for isError
	n     int64        // for isInt and isBulk
	text  string       // for isStatus and isError, and for the operation opLoad
}

// apply executes the operation on the value v. It returns the new value, and the result for the client.
func (o *operation) apply(v value) (after value, r result) {
	switch o.op {
	case opAdd:
		sum := v.n + o.arg
		if (o.arg > 0) != (sum > v.n) && o.arg != 0 {
			return v, refusal(misfit.None, "ERR increment or decrement would overflow")
		}
		return value{n: sum, exists: true}, result{n: sum}
	case opSet:
		if o.when == ifMissing && v.exists || o.when == ifExists && !v.exists {
			return v, o.outcome(v, false)
		}
		return value{n: o.arg, exists: true}, o.outcome(v, true)
	case opSwap:
		if v.n != o.arg {
			return v, result{}
		}
		return value{n: v.n + 1, exists: true}, result{n: v.n + 1}
	case opDelete:
		return value{deleted: v.exists || v.deleted}, o.outcome(v, v.exists)
	case opAdopt:
		if v != (value{}) {
			return v, result{}
		}
		return value{n: o.arg, exists: true}, result{n: 1}
	case opInspect:
		if v.deleted {
			return v, result{kind: isStatus}
		}
		return v, oldValue(v)
	case opExists:
		return v, result{n: oneIf(v.exists)}
	case opType:
		if v.exists {
			return v, result{kind: isStatus, text: "string"}
		}
		return v, result{kind: isStatus, text: "none"}
	case opLen:
		if v.exists {
			return v, result{n: int64(len(strconv.FormatInt(v.n, 10)))}
		}
		return v, result{}
	case opTTL:
		return v, result{n: oneIf(v.exists) - 2} // -1: no TTL, -2: no such key
	default:
		return v, oldValue(v)
	}
}

// outcome returns the result of opSet or opDelete. previous is the value before the operation. effect is false
// if the operation has changed nothing.
func (o *operation) outcome(previous value, effect bool) result {
	switch {
	case o.replyForm == replyOld:
		return oldValue(previous)
	case o.replyForm == replyCount:
		return result{n: oneIf(effect)}
	case effect:
		return result{kind: isStatus, text: "OK"}
	}
	return result{kind: isNull}
}

// oldValue returns the value v as a result, or null if the counter does not exist.
func oldValue(v value) result {
	if !v.exists {
		return result{kind: isNull}
	}
	return result{kind: isBulk, n: v.n}
}

// oneIf returns 1 if b is true, and otherwise 0.
func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// append appends the encoded reply.
func (r result) append(dst []byte, protocol int) []byte {
	switch r.kind {
	case isInt:
		return redcon.AppendInt(dst, r.n)
	case isBulk:
		return redcon.AppendBulkInt(dst, r.n)
	case isNull:
		return resp.AppendNull(dst, protocol)
	case isStatus:
		return redcon.AppendString(dst, r.text)
	}
	return redcon.AppendError(dst, r.text)
}

// uncertain is the first word of an error about an operation that may have been executed.
const uncertain = "UNCERTAIN"

// reply calls one of the operation's callbacks: onResult with the result r, or done with the encoded reply. It
// appends the encoded reply to buf, and returns the longer buf. In this way, the replies to a whole batch can
// share one allocation.
func (o *operation) reply(buf []byte, r result) []byte {
	if o.onResult != nil {
		o.onResult(r)
		return buf
	}
	from := len(buf)
	buf = r.append(buf, int(o.protocol))
	o.done(buf[from:len(buf):len(buf)], r.err())
	return buf
}

// refusal returns an error as a result. text begins with its code.
func refusal(cause misfit.Cause, text string) result {
	return result{kind: isError, cause: cause, text: text}
}

// failure is for errors without a declared cause, such as NOQUORUM.
func failure(text string) result { return refusal(misfit.Undeclared(text), text) }

// err returns nil unless r is an error.
func (r result) err() *misfit.Error {
	if r.kind != isError {
		return nil
	}
	return &misfit.Error{Cause: r.cause, Text: r.text}
}
