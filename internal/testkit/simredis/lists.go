package simredis

import (
	"bytes"
	"slices"
	"strings"
)

// lookupList returns the list at a key, or nil. If the value has another type, lookupList replies with an error and returns
// false.
func (c *client) lookupList(key []byte) (v *value, ok bool) {
	v = c.lookup(key)
	if v != nil && !v.isList {
		c.fail(errWrongType)
		return nil, false
	}
	return v, true
}

// listEnd is one end of a list.
type listEnd bool

const (
	left  listEnd = true
	right listEnd = false
)

// endOf parses LEFT or RIGHT.
func endOf(word []byte) (e listEnd, ok bool) {
	switch strings.ToLower(string(word)) {
	case "left":
		return left, true
	case "right":
		return right, true
	}
	return left, false
}

// addElement adds an element at one end of the list at a key, and creates the list if there is none.
func (c *client) addElement(key []byte, at listEnd, element []byte) *value {
	v := c.lookup(key)
	if v == nil {
		v = &value{isList: true}
		c.put(key, v)
	}
	element = bytes.Clone(element)
	if at == left {
		v.list = append([][]byte{element}, v.list...)
	} else {
		v.list = append(v.list, element)
	}
	return v
}

// takeElement removes and returns the element at one end of the list at a key. If no elements remain, it removes the key.
func (c *client) takeElement(key []byte, v *value, at listEnd) []byte {
	i := len(v.list) - 1
	if at == left {
		i = 0
	}
	element := v.list[i]
	v.list = slices.Delete(slices.Clone(v.list), i, i+1)
	if len(v.list) == 0 {
		delete(c.s.dbs[c.db], string(key))
	}
	return element
}

// push returns the implementation of LPUSH or RPUSH.
func push(at listEnd) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		v, ok := c.lookupList(args[1])
		if !ok {
			return
		}
		for _, element := range args[2:] {
			v = c.addElement(args[1], at, element)
		}
		c.changed(args[1])
		c.integer(int64(len(v.list)))
	}
}

// pop returns the implementation of LPOP or RPOP.
func pop(at listEnd) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		var n int64
		if len(args) == 3 {
			var ok bool
			if n, ok = integer(args[2]); !ok || n < 0 {
				c.fail("ERR value is out of range, must be positive")
				return
			}
		}
		v, ok := c.lookupList(args[1])
		switch {
		case len(args) > 3:
			c.fail(wrongArity(strings.ToLower(string(args[0]))))
		case !ok:
		case v == nil && len(args) == 3:
			c.nullArray()
		case v == nil:
			c.null()
		case len(args) == 2:
			c.text(string(c.takeElement(args[1], v, at)))
			c.changed(args[1])
		default:
			n = min(n, int64(len(v.list)))
			c.array(int(n))
			for range n {
				c.text(string(c.takeElement(args[1], v, at)))
			}
			if n > 0 {
				c.changed(args[1])
			}
		}
	}
}

func runLMove(c *client, args [][]byte) {
	from, ok1 := endOf(args[3])
	to, ok2 := endOf(args[4])
	if !ok1 || !ok2 {
		c.fail(errSyntax)
		return
	}
	c.move(args[1], args[2], from, to)
}

func runRPopLPush(c *client, args [][]byte) { c.move(args[1], args[2], right, left) }

// move moves an element from one list to another, or within one list.
func (c *client) move(source, target []byte, from, to listEnd) {
	v, ok := c.lookupList(source)
	switch {
	case !ok:
		return
	case v == nil:
		c.null()
		return
	}
	if _, ok = c.lookupList(target); !ok {
		return
	}
	element := c.takeElement(source, v, from)
	c.addElement(target, to, element)
	c.changed(target)
	c.changed(source)
	c.text(string(element))
}

func runLLen(c *client, args [][]byte) {
	v, ok := c.lookupList(args[1])
	switch {
	case !ok:
	case v == nil:
		c.integer(0)
	default:
		c.integer(int64(len(v.list)))
	}
}

func runLRange(c *client, args [][]byte) {
	from, ok1 := integer(args[2])
	to, ok2 := integer(args[3])
	if !ok1 || !ok2 {
		c.fail(errInteger)
		return
	}
	v, ok := c.lookupList(args[1])
	if !ok {
		return
	}
	var list [][]byte
	if v != nil {
		list = v.list
	}
	list = slice(list, from, to)
	c.array(len(list))
	for _, element := range list {
		c.text(string(element))
	}
}

// slice returns the elements of a list from the index first to the index last, including both. Negative indexes count from
// the end of the list.
func slice(list [][]byte, first, last int64) [][]byte {
	n := int64(len(list))
	if first < 0 {
		first = max(0, first+n)
	}
	if last < 0 {
		last += n
	}
	last = min(last, n-1)
	if first > last {
		return nil
	}
	return list[first : last+1]
}
