// Package tenant lets accounts share servers without access to each other's keys. It adds the account's
// key_prefix to the keys and channels of a request, and removes it from the reply. It does no input or
// output.
//
// The command table says which arguments are keys. A command is only allowed if the positions of all its keys are known
// for certain, in the request and in the reply. All other commands are refused (see rules.go).
package tenant

import (
	"bytes"
	"strings"

	"ringmain/internal/command"
	"ringmain/resp"
)

// Tenant is a key_prefix. It is immutable, and any goroutine may use it.
type Tenant struct {
	prefix []byte
	// glob is the prefix with all special characters escaped, so that it can be the beginning of a pattern.
	glob []byte
}

// New creates a Tenant. The prefix must not be empty.
func New(prefix string) *Tenant {
	t := &Tenant{prefix: []byte(prefix)}
	for _, c := range t.prefix {
		if bytes.IndexByte([]byte(`*?[]\`), c) >= 0 {
			t.glob = append(t.glob, '\\')
		}
		t.glob = append(t.glob, c)
	}
	return t
}

// Prefix returns the prefix. The caller must not modify it.
func (t *Tenant) Prefix() []byte { return t.prefix }

// Buffer has the memory for rewritten arguments. All sessions of an event loop can share a Buffer, because the loop
// handles one request at a time.
type Buffer struct {
	bytes     []byte
	positions []int
	tooLong   bool // a rewritten argument exceeds maxArgument
}

// maxArgument is the length of the longest argument that a server accepts. If an argument is longer, the server closes the
// connection, which also affects other clients on this connection.
var maxArgument = resp.MaxBulk

// The largest capacities that a Buffer keeps for the next request, in bytes and elements.
const (
	keptBytes     = 256 << 10
	keptPositions = 16 << 10
)

// reset prepares for the next request. It overwrites the arguments of the previous one.
func (b *Buffer) reset() {
	if cap(b.bytes) > keptBytes {
		b.bytes = nil
	}
	if cap(b.positions) > keptPositions {
		b.positions = nil
	}
	b.bytes, b.positions, b.tooLong = b.bytes[:0], b.positions[:0], false
}

// join returns the concatenation of two texts. Earlier results stay valid when the buffer grows.
func (b *Buffer) join(first, second []byte) []byte {
	start := len(b.bytes)
	b.bytes = append(append(b.bytes, first...), second...)
	b.tooLong = b.tooLong || len(b.bytes)-start > maxArgument
	return b.bytes[start:len(b.bytes):len(b.bytes)]
}

// Request adds the prefix to all keys and channels of a request. The caller has checked the number of arguments.
// Request replaces elements of args, and can append more. The new elements are part of b, and valid until the next use
// of b. reply says where the reply will contain keys. If the request is refused, text is the error for the client.
// Otherwise, text is "".
func (t *Tenant) Request(b *Buffer, cmd *command.Command, args [][]byte) (out [][]byte, reply Kind, text string) {
	r := &rules[cmd.ID()]
	if r.rewrite == nil {
		return args, AsIs, Denied(cmd)
	}
	out, text = t.rewrite(r.rewrite, b, cmd, args)
	return out, r.reply, text
}

// rewrite calls f, and refuses the request if an argument has become too long.
func (t *Tenant) rewrite(f rewrite, b *Buffer, cmd *command.Command, args [][]byte) (out [][]byte, text string) {
	b.reset()
	if out, text = f(t, b, cmd, args); text == "" && b.tooLong {
		text = errTooLong
	}
	return out, text
}

// Script adds the prefix to the declared keys of a command that calls a script. Request refuses such a command, because
// the script can also use other keys. So the caller of Script must make sure that no server executes a script that does so.
func (t *Tenant) Script(b *Buffer, cmd *command.Command, args [][]byte) (out [][]byte, text string) {
	return t.rewrite(tableKeys, b, cmd, args)
}

const errTooLong = "ERR a key or channel is too long with the user's key_prefix"

// Serves reports whether accounts with a key_prefix may use a command at all.
func Serves(cmd *command.Command) bool { return rules[cmd.ID()].rewrite != nil }

// ServesForLocks reports whether accounts with a key_prefix may use a command with the scripts of lock libraries.
func ServesForLocks(cmd *command.Command) bool {
	return strings.HasPrefix(cmd.Name, "eval") || cmd.Policy == command.ScriptLoad || cmd.Policy == command.ScriptExists
}

// Denied returns the error for a command that accounts with a key_prefix cannot execute.
func Denied(cmd *command.Command) string {
	if ServesForLocks(cmd) || strings.HasPrefix(cmd.Name, "fcall") {
		return cmd.Denied("an account with a key_prefix can only run known lock scripts, because other scripts could reach the keys of " +
			"other accounts; use a pool of its own instead of the prefix")
	}
	return cmd.Denied("it could reach beyond the account's key_prefix")
}

// Key removes the prefix from a key or channel. If the key does not begin with the prefix, it belongs to another account,
// and Key returns false. The result shares memory with key.
func (t *Tenant) Key(key []byte) ([]byte, bool) { return bytes.CutPrefix(key, t.prefix) }

// Pattern removes the prefix from a pattern of channels. It returns false if the pattern does not begin with the
// prefix.
func (t *Tenant) Pattern(pattern []byte) ([]byte, bool) { return bytes.CutPrefix(pattern, t.glob) }
