// Package pubsub executes the commands that subscribe, publish and count subscriptions.
//
// A group has the subscriptions of one event loop (loop for short) in one pool. The group subscribes to a channel only once on each
// server of the pool, even if many clients of the loop need this channel. Counts has the number of subscriptions of all loops. These
// two only keep the books: requests and messages are passed through interfaces. A Loop has the groups of a loop, with their
// connections to the servers, and a Caller executes the commands of a session.
package pubsub

import "ringmain/internal/command"

// Kind is the kind of a subscription. Subscriptions of different kinds are independent, even if they have
// the same name.
type Kind uint8

// The kinds.
const (
	Channel Kind = iota
	Pattern
	Shard
	kinds = iota
)

// words has the names of the commands that begin and end a subscription. The servers repeat these names in
// the confirmations.
var words = [kinds]struct{ on, off string }{
	{"subscribe", "unsubscribe"},
	{"psubscribe", "punsubscribe"},
	{"ssubscribe", "sunsubscribe"},
}

// SubscribeCommand and UnsubscribeCommand return the names of the commands for this kind, in lower case.
func (k Kind) SubscribeCommand() string   { return words[k].on }
func (k Kind) UnsubscribeCommand() string { return words[k].off }

// The longest names that clients can subscribe to, in bytes. They are limited because the time to match a pattern with a
// channel can grow with the product of their lengths.
const (
	maxChannel = 16 << 10
	maxPattern = 1 << 10
)

// TooLong reports whether a name exceeds maxChannel or, for a pattern, maxPattern.
func (k Kind) TooLong(name []byte) bool {
	if k == Pattern {
		return len(name) > maxPattern
	}
	return len(name) > maxChannel
}

// cost returns the same as costOf, for a string.
func cost(name string) int { return len(name) + 256 }

// costOf returns roughly how many bytes a subscription to name takes.
func costOf(name []byte) int { return len(name) + 256 }

// matches reports whether a pattern matches a channel.
func matches(pattern string, channel []byte) bool {
	return command.MatchGlob([]byte(pattern), channel, false)
}
