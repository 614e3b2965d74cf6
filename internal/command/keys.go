package command

import (
	"math"
)

// FirstKey returns the first key of the request args, or nil if the request has no keys. The result
// is an element of args, and not a copy.
func (c *Command) FirstKey(args [][]byte) []byte {
	if c.firstKey > 0 && c.firstKey < len(args) {
		return args[c.firstKey]
	}
	it := c.KeyPositions(args)
	if i, ok := it.Next(); ok {
		return args[i]
	}
	return nil
}

// KeyPositions returns an iterator over the positions of all keys in the request args. Some
// commands have channels that select the server like keys do. The iterator also returns the
// positions of such channels:
//
//	for it := c.KeyPositions(args); ; {
//		i, ok := it.Next()
//		if !ok {
//			break
//		}
//		use(args[i])
//	}
//
// KeyPositions allocates no memory. The iterator returns the positions in the order of the
// KeySpecs. You can call KeyPositions even if the arity has not been checked. SORT can also read
// keys that it constructs with BY and GET. The iterator does not return these keys.
func (c *Command) KeyPositions(args [][]byte) KeyIterator {
	return KeyIterator{args: args, specs: c.Keys, step: 1, last: -1, optional: c.Flags&NoMandatoryKeys != 0}
}

// KeyIterator returns the positions of the keys in a request. Use KeyPositions to create a
// KeyIterator.
type KeyIterator struct {
	args       [][]byte
	specs      []KeySpec // the KeySpecs after the current one
	flags      KeyFlags  // the flags of the current KeySpec
	next, last int       // the positions of the next and the last key of the current KeySpec; if next > last, it has no more keys
	step       int
	optional   bool // set if a request without keys is valid
	invalid    bool // see Invalid
	emptyRange bool // set if a range of keys was empty
}

// Next returns the position of the next key. If there are no more keys, or if the request is
// invalid, ok is false.
func (it *KeyIterator) Next() (position int, ok bool) {
	for it.next > it.last {
		if len(it.specs) == 0 || it.invalid {
			return 0, false
		}
		it.begin(&it.specs[0])
		it.specs = it.specs[1:]
	}
	position = it.next
	it.next += it.step
	return position, true
}

// Writes reports whether the command can change the key that Next has returned.
func (it *KeyIterator) Writes() bool { return it.flags&(KeyRO|KeyNot) == 0 }

// Invalid reports whether the request is invalid, so that its keys cannot be found. Call it when Next has
// returned false. A request is invalid if a required keyword is missing. It is also invalid if an argument
// must say how many keys there are, but this number is negative or too high. Servers refuse such requests. If
// Invalid returns true, ignore all positions that Next has returned.
func (it *KeyIterator) Invalid() bool { return it.invalid }

// begin prepares the KeyIterator for the KeySpec s, so that Next returns the keys that s describes.
func (it *KeyIterator) begin(s *KeySpec) {
	n := len(it.args)
	it.step, it.flags = s.Step, s.Flags
	switch {
	case s.locate != nil:
		first, count := s.locate(it.args)
		it.invalid = count < 0
		it.step, it.next, it.last = 1, first, first+count-1
	case s.Find == FindRange:
		it.next, it.last = s.Begin, s.Begin+s.Last
		if s.Last < 0 {
			it.last = n + s.Last
		}
		it.last = min(it.last, n-1)
		it.emptyRange = it.emptyRange || it.next > it.last
	case s.Find == FindNumKeys:
		it.beginCounted(s)
	default:
		it.next, it.last = 0, -1
	}
}

// beginCounted does the work of begin if the number of keys is an argument, as in EVAL.
func (it *KeyIterator) beginCounted(s *KeySpec) {
	n := len(it.args)
	it.next, it.last = 0, -1
	if s.Begin+s.Count >= n {
		it.invalid = true
		return
	}
	count, ok := parseCount(it.args[s.Begin+s.Count])
	first := s.Begin + s.First
	last := first + (count-1)*s.Step
	tooMany := count > n || last >= n
	if !ok || tooMany || count == 0 && !it.optional {
		it.invalid = true
		return
	}
	it.next, it.last = first, last
}

// parseCount parses a number of keys. Like Redis, it only accepts digits, without a sign or a leading zero.
func parseCount(b []byte) (n int, ok bool) {
	if len(b) == 0 || (b[0] == '0' && len(b) > 1) {
		return 0, false
	}
	for _, c := range b {
		if c < '0' || c > '9' || n > (math.MaxInt32-9)/10 {
			return 0, false
		}
		n = n*10 + int(c-'0')
	}
	return n, true
}

// The errors of COMMAND GETKEYS and GETKEYSANDFLAGS, with the text of Redis.
const (
	errInvalidCommand   = "-ERR Invalid command specified\r\n"
	errNoKeyArguments   = "-ERR The command has no key arguments\r\n"
	errNumberOfArgs     = "-ERR Invalid number of arguments specified for command\r\n"
	errInvalidArguments = "-ERR Invalid arguments specified for command\r\n"
)

// AppendKeys appends the reply to COMMAND GETKEYS to dst. If flags is set, it appends the reply to
// COMMAND GETKEYSANDFLAGS instead. args is the request whose keys the client wants to know. If this
// request is invalid, the reply is the same error as in Redis. If resp3 is set, AppendKeys uses
// sets, as Redis does in RESP3.
func AppendKeys(dst []byte, args [][]byte, flags, resp3 bool) []byte {
	c := Lookup(args)
	switch {
	case c == nil:
		return append(dst, errInvalidCommand...)
	case !c.hasKeys():
		return append(dst, errNoKeyArguments...)
	case !c.ArityOK(len(args)):
		return append(dst, errNumberOfArgs...)
	}
	count, invalid := c.countKeys(args)
	if invalid {
		count = 0
	}
	if count == 0 && c.Flags&NoMandatoryKeys == 0 {
		return append(dst, errInvalidArguments...)
	}
	e := encoder{dst: dst, resp3: resp3}
	e.header('*', count)
	it := c.KeyPositions(args)
	for range count {
		i := it.nextKey()
		if flags {
			e.header('*', 2)
		}
		e.bulkBytes(args[i])
		if flags {
			e.names(uint32(c.flagsOfKey(it.flags, args)), keyFlagNames[:])
		}
	}
	return e.dst
}

// hasKeys reports whether the command has keys. Channels do not count, although a KeySpec can describe them.
func (c *Command) hasKeys() bool {
	for i := range c.Keys {
		if c.Keys[i].Flags&KeyNot == 0 {
			return true
		}
	}
	return false
}

// countKeys counts the keys that nextKey will return. If a range has no keys, it reports the request as invalid, as
// Redis does in COMMAND GETKEYS. The method Invalid does not do this, because servers execute some of these requests,
// such as PFMERGE with only a destination.
func (c *Command) countKeys(args [][]byte) (n int, invalid bool) {
	it := c.KeyPositions(args)
	for it.nextKey() > 0 {
		n++
	}
	return n, it.Invalid() || it.emptyRange
}

// nextKey returns the position of the next key, or 0 if there are no more keys. Unlike Next, it skips channels.
func (it *KeyIterator) nextKey() int {
	for {
		i, ok := it.Next()
		if !ok || it.flags&KeyNot == 0 {
			return i
		}
	}
}

// flagsOfKey returns the flags of a key in a request. f has the flags from the key's KeySpec. If f
// contains KeyVariable, the result also depends on the arguments of the request.
func (c *Command) flagsOfKey(f KeyFlags, args [][]byte) KeyFlags {
	f &^= KeyIncomplete
	if f&KeyVariable == 0 {
		return f
	}
	switch c.Name {
	case "set":
		return setFlags(args)
	case "bitfield":
		return bitfieldFlags(args)
	}
	return f
}

// setFlags returns the flags of the key in a SET request. With the option GET, SET also reads the key.
func setFlags(args [][]byte) KeyFlags {
	for _, arg := range args[min(3, len(args)):] {
		if IsWord(arg, "get") {
			return KeyRW | KeyAccess | KeyUpdate
		}
	}
	return KeyOW | KeyUpdate
}

// bitfieldFlags returns the flags of the key in a BITFIELD request. If all operations are GET, BITFIELD only
// reads the key.
func bitfieldFlags(args [][]byte) KeyFlags {
	for i := 2; i < len(args); i++ {
		switch remaining := len(args) - i - 1; {
		case IsWord(args[i], "get") && remaining >= 2:
			i += 2
		case IsWord(args[i], "overflow") && remaining >= 1:
			i++
		default:
			return KeyRW | KeyAccess | KeyUpdate
		}
	}
	return KeyRO | KeyAccess
}
