package command

import (
	"bytes"

	"ringmain/resp"
)

// ArgumentsOf appends the arguments of a request to args, beginning with the command's name. The request must be valid.
func ArgumentsOf(args [][]byte, request []byte) [][]byte {
	n, rest, _ := resp.ArrayHeader(request)
	for range n {
		element, after, _ := resp.Element(rest)
		arg, _ := resp.Bulk(element)
		args, rest = append(args, arg), after
	}
	return args
}

// HasKey reports whether key is one of the request's keys.
func (c *Command) HasKey(args [][]byte, key []byte) bool {
	keys := c.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		if bytes.Equal(args[i], key) {
			return true
		}
	}
	return false
}
