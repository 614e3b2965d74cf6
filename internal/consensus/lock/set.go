package lock

import (
	"bytes"
	"strings"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/resp"
)

// setOptions are the options of a SET.
type setOptions struct {
	nx, xx, get, keepTTL bool
	ifeq                 []byte // nil if not given
	other                string // a condition that locks do not support
	unit                 string // EX, PX, EXAT, PXAT or ""
	value                []byte // the argument after EX, PX, EXAT or PXAT
}

// parseSet parses the options of SET as Redis 8.4 does. ok is false if there is a syntax error.
func parseSet(options [][]byte) (o setOptions, ok bool) {
	for len(options) > 0 {
		used := o.add(options)
		if used == 0 {
			return o, false
		}
		options = options[used:]
	}
	return o, true
}

// hasCondition reports whether one of the options makes the SET depend on the key's current value.
func (o *setOptions) hasCondition() bool { return o.nx || o.xx || o.ifeq != nil || o.other != "" }

// add reads the first option. used is the number of arguments that belong to this option, or 0 if there is a syntax
// error.
func (o *setOptions) add(options [][]byte) (used int) {
	word := strings.ToUpper(string(options[0]))
	switch word {
	case "NX":
		if o.hasCondition() && !o.nx {
			return 0
		}
		o.nx = true
	case "XX":
		if o.hasCondition() && !o.xx {
			return 0
		}
		o.xx = true
	case "GET":
		o.get = true
	case "KEEPTTL":
		if o.unit != "" {
			return 0
		}
		o.keepTTL = true
	default:
		if len(options) == 1 || !o.addPair(word, options[1]) {
			return 0
		}
		return 2
	}
	return 1
}

// addPair reads an option that has an argument. It returns false if there is a syntax error.
func (o *setOptions) addPair(word string, argument []byte) bool {
	switch word {
	case "IFEQ", "IFNE", "IFDEQ", "IFDNE":
		if o.hasCondition() {
			return false
		}
		if word == "IFEQ" {
			o.ifeq = append([]byte{}, argument...)
		} else {
			o.other = word
		}
		return true
	case "EX", "PX", "EXAT", "PXAT":
		if o.unit != "" || o.keepTTL {
			return false
		}
		o.unit, o.value = word, argument
		return true
	}
	return false
}

// set executes SET. SET key token NX takes the lock, and SET key token XX or IFEQ token extends it.
func (c *command) set() (cancel func()) {
	o, ok := parseSet(c.Args[3:])
	if !ok {
		return c.fail(misfit.AsInRedis(resp.TextSyntax))
	}
	token := c.Args[2]
	switch {
	case o.other != "":
		return c.refuse("SET " + o.other)
	case o.get:
		return c.refuse("SET GET")
	case o.keepTTL:
		return c.refuse("SET KEEPTTL")
	case !o.hasCondition():
		return c.refuse("SET without NX, XX or IFEQ")
	case o.ifeq != nil && !bytes.Equal(o.ifeq, token):
		return c.refuse("SET IFEQ with a different new value")
	}
	ttl, err := c.setTTL(o)
	if err == nil {
		err = c.invalid(token, ttl)
	}
	if err != nil {
		return c.fail(err)
	}
	r, reply := c.request(token, ttl), c.answer(func(r Result) []byte { return okOrNull(r.Verdict == Yes, c.Protocol) })
	if o.nx {
		return c.e.Acquire(r, reply)
	}
	return c.e.Extend(r, func(result Result) {
		if o.xx && result.Verdict == No {
			c.answerNotHeld(r)
			return
		}
		reply(result)
	})
}

// answerNotHeld answers a SET XX whose token does not hold the lock. Redis would replace another holder, and nil would claim that there
// is none, so that is an error. The refusals of the extension do not tell: they can come from what a failed attempt has left on a minority.
func (c *command) answerNotHeld(r Request) {
	c.e.queryBy(c.e.scheduleUrgent, r, func(states []State, err *misfit.Error) {
		switch {
		case err != nil:
			c.fail(err)
		case states[0].Held && states[0].Token != r.Token:
			c.refuse("SET XX with another token than the holder's")
		default:
			c.done(resp.AppendNull(nil, c.Protocol), nil)
		}
	})
}

// setTTL returns the TTL from the options of a SET. If the options contain no TTL, the result is the pattern's default
// TTL.
func (c *command) setTTL(o setOptions) (ttl time.Duration, err *misfit.Error) {
	if o.unit == "" {
		if c.pattern.DefaultTTL == 0 {
			return 0, c.needTTL()
		}
		return c.pattern.DefaultTTL, nil
	}
	n, ok := parseNumber(o.value)
	if !ok {
		return 0, misfit.AsInRedis(resp.TextNotInteger)
	}
	unit := time.Millisecond
	if o.unit[0] == 'E' { // EX or EXAT
		unit = time.Second
	}
	if ttl, ok = multiply(n, unit); !ok {
		return 0, invalidExpiry(c.Name)
	}
	if strings.HasSuffix(o.unit, "AT") {
		ttl = (ttl - c.e.clock.Now().Wall).Truncate(time.Millisecond)
	}
	return ttl, nil
}
