package quorumkeys

import (
	"bytes"
	"strconv"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
)

// PatternFor returns the pattern that the quorum keys of a request match. It returns nil if the request has no
// quorum keys, or if its keys cannot be found. positions has the positions of all keys, and is valid until the next
// call. r is zero unless the command is refused on these keys.
func (c Client) PatternFor(cmd *command.Command, args [][]byte) (quorumKeys *session.QuorumKeys, positions []int, r Refusal) {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.SumInts, command.MultiGet, command.MultiSet, command.Transaction, command.QuorumKeys:
	default:
		return nil, nil, r
	}
	quorumKeys, positions, own, other := c.Match(cmd, args)
	switch {
	case quorumKeys == nil:
		return nil, nil, r
	case quorumKeys.Refusal != "":
		r.Text = quorumKeys.Refusal
	case limitsRate(quorumKeys, cmd):
		r = c.Unsupported(misfit.Expiry, quorumKeys, cmd, own, "", misfit.Expiry.Explain().Reason+"; "+keepInPool(misfit.RateLimits(own, quorumKeys.Matches)))
	case other != nil:
		r = c.Unsupported(misfit.OtherKeys, quorumKeys, cmd, own, " together with "+c.quotedKey(other), "such keys cannot be combined with others"+quorumKeys.AllowedCommands())
	case !c.inListedDatabase() && c.databaseOf(cmd.Name, args) == c.s.Client().Database:
		r = c.Unsupported(misfit.Database, quorumKeys, cmd, own, "", c.unlistedDatabase())
	case cmd.Flags&command.ReadOnly != 0 && mayCache(c.s.Client().Tracking, own):
		r = c.Unsupported(misfit.Tracking, quorumKeys, cmd, own, "", "the client may cache the value (CLIENT TRACKING), and would not be told when it changes")
	}
	return quorumKeys, positions, r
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
