package history

import (
	"strconv"
	"strings"
	"time"
)

// outcome is what is known about the execution of a command.
type outcome int

const (
	done    outcome = iota
	unknown         // it may have been executed already, or may still be executed later
	refused         // it was not executed, and never will be
)

// outcomeOf returns the outcome that the reply to a command shows.
func outcomeOf(reply any) outcome {
	err, failed := reply.(error)
	switch {
	case !failed:
		return done
	case strings.HasPrefix(err.Error(), "UNCERTAIN"):
		return unknown
	}
	return refused
}

// addCall adds the reads and writes of a call.
func (e *events) addCall(c *Call) {
	o := outcomeOf(c.reply)
	if !c.exec {
		e.addCommand(c, o, c.commands[0], c.reply)
		return
	}
	replies, executed := c.reply.([]any)
	if o == done && !executed {
		o = refused // a watched key was changed
	}
	for _, w := range c.watched {
		if o == done {
			e.addValueRead(c, w.key, w.reply)
		}
	}
	for i, args := range c.commands {
		if o == done && i < len(replies) {
			e.addCommand(c, outcomeOf(replies[i]), args, replies[i])
		} else {
			e.addCommand(c, o, args, c.reply)
		}
	}
}

// addValueRead adds a read of a string.
func (e *events) addValueRead(c *Call, name string, reply any) {
	switch v := reply.(type) {
	case nil:
		e.addRead(c, name, nothing, "")
	case string:
		e.addRead(c, name, text, v)
	}
}

// addCommand adds the reads and writes of one command.
func (e *events) addCommand(c *Call, o outcome, args []string, reply any) {
	name := strings.ToUpper(args[0])
	if f := commands[name]; f != nil {
		f(e, c, o, args, reply)
	}
}

// commands are the supported commands. A test must not change keys with other commands.
var commands = map[string]func(e *events, c *Call, o outcome, args []string, reply any){
	"DECR": func(e *events, c *Call, o outcome, args []string, reply any) {
		e.addIncrement(c, o, args[1], -1, reply)
	},
	"DECRBY": func(e *events, c *Call, o outcome, args []string, reply any) {
		e.addIncrement(c, o, args[1], -atoi(args[2]), reply)
	},
	"DEL":      del,
	"EXISTS":   exists,
	"EXPIRE":   expire(time.Second),
	"FLUSHALL": flush,
	"FLUSHDB":  flush,
	"GET":      get,
	"GETDEL":   getDel,
	"GETSET":   getSet,
	"INCR":     func(e *events, c *Call, o outcome, args []string, reply any) { e.addIncrement(c, o, args[1], 1, reply) },
	"INCRBY": func(e *events, c *Call, o outcome, args []string, reply any) {
		e.addIncrement(c, o, args[1], atoi(args[2]), reply)
	},
	"KEYS":      list,
	"MGET":      mget,
	"MSET":      mset,
	"PERSIST":   func(e *events, c *Call, o outcome, args []string, _ any) { e.key(args[1]).keeps = true },
	"PEXPIRE":   expire(time.Millisecond),
	"PSETEX":    setFor(time.Millisecond),
	"PTTL":      ttl,
	"RANDOMKEY": func(e *events, c *Call, _ outcome, _ []string, reply any) { list(e, c, done, nil, []any{reply}) },
	"SCAN":      scan,
	"SET":       set,
	"SETEX":     setFor(time.Second),
	"SETNX":     setNX,
	"TOUCH":     exists,
	"TTL":       ttl,
	"TYPE":      typeOf,
	"UNLINK":    del,
}

func atoi(s string) int64 {
	n, _ := strconv.ParseInt(s, 10, 64)
	return n
}

func get(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addValueRead(c, args[1], reply)
	}
}

// mget adds a read for each key of an MGET.
func mget(e *events, c *Call, o outcome, args []string, reply any) {
	if values, ok := reply.([]any); ok && len(values) == len(args)-1 {
		for i, v := range values {
			e.addValueRead(c, args[i+1], v)
		}
	}
}

func getDel(e *events, c *Call, o outcome, args []string, reply any) {
	get(e, c, o, args, reply)
	e.addWrite(c, o, args[1], nothing, "")
}

func getSet(e *events, c *Call, o outcome, args []string, reply any) {
	get(e, c, o, args, reply)
	e.addWrite(c, o, args[1], text, args[2])
}

// setOptions are the supported options of SET.
type setOptions struct {
	nx, xx, get, keepTTL bool
	ttl                  time.Duration // 0 if there is no TTL
}

// parseSetOptions parses the words that follow the value in a SET.
func parseSetOptions(words []string) (o setOptions) {
	for i := 0; i < len(words); i++ {
		switch strings.ToUpper(words[i]) {
		case "NX":
			o.nx = true
		case "XX":
			o.xx = true
		case "GET":
			o.get = true
		case "KEEPTTL":
			o.keepTTL = true
		case "EX":
			i++
			o.ttl = time.Duration(atoi(words[i])) * time.Second
		case "PX":
			i++
			o.ttl = time.Duration(atoi(words[i])) * time.Millisecond
		}
	}
	return o
}

// set handles SET. If the reply shows whether the key existed, set also adds a read.
func set(e *events, c *Call, o outcome, args []string, reply any) {
	key, options := args[1], parseSetOptions(args[3:])
	if options.keepTTL {
		e.key(key).keeps = true
	}
	written := true
	switch {
	case o != done:
	case options.get: // the reply is the earlier value, or nil
		e.addValueRead(c, key, reply)
		existed := reply != nil
		refused := existed && options.nx || !existed && options.xx
		written = !refused
	case options.nx: // the reply is nil if the key existed
		written = reply != nil
		e.addExistence(c, key, !written)
	case options.xx: // the reply is nil if the key did not exist
		written = reply != nil
		e.addExistence(c, key, written)
	}
	if !written {
		return
	}
	w := e.addWrite(c, o, key, text, args[2])
	if options.ttl > 0 {
		e.addTTL(c, o, key, w, options.ttl)
	}
}

func setNX(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addExistence(c, args[1], reply == int64(0))
	}
	if o != done || reply == int64(1) {
		e.addWrite(c, o, args[1], text, args[2])
	}
}

// setFor handles SETEX and PSETEX. unit is the unit of the command's TTL.
func setFor(unit time.Duration) func(*events, *Call, outcome, []string, any) {
	return func(e *events, c *Call, o outcome, args []string, _ any) {
		w := e.addWrite(c, o, args[1], text, args[3])
		e.addTTL(c, o, args[1], w, time.Duration(atoi(args[2]))*unit)
	}
}

func mset(e *events, c *Call, o outcome, args []string, _ any) {
	for i := 1; i+1 < len(args); i += 2 {
		e.addWrite(c, o, args[i], text, args[i+1])
	}
}

// expire handles EXPIRE and PEXPIRE.
func expire(unit time.Duration) func(*events, *Call, outcome, []string, any) {
	return func(e *events, c *Call, o outcome, args []string, reply any) {
		if o == done {
			e.addExistence(c, args[1], reply == int64(1))
		}
		if o != done || reply == int64(1) {
			e.addTTL(c, o, args[1], nil, max(0, time.Duration(atoi(args[2]))*unit))
		}
	}
}

func ttl(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addExistence(c, args[1], reply != int64(-2))
	}
}

func typeOf(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addExistence(c, args[1], reply != "none")
	}
}

// addCount evaluates a reply that says how many of the keys exist. It adds reads only if all keys exist, or if none of
// them exists. Any other number does not show which of the keys exist.
func (e *events) addCount(c *Call, keys []string, reply any) {
	n, ok := reply.(int64)
	if !ok || n != 0 && n != int64(len(keys)) {
		return
	}
	for _, k := range keys {
		e.addExistence(c, k, n > 0)
	}
}

func exists(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addCount(c, args[1:], reply)
	}
}

// del handles DEL and UNLINK.
func del(e *events, c *Call, o outcome, args []string, reply any) {
	if o == done {
		e.addCount(c, args[1:], reply)
	}
	for _, k := range args[1:] {
		e.addWrite(c, o, k, nothing, "")
	}
}

// addIncrement handles INCR and similar commands. Their reply also shows the value that the key had before.
func (e *events) addIncrement(c *Call, o outcome, name string, by int64, reply any) {
	e.key(name).keeps = true
	n, ok := reply.(int64)
	if o != done || !ok {
		e.addWrite(c, o, name, number, "")
		return
	}
	if n == by {
		e.addRead(c, name, zero, "0")
	} else {
		e.addRead(c, name, text, strconv.FormatInt(n-by, 10))
	}
	e.addWrite(c, o, name, text, strconv.FormatInt(n, 10))
}

// flush handles FLUSHALL and FLUSHDB. Even if the client gets an error, some of the servers may have deleted their keys.
func flush(e *events, c *Call, o outcome, _ []string, _ any) {
	if o == refused {
		e.every.gaps = append(e.every.gaps, gap{start: c.start, notAfter: c.end})
		return
	}
	e.addWrite(c, o, everyKey, nothing, "")
}

// list adds a read for each key in a reply that is a list of keys, such as the reply to KEYS.
func list(e *events, c *Call, _ outcome, _ []string, reply any) {
	names, _ := reply.([]any)
	for _, n := range names {
		if name, ok := n.(string); ok {
			e.addRead(c, name, listed, "")
		}
	}
}

func scan(e *events, c *Call, o outcome, args []string, reply any) {
	if page, ok := reply.([]any); ok && len(page) == 2 {
		list(e, c, o, args, page[1])
	}
}
