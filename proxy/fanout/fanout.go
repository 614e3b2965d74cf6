// Package fanout splits commands with many keys into one command for each server, and merges the replies of the servers
// into the reply that a single Redis would return.
//
//   - A Merge collects the replies to the parts of a command, and a merger, which knows no session, computes the reply.
//   - A LongRequest distributes the keys of a very long request to the servers while the request is still arriving.
//   - The files pool_*.go execute the commands that concern all servers of a client's default pool, such as DBSIZE, SCAN and
//     FLUSHALL. See "Commands for a whole pool" in proxy/DESIGN.md.
//
// Everything in this package belongs to the event loop of its session.
package fanout

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/resp"
)

// Kind says how to merge replies.
type Kind uint8

// The kinds of merging. The comments say what the merged reply is. A part is the part of the command that one server
// executes (see Part).
const (
	Sum      Kind = iota // the sum of the servers' integers
	Values               // an array with an element for each key, in the order of the client's keys
	OK                   // +OK if all parts succeed
	Arrays               // an array with all keys that the servers have returned
	Random               // one random key, see appendRandomRequest
	Page                 // for SCAN: one server's reply, with the client's cursor
	Same                 // the first reply, if all parts succeed
	Loaded               // for SCRIPT LOAD: like Same, but servers that are down or busy can be skipped, see Command.Stored
	Exist                // for SCRIPT EXISTS: an array with 0 or 1 for each script, see Command.Stored
	Killed               // for SCRIPT KILL and FUNCTION KILL: +OK if a server has killed its script
	Least                // the smallest of the servers' integers; if the replies are arrays, the smallest one at each position
	Union                // an array with all names that the servers have returned, each of them once
	Patterns             // for PUBSUB NUMPAT, see emitPatterns
)

// Command describes a command that the servers have executed in parts.
type Command struct {
	Kind Kind
	// Writes is set if the command can change data.
	Writes bool
	// InCache is set for a write that a cache sends again if it gets the error of an outage.
	InCache bool
	// Order has an element for each of the client's keys: the index of the part that has this key. It is needed if
	// Kind is Values, and lets a cache repeat only the failed parts of a Sum.
	Order []int32
	// OrderRest continues Order if there are very many keys.
	OrderRest [][]int32
	// OwnsKey reports whether clients may see a key that the server of a part has returned. The merged reply leaves out
	// all other keys. OwnsKey is only used if Kind is Arrays, Random, Page or Union. For Union, it gets the names of
	// channels instead of keys.
	OwnsKey func(part int, key []byte) bool
	// If Kind is Patterns, ClientPatterns is the number of different patterns of this process's clients, and OwnPatterns is
	// how many patterns of this process a server may have counted.
	ClientPatterns, OwnPatterns int
	// Cursors converts the server's cursor into the client's, if Kind is Page.
	Cursors Cursors
	// Intn returns a random number in [0,n). It is only used if Kind is Random.
	Intn func(n int64) int64
	// Protocol is the client's protocol. It is only used if Kind is Random.
	Protocol int
	// Stored says for each script in the command whether Ringmain has a copy. If so, Ringmain can later load the script on
	// servers that lack it. Stored is only used if Kind is Exist or Loaded.
	Stored []bool
}

// Part is the part of a command that one server executes.
type Part struct {
	// Node is the name of the server.
	Node string
	// Keys is how many of the command's keys this part has. If the command's Kind is Exist, it is the number of scripts.
	Keys int
	// Subtract is set if the reply is the number of Ringmain's own keys on the server. DBSIZE must not count these keys,
	// so this number is subtracted from the sum.
	Subtract bool
	// Aside is set for a last part that must succeed, but adds nothing to the merged reply.
	Aside bool
	// Reply is the complete reply, in pieces. The first piece contains at least the whole first line. If Failure is set,
	// Reply is not used.
	Reply [][]byte
	// Failure is the text of the error if there is no reply, without '-' and CRLF; otherwise "".
	Failure string
	// Uncertain is set if the part failed, but may have been executed. Unconfirmed is set if it may still be executed.
	Uncertain, Unconfirmed bool
	// Server is the number of the server for which the lookups of an MGET count. The merger counts the misses.
	Server, misses int32
}

// AppendRequest appends the command for some of the keys. args are all arguments of the client's command, without its
// name. Each key in args is followed by step-1 other arguments, such as its value in MSET. keys has the numbers of the
// keys to use: 0 is the first key in args, and 1 is the second one.
func AppendRequest(dst, name []byte, args [][]byte, step int, keys []int32) []byte {
	dst = redcon.AppendArray(dst, 1+step*len(keys))
	dst = redcon.AppendBulk(dst, name)
	for _, k := range keys {
		for _, arg := range args[int(k)*step : int(k)*step+step] {
			dst = redcon.AppendBulk(dst, arg)
		}
	}
	return dst
}

// firstFailure returns the index of the first part without a usable reply, or -1.
func firstFailure(parts []Part, kind Kind) int {
	for i := range parts {
		if p := &parts[i]; p.Failure != "" || !p.usable(kind) {
			return i
		}
	}
	return -1
}

// firstChunk returns the beginning of the reply, with at least the first line.
func (p *Part) firstChunk() []byte {
	if len(p.Reply) == 0 {
		return nil
	}
	return p.Reply[0]
}

// usable reports whether the reply has the right type.
func (p *Part) usable(kind Kind) bool {
	if p.Aside {
		kind = OK
	}
	switch kind {
	case Sum, Patterns:
		_, ok := resp.Integer(p.firstChunk())
		return ok
	case Least:
		_, integer := resp.Integer(p.firstChunk())
		n, _, array := resp.ArrayHeader(p.firstChunk())
		return integer || array && n == waitAOFNumbers
	case Values, Exist:
		n, _, ok := resp.ArrayHeader(p.firstChunk())
		return ok && n == p.Keys
	case Arrays, Union:
		_, _, ok := resp.ArrayHeader(p.firstChunk())
		return ok
	case Page:
		n, _, ok := resp.ArrayHeader(p.firstChunk())
		return ok && n == 2
	default:
		return len(p.Reply) > 0 && !resp.IsError(p.firstChunk())
	}
}

// failureOf returns the error for the whole command. first is the index of the first part that has failed.
func failureOf(cmd *Command, parts []Part, first int) string {
	if i := slices.IndexFunc(parts, func(p Part) bool { return p.Unconfirmed }); i >= 0 {
		first = i // the client must hear that a part may still be executed
	}
	text := parts[first].failure()
	if !cmd.Writes {
		return text
	}
	var executed []string // the servers that have executed their part, or may have
	for i := range parts {
		if p := &parts[i]; p.Uncertain || p.Failure == "" && p.usable(cmd.Kind) {
			executed = append(executed, p.Node)
		}
	}
	if len(executed) == 0 {
		if i := slices.IndexFunc(parts, func(p Part) bool { return p.Failure == "" && !backend.Unavailable(p.firstChunk()) }); i >= 0 && cmd.InCache {
			return parts[i].failure() // such as OOM
		}
		return text
	}
	return "UNCERTAIN the command was or may have been executed in part, on " + strings.Join(executed, ", ") + ": " + text
}

// failure returns the text of the error of a part without a usable reply.
func (p *Part) failure() string {
	if p.Failure != "" {
		return p.Failure
	}
	if text, ok := resp.ErrorText(bytes.Join(p.Reply, nil)); ok {
		return string(text)
	}
	return "ERR node \"" + p.Node + "\" sent a reply of the wrong type"
}

// sumOf adds the integers of all parts, or subtracts them if Part.Subtract is set.
func sumOf(parts []Part) int64 {
	var sum int64
	for i := range parts {
		n, _ := resp.Integer(parts[i].firstChunk())
		if parts[i].Subtract {
			n = -n
		}
		sum += n
	}
	return sum
}
