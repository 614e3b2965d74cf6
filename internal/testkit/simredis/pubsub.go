package simredis

import (
	"slices"
	"strconv"
	"strings"
)

// kind is one of the three kinds of subscription.
type kind struct {
	prefix  string                  // the letter before SUBSCRIBE and UNSUBSCRIBE in the names of the commands
	namesOf func(*client) *[]string // returns the client's subscriptions of this kind
	message string                  // the first word of each message
}

var (
	byChannel = kind{"", func(c *client) *[]string { return &c.channels }, "message"}
	byPattern = kind{"p", func(c *client) *[]string { return &c.patterns }, "pmessage"}
	byShard   = kind{"s", func(c *client) *[]string { return &c.shards }, "smessage"}
)

// subscriptions returns the number of the client's subscriptions of all kinds.
func (c *client) subscriptions() int { return len(c.channels) + len(c.patterns) + len(c.shards) }

// count returns the number of subscriptions for the reply to a command such as SUBSCRIBE. Shard channels are counted
// separately from channels and patterns.
func (k kind) count(c *client) int64 {
	if k.prefix == "s" {
		return int64(len(c.shards))
	}
	return int64(len(c.channels) + len(c.patterns))
}

// subscribe returns the implementation of SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE.
func subscribe(k kind) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		if k.prefix == "s" && c.atomic { // Redis still allows SUBSCRIBE and PSUBSCRIBE here, for old clients
			c.fail("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")
			return
		}
		list := k.namesOf(c)
		for _, name := range args[1:] {
			if !slices.Contains(*list, string(name)) {
				*list = append(*list, string(name))
			}
			c.confirm(k.prefix+"subscribe", string(name), k.count(c))
		}
	}
}

// unsubscribe returns the implementation of UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE.
func unsubscribe(k kind) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		list := k.namesOf(c)
		var names []string
		for _, name := range args[1:] {
			names = append(names, string(name))
		}
		if len(names) == 0 {
			names = slices.Clone(*list) // Redis has another order, which depends on its hash table
		}
		for _, name := range names {
			*list = slices.DeleteFunc(*list, func(s string) bool { return s == name })
			c.confirm(k.prefix+"unsubscribe", name, k.count(c))
		}
		if len(names) == 0 {
			c.push(3, func() {
				c.text(k.prefix + "unsubscribe")
				c.null()
				c.integer(k.count(c))
			})
		}
	}
}

// confirm tells the client that a subscription has begun or ended. word is the name of the command, and name the
// channel or pattern.
func (c *client) confirm(word, name string, count int64) {
	c.push(3, func() {
		c.text(word)
		c.text(name)
		c.integer(count)
	})
}

// deliver sends a message.
func (c *client) deliver(words ...string) {
	c.push(len(words), func() {
		for _, word := range words {
			c.text(word)
		}
	})
}

// push sends a push message with n elements. writeElements writes the elements. CLIENT REPLY does not suppress push messages.
func (c *client) push(n int, writeElements func()) {
	off, skip, captured := c.replyOff, c.skip, c.captured
	c.replyOff, c.skip, c.captured = false, false, nil
	if c.proto == 3 {
		c.raw(">" + strconv.Itoa(n) + "\r\n")
	} else {
		c.array(n)
	}
	writeElements()
	c.replyOff, c.skip, c.captured = off, skip, captured
}

func runPublish(c *client, args [][]byte) {
	c.integer(c.s.publish(string(args[1]), string(args[2])))
}

// publish returns the number of receivers on this server.
func (s *Server) publish(channel, text string) (n int64) {
	s.emit("publish", channel, text)
	for _, other := range s.clients {
		if slices.Contains(other.channels, channel) {
			other.deliver("message", channel, text)
			n++
		}
	}
	for _, other := range s.clients {
		for _, pattern := range other.patterns {
			if matches(pattern, channel) {
				other.deliver("pmessage", pattern, channel, text)
				n++
			}
		}
	}
	return n
}

func runSPublish(c *client, args [][]byte) {
	c.integer(c.s.publishToShard(string(args[1]), string(args[2])))
}

// publishToShard returns the number of receivers on this server.
func (s *Server) publishToShard(channel, text string) (n int64) {
	s.emit("spublish", channel, text)
	for _, other := range s.clients {
		if slices.Contains(other.shards, channel) {
			other.deliver("smessage", channel, text)
			n++
		}
	}
	return n
}

// active returns the names of all channels or patterns that clients are subscribed to, sorted and without duplicates.
func (s *Server) active(k kind) []string {
	var names []string
	for _, c := range s.clients {
		names = append(names, *k.namesOf(c)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// pubsubChannels returns the implementation of PUBSUB CHANNELS or SHARDCHANNELS.
func pubsubChannels(k kind) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		if len(args) > 3 {
			c.failSubcommand(args)
			return
		}
		names := c.s.active(k)
		if len(args) == 3 {
			names = slices.DeleteFunc(names, func(name string) bool { return !matches(string(args[2]), name) })
		}
		c.array(len(names))
		for _, name := range names {
			c.text(name)
		}
	}
}

// pubsubNumSub returns the implementation of PUBSUB NUMSUB or SHARDNUMSUB.
func pubsubNumSub(k kind) func(*client, [][]byte) {
	return func(c *client, args [][]byte) {
		c.array(2 * len(args[2:]))
		for _, name := range args[2:] {
			n := int64(0)
			for _, other := range c.s.clients {
				if slices.Contains(*k.namesOf(other), string(name)) {
					n++
				}
			}
			c.text(string(name))
			c.integer(n)
		}
	}
}

func runPubSubNumPat(c *client, _ [][]byte) { c.integer(int64(len(c.s.active(byPattern)))) }

// matches reports whether s matches a pattern of Redis. The pattern can contain *, ?, [a-z] and [^a]. After a backslash,
// these characters have no special meaning.
func matches(pattern, s string) bool {
	for pattern != "" {
		switch pattern[0] {
		case '*':
			rest := strings.TrimLeft(pattern, "*")
			for i := 0; i <= len(s); i++ {
				if matches(rest, s[i:]) {
					return true
				}
			}
			return false
		case '[':
			size, in := class(pattern, s)
			if !in {
				return false
			}
			pattern, s = pattern[size:], s[1:]
			continue
		case '\\':
			if len(pattern) > 1 {
				pattern = pattern[1:]
			}
			fallthrough
		default:
			if s == "" || s[0] != pattern[0] {
				return false
			}
		case '?':
			if s == "" {
				return false
			}
		}
		pattern, s = pattern[1:], s[1:]
	}
	return s == ""
}

// class parses the character class at the beginning of a pattern, such as [a-z]. It returns the length of the class, and whether
// the class contains the first byte of s.
func class(pattern, s string) (size int, in bool) {
	i, negated := 1, false
	if i < len(pattern) && pattern[i] == '^' {
		i, negated = i+1, true
	}
	for ; i < len(pattern) && pattern[i] != ']'; i++ {
		first := pattern[i]
		if first == '\\' && i+1 < len(pattern) {
			i++
			first = pattern[i]
		}
		last := first // of a range such as a-z
		if i+2 < len(pattern) && pattern[i+1] == '-' {
			last = pattern[i+2]
			i += 2
		}
		in = in || s != "" && min(first, last) <= s[0] && s[0] <= max(first, last)
	}
	return min(i+1, len(pattern)), s != "" && in != negated
}
