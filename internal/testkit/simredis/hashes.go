package simredis

import (
	"bytes"
	"slices"
)

// lookupHash is like lookupString, for a hash.
func (c *client) lookupHash(key []byte) (v *value, ok bool) {
	v = c.lookup(key)
	if v != nil && v.fields == nil {
		c.fail(errWrongType)
		return nil, false
	}
	return v, true
}

// field returns the index of a field in v.fields, or -1. v can be nil.
func (v *value) field(name []byte) int {
	if v == nil {
		return -1
	}
	return slices.IndexFunc(v.fields, func(f [2][]byte) bool { return bytes.Equal(f[0], name) })
}

func runHSet(c *client, args [][]byte) {
	if len(args)%2 != 0 {
		c.fail(wrongArity("hset"))
		return
	}
	v, ok := c.lookupHash(args[1])
	if !ok {
		return
	}
	if v == nil {
		v = &value{}
		c.put(args[1], v)
	}
	added := int64(0)
	for words := range slices.Chunk(args[2:], 2) {
		pair := [2][]byte{bytes.Clone(words[0]), bytes.Clone(words[1])}
		if i := v.field(pair[0]); i >= 0 {
			v.fields[i] = pair
		} else {
			v.fields = append(v.fields, pair)
			added++
		}
	}
	c.changed(args[1])
	c.integer(added)
}

func runHSetNX(c *client, args [][]byte) {
	if c.lookup(args[1]).field(args[2]) >= 0 {
		c.integer(0)
		return
	}
	runHSet(c, args)
}

func runHDel(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	if !ok {
		return
	}
	removed := int64(0)
	for _, name := range args[2:] {
		if i := v.field(name); i >= 0 {
			v.fields = slices.Delete(v.fields, i, i+1)
			removed++
		}
	}
	if removed > 0 && len(v.fields) == 0 {
		c.remove(args[1])
	} else if removed > 0 {
		c.changed(args[1])
	}
	c.integer(removed)
}

func runHGet(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	if i := v.field(args[2]); i >= 0 {
		c.text(string(v.fields[i][1]))
	} else if ok {
		c.null()
	}
}

func runHGetAll(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	if !ok {
		return
	}
	if v == nil {
		v = &value{}
	}
	c.pairs(len(v.fields))
	for _, f := range v.fields {
		c.text(string(f[0]))
		c.text(string(f[1]))
	}
}

func runHMGet(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	if !ok {
		return
	}
	c.array(len(args) - 2)
	for _, name := range args[2:] {
		if i := v.field(name); i >= 0 {
			c.text(string(v.fields[i][1]))
		} else {
			c.null()
		}
	}
}

func runHLen(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	switch {
	case !ok:
	case v == nil:
		c.integer(0)
	default:
		c.integer(int64(len(v.fields)))
	}
}

// runHScan returns all fields at once, as Redis does for a small hash. It ignores the cursor and the options.
func runHScan(c *client, args [][]byte) {
	v, ok := c.lookupHash(args[1])
	if !ok {
		return
	}
	if v == nil {
		v = &value{}
	}
	c.array(2)
	c.text("0")
	c.array(2 * len(v.fields))
	for _, f := range v.fields {
		c.text(string(f[0]))
		c.text(string(f[1]))
	}
}
