package command

import (
	"bytes"
	"math"

	"ringmain/resp"
)

// PlainWrite describes a write whose effect and reply need not depend on the former values of its keys. If a cache forgets these keys
// instead, it can still acknowledge the write. The zero value stands for any other command.
type PlainWrite struct {
	// Counts is set if the reply is the number of keys that existed. Otherwise, it is OK.
	Counts bool
	// accepts gets a request with a valid number of arguments.
	accepts func(args [][]byte) bool
}

// plainWrites has all plain writes, by name.
var plainWrites = map[string]PlainWrite{
	"set":     {accepts: hasAtMostTTL},
	"setex":   {accepts: func(args [][]byte) bool { return isTime(args[2], 1, maxSeconds) }},
	"psetex":  {accepts: func(args [][]byte) bool { return isTime(args[2], 1, maxMilliseconds) }},
	"mset":    {accepts: EachKeyHasValue},
	"del":     {Counts: true, accepts: func([][]byte) bool { return true }},
	"unlink":  {Counts: true, accepts: func([][]byte) bool { return true }},
	"expire":  {Counts: true, accepts: func(args [][]byte) bool { return len(args) == 3 && isTime(args[2], -maxSeconds, maxSeconds) }},
	"pexpire": {Counts: true, accepts: func(args [][]byte) bool { return len(args) == 3 && isTime(args[2], -maxMilliseconds, maxMilliseconds) }},
}

// Servers refuse a time that overflows when they add their clock to it. These limits leave room for any clock.
const (
	maxMilliseconds = math.MaxInt64 - 1<<44
	maxSeconds      = maxMilliseconds / 1000
)

// PlainWrite reports whether a request is a plain write that no server refuses for its arguments. args is nil for a request
// with very many keys whose number of arguments was already checked.
func (c *Command) PlainWrite(args [][]byte) (w PlainWrite, ok bool) {
	w, ok = plainWrites[c.Name]
	if args == nil {
		ok = ok && c.Policy != Forward
	} else {
		ok = ok && c.ArityOK(len(args)) && w.accepts(args)
	}
	if !ok {
		return PlainWrite{}, false
	}
	return w, true
}

// hasAtMostTTL reports whether a SET has no option, or a single valid TTL.
func hasAtMostTTL(args [][]byte) bool {
	if len(args) != 5 {
		return len(args) == 3
	}
	is := func(option string) bool { return bytes.EqualFold(args[3], []byte(option)) }
	return (is("ex") || is("exat")) && isTime(args[4], 1, maxSeconds) || (is("px") || is("pxat")) && isTime(args[4], 1, maxMilliseconds)
}

func isTime(arg []byte, least, most int64) bool {
	n, ok := resp.ParseInteger(arg)
	return ok && least <= n && n <= most
}
