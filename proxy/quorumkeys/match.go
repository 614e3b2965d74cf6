package quorumkeys

import (
	"bytes"
	"strconv"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
)

// PatternFor returns the pattern that the quorum keys of a request match. It returns nil if the request has no
// quorum keys, or if its keys cannot be found. positions has the positions of all keys, and is valid until the next
// call. If the command is not supported on these keys, text is the error. Otherwise, text is "".
func (c Client) PatternFor(cmd *command.Command, args [][]byte) (quorumKeys *session.QuorumKeys, positions []int, text string) {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.SumInts, command.MultiGet, command.MultiSet, command.Transaction, command.QuorumKeys:
	default:
		return nil, nil, ""
	}
	quorumKeys, positions, own, other := c.Match(cmd, args)
	switch {
	case quorumKeys == nil:
		return nil, nil, ""
	case quorumKeys.Refusal != "":
		text = quorumKeys.Refusal
	case other != nil:
		text = c.Unsupported(quorumKeys, cmd, own, " together with "+c.quotedKey(other), "such keys cannot be combined with others"+quorumKeys.AllowedCommands())
	case !c.inListedDatabase():
		text = c.Unsupported(quorumKeys, cmd, own, "", c.unlistedDatabase())
	case cmd.Flags&command.ReadOnly != 0 && mayCache(c.s.Client().Tracking, own):
		text = c.Unsupported(quorumKeys, cmd, own, "", "the client may cache the value (CLIENT TRACKING), and would not be told when it changes")
	}
	return quorumKeys, positions, text
}

// Match looks for quorum keys in a request. own is the first of them, and pattern is the pattern that it matches.
// other is the first key that does not match this pattern, or nil. positions has the positions of all keys, and is
// valid until the next call. If the request has no quorum keys, or if its keys cannot be found, pattern is nil.
func (c Client) Match(cmd *command.Command, args [][]byte) (pattern *session.QuorumKeys, positions []int, own, other []byte) {
	positions = c.pool.positions[:0]
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		positions = append(positions, i)
		found := c.s.Loop.QuorumKeysOf(args[i])
		if pattern == nil && found != nil {
			pattern, own = found, args[i]
		}
		if other == nil && (found == nil || found != pattern) {
			other = args[i]
		}
	}
	if cap(positions) <= keptPositions {
		c.pool.positions = positions
	}
	if keys.Invalid() {
		return nil, nil, nil, nil
	}
	return pattern, positions, own, other
}

// A Pool keeps the memory for the positions of at most keptPositions keys.
const keptPositions = 1024

// Unsupported returns the error for a command that is not supported on a quorum key. detail is text that follows
// the key, or "".
func (c Client) Unsupported(quorumKeys *session.QuorumKeys, cmd *command.Command, key []byte, detail, reason string) string {
	return "ERR command '" + cmd.Name + "' is not supported on the " + quorumKeys.Kind + " " + c.quotedKey(key) + " (" + quorumKeys.Name + ")" + detail + ": " + reason
}

// quotedKey returns a key in quotes, for an error. The result does not contain the account's key_prefix, and only has
// the beginning of a long key.
func (c Client) quotedKey(key []byte) string {
	if c.s.Tenant() != nil {
		if own, ok := c.s.Tenant().Key(key); ok {
			key = own
		}
	}
	return strconv.Quote(string(key[:min(len(key), maxQuotedKey)]))
}

// maxQuotedKey limits the length of keys in errors, in bytes.
const maxQuotedKey = 128

// OrdinaryKeyError returns the error for a command such as RINGMAIN.LOCK on an ordinary key.
func (c Client) OrdinaryKeyError(cmd *command.Command, args [][]byte) string {
	return "ERR command '" + cmd.Name + "' is not supported on " + c.quotedKey(cmd.FirstKey(args)) + ": it matches no pattern of `locks` that is kept by a quorum"
}

// mayCache reports whether a client with the options t may cache the value of a key if it reads the key now. Clients must not cache
// quorum keys, because Ringmain cannot tell them when these keys change.
func mayCache(t *local.Tracking, key []byte) bool {
	switch {
	case t == nil:
		return false
	case t.OptIn:
		return t.Caching
	case t.OptOut:
		return !t.Caching
	case !t.Broadcast || len(t.Prefixes) == 0:
		return true
	}
	for _, prefix := range t.Prefixes {
		if bytes.HasPrefix(bytes.TrimPrefix(key, t.KeyPrefix), prefix) {
			return true
		}
	}
	return false
}
