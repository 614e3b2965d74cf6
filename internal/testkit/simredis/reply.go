package simredis

import (
	"fmt"
	"strconv"
	"strings"
)

// Texts of errors that several commands share.
const (
	errWrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"
	errInteger   = "ERR value is not an integer or out of range"
	errSyntax    = "ERR syntax error"
	errOverflow  = "ERR increment or decrement would overflow"
	errNoAuth    = "NOAUTH Authentication required."
	errWrongPass = "WRONGPASS invalid username-password pair or user is disabled."
)

// raw sends an encoded reply to the client, unless CLIENT REPLY suppresses replies. If a script has called the
// command, the script gets the reply instead.
func (c *client) raw(s string) {
	switch {
	case c.captured != nil:
		*c.captured = append(*c.captured, s...)
	case c.replyOff || c.skip:
	default:
		c.conn.Write([]byte(s))
	}
}

// replyProto returns the protocol version of replies. If a script has called the command, this is RESP2.
func (c *client) replyProto() int {
	if c.captured != nil {
		return 2
	}
	return c.proto
}

func (c *client) simple(s string) { c.raw("+" + s + "\r\n") }
func (c *client) ok()             { c.simple("OK") }
func (c *client) integer(n int64) { c.raw(":" + strconv.FormatInt(n, 10) + "\r\n") }
func (c *client) array(n int)     { c.raw("*" + strconv.Itoa(n) + "\r\n") }
func (c *client) text(s string)   { c.raw("$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n") }

// failSubcommand replies with the error for a subcommand that has too many arguments.
func (c *client) failSubcommand(args [][]byte) {
	c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try %s HELP.", args[1], strings.ToUpper(string(args[0]))))
}

// fail replies with an error. The text may contain arguments of the client, so fail replaces line breaks in it by spaces.
func (c *client) fail(s string) {
	c.raw("-" + strings.NewReplacer("\r", " ", "\n", " ").Replace(s) + "\r\n")
}

// stringOrNull replies with a string value, or null if v is nil.
func (c *client) stringOrNull(v *value) {
	if v == nil {
		c.null()
	} else {
		c.text(string(v.text))
	}
}

func (c *client) null() {
	if c.replyProto() == 3 {
		c.raw("_\r\n")
	} else {
		c.raw("$-1\r\n")
	}
}

// nullArray replies with a null in place of an array. RESP2 encodes it differently from a null in
// place of a string.
func (c *client) nullArray() {
	if c.replyProto() == 3 {
		c.raw("_\r\n")
	} else {
		c.raw("*-1\r\n")
	}
}

// pairs begins a map of n pairs. In RESP2 it is an array.
func (c *client) pairs(n int) {
	if c.replyProto() == 3 {
		c.raw("%" + strconv.Itoa(n) + "\r\n")
	} else {
		c.array(2 * n)
	}
}

// verbatim replies with a verbatim string.
func (c *client) verbatim(s string) {
	if c.replyProto() == 3 {
		c.raw("=" + strconv.Itoa(len(s)+4) + "\r\ntxt:" + s + "\r\n")
	} else {
		c.text(s)
	}
}
