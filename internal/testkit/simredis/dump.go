package simredis

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// dumped is the reply to DUMP. It is not the format of Redis, but also follows a byte for the type, which is always 0.
type dumped struct {
	Text   []byte      `json:",omitempty"`
	List   [][]byte    `json:",omitempty"`
	Fields [][2][]byte `json:",omitempty"`
}

func dump(v *value) []byte {
	b, _ := json.Marshal(dumped{v.text, v.list, v.fields}) // cannot fail: it has only bytes
	return append([]byte{0}, b...)
}

func runDump(c *client, args [][]byte) {
	if v := c.lookup(args[1]); v != nil {
		c.text(string(dump(v)))
	} else {
		c.null()
	}
}

// runRestore implements RESTORE, with the options ABSTTL and REPLACE.
func runRestore(c *client, args [][]byte) {
	options := strings.ToLower(string(bytes.Join(args[4:], []byte(" "))))
	ttl, valid := integer(args[2])
	var d dumped
	switch {
	case !valid || ttl < 0:
		c.fail(errInteger)
	case c.s.Full != nil && c.s.Full():
		c.fail("OOM command not allowed when used memory > 'maxmemory'.")
	case c.lookup(args[1]) != nil && !strings.Contains(options, "replace"):
		c.fail("BUSYKEY Target key name already exists.")
	case json.Unmarshal(bytes.TrimPrefix(args[3], []byte{0}), &d) != nil:
		c.fail("ERR DUMP payload version or checksum are wrong")
	default:
		v := &value{text: d.Text, list: d.List, isList: d.List != nil, fields: d.Fields}
		if ttl > 0 && strings.Contains(options, "absttl") {
			v.expires = time.UnixMilli(ttl)
		} else if ttl > 0 {
			v.expires = c.s.now().Add(time.Duration(ttl) * time.Millisecond)
		}
		c.put(args[1], v)
		c.ok()
	}
}

func runMemoryUsage(c *client, args [][]byte) {
	if v := c.lookup(args[2]); v != nil {
		c.integer(int64(len(dump(v))))
	} else {
		c.null()
	}
}

func runTime(c *client, _ [][]byte) {
	now := c.s.now()
	c.array(2)
	c.text(strconv.FormatInt(now.Unix(), 10))
	c.text(strconv.Itoa(now.Nanosecond() / 1000))
}
